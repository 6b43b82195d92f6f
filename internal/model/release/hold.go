package release

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// HoldReason is what a Held pool waits for in another pool.
type HoldReason int

// The reasons of a hold. The last four need an operator.
const (
	NotHeld HoldReason = iota
	SourceChanged
	SourceMigrates
	SourceHasCanary
	SourceStarts
	SourceHasOtherImage
	SourceCommandFailed
	SourceIsPaused
	SourceIsEmpty
)

// Hold says why a pool must still await another's release.
type Hold struct {
	Reason       HoldReason
	pool, source *inventory.Pool
}

// HoldOf returns what a pool waits for.
func HoldOf(st *inventory.State, p *inventory.Pool) Hold {
	source := st.Pools.Get(p.Awaits.Pool)
	hasSource := source != nil && source.Template.Container != nil
	if !p.IsAwaiting() || !hasSource {
		return Hold{}
	}

	hold := Hold{pool: p, source: source}
	switch run, r := source.CurrentRelease(), CurrentRollout(st, source); {
	case p.Template.Source() != "" && IsBehind(p, source):
		hold.Reason = SourceChanged
	case source.Template.Container.Digest != p.Awaits.Digest:
		hold.Reason = SourceHasOtherImage
	case run.State.NeedsOperator():
		hold.Reason = SourceCommandFailed
	case r.Paused != nil && !hasReturnedToStable(st, p, source):
		hold.Reason = SourceIsPaused
	case !run.State.IsDone() && source.Desired == 0:
		hold.Reason = SourceIsEmpty
	case !run.State.IsDone():
		hold.Reason = SourceMigrates
	case r.Phase == inventory.RolloutCanary:
		hold.Reason = SourceHasCanary
	case p.Template.Source() != "" && awaitsHealthCheck(st, source):
		hold.Reason = SourceStarts
	}
	return hold
}

// hasReturnedToStable reports whether a linked pool awaits the release that its source serves anyway, so that no pause withholds it.
func hasReturnedToStable(st *inventory.State, p, source *inventory.Pool) bool {
	return p.Template.Source() != "" && isStableRelease(st, source, source.Template.Container)
}

// awaitsHealthCheck reports whether a source tries a new release, with which no droplet has passed its health check yet.
func awaitsHealthCheck(st *inventory.State, source *inventory.Pool) bool {
	r := CurrentRollout(st, source)
	switch {
	case source.Desired == 0: // none ever would
		return false
	case stableOf(st, source) == nil: // the linked pools have nothing better to run
		return false
	case isStableRelease(st, source, source.Template.Container), IsRollback(st, r), !r.Proven.IsZero():
		return false
	}
	hashes := source.Template.Hashes()
	return !slices.ContainsFunc(st.PoolDroplets(source.Name), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && slices.Contains(hashes, d.TemplateHash)
	})
}

// NeedsOperator reports whether only a command ends the hold.
func (h Hold) NeedsOperator() bool { return h.Reason >= SourceHasOtherImage }

// Message describes the hold, or is empty without one.
func (h Hold) Message() string {
	if h.Reason == NotHeld {
		return ""
	}
	return fmt.Sprintf("pool %s waits for pool %s, %s", h.pool.Name, h.source.Name, map[HoldReason]string{
		SourceChanged:       "whose release has changed",
		SourceMigrates:      "which runs the release command first",
		SourceHasCanary:     "whose canary must pass first",
		SourceStarts:        "which must pass a health check with the release first",
		SourceHasOtherImage: "which now has another image",
		SourceCommandFailed: "where " + h.source.CurrentRelease().Message,
		SourceIsPaused:      "whose rollout is paused",
		SourceIsEmpty:       "which has no droplet for its release command",
	}[h.Reason])
}

// Fix says how to end a hold that needs an operator.
func (h Hold) Fix() string {
	switch h.Reason {
	case SourceHasOtherImage:
		return fmt.Sprintf("run `doproxy deploy %s %s`", h.pool.Name, h.source.Template.Container.Image)
	case SourceIsEmpty:
		return "run `doproxy scale " + h.source.Name + "=1`"
	}
	return "see `doproxy rollout status " + h.source.Name + "`"
}

// endHold lets a held pool begin, once nothing is left to wait for. A pool that never wakes with its previous release needs no trial.
func endHold(st *inventory.State, p *inventory.Pool, now time.Time) Writes {
	r := st.Rollouts.Get(p.Name)
	skipsTrial := wakesWithLatest(p) && StateOf(st, p) == Untried
	isDue := p.Awaits.Pool != "" || skipsTrial
	if !isDue || HoldOf(st, p).Reason != NotHeld {
		return Writes{}
	}

	w := Writes{Pool: WithoutHold(p)}
	if r == nil {
		return w
	}
	w.Rollout = new(*r)
	w.Rollout.Since = now // the wait does not count toward deadlines
	if r.Paused == nil {
		w.Rollout.Outage = nil // its new droplets have left
		w.Rollout.Crashes = nil
	}
	if r.IsUntried && wakesWithLatest(w.Pool) {
		w.Rollout.IsUntried = false
		w.Rollout.Stable = r.Generation
	}
	return w
}

// WithoutHold returns a pool as it is once it is no longer Held.
func WithoutHold(p *inventory.Pool) *inventory.Pool {
	next := *p
	next.Awaits = inventory.AwaitedRelease{}
	return &next
}

// wakesWithLatest reports whether a pool grows from zero without its previous release, which would take jobs that new code has queued.
func wakesWithLatest(p *inventory.Pool) bool {
	if p.IsAwaiting() {
		return false
	}
	return p.Worker || p.Template.Source() != ""
}

// HoldsLinkedPool reports whether a linked pool waits for a source's droplets to test a release.
func HoldsLinkedPool(st *inventory.State, source *inventory.Pool) bool {
	if source.Desired == 0 || !IsRunning(st.Rollouts.Get(source.Name)) {
		return false
	}
	return slices.ContainsFunc(Linked(st, source.Name), (*inventory.Pool).IsAwaiting)
}
