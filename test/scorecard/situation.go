package scorecard

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Kind is a kind of change.
type Kind string

// The kinds of change.
const (
	// Deploy replaces the pool's image.
	Deploy Kind = "deploy"
	// Canary is a Deploy to a pool with a canary.
	Canary Kind = "canary"
	// Shift moves all traffic to another pool, which already runs the new release.
	Shift Kind = "shift"
	// Backend changes the pool's backend on a cluster of one node. The old release keeps running.
	Backend Kind = "backend"
	// StagedBackend is Backend on two nodes, of which one tries the change first.
	StagedBackend Kind = "staged backend"
	// RouteMove gives the pool's route to a new pool with the new release.
	RouteMove Kind = "route move"
	// FirstRelease creates the pool with the new release, and with --require-verified.
	FirstRelease Kind = "first release"
	// Worker replaces the image of a worker pool.
	Worker Kind = "worker"
	// NoChange only watches the pool, to see whether it pages.
	NoChange Kind = "no change"
)

var (
	// rollouts replace a pool's droplets.
	rollouts = []Kind{Deploy, Canary}
	// starts are the changes during which the new release starts.
	starts = []Kind{Deploy, Canary, RouteMove, FirstRelease}
	// comparedReleases replace a release with another one of the same application.
	comparedReleases = []Kind{Deploy, Canary, Shift}
	// replacements move clients from an old release to a new one.
	replacements = []Kind{Deploy, Canary, Shift, RouteMove}
	// releases give clients a new release.
	releases = []Kind{Deploy, Canary, Shift, RouteMove, FirstRelease}
	// backends change settings, and no application.
	backends = []Kind{Backend, StagedBackend}
	// changes are all changes to a web pool.
	changes = slices.Concat(releases, backends)
	// liveChanges are all changes to a web pool that already serves.
	liveChanges = slices.Concat(replacements, backends)

	onlyDeploy = []Kind{Deploy}
)

// rates are the requests per second of a site's visitors.
var rates = []float64{0, 0.1, 1, 10}

// Situation is a site and a change to it.
type Situation struct {
	Name string
	// IsBad means that the change must be stopped. With NoChange, it means that the site has an outage.
	IsBad bool
	// BreaksOnlyHome means that the change is good, although the page of the default check fails. The totals list such rows apart.
	BreaksOnlyHome bool
	// FailsCheck means that the new release fails its check from the start, so that no client may reach it in a rollout or shift.
	FailsCheck bool
	// HasQueueOutage means that the workers cannot work for minutes, which must page although no request fails.
	HasQueueOutage bool
	Kinds          []Kind
	// Rates replaces the usual rates of visitors.
	Rates []float64

	// Old and New are the application before and after the change. Both is for a situation in which they are equal.
	Old, New App
	Both     *App
	// NewLinked replaces New in the pool "linked" of OtherPools.
	NewLinked *App
	// Shared rules precede those of every droplet. Their times count from the start of the first new droplet, or from the command if it
	// starts none.
	Shared []Rule

	// Mix is what visitors request, each entry equally often. The default is pages.
	Mix []Request
	// Pollers are clients beside the visitors. They are also there at a rate of 0.
	Pollers []Poller
	// Tabs is how many browser tabs stay open beside the visitors.
	Tabs int

	// Droplets is the size of each pool. The default is 2.
	Droplets int
	// HealthPath defaults to /health.
	HealthPath string
	// Pool, Backend, Rollout and Container are further keys of the pool file, in YAML's flow style. Pool replaces the key "min".
	Pool, Backend, Rollout, Container string
	// NewBackend replaces Backend in a change of the backend. The default adds a timeout of 20s.
	NewBackend string
	// Ingress has the keys of that section from before the change.
	Ingress string
	// OtherPools are further items of the pool file.
	OtherPools string
	// MovedPath limits a RouteMove to one path.
	MovedPath string
	// Flags are added to the command.
	Flags []string
	// Delay prolongs the run after the command, for what takes longer than a minute to show.
	Delay time.Duration

	// script replaces the usual command, and returns the exit code that counts.
	script func(s *site) int
}

// Situations returns all situations.
func Situations() []*Situation {
	all := slices.Concat(
		healthySites(), healthyStarts(), healthyClients(), leavingClients(), flakySites(), operations(), workers(), badReleases(), outages(),
	)
	return append(all, checkedSituations(all)...)
}

// Find returns the situation with a name. It panics if there is none.
func Find(name string) *Situation {
	all := Situations()
	i := slices.IndexFunc(all, func(s *Situation) bool { return s.Name == name })
	if i < 0 {
		panic(fmt.Sprintf("no situation is named %q", name))
	}
	return all[i]
}

// app returns the application of the new or the old release.
func (s *Situation) app(isNew bool) App {
	switch {
	case s.Both != nil:
		return *s.Both
	case isNew:
		return s.New
	}
	return s.Old
}

func (s *Situation) droplets() int { return cmp.Or(s.Droplets, 2) }

func (s *Situation) healthPath() string { return cmp.Or(s.HealthPath, "/health") }

func (s *Situation) rates() []float64 {
	if s.Rates != nil {
		return s.Rates
	}
	return rates
}

// Run is one execution of a situation.
type Run struct {
	*Situation
	Kind Kind
	Rate float64
	Seed uint64

	// areProbesFree makes probes use no thread and no part of a rate limit. They get the same responses.
	areProbesFree bool
}

// String returns the run's name as a subtest.
func (r Run) String() string { return fmt.Sprintf("%s/%s/%g/%d", r.Name, r.Kind, r.Rate, r.Seed) }
