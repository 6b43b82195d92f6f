package fleet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// rollOutImage starts a rollout in the pool of outageOfRegion, and gives some droplets its generation.
func rollOutImage(in Input, image string, droplets ...int) {
	template := in.State.Pools.Get("web").Template
	template.Image = image
	rollOutTemplate(in, template, droplets...)
}

func rollOutTemplate(in Input, template inventory.Template, droplets ...int) {
	in.State.Pools.Get("web").Created = noon.Add(-time.Hour)
	next := *in.State.Pools.Get("web")
	next.Template = template
	start := release.Begin(in.State, release.Intent{Pool: &next}, noon.Add(-time.Minute))
	in.State.Pools.Set("web", start.Pool)
	in.State.Rollouts.Set("web", start.Rollout)
	for _, g := range start.Generations() {
		in.State.Generations.Set(inventory.GenerationName("web", g.Number), g)
	}
	for _, i := range droplets {
		inRegion(in, i, i/3)
		in.State.Droplets.Get(fmt.Sprint("web-", i)).Generation = start.Rollout.Generation
	}
}

// TestCrashingReleaseIsNoOutage: an outage would keep its droplets, and stall the rollout of the fix.
func TestCrashingReleaseIsNoOutage(t *testing.T) {
	for name, outages := range map[string][]inventory.RegionOutage{
		"none begins":      nil,
		"an open one ends": {{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			in := outageOfRegion()
			in.State.Pools.Get("web").Outages = outages
			rollOutImage(in, "crashing", 0, 1, 2)
			if got := notes(Plan(in)); !strings.Contains(got, "region.outage") {
				t.Errorf("before a later release works: %s", got)
			}
			rollOutImage(in, "fixed", 3)
			if got := notes(Plan(in)); strings.Contains(got, "region.outage") {
				t.Errorf("once a later release works: %s", got)
			}
		})
	}
}

// TestSubstituteHasNewRelease: the rollout would remove a stable one as soon as it serves, and buy the next.
func TestSubstituteHasNewRelease(t *testing.T) {
	in := outageOfRegion()
	addDroplets(in, 3)
	in.State.Pools.Get("web").Outages = []inventory.RegionOutage{{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}}
	rollOutImage(in, "new", 0, 1, 2)
	if d := Plan(in); !strings.Contains(images(d), "from new") || strings.Contains(images(d), "from debian") {
		t.Errorf("%s: %s", images(d), story(d))
	}
}

// TestFixRollsOutDuringOutage: the release has crashed everywhere, and the failed region's substitutes exceed the surge.
func TestFixRollsOutDuringOutage(t *testing.T) {
	for name, fixed := range map[string][]int{"it begins": nil, "it continues": {3, 4}} {
		t.Run(name, func(t *testing.T) {
			in := outageOfRegion()
			addDroplets(in, 3)
			in.State.Pools.Get("web").Outages = []inventory.RegionOutage{{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}}
			loseDroplets(in, []int{3, 4, 5, 6, 7, 8}[len(fixed):]...)
			rollOutImage(in, "fixed", fixed...)
			if d := Plan(in); images(d) != "web-9 web-10 from fixed" {
				t.Errorf("%s: %s", images(d), story(d))
			}
		})
	}
}

// TestStrandedSurplusGetsASubstitute: the failed region has all the pool's droplets, and more than it needs.
func TestStrandedSurplusGetsASubstitute(t *testing.T) {
	in := outageOfRegion()
	for i := range 6 {
		inRegion(in, i, 0)
		loseDroplets(in, i)
	}
	pool := in.State.Pools.Get("web")
	pool.Desired, pool.Outages = 4, []inventory.RegionOutage{{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}}
	if d := Plan(in); images(d) != "web-6 from debian-12-x64" {
		t.Errorf("%s: %s", images(d), story(d))
	}
}

// TestRolloutReplacesDropletsOfARecoveringRegion: they get traffic, and the region may stay on probation for 80 minutes.
func TestRolloutReplacesDropletsOfARecoveringRegion(t *testing.T) {
	in := outageOfRegion()
	findDroplets(in)
	outage := inventory.RegionOutage{Region: "fra1", Since: noon.Add(-time.Hour), BackSince: noon.Add(-time.Minute), Count: 4}
	in.State.Pools.Get("web").Outages = []inventory.RegionOutage{outage}
	rollOutImage(in, "fixed", 3, 4, 5)
	if got, want := images(Plan(in)), "web-6 web-7 from fixed"; got != want {
		t.Errorf("got the creates %q, want %q", got, want)
	}
}

func TestRecoveryByAWrongClockExpiresNoBoot(t *testing.T) {
	in := outageOfRegion()
	findDroplets(in)
	outage := inventory.RegionOutage{Region: "fra1", Since: noon.Add(-time.Hour), BackSince: noon.Add(time.Hour), EndedAt: noon, Count: 1}
	in.State.Pools.Get("web").Outages = []inventory.RegionOutage{outage}
	loseDroplets(in, 0)
	booting := in.State.Droplets.Get("web-0")
	booting.Phase = inventory.Booting
	booting.Since = noon.Add(-time.Second)

	if got := story(Plan(in)); strings.Contains(got, "web-0 deleting") {
		t.Errorf("got the plan %q, want web-0 to keep booting", got)
	}
}

// TestOneRegionRemainsForTheFix: the release has crashed in one region after the other. With an outage in each, no droplet could be created.
func TestOneRegionRemainsForTheFix(t *testing.T) {
	first := inventory.RegionOutage{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}
	second := inventory.RegionOutage{Region: "ams3", Since: noon.Add(-time.Minute), Count: 1}
	for name, outages := range map[string][]inventory.RegionOutage{
		"no second outage begins": {first},
		"the later outage ends":   {second, first},
	} {
		t.Run(name, func(t *testing.T) {
			in := outageOfRegion()
			inRegion(in, 1, 1)
			inRegion(in, 2, 1)
			loseDroplets(in, 3, 4, 5)
			in.State.Pools.Get("web").Outages = outages
			rollOutImage(in, "fixed")

			d := Plan(in)
			if got, want := outageOutcome(d), "+2 far - healing web, region.outage web fra1"; got != want {
				t.Errorf("got %q, want %q: %s", got, want, story(d))
			}
			if got, want := images(d), "web-6 web-7 from fixed"; got != want {
				t.Errorf("got the creates %q, want %q", got, want)
			}
		})
	}
}

// TestReleaseLeavesAFailedRegion: the pool lacks stable droplets, but only the new release has a region that works.
func TestReleaseLeavesAFailedRegion(t *testing.T) {
	in := outageOfRegion()
	pool := in.State.Pools.Get("web")
	next := pool.Template
	next.Image = "fixed"
	pool.Template.Variants = pool.Template.Variants[:1]
	for i := range 6 {
		inRegion(in, i, 0)
		loseDroplets(in, i)
	}
	pool.Desired = 9
	pool.Outages = []inventory.RegionOutage{{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}}
	rollOutTemplate(in, next)

	if d := Plan(in); !strings.HasSuffix(images(d), "from fixed") {
		t.Errorf("got the creates %q, want some from fixed: %s", images(d), story(d))
	}
}
