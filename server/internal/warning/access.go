package warning

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/access"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// exposures returns the safeguards that a change removes, and the ports that it opens in the load balancers' firewall.
func exposures(before, after *inventory.State) (all []conflict.Conflict) {
	for _, r := range safeguard.Removals(before, after) {
		all = append(all, conflict.Conflict{Pool: r.Pool, Field: r.Field, Value: r.Subject, Message: r.Consequence, IsDisruptive: true})
	}
	if !after.Settings.ManagesFirewalls() {
		return all
	}
	for _, name := range slices.Sorted(after.Pools.Keys()) {
		old, p := before.Pools.Get(name), after.Pools.Get(name)
		if access.IsPublicPort(p) && !before.Settings.ManagesFirewalls() && old != nil {
			all = append(all, conflict.Conflict{
				Pool: name, Field: "backend.tcp_port", Value: fmt.Sprint("port ", p.Backend.TCPPort),
				Message: "of the load balancers opens to the internet, unless your own firewall rule limits it. To keep it private, " +
					"set backend.access: [{allow: [NETWORK]}]",
				IsDisruptive: len(old.Backend.Access) > 0,
			})
		}
	}
	return all
}

// unsupportedRules warns of the stored access rules that this version does not understand.
func unsupportedRules(p *inventory.Pool) (all []*pb.PoolWarning) {
	for i := range p.Backend.Access {
		if p.Backend.Access[i].IsUnsupported() {
			all = append(all, &pb.PoolWarning{Field: fmt.Sprintf("backend.access[%d]", i), Message: "denies every client, because this " +
				"version does not understand the stored rule. Run `doproxy upgrade`, or apply the pool with another rule"})
		}
	}
	return all
}
