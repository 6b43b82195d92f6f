package disrupt

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// guardSurplus applies the scale-in guard (package scalein) and drops the candidates that it holds.
//
// Only a list shows whether the records are stale. Before the term's first one, surplus is removed only if it is confirmed or does not
// exist.
func guardSurplus(p *draft.Proposal, candidates []draft.Candidate) []draft.Candidate {
	may, unrequested, leaving := accountForSurplus(p.Pool, candidates)
	if len(unrequested) == 0 {
		return may
	}
	if p.View.IsRebuilding() && p.Record().RestoredAt.IsZero() && !isSizedSinceAdoption(p.Pool) {
		p.EditPool().RestoredAt = p.View.Now // its record came from a node's cache or from tags
	}
	restored := !p.Record().RestoredAt.IsZero()
	serving := 0
	for _, m := range p.Droplets() {
		if m.Stored() != nil && m.IsStaying() && !leaving[m] && !p.AwaitsRegion(m) && (restored || p.MayServe(m)) {
			serving++
		}
	}
	surplus := make([]*inventory.Droplet, len(unrequested))
	for i, c := range unrequested {
		surplus[i] = c.Record()
	}
	hold := map[*inventory.Droplet]bool{}
	for _, d := range scalein.Hold(p.Record(), surplus, serving) {
		hold[d] = true
	}
	var held []*draft.Droplet
	for _, c := range unrequested {
		if hold[c.Record()] {
			held = append(held, c.Droplet)
		} else {
			may = append(may, c)
		}
	}
	if len(held) > 0 {
		reportHeldSurplus(p.Pool, held, serving)
	}
	return may
}

// isSizedSinceAdoption reports whether a rebuilt pool's size was set after all its droplets were adopted, so that it is not stale.
func isSizedSinceAdoption(p *draft.Pool) bool {
	at := p.Record().DesiredAt
	return at.After(p.View.State.Meta.Rebuilt) && !at.After(p.View.Now) &&
		!slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool { return m.Adopted && m.IsStaying() && !at.After(m.Since) })
}

// accountForSurplus separates the candidates that may be removed from the surplus that no request accounts for. leaving is the surplus
// that goes in this transaction or the next.
func accountForSurplus(p *draft.Pool, candidates []draft.Candidate) (
	may, unrequested []draft.Candidate, leaving map[*draft.Droplet]bool,
) {
	allowance, restored := p.Record().ScaleInAllowance, !p.Record().RestoredAt.IsZero()
	room := draft.MaxWrites - p.TransactionSize()
	leaving = map[*draft.Droplet]bool{}
	for _, c := range candidates {
		if c.Reason != inventory.ReasonSurplus {
			may = append(may, c)
			continue
		}
		m := c.Droplet
		switch {
		case p.View.IsConfirmed(m.Droplet), p.IsAbsent(m) && allowance == 0:
		case !p.View.HasList():
			continue
		case allowance > 0:
			allowance--
			if room--; room < 0 { // the pool's transaction is full
				leaving[m] = true
				continue
			}
		case !p.MayServe(m) && !restored, p.IsSurge(m):
		default:
			unrequested = append(unrequested, c)
			continue
		}
		leaving[m] = true
		may = append(may, c)
	}
	return may, unrequested, leaving
}

func reportHeldSurplus(p *draft.Pool, held []*draft.Droplet, serving int) {
	why := ""
	if !p.Record().RestoredAt.IsZero() {
		why = "its record is older than its droplets, and "
	}
	p.ReportHeld("surplus",
		fmt.Sprintf("%s%d of %d serving droplets are surplus without a scale-in request: blocked by the scale-in guard",
			why, len(held), serving),
		fmt.Sprintf("remove them with `doproxy confirm %s`, or set the desired size with `doproxy scale %[1]s=N`", p.Name()), held)
}
