package capacity

import (
	"fmt"
	"math"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/calls"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
)

// placementOptions returns the choices for a new droplet. It ignores droplets that are being replaced, and except, which may be nil.
func placementOptions(p *draft.Pool, usage *Usage, variants []draft.Variant, except *inventory.Droplet) []placement.Option {
	counts, queued := map[string]int{}, map[string]int{}
	for _, m := range p.Droplets() {
		if !m.IsStaying() || except != nil && m.Name == except.Name {
			continue
		}
		if !m.IsBeingReplaced() {
			counts[m.TemplateHash]++
		}
		if m.State() == observe.Queued {
			queued[m.TemplateHash]++
		}
	}
	left := costLeft(p, usage, except)
	options := make([]placement.Option, len(variants))
	for i := range variants {
		v := &variants[i]
		o := placement.Option{Variant: v.Variant, Droplets: counts[v.Hash()]}
		o.Price, _ = p.View.Price(v.Size)
		o.Capacity = capacityOf(p.View, &v.Variant)
		if o.Unavailable = unavailability(p, v); o.Unavailable != "" {
			o.Droplets = max(0, o.Droplets-queued[v.Hash()]) // these will get another variant
		} else {
			o.Unavailable = explainCost(p.View, p.Notes, o.Price, left)
		}
		options[i] = o
	}
	return options
}

// capacityOf returns a variant's capacity, or 0 if it is unknown.
func capacityOf(view *observe.View, of *inventory.Variant) int {
	sizes := view.Sizes()
	return sizes.CapacityOf(of)
}

// costLeft returns what remains of the cost limit after all recorded droplets other than except, which may be nil.
func costLeft(p *draft.Pool, usage *Usage, except *inventory.Droplet) inventory.MicroDollars {
	limit := p.View.Limits().CostHourly
	if limit <= 0 {
		return math.MaxInt64
	}
	left := limit - usage.withQueued().CostHourly
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.State() == observe.Queued && (except == nil || m.Name != except.Name) {
			price, _ := p.View.Price(m.Size)
			left -= price
		}
	}
	return left
}

// explainCost returns why a price does not fit in what is left of the cost limit, or "".
func explainCost(view *observe.View, notes *draft.Notes, price, left inventory.MicroDollars) string {
	switch {
	case view.Limits().CostHourly <= 0:
	case price == 0:
		notes.RequestPrices()
		return "its price is unknown, so limits.cost_hourly cannot be checked"
	case price > left:
		return fmt.Sprintf("it costs %s an hour, but only %s of limits.cost_hourly remains", price, max(0, left))
	}
	return ""
}

// chooseVariant assigns a variant to d and returns its template, or false if none is available.
func (gr *grower) chooseVariant(d *inventory.Droplet) (t inventory.Template, isSet bool) {
	p := gr.pool
	generation, whole := p.GenerationOf(d)
	variants := p.VariantsOf(generation, &whole)
	v := &variants[0]
	if len(variants) > 1 || p.IsRegionDown(v.Region) {
		options := placementOptions(p.Pool, gr.usage, variants, d)
		chosen := slices.IndexFunc(variants, func(v draft.Variant) bool { return v.Hash() == d.TemplateHash })
		if chosen < 0 || options[chosen].Unavailable != "" {
			choice := placement.Next(p.Policy.Placement, options)
			if choice.Option < 0 {
				gr.blocked.noVariant, gr.blocked.isCostLimited = choice.Reason, isCostLimited(p.Pool, gr.usage, variants, d)
				return inventory.Template{}, false
			}
			chosen, d.Placed = choice.Option, choice.Reason
		}
		v = &variants[chosen]
	} else {
		d.Placed = "" // the template no longer offers a choice
	}
	recordVariant(p.Pool, d, generation, v, variants)
	return v.Template, true
}

// recordVariant copies a variant's attributes into a record.
func recordVariant(p *draft.Pool, d *inventory.Droplet, generation int64, v *draft.Variant, variants []draft.Variant) {
	d.Generation, d.Variant, d.TemplateHash = generation, v.Name, v.Hash()
	d.Region, d.Size, d.Image = v.Region, v.Size, v.Image
	d.Capacity, d.Weight = serverWeight(p, d, variants)
}

