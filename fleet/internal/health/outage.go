package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// When all droplets in a region are unreachable, the region is at fault. They are kept but do not count as capacity, so substitutes are
// created elsewhere, within the limits. Once the region has been stable for a while they count again, and the surplus is scaled in.
// inventory.Pool.Outages has all that a new leader needs.

const (
	// regionStabilization is how long a region must stay reachable before it is used again. It doubles with each repeated outage, up to
	// maxRegionStabilization, so that a flapping region does not churn droplets.
	regionStabilization    = 10 * time.Minute
	maxRegionStabilization = 80 * time.Minute
	// outageMemory is how long after an outage the next one counts as repeated.
	outageMemory = 4 * time.Hour
)

// stabilizationOf returns how long a region must stay reachable for an outage to end.
func stabilizationOf(o *inventory.RegionOutage) time.Duration {
	return min(regionStabilization<<min(max(0, o.Count-1), 8), maxRegionStabilization)
}

// updateOutages opens, advances and expires a pool's outages.
func updateOutages(p *draft.Proposal) {
	if len(p.Regions.Unreachable)+len(p.Stored().Outages) == 0 {
		return
	}
	var outages []inventory.RegionOutage
	var ended []string
	isChanged := false
	for _, o := range p.Stored().Outages {
		was := o
		stays := updateOutage(p, &o)
		if was.EndedAt.IsZero() && (!stays || !o.EndedAt.IsZero()) {
			ended = append(ended, o.Region)
		}
		if stays {
			outages = append(outages, o)
		}
		isChanged = isChanged || !stays || o != was
	}
	for _, region := range p.Regions.Unreachable {
		if p.OutageOf(region) != nil {
			continue
		}
		if since, isDue := outageSince(p.Pool, region); isDue {
			outages, isChanged = append(outages, inventory.RegionOutage{Region: region, Since: since, Count: 1}), true
			recordOutage(p, region)
		}
	}
	if isChanged {
		slices.SortFunc(outages, func(a, b inventory.RegionOutage) int { return cmp.Compare(a.Region, b.Region) })
		p.EditPool().Outages = outages
		allowSurplusAfter(p, ended)
	}
	for i := range outages {
		reportOutage(p.Pool, &outages[i])
	}
}

// updateOutage advances an outage and reports whether to keep its record.
func updateOutage(p *draft.Proposal, o *inventory.RegionOutage) (stays bool) {
	health := p.Regions.All[o.Region]
	switch {
	case !observe.CanFailOver(p.Stored(), o.Region):
		return false
	case !o.EndedAt.IsZero():
		if since, isDue := outageSince(p.Pool, o.Region); isDue {
			o.Since, o.BackSince, o.EndedAt = since, time.Time{}, time.Time{}
			o.Count++
			recordOutage(p, o.Region)
			return true
		}
		forgotten := p.View.Deadline(o.EndedAt, outageMemory)
		p.Notes.WakeAt(forgotten)
		return p.View.Now.Before(forgotten)
	case health.IsDownByRelease(!o.BackSince.IsZero()):
		o.EndedAt, o.InterruptedAt = p.View.Now, time.Time{}
		p.AddEvent(condition.RegionRecovered, o.Region+" is used again: its droplets run a release that works in no region, and are replaced")
	case health.IsStillDown() && observe.FailedLast(p.Stored(), o.Region): // a fixed release needs a region to start in
		o.EndedAt = p.View.Now
		p.AddEvent(condition.RegionRecovered, o.Region+" is used again: the pool is down in every region, so its application is the likely cause")
	case health.IsStillDown():
		if !o.BackSince.IsZero() {
			interruptRecovery(p, o)
		}
	case !health.IsReachable(): // unknown
	case o.BackSince.IsZero():
		o.BackSince = p.View.Now
		message := fmt.Sprintf("droplets in %s are reachable again after %s", o.Region,
			p.View.Now.Sub(p.View.RecordedTime(o.Since)).Round(time.Second))
		if !health.HasDropletUp() {
			message = fmt.Sprintf("no droplet is left in %s to check, so it is tried again in %s", o.Region, stabilizationOf(o))
		}
		p.AddEvent(condition.RegionBack, message)
	case !o.InterruptedAt.IsZero():
		o.BackSince, o.InterruptedAt = p.View.Now, time.Time{}
	default:
		reliable := p.View.Deadline(o.BackSince, stabilizationOf(o))
		if p.Notes.WakeAt(reliable); !p.View.Now.Before(reliable) {
			o.EndedAt = p.View.Now
			p.AddEvent(condition.RegionRecovered, fmt.Sprintf("%s is back in normal use; surplus droplets will be removed", o.Region))
		}
	}
	return true
}

