package fleet

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// maxExposure is how long a rejected droplet may fail requests beside one that works. The nodes need that long to report it.
const maxExposure = 10 * time.Second

func (s *site) waitForBoot() bool {
	s.pass(siteBootTime + s.extraBootTime + siteHealthyTime)
	return true
}

// waitForRejection lets time pass until a rejected web droplet drains.
func (s *site) waitForRejection() bool {
	isDraining := func(in *instance) bool { return s.isRejected(in) && s.record(in).Phase == inventory.Draining }
	for start := s.now; s.isWithin(maxHarm, start); s.pass(siteTick) {
		if slices.ContainsFunc(s.instances, isDraining) {
			return true
		}
	}
	return false
}

// isExposing reports whether a rejected web droplet fails requests that an established droplet would serve.
func (s *site) isExposing(in *instance) bool {
	if !s.isRejected(in) || s.failures(in) == 0 {
		return false
	}
	return slices.ContainsFunc(s.serving("web"), func(other *instance) bool {
		isEstablished := !s.isWithin(2*actionTime, s.record(other).Since)
		return isEstablished && !s.isRejected(other) && s.failures(other) == 0
	})
}

// checkExposure checks rule 14 by what clients have got in the last tick.
func (s *site) checkExposure() {
	isHarmful := func(in *instance) bool { return !s.isWorking(in) && s.isExposing(in) }
	s.exposedFor = extendWhile(slices.ContainsFunc(s.serving("web"), isHarmful), s.exposedFor)
	if s.exposedFor > maxExposure {
		s.violatef(14, "a rejected droplet keeps failing requests among %v, while web is "+string(s.state("web")), s.serving("web"))
	}
}

// checkRetry checks rule 14 for a droplet that returns: one that was rejected gets no clients before it is probed.
func (s *site) checkRetry(in *instance) {
	isOtherWorking := slices.ContainsFunc(s.serving("web"), func(other *instance) bool { return s.failures(other) == 0 })
	isBad := s.failures(in) == 100 && behaves(in.container, imageFailsRequests)
	if isBad && isOtherWorking && s.record(in).Phase == inventory.Serving {
		s.violatef(14, "%s has failed, and gets clients again before it is judged", in)
	}
}

// usefulSurge returns how many of its new droplets web can still use, if it shrinks to a size during a deploy.
func (s *site) usefulSurge(size int) int {
	if s.state("web") != release.Progressing || s.maxUnavailable("web") > 0 {
		return 0
	}
	isUseful := func(in *instance) bool { return s.isLatest(in) && s.failures(in) == 0 && !s.isFlapping(in) }
	return min(size, countInstances(s.staying("web"), isUseful))
}

// checkScaleIn checks rule 15 just after a scale-in. A droplet that boots is not deleted in its first minute, so old ones must go too.
func (s *site) checkScaleIn() {
	if s.scaledInSurge == 0 {
		return
	}
	if kept := countInstances(s.staying("web"), s.isLatest); kept < s.scaledInSurge {
		s.violatef(15, "a scale-in keeps %d new droplets, and the rollout needs %d", kept, s.scaledInSurge)
	}
	isOld := func(in *instance) bool { return !s.isLatest(in) }
	if old := countInstances(s.serving("web"), isOld); old > s.pool("web").Desired {
		s.violatef(15, "a scale-in to %d keeps %d old droplets", s.pool("web").Desired, old)
	}
}

// isWarnedOfNoSurge reports whether `apply` says that a pool cannot deploy with its max_surge.
func (s *site) isWarnedOfNoSurge(p *inventory.Pool) bool {
	return slices.ContainsFunc(conflict.Find(s.st), func(c conflict.Conflict) bool {
		return c.Pool == p.Name && c.Field == "rollout.max_surge"
	})
}

// siteAfter returns a site just after some actions, which need not be at rest.
func siteAfter(t *testing.T, options siteOptions, actions string) *site {
	t.Helper()
	s := newSite(options, func(line string) { t.Log(line) })
	for name := range strings.FieldsSeq(actions) {
		if !s.act(name) {
			t.Fatalf("the action %q does not apply", name)
		}
	}
	return s
}

