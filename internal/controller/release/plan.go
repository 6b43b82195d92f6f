package release

import (
	"cmp"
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
	// These are those of release.Container.
	checkStarted, checkFailed time.Time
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
	return o.withHealth(r.status, now)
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
	compared, witnesses := in.comparedWorkers(), in.witnesses()
	d.isWaiting = slices.ContainsFunc(in.pool.Releases, isUnsettled)
	for _, droplet := range in.droplets() {
		interval := in.pollInterval(droplet, witnesses, compared)
		if interval == 0 {
			continue
		}
		d.isWaiting = true

		if next := in.nextRecord(droplet); next != droplet && len(d.droplets) < maxWrites {
			d.droplets = append(d.droplets, next)
		}
		if in.isJudged(droplet) && d.exits.IsEmpty() {
			d.exits = in.recordExits(droplet)
		}
		if o := in.seen[droplet.Name]; droplet.PrivateIPv4.IsValid() && !o.isBusy && in.now.Sub(o.sent) >= interval {
			d.requests = append(d.requests, in.requestFor(droplet))
		}
	}
	return d
}

// pollInterval returns how often a droplet's unit is polled, or 0 if it is not.
func (in input) pollInterval(d *inventory.Droplet, witnesses []*inventory.Droplet, compared map[string]bool) time.Duration {
	switch {
	case in.isBooting(d), d.Name == in.pool.RunningRelease().Runner:
		return pollInterval
	case in.seen[d.Name].heard.IsZero() && slices.Contains(witnesses, d):
		return witnessInterval
	case in.isJudged(d), compared[d.Name]:
		return pollInterval
	case in.needsHealthPolls(d):
		return downInterval
	}
	return 0
}

func (in input) isBooting(d *inventory.Droplet) bool {
	return d.Phase == inventory.Booting && in.containerOf(d) != nil
}

// nextRecord returns a droplet with what its unit has reported, or d itself if that is nothing new.
func (in input) nextRecord(d *inventory.Droplet) *inventory.Droplet {
	if in.isBooting(d) {
		d = in.withBoot(d, in.bootOf(d))
	}
	return in.withHealthFailure(d)
}

func (in input) requestFor(d *inventory.Droplet) request {
	_, isRejected := in.rejectedCheck(d)
	failsHealthCommand := d.Phase == inventory.Booting && d.HealthFailure != nil
	needsLog := isRejected || failsHealthCommand || in.isNearDeadline(d) || in.hasCrashed(d)
	return request{d, cmp.Or(in.actionFor(d), in.healthAction(d)), needsLog, isRejected}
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
			IsUsuallyConnected: s.IsUsuallyConnected, CheckStarted: o.checkStarted, CheckFailed: o.checkFailed,
		}
	}
	return all
}

// comparedWorkers returns the names of the old workers that must be polled, because a new one has exited cleanly, has not connected or
// does not pass its health command.
func (in input) comparedWorkers() map[string]bool {
	names := map[string]bool{}
	isFailing := func(d *inventory.Droplet) bool { return d.Phase == inventory.Booting && d.HealthFailure != nil }
	if slices.ContainsFunc(in.droplets(), isFailing) {
		for _, old := range release.CheckedOldWorkers(in.state, in.pool) {
			names[old.Name] = true
		}
	}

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

// recordExits returns the writes for the exits, the connection and the health command of a droplet that is judged.
func (in input) recordExits(d *inventory.Droplet) release.Writes {
	o := in.seen[d.Name]
	if release.AreCleanExitsFatal(in.state, in.pool, d, in.reports) {
		return release.RecordCleanExits(in.state, in.pool, d, o.log)
	}
	if w := release.RecordConnection(in.state, in.pool, d, in.reports, in.elapsed(d.Served), o.log); !w.IsEmpty() {
		return w
	}
	if w := release.RecordHealthCommand(in.state, in.pool, d, in.lastHealthFailure(d), in.now); o.isCurrent() && !w.IsEmpty() {
		return w
	}
	return release.RecordExits(in.state, in.pool, d, o.exits, o.status.ExitCode, o.log, in.now)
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
