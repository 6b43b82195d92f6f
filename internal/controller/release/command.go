package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

const (
	// verifyTime is how long droplets have to report the outcome of an unverified release.
	verifyTime = 30 * time.Second
	// resultGrace is how long after the command's timeout its result may arrive.
	resultGrace = 3 * time.Minute
	// keptReleases is how many releases a pool remembers, in addition to any that it still needs.
	keptReleases = 50
	// maxIDSize bounds a release ID that a droplet reports.
	maxIDSize = 64

	unknownOutcome = "the outcome of the release command is unknown: "
)

// transition is a release's new record, and the droplet that it concerns, if any.
type transition struct {
	inventory.Release

	droplet *inventory.Droplet
}

func moveTo(r inventory.Release, state inventory.ReleaseState, d *inventory.Droplet, message string) (transition, bool) {
	r.State, r.Message, r.Log = state, message, nil
	switch {
	case state == inventory.ReleaseSucceeded || state == inventory.ReleaseFailed:
		r.Runner = ""
	case d != nil:
		r.Runner = d.Name
	}
	return transition{r, d}, true
}

func isUnsettled(r inventory.Release) bool {
	return r.State == inventory.ReleaseRunning || r.State == inventory.ReleaseUnverified
}

// nextTransition returns the next change of a release. Reports come first, and starting a command last.
func (in input) nextTransition() (transition, bool) {
	for _, d := range in.droplets() {
		if t, ok := in.fromReport(d); ok {
			return t, true
		}
	}
	for _, r := range in.pool.Releases {
		if t, ok := in.fromSilence(r); ok {
			return t, true
		}
	}
	r := in.pool.CurrentRelease()
	if r.State != inventory.ReleasePending {
		return transition{}, false
	}
	if why := in.doubt(r); why != "" {
		return moveTo(r, inventory.ReleaseUnverified, nil, why)
	}
	if in.obstacle() != "" {
		return transition{}, false
	}
	for _, d := range in.droplets() {
		if d.Phase == inventory.Booting && !isSpent(d) && !slices.Contains(in.pool.Remove, d.Name) && in.seen[d.Name].isReady(r.ID) {
			return moveTo(r, inventory.ReleaseRunning, d, "running the release command on "+d.Name)
		}
	}
	return transition{}, false
}

// fromReport returns the change that a droplet's status proves.
func (in input) fromReport(d *inventory.Droplet) (t transition, ok bool) {
	o := in.seen[d.Name]
	r, run := in.pool.Release(o.status.ReleaseID), o.status.Release
	isRunning := r.State == inventory.ReleaseRunning
	switch {
	case !o.isCurrent() || r.State.IsDone() || isRunning && r.Runner != d.Name || len(r.ID) > maxIDSize:
	case run.State == unit.ReleaseSucceeded:
		return moveTo(r, inventory.ReleaseSucceeded, d, "the release command succeeded on "+d.Name)
	case hasStarted(o.status):
		return moveTo(r, inventory.ReleaseSucceeded, d, "the release command is not repeated: "+d.Name+" already runs this release")
	case !isRunning && (d.Phase != inventory.Booting || isSpent(d)): // its result was recorded, and an operator may have retried since
	case run.State == unit.ReleaseRunning && !isRunning:
		return moveTo(r, inventory.ReleaseRunning, d, "the release command is still running on "+d.Name)
	case run.State == unit.ReleaseUnknown:
		t, ok = moveTo(r, inventory.ReleaseUnknown, d, unknownOutcome+"a restart of "+d.Name+" interrupted it")
	case run.State == unit.ReleaseFailed && run.TimedOut:
		t, ok = moveTo(r, inventory.ReleaseFailed, d,
			fmt.Sprintf("the release command was killed on %s after its release_timeout of %s", d.Name, in.timeoutOf(d)))
	case run.State == unit.ReleaseFailed:
		c := cmp.Or(in.containerOf(d), new(inventory.Container))
		hint := missingProgramHint(c.Entrypoint, c.ReleaseCommand, o.log)
		t, ok = moveTo(r, inventory.ReleaseFailed, d, fmt.Sprintf("the release command exited with code %d on %s%s", run.ExitCode, d.Name, hint))
	}
	t.Log = o.log
	return t, ok
}

