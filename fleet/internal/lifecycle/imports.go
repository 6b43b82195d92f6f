package lifecycle

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// importDroplets tags the droplets to import, which turns them into orphans, and ends the imports that are done. A rejected import lowers
// the desired size again.
func (pr *poolReconciler) importDroplets() {
	p := pr.pool
	for _, id := range p.Stored().Import {
		if pr.view.RecordOf(id) != "" {
			endImport(p.EditPool(), id)
		} else if kind, why := pr.view.ImportRejection(id); kind != "" {
			pool := p.EditPool()
			endImport(pool, id)
			pool.OpenDroplets = pool.WithoutOpen(id).OpenDroplets
			pool.Desired = max(pool.Desired-1, pool.Min)
			p.AddEvent(kind, fmt.Sprintf("droplet %d: %s", id, why)).Parameters = map[string]string{
				condition.ParameterDropletID: strconv.FormatInt(id, 10), condition.ParameterReason: why,
				condition.ParameterMissing: strconv.FormatBool(pr.view.Lookup(id).Result == observe.NotFound),
			}
		}
	}
	for _, s := range p.Strays() {
		if s.State == observe.Importing {
			pr.advanceImport(s)
		}
	}
}

// advanceImport tags a droplet, and then adopts it from a GET, without waiting for the list.
func (pr *poolReconciler) advanceImport(s observe.Stray) {
	p, c := pr.pool, s.Droplet
	tagging := pr.view.Tagging(c.ID)
	if !tagging.IsDone {
		pr.calls.Tag(cloud.AdoptRequest{ID: c.ID, Pool: p.Name(), Untagged: slices.Contains(p.Stored().ImportUntagged, c.ID)})
		return
	}
	pr.notes.AwaitList(tagging.Sent)
	isNameUsable := pr.view.State.Droplets.Get(c.Name) == nil && inventory.ValidHostname(c.Name) == nil
	if pr.view.Lookup(c.ID).Result == observe.Found && c.Pool == p.Name() && isNameUsable && p.TransactionSize() < draft.MaxWrites {
		adopt(p, s)
	} else {
		pr.calls.Get(c.ID, tagging.Sent)
	}
}

// endImport removes a droplet from those to import.
func endImport(pool *inventory.Pool, id int64) {
	for _, ids := range []*[]int64{&pool.Import, &pool.ImportUntagged, &pool.ImportProtected} {
		*ids = slices.DeleteFunc(*ids, func(x int64) bool { return x == id })
	}
}
