package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

const (
	siteTick        = trial.Interval
	siteBootTime    = 4 * time.Second
	siteHealthyTime = 10 * time.Second
	siteDeadline    = 40 * time.Second
)

var (
	sitePools    = []string{"web", "jobs"}
	siteSettings = Settings{MinBatch: -1, StopAfter: -1, RetryMax: 10 * time.Second}.WithDefaults()
)

// A site has a web pool of two droplets, a linked worker and one node. It knows the truth about every droplet, and shows Plan only what a
// leader could observe.
type site struct {
	siteOptions
	siteFaults
	siteHistory

	st        *inventory.State
	now       time.Time
	instances []*instance // the droplets at the cloud
	lastID    int64
	releases  int // how many images and secrets were deployed

	// The leader's memory.
	facts    *Facts
	evidence rollout.Evidence
	probes   probing.Scheduler
	decision Decision
	isWoken  bool // a record has changed, or a call has ended, since that decision

	violations []violation
	timeline   func(line string) // may be nil
}

// siteOptions are what the starting worlds differ in.
type siteOptions struct {
	hasCanary   bool
	hasNoWorker bool // jobs has never had a droplet
	isQuiet     bool // a canary gets too few requests to pass
	// timesFailures makes the node report the response times of failed requests too, as older versions do.
	timesFailures bool
	drainTime     time.Duration // of a web droplet
	extraBootTime time.Duration // of a web droplet that is bought after the start
	accountLimit  int           // zero is none
}

// siteFaults are the causes of failures, other than an image's own behavior.
type siteFaults struct {
	isDatabaseDown bool
	isQueueDown    bool
	isBuildBroken  bool     // replacements for max_age fail their requests
	brokenImages   []string // have begun to fail their requests
	flapsUntil     time.Time
}

func newSite(options siteOptions, timeline func(string)) *site {
	s := &site{siteOptions: options, siteHistory: newSiteHistory(), now: noon, facts: NewFacts(noon)}
	s.st = &inventory.State{Listed: true, Meta: &inventory.Meta{UID: "u1", Schema: 1}, Settings: new(inventory.Settings)}
	s.st.Leader.Name = "lb"

	image := imageWorks + ":0"
	web := newSitePool("web", 2)
	web.Policy.MaxAge = inventory.Duration(time.Hour)
	web.Template.Container = &inventory.Container{Image: image, Digest: image, ReleaseCommand: []string{"migrate"}}
	web.SetRelease(inventory.Release{ID: web.Template.Container.ReleaseID(), State: inventory.ReleaseSucceeded})
	if options.hasCanary {
		web.Rollout.Canary = &inventory.Canary{Duration: inventory.Duration(20 * time.Second), Deadline: inventory.Duration(time.Minute)}
	}

	jobs := newSitePool("jobs", 1)
	if options.hasNoWorker {
		jobs.Desired = 0
	}
	jobs.Worker = true
	jobs.Template.Container = &inventory.Container{From: "web"}
	jobs.PoolSpec = release.Inherit(jobs.PoolSpec, web.Template.Container)

	s.passed[releaseName(web.Template.Container)] = true
	s.migrated[image] = true
	s.store(Write{Pool: web}, Write{Pool: jobs})
	s.pass(siteBootTime + siteHealthyTime + 2*siteTick)
	s.timeline = timeline
	return s
}

func newSitePool(name string, size int) *inventory.Pool {
	return &inventory.Pool{Desired: size, Created: noon, PoolSpec: inventory.PoolSpec{
		Name: name, HostnamePrefix: name, Max: 20,
		Template: inventory.Template{Size: "s-1vcpu-1gb", Region: "nyc3", Image: "debian-13-x64"},
		Policy:   inventory.Policy{BootDeadline: inventory.Duration(siteDeadline)},
		Healing:  &inventory.Healing{UnhealthyAfter: inventory.Duration(2 * siteHealthyTime)},
		Rollout: &inventory.RolloutPolicy{
			MinHealthyTime: inventory.Duration(siteHealthyTime), HealthyDeadline: inventory.Duration(siteDeadline),
		},
	}}
}

