package digitalocean

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/cloud"
)

// ReservedIPs returns the account's addresses, IPv4 before IPv6. A 404 for reserved IPv6
// addresses means that the API does not have them, and is no error.
func (c *Client) ReservedIPs(ctx context.Context) ([]cloud.ReservedIP, error) {
	v4, err := c.reservedIPv4s(ctx)
	if err != nil {
		return nil, err
	}
	v6, err := listReserved(ctx, "reserved IPv6 addresses", true, entries[reservedIP](c, "v2/reserved_ipv6", "reserved_ipv6s", nil))
	if err != nil && !errors.Is(err, cloud.ErrNotFound) {
		return nil, err
	}
	return slices.Concat(v4, v6), nil
}

func (c *Client) reservedIPv4s(ctx context.Context) ([]cloud.ReservedIP, error) {
	return listReserved(ctx, "reserved IPs", false, entries[reservedIP](c, "v2/reserved_ips", "reserved_ips", nil))
}

// listReserved is listAll for the addresses of one family.
func listReserved(ctx context.Context, what string, byID bool, read pager[entry[reservedIP]]) ([]cloud.ReservedIP, error) {
	listed, err := listAll(ctx, what, byID, read, func(e *entry[reservedIP]) string { return e.value.IP })
	if err != nil {
		return nil, err
	}
	all := make([]cloud.ReservedIP, len(listed))
	for i, e := range listed {
		if all[i], err = e.value.toCloud(e.err); err != nil {
			return nil, fmt.Errorf("listing reserved IPs: %w", err)
		}
	}
	return all, nil
}

// ReservedIP returns one address. Locked is always false for IPv6, for which the API does not
// report it.
func (c *Client) ReservedIP(ctx context.Context, address netip.Addr) (cloud.ReservedIP, error) {
	address = address.Unmap()
	found, err := c.reservedIP(ctx, address)
	switch err := translate(err, true, "getting reserved IP %s", address); {
	case err != nil:
		return cloud.ReservedIP{}, err
	case found.Address != address:
		return cloud.ReservedIP{}, fmt.Errorf("getting reserved IP %s: %w: the response describes another address", address, cloud.ErrAmbiguous)
	}
	return found, nil
}

func (c *Client) reservedIP(ctx context.Context, address netip.Addr) (cloud.ReservedIP, error) {
	path, member := "v2/reserved_ips/", "reserved_ip"
	if address.Is6() {
		path, member = "v2/reserved_ipv6/", "reserved_ipv6"
	}
	answer, err := c.getObject(ctx, path+address.String(), member)
	if err != nil || answer == nil {
		return cloud.ReservedIP{}, err
	}
	var r reservedIP
	return r.toCloud(decode(answer, &r))
}

// Assign assigns an address to a droplet. If an action on either is in progress, the error is a
// *cloud.BusyError and not a *cloud.RefusedError: the action may be an earlier Assign whose
// answer was lost.
func (c *Client) Assign(ctx context.Context, address netip.Addr, droplet int64) error {
	address = address.Unmap()
	if !address.IsValid() || droplet <= 0 {
		return fmt.Errorf("assigning reserved IP %s to droplet %d: %w", address, droplet,
			invalidRequest("an address and a droplet id are required"))
	}
	assign := c.api.ReservedIPV6Actions.Assign
	if address.Is4() {
		assign = c.api.ReservedIPActions.Assign
	}
	action, _, err := assign(ctx, address.String(), int(droplet))
	if err != nil {
		return asBusy(translate(err, true, "assigning reserved IP %s to droplet %d", address, droplet))
	}
	if action == nil || action.Status == "errored" {
		return fmt.Errorf("assigning reserved IP %s to droplet %d: %w: the action failed or is missing from the response",
			address, droplet, cloud.ErrAmbiguous)
	}
	return nil
}

// reservedIP is a reserved IP of either family in the API's form.
type reservedIP struct {
	IP         string
	Region     struct{ Slug string } // of IPv4
	RegionSlug string                `json:"region_slug"` // of IPv6
	Droplet    json.RawMessage       // null if it is not assigned, nil if the answer does not say
	Locked     bool
}

// toCloud converts a reserved IP. If the answer does not say whether a droplet has an IPv4
// address, that is an error, because the address may be where it should be. For IPv6 the API
// omits the member when the address is not assigned.
func (r *reservedIP) toCloud(wrong error) (cloud.ReservedIP, error) {
	if wrong != nil {
		return cloud.ReservedIP{}, fmt.Errorf("the response for reserved IP %.50q cannot be read: %w", r.IP, wrong)
	}
	address, err := netip.ParseAddr(r.IP)
	if err != nil {
		return cloud.ReservedIP{}, fmt.Errorf("the response has the invalid address %.50q", r.IP)
	}
	out := cloud.ReservedIP{Address: address.Unmap(), Region: cmp.Or(r.Region.Slug, r.RegionSlug), Locked: r.Locked}
	var holder *struct{ ID int64 }
	switch {
	case r.Droplet == nil && out.Address.Is6():
		return out, nil
	case r.Droplet == nil:
		return cloud.ReservedIP{}, fmt.Errorf(
			"the response omits which droplet holds %s: the token needs permission to read droplets", address)
	}
	if err := decode(r.Droplet, &holder); err != nil || holder != nil && holder.ID <= 0 {
		return cloud.ReservedIP{}, fmt.Errorf("the response names an invalid droplet for %s", address)
	}
	if holder != nil {
		out.Droplet = holder.ID
	}
	return out, nil
}
