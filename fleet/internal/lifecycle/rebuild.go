package lifecycle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// rebuiltMax is the minimum Max of a pool that is rebuilt from tags.
const rebuiltMax = 20

// rebuildPools returns the transactions that create pools known only from tags. The next plan adopts their droplets.
func (rc *reconciler) rebuildPools() (groups []draft.Group) {
	found := map[string][]*cloud.Droplet{}
	for _, s := range rc.fleet.Strays {
		if s.State == observe.Rebuildable {
			found[s.Droplet.Pool] = append(found[s.Droplet.Pool], s.Droplet)
		}
	}
	taken := map[string]bool{}
	for pool := range rc.view.State.Pools.Values() {
		taken[strings.ToLower(pool.HostnamePrefix)] = true
	}
	names := slices.Collect(maps.Keys(found))
	slices.SortFunc(names, func(a, b string) int { // the one with most droplets keeps its prefix
		return cmp.Or(cmp.Compare(len(found[b]), len(found[a])), cmp.Compare(a, b))
	})
	for _, name := range names {
		pool := poolFromTags(rc.view, name, found[name], taken)
		taken[strings.ToLower(pool.HostnamePrefix)] = true
		groups = append(groups, draft.Group{
			Writes: []draft.Write{{Pool: pool}},
			Events: []inventory.Event{{Time: rc.view.Now, Type: condition.PoolRebuilt, Pool: name, Fix: pool.BackoffFix(), Message: fmt.Sprintf(
				"rebuilt from the tags of %d droplets, hostname prefix %s", pool.Desired, pool.HostnamePrefix)}},
		})
	}
	return groups
}

// poolFromTags returns a pool sized for the droplets found. It stays stopped until its spec is applied, because droplets reveal neither
// user data nor SSH keys. It has no routes, because as the catch-all it would take another pool's requests, without its access rules.
func poolFromTags(view *observe.View, name string, found []*cloud.Droplet, taken map[string]bool) *inventory.Pool {
	names, desired := map[string]bool{}, 0
	prefixes, regions, sizes, images := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	for _, c := range found {
		if !names[c.Name] && !cloud.WasKept(view.State.Meta.UID, c, view.List.All) {
			desired++
		}
		names[c.Name] = true
		regions[c.Region]++
		sizes[c.Size]++
		images[c.Image]++
		if i := strings.LastIndexByte(c.Name, '-'); i > 0 {
			if _, ok := inventory.Ordinal(c.Name[:i], c.Name); ok {
				prefixes[c.Name[:i]]++
			}
		}
	}
	prefix := name + "-rebuilt"
	for _, likely := range []string{mostCommon(prefixes), name} {
		if likely != "" && !taken[strings.ToLower(likely)] {
			prefix = likely
			break
		}
	}
	next := view.KnownOrdinal(prefix)
	for c := range names {
		if n, ok := inventory.Ordinal(prefix, c); ok && !view.IsOrdinalTooFar(prefix, 0, n) {
			next = max(next, n+1)
		}
	}
	return &inventory.Pool{
		PoolSpec: inventory.PoolSpec{
			Name: name, HostnamePrefix: prefix, Max: max(len(names), rebuiltMax),
			Template: inventory.Template{Region: mostCommon(regions), Size: mostCommon(sizes), Image: mostCommon(images)},
			Backend:  inventory.Backend{TargetOnly: true},
		},
		Desired: desired, NextOrdinal: next, Created: view.Now,
		Stopped: view.Now,
		Reason:  "the pool was rebuilt from tags, so it gets no requests: its routes, user data and SSH keys are unknown",
	}
}

// mostCommon returns the most frequent value, breaking ties alphabetically, or "".
func mostCommon(counts map[string]int) string {
	best := ""
	for value, count := range lists.ByKey(counts) {
		if best == "" || count > counts[best] {
			best = value
		}
	}
	return best
}