// ofOneVariant returns the waiting droplets that can share a create call, and its template. The others follow in the next plan.
// Variants are chosen again, since availability may have changed.
func (gr *grower) ofOneVariant(waiting []*draft.Droplet) (ready []*draft.Droplet, template inventory.Template) {
	var first *inventory.Droplet
	for _, m := range waiting {
		d := *m.Droplet
		t, isSet := gr.chooseVariant(&d)
		switch {
		case !isSet:
			gr.blocked.forVariant++
			continue
		case first == nil:
			first, template = &d, t
		case d.TemplateHash != first.TemplateHash || d.Generation != first.Generation:
			continue
		}
		if m.Event() == "" && d.Variant != m.Variant {
			gr.pool.SetEvent(m, condition.DropletRequested, describePlacement(&d))
		}
		*gr.pool.Edit(m) = d
		ready = append(ready, m)
	}
	return ready, template
}

// describePlacement describes a droplet's variant and why it was chosen, or returns "" if there was no choice.
func describePlacement(d *inventory.Droplet) string {
	if d.Placed == "" {
		return ""
	}
	return "variant " + d.Variant + ", " + d.Placed
}

// reportOldPrices reports that placement relies on stale prices.
func reportOldPrices(p *draft.Pool) {
	listed := p.View.Sizes().ListedAt
	if !p.IsPlacedByPrice() || listed.IsZero() || p.View.Now.Sub(listed) < 2*calls.FreshPricesInterval {
		return
	}
	p.Notes.AddCondition("prices "+p.Name(), condition.VariantPrices, p.Name(), "", fmt.Sprintf(
		"pool %s selects the cheapest variant with stale prices from %s: DigitalOcean has not returned newer ones", p.Name(),
		listed.UTC().Format("2006-01-02 15:04Z"))).Fix = "see `doproxy status`; policy.placement: priority does not need prices"
}

// isCostLimited reports whether the cost limit alone blocks some variant.
func isCostLimited(p *draft.Pool, usage *Usage, variants []draft.Variant, d *inventory.Droplet) bool {
	left := costLeft(p, usage, d)
	return slices.ContainsFunc(variants, func(v draft.Variant) bool {
		price, _ := p.View.Price(v.Size)
		return price > left && unavailability(p, &v) == ""
	})
}

// reportNoVariant reports droplets that wait for an available variant.
func (gr *grower) reportNoVariant() {
	p := gr.pool
	if gr.blocked.forVariant == 0 {
		return
	}
	kind, fix := condition.VariantNone, "add a variant to the pool's template with `doproxy apply`"
	if gr.blocked.isCostLimited {
		kind, fix = condition.LimitCostHourly, text.RaiseOrFree
	}
	gr.notes.AddPoolCondition(string(kind)+" "+p.Name(), kind, p.Name(), fmt.Sprintf("%d of %d desired droplets %s: %s",
		gr.blocked.forVariant, p.Record().Desired,
		text.Plural(gr.blocked.forVariant, "waits", "wait"), gr.blocked.noVariant)).Fix = fix
}

// RecoverVariant corrects a record that was backed up before its create call chose the final generation and variant. A droplet that matches
// no variant of a stored generation counts as adopted.
func RecoverVariant(p *draft.Pool, d *inventory.Droplet, c *cloud.Droplet) {
	recoverFrom := func(generation int64, whole inventory.Template) bool {
		variants := p.VariantsOf(generation, &whole)
		i := slices.IndexFunc(variants, func(v draft.Variant) bool { return isOfVariant(c, &v) })
		if i >= 0 {
			recordVariant(p, d, generation, &variants[i], variants)
		}
		return i >= 0
	}
	if recoverFrom(p.GenerationOf(d)) {
		return
	}
	for _, g := range p.View.State.PoolGenerations(p.Name()) {
		if c.Release != "" && recoverFrom(g.Number, g.Template) { // only its label can show that it has another generation
			return
		}
	}
	d.Generation, d.Variant, d.TemplateHash, d.Adopted = 0, "", "", true
	d.Region, d.Size, d.Image, d.Release = c.Region, c.Size, c.Image, c.Release
}

// isOfVariant reports whether all that the cloud says about a droplet agrees with a variant.
func isOfVariant(c *cloud.Droplet, v *draft.Variant) bool {
	agrees := func(got, want string) bool { return got == "" || got == want }
	isSameMachine := agrees(c.Region, v.Region) && agrees(c.Size, v.Size) && agrees(c.Image, v.Image)
	return isSameMachine && agrees(c.Release, running.LabelOf(v.Template).String())
}
