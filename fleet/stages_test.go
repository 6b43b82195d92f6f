package fleet

import (
	"fmt"
	"slices"
	"testing"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// TestProposalIsPrivate: edits never reach an earlier version, even of a record that was already changed.
func TestProposalIsPrivate(t *testing.T) {
	s := canaryScene(t)
	edit := func(pool *draft.Pool, n int) *draft.Pool {
		p := pool.Propose()
		p.EditPool().Desired, p.Edit(pool.Droplets()[0]).Weight = n, n
		p.SetRollout(&inventory.Rollout{Pool: "web", Stable: int64(n)})
		p.Drop(pool.Droplets()[n], "gone")
		p.AddQueued(&inventory.Droplet{Name: fmt.Sprint("new-", n)})
		p.AddEvent(condition.PoolRecovered, fmt.Sprint(n))
		return pool.With(p)
	}
	writes := func(pool *draft.Pool) string { return dump(draft.Transactions([]*draft.Pool{pool})) }
	first := edit(recordedPool(noon, s.State, s.pool), 1)
	before := writes(first)
	if second := edit(first, 2); writes(first) != before || writes(second) == before {
		t.Errorf("before: %s\nfirst: %s\nsecond: %s", before, writes(first), writes(second))
	}
}

// TestStraysAreCounted lists a fourth droplet beside a pool of three.
func TestStraysAreCounted(t *testing.T) {
	type counts struct{ staying, existing, billed int }
	for _, test := range []struct {
		name, pool string
		lookup     observe.LookupResult
		state      observe.StrayState
		want       counts
	}{
		{"web-7", "web", observe.Found, observe.Orphan, counts{4, 4, 4}},
		{"web-7", "web", observe.NoResponse, observe.Unconfirmed, counts{4, 4, 4}},
		{"web-1", "web", observe.Found, observe.Duplicate, counts{3, 4, 4}},
		{"web-99999999", "web", observe.Found, observe.Invalid, counts{3, 4, 4}},
		{"api-1", "api", observe.Found, observe.Foreign, counts{3, 3, 4}},
		{"web-7", "web", observe.NotFound, observe.Deleted, counts{3, 3, 3}},
	} {
		s := newScene(inventory.Serving)
		c := cloud.Droplet{Droplet: inventory.Droplet{ID: 2000, Name: test.name, Pool: test.pool}}
		if s.also(c); test.lookup != observe.NoResponse {
			lookedUp(s.Facts, c.ID, observe.Lookup{SentAt: noon, Result: test.lookup, Droplet: c})
		}
		view := s.view()
		observed := observe.Survey(view, s.needsAllDroplets)
		strays := slices.Concat(observed.Strays, observed.Pools[0].Strays)
		count := draft.NewPool(view, draft.NewNotes(noon), observed.Pools[0]).Count()
		got := counts{count.Staying, count.Existing, Plan(s.Input).Usage.Droplets}
		if len(strays) != 1 || strays[0].State != test.state || got != test.want {
			t.Errorf("%+v: got %+v, %+v", test, strays, got)
		}
	}
}
