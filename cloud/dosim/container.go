package dosim

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// ContainerBehaviour scripts the container of a droplet whose user data doproxy generated. The zero value starts after Options.AppDelay,
// and its release command succeeds immediately.
type ContainerBehaviour struct {
	// PullError makes the image's pull fail with this message.
	PullError string `json:"pull_error,omitempty"`
	// ExitCode, unless it is 0, makes the application crash immediately, and then every CrashEvery (by default every second).
	ExitCode   int      `json:"exit_code,omitempty"`
	CrashEvery Duration `json:"crash_every,omitempty"`
	// Log is what the application prints when it starts. With LogEvery, it then prints "line 1", "line 2" and so on at that interval.
	Log      string   `json:"log,omitempty"`
	LogEvery Duration `json:"log_every,omitempty"`
	// ExitAfter makes the application exit with LateExitCode each time that it has run for so long. It restarts a second later.
	ExitAfter    Duration `json:"exit_after,omitempty"`
	LateExitCode int      `json:"late_exit_code,omitempty"`
	// ConnectAfter is how long a worker runs before it has connected to its queue.
	ConnectAfter Duration `json:"connect_after,omitempty"`
	// A worker's health command prints HealthLog and exits with HealthExitCode, unless that is 0 and the worker has run for HealthyAfter.
	// With HealthHangs, it times out.
	HealthExitCode int      `json:"health_exit_code,omitempty"`
	HealthLog      string   `json:"health_log,omitempty"`
	HealthyAfter   Duration `json:"healthy_after,omitempty"`
	HealthHangs    bool     `json:"health_hangs,omitempty"`
	// Listens is the address on which the unit says that the application listens. Behaviour.NoApp closes the pool's own port.
	Listens netip.AddrPort `json:"listens,omitzero"`
	// StopTime is how long the application takes to exit after its stop signal.
	StopTime Duration `json:"stop_time,omitempty"`
	// StopSignal is the image's STOPSIGNAL, such as SIGWINCH. The default is SIGTERM.
	StopSignal string `json:"stop_signal,omitempty"`
	// IgnoredSignal is a signal after which the application keeps running.
	IgnoredSignal string `json:"ignored_signal,omitempty"`
	// OOMKills is how many processes the kernel killed in the last hour.
	OOMKills int `json:"oom_kills,omitempty"`
	// Busy simulates a running `doproxy run`.
	Busy bool `json:"busy,omitempty"`
	// FirstUnit simulates the first status unit, which reports no version and cannot kill its application.
	FirstUnit bool `json:"first_unit,omitempty"`
	// The release command prints ReleaseLog, and exits with ReleaseExitCode after ReleaseTime unless its timeout is shorter.
	ReleaseTime     Duration `json:"release_time,omitempty"`
	ReleaseExitCode int      `json:"release_exit_code,omitempty"`
	ReleaseLog      string   `json:"release_log,omitempty"`
	// Each run of a job prints JobLog, and exits with JobExitCode after JobTime unless its timeout is shorter.
	JobTime     Duration `json:"job_time,omitempty"`
	JobExitCode int      `json:"job_exit_code,omitempty"`
	JobLog      string   `json:"job_log,omitempty"`
	// JobLeavesChildren makes each run of a job exit before its child processes.
	JobLeavesChildren bool `json:"job_leaves_children,omitempty"`
	// NoUnit makes the status unit unreachable. With DropResponses, it performs actions but does not respond to them.
	NoUnit        bool `json:"no_unit,omitempty"`
	DropResponses bool `json:"drop_responses,omitempty"`
}

// ReleaseRun is one run of a release command.
type ReleaseRun struct {
	Droplet   string    `json:"droplet"`
	DropletID int       `json:"droplet_id"`
	Image     string    `json:"image"` // as the user wrote it
	ReleaseID string    `json:"release_id"`
	Started   time.Time `json:"started"`
	Ended     time.Time `json:"ended,omitzero"`
	// State is "running", "succeeded", "failed", or "unknown" if the droplet was stopped or deleted during the run.
	State string `json:"state"`
}

// ReleaseRuns returns all runs of release commands, oldest first, including those of deleted droplets.
func (s *Sim) ReleaseRuns() []ReleaseRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.state.ReleaseRuns)
}

// ReleaseRuns is like Sim.ReleaseRuns.
func (a Admin) ReleaseRuns(ctx context.Context) ([]ReleaseRun, error) {
	var out struct{ Runs []ReleaseRun }
	err := a.call(ctx, http.MethodGet, "release-runs", nil, &out)
	return out.Runs, err
}

