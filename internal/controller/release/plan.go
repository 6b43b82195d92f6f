package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// pollInterval applies to new droplets and runners, and witnessInterval to other droplets that have not responded yet.
	pollInterval    = time.Second
	witnessInterval = 10 * time.Second
	// freshFor is how long a status stands for the present.
	freshFor = 3 * pollInterval
	// maxWrites bounds the droplets in one transaction. The next plan writes the rest.
	maxWrites = 64
	// maxExits bounds the exits that are remembered of a container.
	maxExits = 32
)

// response is the result of a request.
type response struct {
	status unit.Status
	log    []string
	err    error
}

// observation is what this term knows about a droplet's unit. After an error, it keeps the previous status and log.
type observation struct {
	response

	sent, heard time.Time   // the last request, and the last response
	notStarted  time.Time   // the last response before the application started
	runSent     time.Time   // the first unit.RunRelease
	exits       []time.Time // when the last exits of the application were noticed, oldest first
	firstExit   time.Time   // when the unit first reported any
	hasRun      bool        // it once reported a run, which it forgets if its disk is rebuilt
	rejected    time.Time   // the first of the consecutive requests during which the application rejected its health check
	isBusy      bool
}

// with returns the observation after a request completes.
func (o observation) with(r response, now time.Time) observation {
	if o.isBusy, o.err = false, r.err; r.err != nil {
		return o
	}
	if !hasStarted(r.status) {
		o.notStarted = now
	}
	if !o.heard.IsZero() && r.status.Restarts > o.status.Restarts {
		o.exits = append(slices.Clone(o.exits[max(0, len(o.exits)+1-maxExits):]), now)
	}
	if o.firstExit.IsZero() && r.status.Restarts > 0 {
		o.firstExit = now
	}
	o.response, o.heard, o.hasRun = r, now, o.hasRun || r.status.Release.State != ""
	return o
}

// isCurrent reports whether the last completed request got a response.
func (o observation) isCurrent() bool { return o.err == nil && !o.heard.IsZero() }

// isReady reports whether the droplet could begin the command of a release.
func (o observation) isReady(id string) bool {
	return o.isCurrent() && o.status.ReleaseID == id && o.status.State == unit.Waiting && !o.hasRun
}

func hasStarted(s unit.Status) bool {
	return s.State == unit.Running || s.State == unit.Crashed || s.State == unit.Stopping
}

// input is everything that a pool's plan depends on.
type input struct {
	began, now time.Time
	state      *inventory.State
	pool       *inventory.Pool
	seen       map[string]observation
	unheard    []*inventory.Droplet // those of inheritedDroplets that have not responded
	reports    release.Containers   // plan derives them from seen
}

// request is a call to a unit. Without an action it gets the status.
type request struct {
	droplet    *inventory.Droplet
	action     unit.Action
	needsLog   bool
	isRejected bool // the application rejects its health check
}

// decision has the writes of one transaction, and requests that rely only on what is already stored.
type decision struct {
	pool      *inventory.Pool // nil if it is unchanged
	droplets  []*inventory.Droplet
	exits     release.Writes
	events    []inventory.Event
	requests  []request
	isWaiting bool // the next plan may differ although the state does not
}

// plan decides a pool's next step. It is pure.
func plan(in input) (d decision) {
	if t, ok := in.nextTransition(); ok {
		return in.apply(t)
	}
	in.reports = in.containers()
	compared := in.comparedWorkers()
	runner, witnesses := in.pool.RunningRelease().Runner, in.witnesses()
	d.isWaiting = slices.ContainsFunc(in.pool.Releases, isUnsettled)
	for _, droplet := range in.droplets() {
		o, interval := in.seen[droplet.Name], pollInterval
		switch {
		case droplet.Phase == inventory.Booting && in.containerOf(droplet) != nil:
			if next := in.withBoot(droplet, in.bootOf(droplet)); next != droplet && len(d.droplets) < maxWrites {
				d.droplets = append(d.droplets, next)
			}
		case droplet.Name == runner:
		case o.heard.IsZero() && slices.Contains(witnesses, droplet):
			interval = witnessInterval
		case in.isJudged(droplet):
			if d.exits.IsEmpty() {
				d.exits = in.recordExits(droplet)
			}
		case compared[droplet.Name]:
		default:
			continue
		}
		d.isWaiting = true
		if droplet.PrivateIPv4.IsValid() && !o.isBusy && in.now.Sub(o.sent) >= interval {
			_, isRejected := in.rejectedCheck(droplet)
			needsLog := isRejected || in.isNearDeadline(droplet) || in.hasCrashed(droplet)
			d.requests = append(d.requests, request{droplet, in.actionFor(droplet), needsLog, isRejected})
		}
	}
	return d
}

