package memberservice

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/idn"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// maxRecords keeps a request within one transaction.
const maxRecords = 40

// find returns the records of one server in the selected pools, and how many other pools have it.
func (s *Service) find(ctx context.Context, st *inventory.State, ref, pool string) (found []*inventory.Upstream, others int, err error) {
	if pool != "" {
		if pool, err = api.ParsePool("pool", pool); err != nil {
			return nil, 0, err
		}
		if _, err := s.Store.FindPool(st, pool, ""); err != nil {
			return nil, 0, err
		}
	}
	ref = idn.ToASCII(ref)
	identity := auth.FromContext(ctx)
	addresses, err := resolve(st, &identity, ref)
	if err != nil {
		return nil, 0, err
	}
	entry, _, _ := strings.Cut(ref, "=")
	_, port := inventory.SplitMember(entry)
	otherPools := map[string]bool{}
	for _, key := range slices.Sorted(st.Upstreams.Keys()) {
		u := st.Upstreams.Get(key)
		switch p := st.Pools.Get(u.Pool); {
		case p == nil, !slices.Contains(addresses, u.Address), port != 0 && port != cmp.Or(u.Port, p.Backend.WithDefaults().Port):
		case identity.Covers(u.Pool) && (pool == "" || pool == u.Pool):
			found = append(found, u)
		default:
			otherPools[u.Pool] = true
		}
	}
	switch d := st.Droplets.Get(ref); {
	case len(found) > maxRecords:
		return nil, 0, api.Invalid("member", ref, fmt.Sprintf("matches more than %d members: give an address, or --pool", maxRecords))
	case len(found) > 0:
		return found, len(otherPools), nil
	case st.Members.Get(ref) != nil:
		return nil, 0, notFound(ref, "it is a load balancer: use `doproxy node drain` and `doproxy node undrain`")
	case d != nil && identity.Covers(d.Pool):
		return nil, 0, notFound(ref, "doproxy manages this droplet, and drains it during a rollout or `doproxy droplet delete`")
	}
	for _, other := range slices.Sorted(maps.Keys(otherPools)) {
		if identity.Covers(other) {
			return nil, 0, notFound(ref, "it is in pool "+other+", not in "+pool+": change or omit --pool")
		}
	}
	return nil, 0, notFound(ref, "`doproxy droplet list` lists the members; give an entry of members.addresses exactly as listed")
}

// resolve returns the addresses of the server with a name, ID or address. One pool may know it by its tag, and another by either address.
func resolve(st *inventory.State, caller *auth.Identity, ref string) ([]netip.Addr, error) {
	address := inventory.ParseMemberAddress(ref).Addr()
	host, _ := inventory.SplitMember(ref)
	all := []netip.Addr{address}
	var droplet *inventory.Upstream
	for u := range st.Upstreams.Values() {
		name, _ := inventory.SplitMember(u.Entry())
		if u.Tag == "" && (u.Name == ref || name == host && !u.IsRemoved) && caller.Covers(u.Pool) {
			all = append(all, u.Address)
		}
		id := strconv.FormatInt(u.ID, 10)
		isMeant := u.Name == ref || u.Name == ref+"."+id || id == ref || address.IsValid() && (u.Address == address || u.PublicIPv4 == address)
		if !isMeant || u.Tag == "" || !caller.Covers(u.Pool) {
			continue
		}
		if droplet != nil && droplet.Address != u.Address {
			return nil, api.Invalid("member", ref, "is the name of several droplets: use an address or ID from `doproxy droplet list`")
		}
		droplet = u
	}
	if droplet == nil {
		return all, nil
	}
	return append(all, droplet.Address, droplet.PublicIPv4), nil
}

func notFound(ref, fix string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonMemberNotFound, Message: "there is no member " + api.Quote(ref),
		Metadata: map[string]string{"fix": fix}}
}