// fromSilence returns the change of a release whose outcome no droplet reports.
func (in input) fromSilence(r inventory.Release) (transition, bool) {
	switch d := in.state.Droplets.Get(r.Runner); {
	case r.State == inventory.ReleaseUnverified && in.elapsed(r.Since) >= verifyTime:
		return moveTo(r, inventory.ReleaseUnknown, nil, unknownOutcome+r.Message)
	case r.State != inventory.ReleaseRunning:
	case d == nil:
		return moveTo(r, inventory.ReleaseUnverified, nil, r.Runner+" was deleted before it reported a result")
	case in.elapsed(r.Since, in.seen[d.Name].runSent) >= time.Duration(in.timeoutOf(d))+resultGrace:
		return moveTo(r, inventory.ReleaseUnknown, d,
			fmt.Sprintf("%s%s reported no result within the release_timeout of %s", unknownOutcome, d.Name, in.timeoutOf(d)))
	}
	return transition{}, false
}

func (in input) timeoutOf(d *inventory.Droplet) inventory.Duration {
	return schema.WithDefaults(*cmp.Or(in.containerOf(d), new(inventory.Container))).ReleaseTimeout
}

// obstacle returns what a pending command waits for, other than a droplet to run on, or "".
func (in input) obstacle() string {
	for _, r := range in.pool.Releases {
		switch {
		case r.State == inventory.ReleaseUnverified:
			return "the outcome of an earlier release command"
		case r.State == inventory.ReleaseRunning:
			return "the release command on " + r.Runner
		case in.state.Droplets.Get(r.Runner) != nil:
			return "the deletion of " + r.Runner + ", which may still run a release command"
		}
	}
	switch {
	case in.state.Pause != nil || in.pool.Paused != nil || release.StateOf(in.state, in.pool).NeedsOperator():
		return "the pause to end before the release command runs"
	case in.pool.Desired == 0:
		return "the pool to grow before the release command runs"
	}
	if d := in.awaitedWitness(); d != nil {
		return d.Name + " to report whether it ran the release command"
	}
	return ""
}

// apply returns the writes of a transition. A new runner's record is among them, so that a concurrent decision to remove it conflicts.
func (in input) apply(t transition) decision {
	d := decision{pool: new(*in.pool)}
	record := func(t transition) {
		if kind := condition.ForReleaseState(t.State); kind != "" {
			name := cmp.Or(t.droplet, new(inventory.Droplet)).Name
			d.events = append(d.events, inventory.Event{Type: kind, Pool: in.pool.Name, Droplet: name, Message: t.Message})
		}
		if t.Since = in.now; t.State.IsDone() {
			t.Message = ""
		}
		d.pool.SetRelease(t.Release)
	}
	record(t)
	if next := d.pool.CurrentRelease(); t.State == inventory.ReleaseUnknown && t.Runner != "" && next.State == inventory.ReleasePending {
		// It was requested before this was known, and would probably repeat the same migration.
		next.State, next.Message = inventory.ReleaseFailed, "the release command was not started, because for the previous release "+t.Message
		record(transition{Release: next})
	}
	d.pool.Releases = in.trim(d.pool.Releases)
	switch {
	case t.droplet == nil || t.droplet.Phase != inventory.Booting:
	case t.State == inventory.ReleaseRunning:
		d.droplets = append(d.droplets, in.withBoot(t.droplet, &bootRunning))
	case t.State.NeedsOperator():
		d.droplets = append(d.droplets, in.withBoot(t.droplet, &bootStopped))
	}
	return d
}

// trim drops the oldest releases that neither a generation nor a droplet refers to, and the logs of all but the current one.
func (in input) trim(releases []inventory.Release) (kept []inventory.Release) {
	current := in.pool.Template.Container.ReleaseID()
	isNeeded := map[string]bool{current: true}
	for _, g := range in.state.PoolGenerations(in.pool.Name) {
		isNeeded[g.Template.Container.ReleaseID()] = true
	}
	for _, d := range in.droplets() {
		isNeeded[in.seen[d.Name].status.ReleaseID] = true
	}
	for i, r := range releases {
		if r.ID != current {
			r.Log = nil
		}
		if i >= len(releases)-keptReleases || isNeeded[r.ID] {
			kept = append(kept, r)
		}
	}
	return kept
}
