package fleet

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// An image's name says how it behaves.
const (
	imageWorks          = "works"
	imageIsSlow         = "slow"
	imageFailsRequests  = "fails-requests"
	imageFailsHalf      = "fails-half"
	imageCrashesInWeb   = "crashes-in-web"
	imageCrashesInJobs  = "crashes-in-jobs"
	imageFailsMigration = "fails-migration"
)

func behaves(c *inventory.Container, behavior string) bool {
	return strings.HasPrefix(c.Image, behavior)
}

func releaseName(c *inventory.Container) string { return c.Image + c.Secrets["KEY"] }

// instance is the truth about a droplet.
type instance struct {
	cloud.Droplet

	container      *inventory.Container
	release        string
	hasBrokenBuild bool
	isWaiting      bool      // its container starts only when the leader says so
	started        time.Time // zero while its container is stopped
	upSince        time.Time // zero while it fails its health check
	recoveries     int       // how often it came up again after it flapped
	requests       int64
	failingFor     time.Duration // it has failed most of its requests
}

func (in *instance) String() string { return in.Name + " (" + in.release + ")" }

func (in *instance) isUp() bool { return !in.upSince.IsZero() }

// instance returns the droplet with an ID, or nil.
func (s *site) instance(id int64) *instance {
	for _, in := range s.instances {
		if in.ID == id {
			return in
		}
	}
	return nil
}

func (s *site) record(in *instance) *inventory.Droplet { return s.st.Droplets.Get(in.Name) }

// staying returns a pool's droplets that boot or serve.
func (s *site) staying(pool string) []*instance {
	return slices.DeleteFunc(slices.Clone(s.instances), func(in *instance) bool { return in.Pool != pool || s.record(in).Phase.Leaving() })
}

// serving returns a pool's droplets that get requests or jobs, oldest first.
func (s *site) serving(pool string) []*instance {
	return slices.DeleteFunc(s.staying(pool), func(in *instance) bool { return !in.isUp() || s.record(in).Phase != inventory.Serving })
}

func countInstances(all []*instance, isCounted func(*instance) bool) (n int) {
	for _, in := range all {
		if isCounted(in) {
			n++
		}
	}
	return n
}

// crashes reports whether a container exits when it runs in a pool.
func (s *site) crashes(pool string, c *inventory.Container) bool {
	if pool == "jobs" {
		return s.isQueueDown || behaves(c, imageCrashesInJobs)
	}
	return behaves(c, imageCrashesInWeb)
}

// runUnit does the work of a droplet's status unit, and of the controllers that start and stop its container.
func (s *site) runUnit(in *instance) {
	d := s.record(in)
	mustStop := !d.StopRequested.IsZero() || (in.Pool == "jobs" && d.Phase.Leaving())
	switch {
	case mustStop && d.Stopped == "":
		in.started = time.Time{}
		s.editDroplet(in.Name, func(d *inventory.Droplet) { d.Stopped = "the container has exited" })
	case d.Phase != inventory.Booting, s.isWithin(s.bootTime(in), in.Created):
	case d.IsRestarting():
		s.editDroplet(in.Name, func(d *inventory.Droplet) { d.NeedsStart = false })
		s.start(in)
	case in.isWaiting:
		s.awaitRelease(in)
	case in.started.IsZero():
		s.start(in)
	case s.crashes(in.Pool, in.container):
		s.reportExits(in)
	}
}

func (s *site) bootTime(in *instance) time.Duration {
	if in.Pool != "web" || !in.Created.After(noon.Add(siteBootTime)) {
		return siteBootTime
	}
	return siteBootTime + s.extraBootTime
}

func (s *site) start(in *instance) {
	in.isWaiting = false
	in.started = s.now
	s.logf("%s starts", in)
	s.checkStart(in)
}

// awaitRelease holds, abandons or starts a droplet that waits for the leader.
func (s *site) awaitRelease(in *instance) {
	p := s.pool(in.Pool)
	run := p.Release(in.container.ReleaseID())
	switch {
	case run.State.NeedsOperator(), !release.Same(in.container, p.Template.Container):
		s.setBoot(in, inventory.Boot{State: inventory.BootAbandoned, Message: "its release failed or was superseded"})
	case !run.State.IsDone():
		s.setBoot(in, inventory.Boot{State: inventory.BootHeld, Message: "waiting for the release command"})
		s.migrate(in)
	case !release.MustWait(s.st, p, in.container):
		s.setBoot(in, inventory.Boot{State: inventory.BootProgressing, Message: "starting the container"})
		s.start(in)
	case release.HoldOf(s.st, p).NeedsOperator():
		s.setBoot(in, inventory.Boot{State: inventory.BootAbandoned, Message: "its source does not release its image"})
	default:
		s.setBoot(in, inventory.Boot{State: inventory.BootHeld, Message: "waiting for its source"})
	}
}

func (s *site) migrate(in *instance) {
	p := *s.pool(in.Pool)
	if p.Desired == 0 || s.state(in.Pool).NeedsOperator() {
		return
	}

	run := inventory.Release{ID: in.container.ReleaseID(), State: inventory.ReleaseSucceeded, Since: s.now}
	if behaves(in.container, imageFailsMigration) {
		run.State = inventory.ReleaseFailed
		run.Message = "the release command failed"
	} else {
		s.migrated[in.container.Image] = true
	}
	s.logf("%s: the release command has %s", in, run.State)
	p.SetRelease(run)
	s.commit(release.Writes{Pool: &p})
}

// reportExits fails the boot of a container that keeps exiting, unless another droplet would do no better.
func (s *site) reportExits(in *instance) {
	boot := inventory.Boot{State: inventory.BootFailed, Message: "the container exited", HasExited: true}
	if release.IsBootExcused(s.st, s.record(in)) || s.isWithin(release.ComparisonDelay, in.started) {
		boot.State = inventory.BootProgressing
	}
	s.setBoot(in, boot)
}

func (s *site) setBoot(in *instance, boot inventory.Boot) {
	var last inventory.Boot
	if stored := s.record(in).Boot; stored != nil {
		last = *stored
	}
	if last.State == boot.State && last.Message == boot.Message {
		return
	}

	s.editDroplet(in.Name, func(d *inventory.Droplet) {
		d.Boot = &boot
		if last.State == inventory.BootHeld { // the boot deadline restarts
			d.Since = s.now
		}
	})
}
