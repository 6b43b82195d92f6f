package inventory

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/hexid"
)

// ReleaseID identifies everything that a release command sees: its image, arguments, environment and secrets. It is empty if there is no
// release command. c may be nil.
func (c *Container) ReleaseID() string {
	if c == nil || len(c.ReleaseCommand) == 0 {
		return ""
	}
	release := Container{Digest: c.Digest, Entrypoint: c.Entrypoint, ReleaseCommand: c.ReleaseCommand, Env: c.Env, Secrets: c.Secrets}
	if c.Digest == "" {
		release.Image = c.Image
	}
	return hexid.ShortSum(encode(&release), 8)
}

// ReleaseState is the state of a release command.
type ReleaseState string

// The states of a release command.
const (
	ReleasePending    ReleaseState = "pending"    // it runs on the first droplet that is ready
	ReleaseRunning    ReleaseState = "running"    // it was assigned to a droplet, and may have started
	ReleaseSucceeded  ReleaseState = "succeeded"  // the release's droplets may start
	ReleaseSkipped    ReleaseState = "skipped"    // an operator lets them start without it
	ReleaseFailed     ReleaseState = "failed"     // it exited with an error, or timed out
	ReleaseUnverified ReleaseState = "unverified" // it may have run, and the leader is asking the pool's droplets
	ReleaseUnknown    ReleaseState = "unknown"    // it may have run, and an operator must decide
)

// IsDone reports whether the release's droplets may start.
func (s ReleaseState) IsDone() bool { return s == ReleaseSucceeded || s == ReleaseSkipped }

// NeedsOperator reports whether the release is stopped until an operator retries or skips its command.
func (s ReleaseState) NeedsOperator() bool { return s == ReleaseFailed || s == ReleaseUnknown }

// Release records a release command's run.
type Release struct {
	ID    string       `json:"id"` // see Container.ReleaseID
	State ReleaseState `json:"state"`
	Since time.Time    `json:"since"` // in this state
	// Runner is the droplet on which the command may be running. No other command of the pool starts while that droplet exists.
	Runner string `json:"runner,omitempty"`
	// Message explains the state, and Log has the last lines of a command that did not succeed.
	Message string   `json:"message,omitempty"`
	Log     []string `json:"log,omitempty"`
}

// Release returns the record of a release, which is pending if none is stored. Without a release command it counts as skipped.
func (p *Pool) Release(id string) Release {
	if id == "" {
		return Release{State: ReleaseSkipped}
	}
	if i := slices.IndexFunc(p.Releases, func(r Release) bool { return r.ID == id }); i >= 0 {
		return p.Releases[i]
	}
	return Release{ID: id, State: ReleasePending}
}

// CurrentRelease returns the release of the pool's template.
func (p *Pool) CurrentRelease() Release { return p.Release(p.Template.Container.ReleaseID()) }

// IsReleased reports whether droplets may start a container, which may be nil, without waiting for its release command.
func (p *Pool) IsReleased(c *Container) bool { return p.Release(c.ReleaseID()).State.IsDone() }

// SetRelease adds or replaces a release. It does not modify the previous slice.
func (p *Pool) SetRelease(r Release) {
	p.Releases = append(slices.DeleteFunc(slices.Clone(p.Releases), func(old Release) bool { return old.ID == r.ID }), r)
}

// RunningRelease returns the release whose command is running, or the zero value.
func (p *Pool) RunningRelease() Release {
	if i := slices.IndexFunc(p.Releases, func(r Release) bool { return r.State == ReleaseRunning }); i >= 0 {
		return p.Releases[i]
	}
	return Release{}
}

// ReleaseProgressed returns when a release last changed its state. A rollout's deadlines restart then, and do not apply while a
// command runs.
func (p *Pool) ReleaseProgressed() (last time.Time, isRunning bool) {
	if len(p.Releases) > 0 {
		last = p.Releases[len(p.Releases)-1].Since
	}
	return last, p.RunningRelease().ID != ""
}

// AwaitedRelease names an image, and the pool that must release it first.
type AwaitedRelease struct {
	Pool   string `json:"pool"`
	Digest string `json:"digest"`
}

// IsAwaiting reports whether Awaits applies to the pool's template. No droplet starts it until that ends.
func (p *Pool) IsAwaiting() bool {
	return p.Awaits.Pool != "" && p.Template.Container != nil && p.Template.Container.Digest == p.Awaits.Digest
}

// Source returns the pool that this one is linked to, or "".
func (t *Template) Source() string {
	if t.Container == nil {
		return ""
	}
	return t.Container.From
}

// BootState tells the droplet planner how to treat a booting container droplet.
type BootState string

// The states of a boot.
const (
	BootProgressing BootState = "progressing" // the boot deadline applies
	BootHeld        BootState = "held"        // it runs a release command, or waits for one or for its source, so the deadline does not apply
	BootFailed      BootState = "failed"      // it will not become healthy
	BootAbandoned   BootState = "abandoned"   // its release will not start
)

// Boot is what the leader knows about a booting container droplet from its status unit.
type Boot struct {
	State   BootState `json:"state"`
	Message string    `json:"message"`
	// IsUnheard means that the droplet's unit has not responded yet, so that Message explains nothing. Older records lack it.
	IsUnheard bool `json:"unheard,omitempty"`
	// HasExited means that the application has exited at least once.
	HasExited bool `json:"exited,omitempty"`
	// ListensElsewhere means that the application runs, and that Message names the addresses that it listens on instead of its port.
	ListensElsewhere bool `json:"listens_elsewhere,omitempty"`
	// FailsHealthCommand means that a worker has had its time to start, and has not passed its health command.
	FailsHealthCommand bool `json:"fails_health_command,omitempty"`
	// Log is an excerpt of the relevant log, once the application has exited, or the boot has failed or is close to its deadline.
	Log []string `json:"log,omitempty"`
}

// HealthFailure explains why a worker does not pass its health command.
type HealthFailure struct {
	// Message is a clause such as "the health command exited with code 1".
	Message string `json:"message"`
	// Log has the last lines of the first run that failed in this way.
	Log []string `json:"log,omitempty"`
}

// BootFailure explains why a container droplet never became healthy. It outlives the droplet.
type BootFailure struct {
	Generation int64    `json:"generation,omitempty"`
	Message    string   `json:"message"`
	Log        []string `json:"log,omitempty"`
	// IsSuperseded means that the pool's Reason is about a later create, which DigitalOcean did not accept. Older records lack it.
	IsSuperseded bool `json:"superseded,omitempty"`
}

// FatalBootFailure returns the pool's boot failure if the current template is at fault rather than one droplet: none of its droplets
// serves, and either all have failed or failures repeat.
func (s *State) FatalBootFailure(p *Pool) *BootFailure {
	f := p.BootFailure
	if f == nil || max(f.Generation, 1) != CurrentGeneration(s, p) {
		return nil
	}
	hashes := p.Template.Hashes()
	for _, d := range s.PoolDroplets(p.Name) {
		if slices.Contains(hashes, d.TemplateHash) && (d.Phase == Serving || d.Phase == Booting && p.Failures < 2) {
			return nil
		}
	}
	return f
}