func TestScaleInDuringDeployBuysNoDropletTwice(t *testing.T) {
	for name, deploy := range map[string]string{"booting": "deploy", "serving": "deploy wait wait"} { //nolint:dupword // actions repeat
		t.Run(name, func(t *testing.T) {
			s := siteAfter(t, siteOptions{extraBootTime: slowBoot, hasNoWorker: true}, "web=4 wait-for-boot "+deploy)
			before := s.lastID

			s.act("web=2")
			s.runUntilRest()

			if got := s.lastID - before; got != 0 {
				t.Errorf("got %d more droplets, want 0", got)
			}
			if got, want := s.outcome(), "complete works:1"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestFixStartsWhileStickyClientsDrain(t *testing.T) {
	for name, test := range map[string]struct {
		max, want int
		surge     *inventory.Amount
	}{
		"room":     {max: 20, want: 2},
		"at max":   {max: 2, want: 0},
		"no surge": {max: 20, want: 0, surge: &inventory.Amount{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := siteAfter(t, siteOptions{hasNoWorker: true}, "")
			sticky := *s.pool("web")
			sticky.Backend.StickyCookie = "SRV"
			sticky.Max = test.max
			s.store(Write{Pool: &sticky})
			s.act("deploy")
			s.waitForBoot()
			if test.surge != nil {
				s.setSurge(test.surge, &inventory.Amount{N: 1})
			}

			s.act("deploy")

			if got := len(s.staying("web")) - 2; got != test.want {
				t.Errorf("got a surge of %d in %v, want %d", got, s.instances, test.want)
			}
		})
	}
}

func TestRejectedDropletsStayOnlyIfTheyHelp(t *testing.T) {
	for name, test := range map[string]struct {
		actions string
		want    int
	}{
		"they fail":         {"deploy-failing wait wait web=8 wait", 0},      //nolint:dupword // actions repeat
		"they work":         {"deploy wait wait web=8 rollback", 2},          //nolint:dupword // actions repeat
		"all droplets fail": {"deploy wait wait database web=8 rollback", 2}, //nolint:dupword // actions repeat
	} {
		t.Run(name, func(t *testing.T) {
			s := siteAfter(t, siteOptions{extraBootTime: slowBoot, hasNoWorker: true}, test.actions)
			if got := countInstances(s.serving("web"), s.isRejected); got != test.want {
				t.Errorf("got %d rejected droplets among %v, want %d", got, s.serving("web"), test.want)
			}
		})
	}
}

func TestGrowthDoesNotReuseRejectedDroplet(t *testing.T) {
	s := siteAfter(t, siteOptions{drainTime: time.Minute, hasNoWorker: true}, "deploy-failing until-rejected")
	for _, in := range s.instances {
		if s.isRejected(in) { // as after a scale-in, or a failure without a rollback
			s.editDroplet(in.Name, func(d *inventory.Droplet) { d.ReasonType = inventory.ReasonSurplus })
		}
	}

	s.act("web=4")

	if len(s.violations) > 0 {
		t.Errorf("got %v, want no violation", s.violations)
	}
}

func TestOnlyDropletIsNotToldToDropItsSurge(t *testing.T) {
	s := siteAfter(t, siteOptions{hasNoWorker: true, accountLimit: 2}, "deploy")
	if !release.NeedsRoom(s.st, s.pool("web")) {
		t.Error("two droplets: got no advice to remove one first, want it")
	}

	s.act("web=1")
	if release.NeedsRoom(s.st, s.pool("web")) {
		t.Error("one droplet: got the advice to remove it first, want none")
	}
}

func TestOnlyDropletWithoutSurgeSaysWhyItStalls(t *testing.T) {
	s := siteAfter(t, siteOptions{hasNoWorker: true}, "web=1 no-surge deploy settle")

	fixes := map[inventory.EventType]string{}
	for _, c := range s.decision.Conditions {
		fixes[c.Type] = c.Fix
	}
	for _, kind := range []inventory.EventType{condition.RolloutStalled, condition.FleetHeld} {
		if got, want := fixes[kind], "set rollout.max_surge to 1"; !strings.Contains(got, want) {
			t.Errorf("%s: got the fix %q, want %q", kind, got, want)
		}
	}

	s.setSurge(&inventory.Amount{N: 1}, nil)
	s.waitForBoot()
	s.runUntilRest()
	if got, want := s.outcome(), "complete works:1"; got != want {
		t.Errorf("after the fix, got %q, want %q", got, want)
	}
}
