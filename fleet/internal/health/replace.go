package health

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Repairs are the actions that a pool's unhealthy droplets need.
type Repairs struct {
	Replace []draft.Candidate
	PowerOn []int64
}

// ProposeRepairs returns the droplets to replace or to power on.
func ProposeRepairs(pool *draft.Pool, status Status) Repairs {
	h := healer{view: pool.View, notes: pool.Notes, pool: pool, status: status}
	down := h.proposeDown()
	return Repairs{Replace: append(down, proposeOutliers(pool, status)...), PowerOn: h.powerOns}
}

// healer is one run of ProposeRepairs.
type healer struct {
	view   *observe.View
	notes  *draft.Notes
	pool   *draft.Pool
	status Status

	powerOns []int64
}

// proposeDown returns the droplets that have failed their health check for too long.
func (h *healer) proposeDown() (all []draft.Candidate) {
	if h.pool.Healing.IsOff {
		return nil
	}
	for _, m := range h.pool.Droplets() {
		switch {
		case !m.IsEstablished():
		case h.pool.AwaitsRegion(m):
			h.powerOnAwaiting(m.Droplet)
		case m.Protected:
			reportProtectedDown(h.pool, m.Droplet)
		case m.Phase == inventory.Serving && h.needsReplacement(m.Droplet):
			reason, text := describeDown(h.pool, m.Droplet)
			all = append(all, draft.Candidate{Droplet: m, Reason: reason, Text: text})
		}
	}
	return all
}

// needsReplacement reports whether a serving droplet has been down long enough, and healing is allowed.
func (h *healer) needsReplacement(d *inventory.Droplet) bool {
	if continuesReplacement(h.pool, h.status, d) {
		return true
	}
	if h.view.Nodes.Health(d) != inventory.Down || d.UnhealthySince.IsZero() {
		return false
	}
	// A new leader waits before it starts a replacement, but continues one in progress, which would otherwise become surplus.
	isInherited := d.UnhealthySince.Before(h.view.Term) && h.pool.HasReplacement(d)
	if deadline := unhealthyDeadline(h.pool, d); h.view.Now.Before(deadline) && !isInherited {
		h.notes.WakeAt(deadline)
		return false
	}
	if observe.IsOff(d) && h.applyPowerPolicy(d, h.pool.Healing.PoweredOff) {
		return false
	}
	return !h.status.IsPanicking && !isFlappingWithPool(h.pool, h.status, d) && !throttleReplacement(h.view, h.notes, d)
}

// continuesReplacement reports whether a replacement in progress is still justified: the droplet is flapping, or has not been checked
// since it went down.
func continuesReplacement(p *draft.Pool, status Status, d *inventory.Droplet) bool {
	isNoBetter := p.View.IsFlapping(d) || p.View.Nodes.Health(d) == inventory.Unchecked && !d.UnhealthySince.IsZero()
	return isNoBetter && !status.IsPanicking && p.HasReplacement(d)
}

// describeDown returns the reason for replacing an unhealthy droplet.
func describeDown(p *draft.Pool, d *inventory.Droplet) (reason inventory.DropletReason, text string) {
	within := time.Duration(p.Healing.UnhealthyAfter)
	switch {
	case observe.IsOff(d):
		return inventory.ReasonOff, "powered off at DigitalOcean"
	case p.View.IsFlapping(d):
		return inventory.ReasonDown, fmt.Sprintf("flapping on most nodes, down for %s in total", within)
	}
	return inventory.ReasonDown, fmt.Sprintf("down on most nodes for %s", within)
}

// maxReplacementsHourly limits how often a droplet and its successors are replaced in an hour.
const maxReplacementsHourly = 3

// RecentReplacements returns a droplet's Replacements of the last hour.
func RecentReplacements(view *observe.View, d *inventory.Droplet) []time.Time {
	for i, at := range d.Replacements {
		if view.Now.Before(view.RecordedTime(at).Add(time.Hour)) {
			return d.Replacements[i:]
		}
	}
	return nil
}

