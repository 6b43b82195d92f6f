package launch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// cloudAccount is what launch needs from the cloud.
type cloudAccount interface {
	provision.Account
	cloud.Catalog
	cloud.Sizes
	cloud.Tags
	cloud.Reservations
	cloud.Projects
	cloudaccess.Firewalls
	cloudaccess.Keys
	RenameDuplicates(ctx context.Context, ids []int64, prefix string) error
	ReservedIPv4s(ctx context.Context) ([]cloud.ReservedIP, error)
	Records(ctx context.Context, domain, name string) ([]cloud.DNSRecord, error)
	DeleteRecord(ctx context.Context, domain string, id int64) error
	Standing(ctx context.Context) (cloud.Standing, error)
	ReservedIPLimit(ctx context.Context) (int, error)
	MonthlyPrices(ctx context.Context) (map[string]inventory.MicroDollars, error)
}

// resources manages what the cluster has in the account, and keeps the record in step with it.
type resources struct {
	*invocation
	cloudAccount
	list     sharedList
	creating sync.Mutex // held during the create of a droplet
}

// look asks the account what it has. Of its reserved IPs, it lists only those of IPv4.
func (a *resources) look(ctx context.Context) (*observed, error) {
	s := &observed{}
	var err error
	if s.tagged, err = reread(ctx, a.invocation, a.machines); err != nil {
		return nil, err
	}
	if s.firewalls, err = a.Firewalls(ctx); err != nil {
		return nil, err
	}
	if s.reserved, err = a.ReservedIPv4s(ctx); err != nil {
		return nil, err
	}
	if s.tags, err = a.Tags(ctx); err != nil {
		return nil, err
	}
	s.sizes, err = reread(ctx, a.invocation, a.Sizes)
	return s, err
}

// machines returns the droplets with the cluster's tag, and those on record that lists do not show yet.
func (a *resources) machines(ctx context.Context) ([]cloud.Droplet, error) {
	all, err := a.Tagged(ctx, tagOf(a.cluster))
	if err != nil {
		return nil, err
	}
	for name, m := range a.folder.read().Machines {
		if m.Droplet == 0 || slices.Contains(ids(all), m.Droplet) {
			continue
		}
		var d cloud.Droplet
		isLagging := func(err error) bool { // a droplet that was never seen active may be too new to be found
			return errors.Is(err, cloud.ErrNotFound) && m.Address == "" && time.Since(m.Requested) < a.settle
		}
		err := a.retry(ctx, isLagging, func() (err error) {
			d, err = a.Droplet(ctx, m.Droplet)
			return err
		})
		switch {
		case errors.Is(err, cloud.ErrNotFound):
		case err != nil:
			return nil, fmt.Errorf("%s: %w", name, err)
		case slices.Contains(d.Tags, tagOf(a.cluster)):
			all = append(all, d)
		}
	}
	return all, a.learnMachines(all)
}

// learnMachines records the load balancers that the leader has created, with the host keys in their tags.
func (a *resources) learnMachines(tagged []cloud.Droplet) error {
	for _, d := range tagged {
		key := provision.HostKeyOf(d)
		if key == "" || !a.folder.isKnown() || !provision.IsMachine(a.cluster, d.Name) || a.folder.machine(d.Name).Droplet == d.ID {
			continue
		}
		if err := a.folder.changeMachine(d.Name, func(m *machineRecord) { *m = *publishedMachine(d) }); err != nil {
			return err
		}
	}
	return nil
}

// syncMachines updates the record to the load balancers that exist now, and returns them.
func (a *resources) syncMachines(ctx context.Context) (tagged []cloud.Droplet, err error) {
	err = a.repeat(ctx, func() (err error) {
		tagged, err = a.machines(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return tagged, a.folder.change(func(r *record) {
		maps.DeleteFunc(r.Machines, func(_ string, m *machineRecord) bool { return !slices.Contains(ids(tagged), m.Droplet) })
	})
}

// reserveIP gets the cluster's entry point, once: a droplet has at most one reserved IP, so that one whose answer was lost is found there.
func (a *resources) reserveIP(ctx context.Context, founder int64) error {
	const place = "reserved IP"
	mayExist := a.folder.read().Reserves
	if err := a.folder.change(func(r *record) { r.Reserves = true }); err != nil {
		return err
	}
	a.steps.Set(place, "reserving")
	var address netip.Addr
	err := a.repeat(ctx, func() (err error) {
		if address, err = a.heldBy(ctx, founder); err != nil || address.IsValid() {
			return err
		}

		if err := a.folder.change(func(r *record) { r.IPRequested = time.Now() }); err != nil {
			return err
		}
		address, err = a.Reserve(ctx, founder)
		if mayExist && cloud.IsRefused(err, http.StatusUnprocessableEntity) { // lists show an address's holder late
			return laggingError{err}
		}
		mayExist = mayExist || isAmbiguous(err)
		return err
	})
	if err != nil {
		a.steps.Failed(place, err.Error())
		return err
	}
	a.steps.Done(place, address.String())
	return a.folder.change(func(r *record) { r.ReservedIP = address })
}

// confirmReservation records the address of a reservation whose response was lost. Only its holder identifies it, so this must precede
// the founder's deletion.
func (a *resources) confirmReservation(ctx context.Context) error {
	known := a.folder.read()
	if known.IPRequested.IsZero() || known.ReservedIP.IsValid() {
		return nil
	}
	a.console.Noticef("checking whether the unconfirmed request for a reserved IP succeeded")

	founder := a.folder.machine(known.Founder).Droplet
	deadline := known.IPRequested.Add(a.settle * 3 / 2) // lists may take 90 s to show a holder
	for {
		isLastTry := time.Now().After(deadline)
		address, err := a.heldBy(ctx, founder)
		if err != nil {
			return err
		}
		if address.IsValid() {
			return a.folder.change(func(r *record) { r.ReservedIP = address })
		}
		if isLastTry {
			return nil
		}
		if err := a.pause(ctx); err != nil {
			return err
		}
	}
}

// laggingError is a rejection that is worth a retry, because it may be due to an earlier request that reads do not show yet.
type laggingError struct{ error }

func (e laggingError) Unwrap() []error { return []error{e.error, cloud.ErrLagging} }

// heldBy returns the reserved IPv4 that a droplet has, if any.
func (a *resources) heldBy(ctx context.Context, droplet int64) (netip.Addr, error) {
	all, err := a.ReservedIPv4s(ctx)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, ip := range all {
		if ip.Address.Is4() && ip.Droplet == droplet && droplet != 0 {
			return ip.Address, nil
		}
	}
	return netip.Addr{}, nil
}

// releaseIP releases a reserved IPv4 address. The outcome is unknown while it is still listed, because an address can need a second delete.
func (a *resources) releaseIP(ctx context.Context, address netip.Addr) error {
	err := a.Release(ctx, address)
	if _, isBusy := errors.AsType[*cloud.BusyError](err); err != nil && !isBusy {
		return err
	}
	if exists, err := a.hasIP(ctx, address); !exists {
		return err
	}
	return fmt.Errorf("releasing reserved IP %s: %w: the account still lists it", address, cloud.ErrLagging)
}

func (a *resources) hasIP(ctx context.Context, address netip.Addr) (bool, error) {
	all, err := a.ReservedIPv4s(ctx)
	return slices.ContainsFunc(all, func(ip cloud.ReservedIP) bool { return ip.Address == address }), err
}
