package scope

import (
	"context"
	"slices"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// Visible returns the state with only the caller's pools. Use it for lookups and lists. Decisions need the whole state, because limits
// count all pools.
func Visible(ctx context.Context, st *inventory.State) *inventory.State {
	identity := auth.FromContext(ctx)
	if len(identity.Pools) == 0 {
		return st
	}
	return st.OfPools(identity.Pools)
}

// CheckSecrets returns an error if the caller asks for secrets, and may not see them.
func CheckSecrets(ctx context.Context, isAsked bool) error {
	if !isAsked {
		return nil
	}
	identity := auth.FromContext(ctx)
	return identity.CheckSecrets()
}

// SeesCertificate reports whether the caller may access a pool that uses the named certificate.
func SeesCertificate(ctx context.Context, st *inventory.State, name string) bool {
	return len(auth.FromContext(ctx).Pools) == 0 ||
		slices.ContainsFunc(hostsOf(Visible(ctx, st)), func(host string) bool { return inventory.CoversHost(name, host) })
}

// hostsOf returns the hosts of the state's pools.
func hostsOf(st *inventory.State) (all []string) {
	for p := range st.Pools.Values() {
		for _, host := range p.Backend.ClientHosts() {
			all = append(all, inventory.CanonicalHost(host))
		}
	}
	return all
}