// throttleReplacement reports whether maxReplacementsHourly delays a replacement, and raises a condition if so.
func throttleReplacement(view *observe.View, notes *draft.Notes, d *inventory.Droplet) bool {
	recent := RecentReplacements(view, d)
	if len(recent) < maxReplacementsHourly {
		return false
	}
	next := view.RecordedTime(recent[0]).Add(time.Hour)
	notes.WakeAt(next)
	what := "is down" + view.Nodes.DescribeCheck(d)
	if d.IsEjected() && !view.Nodes.IsDown(d) {
		what = "is an outlier (" + d.Ejection.Reason + ")"
	}
	notes.AddCondition("healing "+d.Name, condition.HealingRepeated, d.Pool, d.Name, fmt.Sprintf(
		"%s %s, and %d of its predecessors were replaced within an hour: the next replacement is delayed until %s",
		d.Name, what, len(recent), next.UTC().Format("15:04Z"))).Fix =
		"find out why they fail, then run `doproxy droplet delete " + d.Name + "`"
	return true
}

// powerOnTime is how long a droplet may take from being powered on to passing its health check.
const powerOnTime = 3 * time.Minute

// applyPowerPolicy applies one of inventory.PoweredOffActions, and reports whether that postpones the replacement.
func (h *healer) applyPowerPolicy(d *inventory.Droplet, action string) bool {
	switch action {
	case inventory.ActionNone:
		return true
	case inventory.ActionReplace:
		return false
	}
	tried := h.view.PoweredOnAt(d.ID)
	switch {
	case tried.IsZero():
		if !h.view.IsBusy(d.ID) && !h.view.IsThrottled() {
			h.powerOns = append(h.powerOns, d.ID)
		}
		return true
	case h.view.Now.Before(tried.Add(powerOnTime)):
		h.notes.WakeAt(tried.Add(powerOnTime))
		return true
	}
	return false
}

// powerOnAwaiting powers on a droplet in an unreachable region, which is otherwise left alone.
func (h *healer) powerOnAwaiting(d *inventory.Droplet) {
	if !observe.IsOff(d) || d.Protected || d.UnhealthySince.IsZero() {
		return
	}
	if !h.view.Now.Before(h.view.Deadline(d.UnhealthySince, time.Duration(h.pool.Healing.UnhealthyAfter))) {
		h.applyPowerPolicy(d, h.pool.Healing.PoweredOff)
	}
}

// reportProtectedDown reports that a droplet would be replaced if it were not protected.
func reportProtectedDown(p *draft.Pool, d *inventory.Droplet) {
	if d.Phase != inventory.Serving || d.UnhealthySince.IsZero() || !p.View.Nodes.IsDown(d) {
		return
	}
	deadline := unhealthyDeadline(p, d)
	if p.Notes.WakeAt(deadline); !p.View.Now.Before(deadline) {
		p.Notes.AddCondition("unhealthy "+d.Name, condition.DropletUnhealthy, d.Pool, d.Name, fmt.Sprintf(
			"%s is down on most nodes%s. It is protected, so it is not replaced", d.Name, p.View.Nodes.DescribeCheck(d))).Fix =
			"repair it, or `doproxy droplet unprotect " + d.Name + "`"
	}
}

// proposeOutliers returns the ejected droplets, if the pool's policy replaces them.
func proposeOutliers(p *draft.Pool, status Status) (all []draft.Candidate) {
	if p.Healing.IsOff || p.Healing.Outliers != inventory.ActionReplace {
		return nil
	}
	for _, m := range p.Droplets() {
		if !p.MayBeReplaced(m) || m.Phase != inventory.Serving || !m.IsEjected() {
			continue
		}
		// proposeDown handles those that are also down.
		isDown := continuesReplacement(p, status, m.Droplet) || p.View.Nodes.Health(m.Droplet) == inventory.Down && !m.UnhealthySince.IsZero()
		if !isDown && !throttleReplacement(p.View, p.Notes, m.Droplet) {
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonOutlier, Text: m.Ejection.Reason})
		}
	}
	return all
}

// MaxConcurrent returns how many unhealthy droplets a pool replaces at a time: a tenth, and at least one.
func MaxConcurrent(desired int) int { return max(1, inventory.Percent(10).Of(desired)) }