func (s *site) pool(name string) *inventory.Pool { return s.st.Pools.Get(name) }

func (s *site) state(pool string) release.State { return release.StateOf(s.st, s.pool(pool)) }

func (s *site) rollout(pool string) *inventory.Rollout {
	return release.CurrentRollout(s.st, s.pool(pool))
}

// latest returns the container that a pool is asked to run.
func (s *site) latest(pool string) *inventory.Container { return s.pool(pool).Template.Container }

func (s *site) isRollingBack(pool string) bool {
	return release.IsRollback(s.st, s.rollout(pool)) && !s.state(pool).HasEnded()
}

func (s *site) isWithin(d time.Duration, since time.Time) bool { return s.now.Before(since.Add(d)) }

func (s *site) logf(format string, args ...any) {
	if s.timeline != nil {
		s.timeline(fmt.Sprintf("%4.0fs  %s", s.now.Sub(noon).Seconds(), fmt.Sprintf(format, args...)))
	}
}

// pass lets the droplets, the clients and the leader work for some time.
func (s *site) pass(d time.Duration) {
	for range d / siteTick {
		s.now = s.now.Add(siteTick)
		for _, in := range s.instances {
			s.runUnit(in)
		}
		s.checkHealth()
		s.report(s.serveClients())
		s.lead()
		s.checkService()
	}
}

// commit stores writes of package release.
func (s *site) commit(w release.Writes) {
	if w.IsEmpty() {
		return
	}
	writes := []Write{{Pool: w.Pool}, {Rollout: w.Rollout}}
	for _, g := range w.Generations() {
		writes = append(writes, Write{Generation: g})
	}
	for _, g := range w.Expired {
		writes = append(writes, Write{Generation: g, Delete: true})
	}

	before := s.st
	s.logEvents(w.Events)
	s.store(writes...)
	s.checkChanges(before)
}

func (s *site) logEvents(events []inventory.Event) {
	for _, e := range events {
		if e.Droplet == "" {
			s.logf("%s: %s: %s", e.Pool, e.Type, e.Message)
		}
	}
}

func (s *site) editDroplet(name string, change func(*inventory.Droplet)) {
	next := *s.st.Droplets.Get(name)
	change(&next)
	s.store(Write{Droplet: &next})
}

// store applies one transaction.
func (s *site) store(writes ...Write) {
	next := new(*s.st)
	next.Revision++
	next.Inventory = next.Revision
	for _, w := range writes {
		applyWrite(next, w)
	}
	if slices.ContainsFunc(writes, func(w Write) bool { return w.Droplet != nil }) {
		next = next.With(next.Pools, next.Droplets).OfPools(sitePools) // which sorts the droplets once, as a mirror does
	}
	s.st = next
	s.isWoken = true
}

func applyWrite(st *inventory.State, w Write) {
	switch {
	case w.Pool != nil:
		p := *w.Pool
		p.Mod = st.Revision
		st.Pools.Set(p.Name, &p)
	case w.Rollout != nil:
		r := *w.Rollout
		r.Mod = st.Revision
		st.Rollouts.Set(r.Pool, &r)
	case w.Member != nil:
		st.Members.Set(w.Member.Name, w.Member)
	case w.Generation != nil && w.Delete:
		st.Generations.Delete(inventory.GenerationName(w.Generation.Pool, w.Generation.Number))
	case w.Generation != nil:
		g := *w.Generation
		g.Mod = st.Revision
		st.Generations.Set(inventory.GenerationName(g.Pool, g.Number), &g)
	case w.Droplet != nil && w.Delete:
		st.Droplets.Delete(w.Droplet.Name)
	case w.Droplet != nil:
		d := *w.Droplet
		d.Mod = st.Revision
		st.Droplets.Set(d.Name, &d)
	}
}
