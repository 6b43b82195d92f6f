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

// A droplet that passes its health check but performs far worse than its pool gets weight 0 for a while. The durations and the limit are
// those of Envoy's outlier detection. Nodes vote; see inventory.OutlierVote.

const (
	// ejectionTime is the length of a first ejection. Repeated ones grow linearly up to maxEjectionTime.
	ejectionTime    = 30 * time.Second
	maxEjectionTime = 5 * time.Minute
	// quietTime is how long a droplet must perform well to reset its ejection count.
	quietTime = 10 * time.Minute
	// minServingToEject is the smallest pool in which a droplet is ejected.
	minServingToEject = 5
	// maxEjectedPercent limits the ejected share of a pool. One droplet is always allowed.
	maxEjectedPercent = 10
)

// outlier is a droplet that performs far worse than its pool.
type outlier struct {
	m    *draft.Droplet
	vote inventory.OutlierVote // the strongest
}

// Eject proposes to eject outliers and to readmit droplets whose ejection has expired. desired is the size that the pool needs now.
func Eject(pool *draft.Pool, status Status, desired int) *draft.Proposal {
	p := pool.Propose()
	policy := p.Healing
	isOn := !policy.IsOff && policy.Outliers != inventory.ActionNone && !status.IsPanicking
	var outliers []outlier
	var ejected []*draft.Droplet
	serving, healthy, leaving := 0, 0, 0 // leaving counts ejected droplets that await removal
	for _, m := range p.Droplets() {
		if m.Phase != inventory.Serving || !m.IsStaying() || m.State() != observe.Exists || m.Stored() == nil {
			if m.Phase == inventory.Serving && m.IsEjected() {
				leaving++
			}
			continue
		}
		serving++
		if e := m.Ejection; e != nil {
			updateEjection(p, m, isOn && !m.Protected)
		}
		switch vote, isOutlier := p.View.Nodes.OutlierVote(m.Droplet); {
		case m.IsEjected():
			ejected = append(ejected, m)
			continue
		case p.View.Nodes.Health(m.Droplet) != inventory.Up:
			continue
		case isOutlier && !p.IsCanary(m.Droplet): // canary analysis needs its traffic
			outliers = append(outliers, outlier{m, vote})
		}
		healthy++
	}
	slices.SortFunc(outliers, func(a, b outlier) int {
		return cmp.Or(observe.CompareVotes(b.vote, a.vote), draft.CompareNames(a.m.Droplet, b.m.Droplet))
	})
	atMost := max(1, serving*maxEjectedPercent/100)
	missing := max(1, desired*maxEjectedPercent/100) // tolerated shortfall, for any reason
	var left []outlier
	for _, o := range outliers {
		if !isOn || o.m.Protected || serving < minServingToEject || len(ejected)+leaving >= atMost || healthy-1 < desired-missing {
			left = append(left, o)
			continue
		}
		eject(p, o)
		ejected = append(ejected, o.m)
		healthy--
	}
	if !policy.IsOff && !status.IsPanicking {
		reportEjections(p.Pool, ejected, left)
	}
	return p
}

// eject takes an outlier out of rotation.
func eject(p *draft.Proposal, o outlier) {
	d := p.Edit(o.m)
	count := 1
	if d.Ejection != nil {
		count += d.Ejection.Count
	}
	e := &inventory.Ejection{Since: p.View.Now, Until: p.View.Now.Add(EjectionDuration(count)), Count: count, Reason: outlierReason(o.vote)}
	d.Ejection = e
	p.Notes.WakeAt(e.Until)
	if o.m.Event() == "" {
		p.SetEvent(o.m, condition.DropletEjected, fmt.Sprintf("ejected for %s: %s", EjectionDuration(count), e.Reason))
	}
}

// EjectionDuration returns the length of a droplet's count-th consecutive ejection.
func EjectionDuration(count int) time.Duration {
	return min(ejectionTime*time.Duration(min(count, 100)), maxEjectionTime)
}

// updateEjection ends an ejection that has expired or is no longer allowed, and clears its history after quietTime. A droplet that is
// being replaced stays ejected.
func updateEjection(p *draft.Proposal, m *draft.Droplet, mayContinue bool) {
	e := m.Ejection
	within := EjectionDuration(e.Count)
	if !m.IsEjected() {
		if quiet := p.View.RecordedTime(e.Since).Add(within + quietTime); p.View.Now.Before(quiet) {
			p.Notes.WakeAt(quiet)
		} else {
			p.Edit(m).Ejection = nil
		}
		return
	}
	until := p.View.Deadline(e.Since, within)
	if mayContinue && (p.View.Now.Before(until) || p.HasReplacement(m.Droplet)) {
		p.Notes.WakeAt(until)
		return
	}
	p.Readmit(m)
	if m.Event() == "" {
		p.SetEvent(m, condition.DropletReadmitted, "back in rotation")
	}
}

// outlierReason describes a vote.
func outlierReason(vote inventory.OutlierVote) string {
	if vote.Measure == inventory.OutlierResponseTime {
		return fmt.Sprintf("its response time is %.0f ms, against %.0f ms for the other droplets", vote.Value, vote.Others)
	}
	return fmt.Sprintf("its error rate is %.3g%%, against %.2g%% for the other droplets", 100*vote.Value, 100*vote.Others)
}

// reportEjections reports the ejected droplets, and the outliers that still receive traffic.
func reportEjections(p *draft.Pool, ejected []*draft.Droplet, left []outlier) {
	if len(ejected) > 0 {
		why := ": " + ejected[0].Ejection.Reason
		if len(ejected) > 1 {
			why = ", because they perform far worse than the other droplets"
		}
		p.Notes.AddPoolCondition("ejected "+p.Name(), condition.HealingEjected, p.Name(), fmt.Sprintf(
			"%s %s no requests while ejected%s",
			text.FirstNames(namesOf(ejected)), text.Plural(len(ejected), "gets", "get"), why)).Fix =
			"check the application's log on the droplet"
	}
	if len(left) == 0 {
		return
	}
	outliers := make([]*draft.Droplet, len(left))
	for i, o := range left {
		outliers[i] = o.m
	}
	first := outliers[0].Droplet
	remove := "droplet delete " + first.Name
	if first.Upstream != nil {
		remove = "drain " + first.Upstream.Name
	}
	p.Notes.AddPoolCondition("outliers "+p.Name(), condition.HealingOutliers, p.Name(), fmt.Sprintf(
		"%s %s far worse than the other droplets but still %s requests, because %s. %s: %s",
		text.FirstNames(namesOf(outliers)),
		text.Plural(len(left), "performs", "perform"), text.Plural(len(left), "gets", "get"), whyNotEjected(p, first), first.Name,
		outlierReason(left[0].vote))).Fix = "check the application's log on the droplet; `doproxy " + remove + "` removes it"
}

func namesOf(droplets []*draft.Droplet) []string {
	names := make([]string, len(droplets))
	for i, m := range droplets {
		names[i] = m.Name
	}
	return names
}

// whyNotEjected explains why an outlier still receives traffic.
func whyNotEjected(p *draft.Pool, d *inventory.Droplet) string {
	switch {
	case d.Protected:
		return "it is protected"
	case p.Healing.Outliers == inventory.ActionNone:
		return "healing.outliers is none"
	}
	return fmt.Sprintf("at most %d%% of a pool may be out of rotation, or one droplet if %d are serving", maxEjectedPercent, minServingToEject)
}
