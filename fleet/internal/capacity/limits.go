package capacity

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// headroom is how many more droplets the tightest limit allows.
type headroom struct {
	n    int
	kind inventory.EventType // empty without a limit
	why  string              // the limit and its usage
	fix  string              // advice for the operator
	at   time.Time
}

// limit lowers the headroom to n, if that is less. Only then does it call explain.
func (b *headroom) limit(n int, kind inventory.EventType, explain func() (why, fix string)) {
	if n < b.n {
		*b = headroom{n: max(0, n), kind: kind}
		b.why, b.fix = explain()
	}
}

// dropletHeadroom returns how many more of a pool's droplets may exist. Droplets count until they are gone.
func (demand Demand) dropletHeadroom(p *draft.Pool, usage *Usage, c draft.Count) headroom {
	pool := p.Record()
	b := headroom{n: math.MaxInt}
	b.limit(max(pool.Max, demand.target.ResizeSize)+demand.surgeHeadroom(p)-c.Existing, condition.LimitMax, func() (why, fix string) {
		return fmt.Sprintf("the pool's max is %d and %s at DigitalOcean", pool.Max, are(c.Existing)), text.RaiseOrFree
	})
	limits, used := p.View.Limits(), usage.withQueued()
	size, price, known := leastPrice(p, demand.target)
	if limits.CostHourly > 0 && (!known || used.Unpriced != "") {
		p.Notes.RequestPrices()
	}
	switch n, limit := limitHeadroom(limits, used, price); limit {
	case LimitDroplets:
		b.limit(n, condition.LimitDroplets, func() (why, fix string) {
			return fmt.Sprintf("limits.droplets is %d and %s in use across all pools",
				valueOf(limits.Droplets), are(used.Droplets)), text.RaiseOrFree
		})
	case LimitCostHourly:
		b.limit(n, condition.LimitCostHourly, func() (why, fix string) { return explainCostLimit(limits, used, size, price) })
	}
	return b
}

// explainCostLimit explains why the cost limit allows no more droplets of a size.
func explainCostLimit(limits inventory.Limits, used inventory.Usage, size string, price inventory.MicroDollars) (why, fix string) {
	if price > 0 && used.Unpriced == "" {
		return fmt.Sprintf("limits.cost_hourly is %s, the current cost is %s, and another droplet costs %s",
			limits.CostHourly, used.CostHourly, price), text.RaiseOrFree
	}
	if price > 0 {
		size = used.Unpriced
	}
	return fmt.Sprintf("limits.cost_hourly is %s and the price of size %s has not been fetched yet", limits.CostHourly, size),
		"to continue without the price, remove the limit with `doproxy apply`"
}

// nameHeadroom returns how many more names may be reserved.
func (demand Demand) nameHeadroom(p *draft.Pool, usage *Usage, c draft.Count) headroom {
	b := demand.dropletHeadroom(p, usage, c)
	b.n = max(0, b.n-c.Queued)
	limitCreates(p.View, usage, &b)
	return b
}

// limitCreates applies limits.creates_hourly.
func limitCreates(view *observe.View, usage *Usage, b *headroom) {
	limit, used := valueOf(view.Limits().CreatesHourly), usage
	if limit <= 0 {
		return
	}
	b.limit(limit-used.Creates, condition.LimitCreatesHourly, func() (why, fix string) {
		return fmt.Sprintf("limits.creates_hourly is %d and %d %s created in the last hour; the next is allowed at %s",
			limit, used.Creates, text.Plural(used.Creates, "was", "were"), used.nextCreateAt.UTC().Format("15:04Z")), text.RaiseLimit
	})
	if b.kind == condition.LimitCreatesHourly {
		b.at = used.nextCreateAt
	}
}

// addBlocked records that a limit blocks n droplets.
func (gr *grower) addBlocked(n int, b headroom) {
	if n <= 0 || b.kind == "" {
		return
	}
	gr.blocked.byLimit += n
	gr.blocked.headroom = b
}

// reportLimits reports the limit that blocks the pool's creates.
func (gr *grower) reportLimits() {
	p := gr.pool
	gr.reportNoVariant()
	if gr.blocked.byLimit == 0 || gr.isRecreating && !p.IsRolling() {
		return
	}
	gr.notes.WakeAt(gr.blocked.headroom.at)
	waits, fix := text.Plural(gr.blocked.byLimit, "waits", "wait"), gr.blocked.headroom.fix
	what := fmt.Sprintf("%d of %d desired droplets %s", gr.blocked.byLimit, gr.demand.target.Desired(p.Pool), waits)
	if c := p.Count(); c.Staying-c.Queued >= gr.demand.target.Desired(p.Pool) {
		what = fmt.Sprintf("%d replacement %s", gr.blocked.byLimit, text.Plural(gr.blocked.byLimit, "droplet is waiting", "droplets are waiting"))
	}
	if release.NeedsRoom(gr.view.State, p.Record()) && gr.blocked.headroom.kind != condition.LimitCreatesHourly {
		fix = text.RaiseLimit + ", or " + release.NoRoomAdvice
	}
	why := gr.blocked.headroom.why
	stuck := slices.IndexFunc(p.Droplets(), func(m *draft.Droplet) bool { return m.IsBilled() && gr.view.IsUndeletable(m.Droplet) })
	if stuck >= 0 && gr.blocked.headroom.kind != condition.LimitCreatesHourly {
		m := p.Droplets()[stuck]
		why += fmt.Sprintf("; %s is still billed because its deletion fails (%s)", m.Name, gr.view.Deletion(m.ID).Failure)
		fix = text.RaiseLimit + ", or delete " + m.Name + " at DigitalOcean"
	}
	gr.notes.AddPoolCondition(string(gr.blocked.headroom.kind)+" "+p.Name(), gr.blocked.headroom.kind, p.Name(), what+": "+why).Fix = fix
}

func are(n int) string { return fmt.Sprintf("%d %s", n, text.Plural(n, "is", "are")) }

// leastPrice returns the cheapest size for the pool's next droplet. If either of two templates may be next, it returns the more
// expensive choice.
func leastPrice(p *draft.Pool, target rollout.Target) (size string, price inventory.MicroDollars, known bool) {
	size, price, known = cheapestOf(p.View, p.GrowthVariants())
	if p.Fallback() == nil || p.CountLatest(func(m *draft.Droplet) bool { return m.State() != observe.Queued }) >= target.MaxLatest {
		return size, price, known
	}
	if latest, latestPrice, isKnown := cheapestOf(p.View, p.CurrentVariants()); !isKnown || known && latestPrice > price {
		return latest, latestPrice, isKnown
	}
	return size, price, known
}

func cheapestOf(view *observe.View, variants []draft.Variant) (size string, price inventory.MicroDollars, known bool) {
	for _, v := range variants {
		one, isKnown := view.Price(v.Size)
		if size == "" || isKnown && (!known || one < price) {
			size, price, known = v.Size, one, isKnown
		}
	}
	return size, price, known
}