func (s *Sim) adminReleaseRuns(*http.Request) (any, error) {
	return map[string]any{"runs": orEmpty(s.state.ReleaseRuns)}, nil
}

// container is the state of a simulated status unit. Its exported fields are kept in the state file.
type container struct {
	Config   unit.Config
	Status   unit.Status // its State is empty while the droplet is not active
	Started  time.Time   // the application; zero if it does not run
	StopAt   time.Time   // when it exits after StopApp; zero without one
	Restarts bool        // StartApp arrived while it was stopping
	Run      int         // the index in state.ReleaseRuns, if Status.Release has a state

	logs       map[unit.Source]*containerLog
	ticks      int         // lines printed for LogEvery
	nextExit   time.Time   // for ExitAfter; zero if none is due
	cleanExits []time.Time // the recent ones
	health     healthCheck
	close      func()
}

// newContainer returns nil for a machine, and for user data that doproxy did not generate.
func newContainer(d *droplet) *container {
	config, ok := unit.ParseUserData(d.UserData)
	if !ok || d.machine != nil {
		return nil
	}
	return &container{Config: config, Status: unit.Status{ReleaseID: config.ReleaseID}}
}

// tag returns the image's tag, or "" if there is no container.
func (c *container) tag() string {
	if c == nil {
		return ""
	}
	name, _, _ := strings.Cut(path.Base(c.Config.Name), "@")
	_, tag, _ := strings.Cut(name, ":")
	return cmp.Or(tag, "latest")
}

func (c *container) isRunning() bool {
	return c.Status.State == unit.Running || c.Status.State == unit.Stopping
}

// advanceContainer brings a droplet's container to its state at a time.
func (s *Sim) advanceContainer(d *droplet, now time.Time) {
	c, b := d.Container, d.Behaviour.Container
	if c == nil {
		return
	}
	if d.Status != statusActive || d.Hosted {
		s.haltContainer(d, now)
		return
	}
	s.openUnit(d)
	c.Status.OOMKills, c.Status.Busy = b.OOMKills, b.Busy || s.runsJob(d, now)
	if c.Status.Version = unit.Version; b.FirstUnit {
		c.Status.Version = 0
	}
	if c.Restarts && !now.Before(c.StopAt) {
		c.Restarts, c.StopAt, c.Status.State = false, time.Time{}, unit.Stopped
	}
	if c.Status.Release.State == unit.ReleaseRunning {
		if end, result := s.releaseResult(d); !now.Before(end) {
			s.endRelease(c, result, now)
		}
	}
	before := c.Status.State
	if c.Status.State, c.Status.Message = containerState(d, now), ""; c.Status.State == unit.Failed {
		c.Status.Message = b.PullError
	}
	if c.Status.State != before {
		switch c.Status.State {
		case unit.Pulling:
			c.log(unit.BootLog).add(now, "pulling "+c.Config.Image)
		case unit.Failed:
			c.log(unit.BootLog).add(now, b.PullError)
		case unit.Running, unit.Crashed:
			c.Started, c.ticks = now, 0
			c.health = healthCheck{}
			c.log(unit.AppLog).add(now, b.Log)
		}
	}
	if c.Status.State == unit.Crashed {
		c.Status.ExitCode = b.ExitCode
		c.Status.Restarts = 1 + int(now.Sub(c.Started)/cmp.Or(time.Duration(b.CrashEvery), time.Second))
	}
	c.advanceExits(b, now)
	c.advanceConnection(b, now)
	c.advanceHealth(b, now)
	c.Status.Listeners = c.listeners(b)
	if every := time.Duration(b.LogEvery); every > 0 && c.isRunning() {
		due := int(now.Sub(c.Started) / every)
		for c.ticks = max(c.ticks, due-unit.MaxLines); c.ticks < due; {
			c.ticks++
			c.log(unit.AppLog).add(c.Started.Add(time.Duration(c.ticks)*every), fmt.Sprintf("line %d", c.ticks))
		}
	}
}

func (c *container) advanceConnection(b ContainerBehaviour, now time.Time) {
	delay := time.Duration(b.ConnectAfter)
	isReported := c.Config.IsWorker && !b.FirstUnit
	c.Status.IsConnected = isReported && c.isRunning() && now.Sub(c.Started) >= delay
	if c.Status.IsConnected {
		c.Status.ConnectSeconds = max(1, int(delay.Seconds()))
		c.Status.IsUsuallyConnected = true
	}
}

