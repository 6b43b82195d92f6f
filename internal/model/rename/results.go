package rename

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Response is what a droplet responds to a request for one name.
type Response struct {
	Status int
	// RedirectHost is the canonical host in a redirect's Location, if it has one.
	RedirectHost string
}

// hostRejections are the statuses with which frameworks reject a name: 400 in Django and ASP.NET, 403 in Rails, and HTTP's own.
var hostRejections = []int{http.StatusBadRequest, http.StatusForbidden, http.StatusMisdirectedRequest}

// MayReject reports whether a response to the new name has to be compared with that to the old one.
func MayReject(r *inventory.Rename, toNew Response) bool {
	return slices.Contains(hostRejections, toNew.Status) || toNew.Status == http.StatusNotFound || toNew.RedirectHost == r.From
}

// Rejects reports whether a droplet accepts the old name and rejects the new one. Sending clients back to the old name counts, because it
// would make a loop. Whatever fails alike for both names has another cause.
func Rejects(r *inventory.Rename, toNew, toOld Response) bool {
	acceptsOld := !slices.Contains(hostRejections, toOld.Status) && toOld.RedirectHost != r.To
	switch {
	case !MayReject(r, toNew) || !acceptsOld:
		return false
	case toNew.Status == http.StatusNotFound:
		return toOld.Status < http.StatusBadRequest
	}
	return true
}

// KeyOf returns the key of a droplet's result. Droplets of one template share it.
func KeyOf(d *inventory.Droplet) string { return cmp.Or(d.TemplateHash, d.Name) }

func keysOf(droplets []*inventory.Droplet) []string { return lists.Set(lists.Map(droplets, KeyOf)) }

func templateKeys(p *inventory.Pool) []string {
	if p.Members != nil {
		return nil
	}
	return p.Template.Hashes()
}

func servingDroplets(st *inventory.State, p *inventory.Pool) []*inventory.Droplet {
	return slices.DeleteFunc(slices.Clone(st.PoolServers(p.Name)), func(d *inventory.Droplet) bool { return d.Phase != inventory.Serving })
}

// InDoubt returns the serving droplets that are not known to accept the new name, by their keys.
func InDoubt(st *inventory.State, p *inventory.Pool) map[string][]*inventory.Droplet {
	all := map[string][]*inventory.Droplet{}
	for _, d := range servingDroplets(st, p) {
		if key := KeyOf(d); p.Rename.Results[key] != inventory.HostAccepted {
			all[key] = append(all[key], d)
		}
	}
	return all
}

// IsUntested reports whether a renamed pool has a serving droplet that the leader has yet to ask.
func IsUntested(st *inventory.State, p *inventory.Pool) bool {
	return slices.ContainsFunc(keysOf(servingDroplets(st, p)), func(key string) bool {
		return cmp.Or(p.Rename.Results[key], inventory.HostUntested) == inventory.HostUntested
	})
}

// awaitsServers reports whether a pool whose redirects wait has yet to get a droplet that the leader can ask, as after a restore.
func awaitsServers(st *inventory.State, p *inventory.Pool) bool {
	needsServers := p.Desired > 0 || p.Members != nil
	return p.Rename.IsHolding() && needsServers && len(servingDroplets(st, p)) == 0
}

// IsRejected reports whether a renamed pool's serving droplets reject the new name. Without any, its template stands in for them.
func IsRejected(st *inventory.State, p *inventory.Pool) bool {
	keys := keysOf(servingDroplets(st, p))
	if len(keys) == 0 {
		keys = templateKeys(p)
	}
	return hasResult(p.Rename, keys, inventory.HostRejected)
}

// RejectsIn reports whether droplets of a template have rejected the new name.
func RejectsIn(r *inventory.Rename, t *inventory.Template) bool {
	return hasResult(r, t.Hashes(), inventory.HostRejected)
}

// RollbackRisk says how a generation treats the name that its pool has got since, as in "rejects the host name example.org". It is empty
// if the generation accepts it, or no client is sent there.
func RollbackRisk(pools inventory.Pools, p *inventory.Pool, target *inventory.Generation) string {
	r := Of(p)
	switch {
	case r == nil, r.IsSwap && IsHeld(pools, p):
		return ""
	case RejectsIn(r, &target.Template):
		return "rejects the host name " + r.To
	case mayRejectIn(r, target):
		return "may reject the newer host name " + r.To
	}
	return ""
}

// mayRejectIn reports whether a generation is older than the new name, and was never seen to accept it.
func mayRejectIn(r *inventory.Rename, g *inventory.Generation) bool {
	return g.Created.Before(r.Since) && !hasResult(r, g.Template.Hashes(), inventory.HostAccepted)
}

func hasResult(r *inventory.Rename, keys []string, result inventory.HostResult) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return r.Results[key] == result })
}

// Advance returns a pool's next Rename with the results of new probes, or nil if it is no longer needed. A redirect that has begun never
// waits again, because browsers remember it.
func Advance(st *inventory.State, p *inventory.Pool, found map[string]inventory.HostResult) *inventory.Rename {
	if Of(p) == nil {
		return nil
	}
	r := *p.Rename
	r.Results = mergeResults(st, p, found)
	next := *p
	next.Rename = &r

	mustWait := slices.ContainsFunc(Group(st.Pools, &next), func(member *inventory.Pool) bool {
		return awaitsServers(st, member) || IsUntested(st, member) || IsRejected(st, member)
	})
	if !mustWait || !IsHeld(st.Pools, p) {
		r.Held = nil
	}

	mayReturn := slices.ContainsFunc(st.PoolGenerations(p.Name), func(g *inventory.Generation) bool {
		return mayRejectIn(&r, g) || RejectsIn(&r, &g.Template)
	})
	if !mustWait && !mayReturn && len(InDoubt(st, &next)) == 0 {
		return nil
	}
	return &r
}

// mergeResults returns the results of the templates and servers that a pool has or can return to.
func mergeResults(st *inventory.State, p *inventory.Pool, found map[string]inventory.HostResult) map[string]inventory.HostResult {
	all := map[string]inventory.HostResult{}
	maps.Copy(all, p.Rename.Results)
	for key, result := range found {
		if result != inventory.HostUnresponsive || all[key] != inventory.HostRejected { // silence disproves nothing
			all[key] = result
		}
	}

	needed := append(keysOf(st.PoolServers(p.Name)), templateKeys(p)...)
	for _, g := range st.PoolGenerations(p.Name) {
		needed = append(needed, g.Template.Hashes()...)
	}
	maps.DeleteFunc(all, func(key string, _ inventory.HostResult) bool { return !slices.Contains(needed, key) })
	if len(all) == 0 {
		return nil
	}
	return all
}