// containers returns the evidence about the pool's containers.
func (in input) containers() release.Containers {
	all := release.Containers{}
	for _, d := range in.droplets() {
		o := in.seen[d.Name]
		s := o.status
		isFresh := o.isCurrent() && in.now.Sub(o.heard) <= freshFor
		mayHaveExited := s.CleanExits > 0 || (!s.HasCleanExits() && s.Restarts > 0)
		all[d.Name] = release.Container{
			HasFailed: s.State == unit.Failed, IsCrashed: s.State == unit.Crashed, Crashes: s.Restarts, ExitCode: s.ExitCode,
			FirstCrash: o.firstExit, CleanExits: s.CleanExits, IsSteady: isFresh && s.State == unit.Running && !mayHaveExited,
			IsUnconnected: in.pool.Worker && isFresh && s.IsUnconnected(),
			IsConnected:   isFresh && s.IsConnected, ConnectedAfter: time.Duration(s.ConnectSeconds) * time.Second,
			IsUsuallyConnected: s.IsUsuallyConnected,
		}
	}
	return all
}

// comparedWorkers returns the names of the old workers that must be polled, because a new one has exited cleanly or has not connected.
func (in input) comparedWorkers() map[string]bool {
	names := map[string]bool{}
	for _, d := range in.droplets() {
		isSuspect := in.reports[d.Name].CleanExits > 0 || in.reports[d.Name].IsUnconnected
		if !isSuspect || !release.IsJudged(in.state, in.pool, d) {
			continue
		}
		for _, old := range release.PreviousWorkers(in.state, in.pool, d) {
			names[old.Name] = true
		}
	}
	return names
}

// recordExits returns the writes for the exits and the connection of a droplet that is judged.
func (in input) recordExits(d *inventory.Droplet) release.Writes {
	o := in.seen[d.Name]
	if release.AreCleanExitsFatal(in.state, in.pool, d, in.reports) {
		return release.RecordCleanExits(in.state, in.pool, d, o.log)
	}
	if w := release.RecordConnection(in.state, in.pool, d, in.reports, in.elapsed(d.Served), o.log); !w.IsEmpty() {
		return w
	}
	return release.RecordExits(in.state, in.pool, d, o.exits, o.log, in.now)
}

// isJudged reports whether the exits of a serving container count against its release.
func (in input) isJudged(d *inventory.Droplet) bool {
	return d.Phase == inventory.Serving && in.pool.Template.Container != nil && release.IsJudged(in.state, in.pool, d)
}

func (in input) hasCrashed(d *inventory.Droplet) bool {
	return in.isJudged(d) && release.CurrentRollout(in.state, in.pool).Crashes[d.Name] != inventory.Crash{}
}

// actionFor returns what a waiting droplet should do, or "".
func (in input) actionFor(d *inventory.Droplet) unit.Action {
	o := in.seen[d.Name]
	switch r := in.pool.Release(o.status.ReleaseID); {
	case !o.isCurrent() || o.status.State != unit.Waiting || isSpent(d) || container.SharesAddress(in.state, d):
	case r.State == inventory.ReleaseRunning && r.Runner == d.Name && o.isReady(r.ID):
		return unit.RunRelease
	case r.ID == "" && in.heldBoot(d) != nil:
	case r.State.IsDone() && in.isWanted(r.ID):
		return unit.StartApp
	}
	return ""
}

func (in input) droplets() []*inventory.Droplet { return in.state.PoolDroplets(in.pool.Name) }

// isWanted reports whether a release is that of the pool's current or stable template.
func (in input) isWanted(id string) bool {
	return id == in.pool.Template.Container.ReleaseID() || id == stableContainer(in.state, in.pool).ReleaseID()
}

func stableContainer(st *inventory.State, p *inventory.Pool) *inventory.Container {
	if r := st.Rollouts.Get(p.Name); r != nil {
		if g := st.Generation(p.Name, r.Stable); g != nil {
			return g.Template.Container
		}
	}
	return nil
}

func (in input) containerOf(d *inventory.Droplet) *inventory.Container {
	return in.state.ContainerOf(in.pool, d)
}

// isSpent reports whether a droplet is being removed, or is about to be.
func isSpent(d *inventory.Droplet) bool {
	return d.Phase.Leaving() || d.Boot != nil && (d.Boot.State == inventory.BootAbandoned || d.Boot.State == inventory.BootFailed)
}

// elapsed returns how long this term has lasted since the last of some times. It ignores those that another node's clock put in the future.
func (in input) elapsed(since ...time.Time) time.Duration {
	shortest := in.now.Sub(in.began)
	for _, t := range since {
		if !t.After(in.now.Add(time.Second)) {
			shortest = min(shortest, in.now.Sub(t))
		}
	}
	return shortest
}