func (c *container) listeners(b ContainerBehaviour) []unit.Socket {
	if !b.Listens.IsValid() || b.FirstUnit || !c.isRunning() {
		return nil
	}
	return []unit.Socket{unit.SocketOf(b.Listens)}
}

func containerState(d *droplet, now time.Time) unit.State {
	switch c, b := d.Container, d.Behaviour.Container; {
	case !c.StopAt.IsZero() && c.isRunning() && now.Before(c.StopAt):
		return unit.Stopping
	case !c.StopAt.IsZero():
		return unit.Stopped
	case now.Before(d.AppAt):
		return unit.Pulling
	case b.PullError != "":
		return unit.Failed
	case c.Config.Wait:
		return unit.Waiting
	case b.ExitCode != 0, c.exitsBeforeHealthy(b):
		return unit.Crashed
	}
	return unit.Running
}

// haltContainer simulates a droplet that is powered off or deleted.
func (s *Sim) haltContainer(d *droplet, now time.Time) {
	c := d.Container
	if c == nil {
		return
	}
	c.closeUnit()
	s.interruptJobs(d, now)
	if c.Status.State = ""; c.Status.Release.State == unit.ReleaseRunning {
		s.endRelease(c, unit.ReleaseStatus{State: unit.ReleaseUnknown}, now)
	}
}

func (s *Sim) startRelease(d *droplet, now time.Time) {
	c := d.Container
	c.Run, c.Status.Release.State = len(s.state.ReleaseRuns), unit.ReleaseRunning
	s.state.ReleaseRuns = append(s.state.ReleaseRuns, ReleaseRun{
		Droplet: d.Name, DropletID: d.ID, Image: c.Config.Name, ReleaseID: c.Config.ReleaseID, Started: now, State: string(unit.ReleaseRunning),
	})
	c.log(unit.AppLog).add(now, d.Behaviour.Container.ReleaseLog)
	end, _ := s.releaseResult(d)
	s.scheduleAdvance(end, d.ID)
}

// releaseResult returns when and how a running release command ends.
func (s *Sim) releaseResult(d *droplet) (time.Time, unit.ReleaseStatus) {
	b, started := d.Behaviour.Container, s.state.ReleaseRuns[d.Container.Run].Started
	return commandResult(started, time.Duration(b.ReleaseTime), d.Container.Config.ReleaseSeconds, b.ReleaseExitCode)
}

func commandResult(started time.Time, takes time.Duration, timeoutSeconds, exitCode int) (time.Time, unit.ReleaseStatus) {
	switch timeout := time.Duration(timeoutSeconds) * time.Second; {
	case timeout > 0 && takes > timeout:
		return started.Add(timeout), unit.ReleaseStatus{State: unit.ReleaseFailed, ExitCode: 137, TimedOut: true}
	case exitCode != 0:
		return started.Add(takes), unit.ReleaseStatus{State: unit.ReleaseFailed, ExitCode: exitCode}
	}
	return started.Add(takes), unit.ReleaseStatus{State: unit.ReleaseSucceeded}
}

func (s *Sim) endRelease(c *container, result unit.ReleaseStatus, now time.Time) {
	run := &s.state.ReleaseRuns[c.Run]
	c.Status.Release, run.State, run.Ended = result, string(result.State), now
	s.saveSoon()
}

// containerLog keeps the last lines of a log.
type containerLog struct {
	lines   []unit.Line
	dropped int
}

func (c *container) log(source unit.Source) *containerLog {
	if c.logs == nil {
		c.logs = map[unit.Source]*containerLog{unit.BootLog: {}, unit.AppLog: {}}
		c.logs[unit.CrashLog] = c.logs[unit.AppLog] // a crashing application prints nothing after its first exit
		c.logs[unit.ExitLog] = c.logs[unit.AppLog]
	}
	return c.logs[source]
}

// colors matches terminal color codes, which a real status unit removes from logs.
var colors = lazyregexp.New(`\x1b\[[\d;]*m`)

func (l *containerLog) add(now time.Time, text string) {
	for line := range strings.Lines(colors.ReplaceAllString(text, "")) {
		l.lines = append(l.lines, unit.Line{Time: now, Text: strings.TrimSuffix(line, "\n")})
	}
	over := max(0, len(l.lines)-unit.MaxLines)
	l.lines, l.dropped = l.lines[over:], l.dropped+over
}