// interruptRecovery handles a recovering region that is unreachable again. That must last as long as a first outage to count, since
// droplets come up one by one and restarting nodes report nothing.
func interruptRecovery(p *draft.Proposal, o *inventory.RegionOutage) {
	if o.InterruptedAt.IsZero() {
		o.InterruptedAt = p.View.Now
	}
	due := p.View.Deadline(o.InterruptedAt, time.Duration(p.Healing.UnhealthyAfter))
	p.Notes.WakeAt(due)
	if !p.View.Now.Before(due) && p.Regions.All[o.Region].Unknown == 0 {
		o.Since, o.BackSince, o.InterruptedAt = o.InterruptedAt, time.Time{}, time.Time{}
		recordOutage(p, o.Region)
	}
}

// outageSince returns since when a region is unreachable, and whether that is long enough for an outage.
func outageSince(p *draft.Pool, region string) (since time.Time, isDue bool) {
	health := p.Regions.Own[region]
	if !slices.Contains(p.Regions.Unreachable, region) || health == nil || health.UnreachableSince.IsZero() {
		return time.Time{}, false
	}
	since = health.UnreachableSince
	due := p.View.Deadline(since, time.Duration(p.Healing.UnhealthyAfter))
	p.Notes.WakeAt(due)
	return since, !p.View.Now.Before(due)
}

func recordOutage(p *draft.Proposal, region string) {
	message := fmt.Sprintf("all droplets in %s are down on most nodes: replacing their capacity in other regions", region)
	p.AddEvent(condition.RegionOutage, message).Fix = fixForOutage
}

// allowSurplusAfter raises the scale-in allowance by the number of droplets in regions whose outage has ended, so that their
// substitutes can be removed.
func allowSurplusAfter(p *draft.Proposal, ended []string) {
	pool := p.Record()
	if len(ended) == 0 || !pool.RestoredAt.IsZero() {
		return
	}
	returned := 0
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.Stored() != nil && slices.Contains(ended, m.Region) {
			returned++
		}
	}
	surplus := p.Count().Stored - pool.Desired - p.CountAwaiting(p.IsRegionDown)
	if allowance := min(surplus, pool.ScaleInAllowance+returned); allowance > pool.ScaleInAllowance {
		p.EditPool().ScaleInAllowance = allowance
	}
}

// RegionUnavailability returns why droplets cannot be created in a region, or "".
func RegionUnavailability(p *draft.Pool, region string) string {
	switch o := p.OutageOf(region); {
	case o == nil || !o.EndedAt.IsZero():
		if slices.Contains(p.Regions.Unreachable, region) {
			return "all droplets in " + region + " are down"
		}
		return ""
	case o.BackSince.IsZero():
		return fmt.Sprintf("all droplets in %s have been unreachable since %s", region, o.Since.UTC().Format("15:04Z"))
	default:
		return fmt.Sprintf("%s recovered at %s and will be used again at %s", region, o.BackSince.UTC().Format("15:04Z"),
			p.View.Deadline(o.BackSince, stabilizationOf(o)).UTC().Format("15:04Z"))
	}
}

// fixForOutage is the advice for a regional outage.
const fixForOutage = "check DigitalOcean's status page; to stop using the region, remove its variants from the pool's template with " +
	"`doproxy apply`"

// reportOutage raises the condition of an active outage. Its events were written with the record.
func reportOutage(p *draft.Pool, o *inventory.RegionOutage) {
	if !o.EndedAt.IsZero() {
		return
	}
	there := p.CountAwaiting(func(region string) bool { return region == o.Region })
	clock := func(t time.Time) string { return t.UTC().Format("15:04Z") }
	kind, fix := condition.RegionOutage, fixForOutage
	message := fmt.Sprintf("all droplets in %s have been unreachable since %s", o.Region, clock(o.Since))
	switch {
	case there == 0:
	case p.Regions.Elsewhere == observe.ElsewhereUnknown:
		message += ". The pool has none in other regions, so one is created there first: if it also fails, the application is the cause"
	default:
		message += fmt.Sprintf(". %s; the same number is created in other regions",
			text.Plural(there, "The droplet there is kept", fmt.Sprintf("The %d droplets there are kept", there)))
	}
	if !o.BackSince.IsZero() {
		kind, fix = condition.RegionBack, ""
		message = fmt.Sprintf("%s recovered at %s. The replacements in other regions are kept until %s in case it fails again",
			o.Region, clock(o.BackSince), clock(p.View.Deadline(o.BackSince, stabilizationOf(o))))
	}
	n := p.Notes.AddPoolCondition(string(kind)+" "+p.Name()+" "+o.Region, kind, p.Name(), message)
	n.Fix, n.Recorded = fix, true
}
