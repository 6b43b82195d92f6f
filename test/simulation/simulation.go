// Package simulation draws histories of a whole cluster from a seed: people ask for changes, and machines, the network, the store
// and DigitalOcean fail, one thing after the other, also in the middle of another's consequences. After each it checks what
// doproxy must never do, and in the end, when nothing fails any more, that the cluster comes to what was asked for.
package simulation

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// Options are what a history has.
type Options struct {
	Seed   uint64
	Events int
	// Features names the features that the history uses: see DrawFeatures.
	Features []string
	// Only has the IDs of the events to run; nil runs all.
	Only []string
	// LogCalls has each call of an agent to DigitalOcean in the log.
	LogCalls bool
}

// Run lives the history of a seed. Each event draws from its own random numbers, so that one which comes out differently changes the others
// as little as possible. It returns the situations that occurred.
func Run(t *testing.T, o Options) map[Situation]bool {
	t.Helper()
	random := numberedStream(o.Seed, 0)
	lag := func() time.Duration { return time.Duration(random.IntN(8)) * time.Second }
	w := &world{
		t: t, seed: o.Seed, options: o, random: random,
		clocks: map[*agenttest.Node]bool{},
		limit:  dropletLimit{droplets: firstLimit, allowed: firstLimit}, poolOf: map[int]*poolModel{},
		serving: map[int]time.Time{}, answered: map[int]time.Time{}, dismissed: map[int]time.Time{},
		names: map[string]int{}, leaving: map[string]time.Time{}, deleted: map[string]time.Time{}, cuts: periods[link]{},
		created: map[int]time.Time{}, existed: map[int]time.Time{}, repeats: map[int]repeats{}, addressed: map[string]time.Time{},
		slowest: map[*agenttest.Node]time.Duration{}, served: map[string]bool{}, left: map[string]time.Time{},
		away: periods[*agenttest.Node]{}, noAPI: periods[*agenttest.Node]{}, refusing: map[*agenttest.Node]time.Time{},
		delays: map[*agenttest.Node]time.Duration{}, frozen: map[*agenttest.Node]period{}, reached: map[Situation]bool{},
		sickened: map[int]time.Time{}, foreignDeletes: map[int]time.Time{}, inRotation: map[string]time.Time{},
		failing: map[int]bool{}, closed: periods[*agenttest.Node]{},
	}
	options := agenttest.Options{
		ReservedIP: random.IntN(2) == 0, StoreLatency: time.Duration(100+random.IntN(400)) * time.Microsecond,
		Cloud: dosim.Options{BootDelay: 20 * time.Second, AppDelay: 5 * time.Second, DeleteDelay: 2 * time.Second,
			ListLag: lag(), DeleteLag: lag(), TagLag: lag(), Seed: o.Seed},
		Configure: w.configure,
		OnCall:    func(c *agenttest.Cluster, n *agenttest.Node, r *http.Request) { w.onCall(w.withAwaited(c), n, r) },
	}
	w.followsLoad = random.IntN(4) == 0
	w.createTime = time.Duration(random.IntN(3000)) * time.Millisecond
	w.startFeatures()
	for _, f := range w.features {
		if f.options != nil {
			f.options(&options)
		}
	}
	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		w.Cluster, w.began = c, time.Now().Add(-c.Elapsed())
		w.displays = newDisplays(w)
		w.runHooks(func(h hooks) func() { return h.prepare })
		defer w.watch()()
		for _, p := range w.pools {
			n := 2
			if p.name == pool {
				n = 3
			}
			w.do(fmt.Sprintf("scale %s=%d", p.name, n), func() { w.scale(p, n) })
		}
		w.runHooks(func(h hooks) func() { return h.setup })
		w.runEvents()
		w.recover()
		w.runHooks(func(h hooks) func() { return h.verify })
	})
	return w.reached
}

// world is a cluster and what is known of it from outside.
type world struct {
	*agenttest.Cluster
	t        *testing.T
	seed     uint64
	began    time.Time
	options  Options
	features []activeFeature
	displays *displays
	random   *rand.Rand // of the event that is drawn
	pools    []*poolModel
	target   *poolModel // of the event that is drawn
	// followsLoad is true if the first pool autoscales until its image changes.
	followsLoad bool
	// quietFor is how many turns the first pool's client skips after each request.
	quietFor int
	// createTime is how long a call that creates droplets is on its way.
	createTime time.Duration

	next      time.Time // when the last event was due, or the time that it has to itself is over
	ends      []ending  // of faults that stand, in no order
	ended     []int     // droplets whose app has ended
	snapshots int       // of the store, which are yet to be restored
	isAnyOff  bool      // a load balancer serves nobody, or takes no changes
	isAnyLate bool      // what one writes is held up

	isRequesting atomic.Bool // a command is running

	mu sync.Mutex // guards the rest, which clients read at any time
	// limit is how many droplets may exist, and leader who may change that.
	limit  dropletLimit
	leader leadership
	// existing are the droplets of all pools at the last check.
	existing []dosim.DropletView
	// duplicates are those that isUnavoidableDuplicate has accepted, and disowned those that had neither a record nor the cluster's tag.
	duplicates, disowned []int
	// loaded are the nodes that share the pools' loads.
	loaded []*agenttest.Node
	// allowances raise the bound on calls.
	allowances []allowance
	// poolOf has the pool of each droplet that ever existed, by ID.
	poolOf map[int]*poolModel
	// serving is since when each droplet's app answers, by id.
	serving map[int]time.Time
	// addressed is since when most nodes can check each, by name: DigitalOcean has reported its address, and they reach it.
	addressed map[string]time.Time
	// served says which have served on record and answered ever since, by name.
	served map[string]bool
	// answered is when each last did.
	answered map[int]time.Time
	// deleted is when an agent deleted droplets, by name.
	deleted map[string]time.Time
	// hasThrottled says that DigitalOcean has refused a call for its limit on requests, or will.
	hasThrottled bool
	// restored is when the store last got an older copy.
	restored time.Time
	// resumes counts the requests to resume the first pool's rollout that say nothing about its release command.
	resumes int
	// hasRestoredFile is true once the operator has run `doproxy restore`.
	hasRestoredFile bool
	// allLost is when the store and all load balancers were last lost together.
	allLost time.Time
	// leaving is since when each droplet is on its way out on record, and left when it last was, by name.
	leaving, left map[string]time.Time
	// dismissed are the droplets on which no client can count any more, though they answer, and when that was last found: see dismiss.
	dismissed map[int]time.Time
	// names are the ids of all droplets that ever existed.
	names map[string]int
	// created and existed are when each was first and last there, and repeats are the calls for it since.
	created, existed map[int]time.Time
	repeats          map[int]repeats
	// excusedUntil is how long clients may fail: something has just died.
	excusedUntil time.Time
	outage       outage
	// holder is where the reserved IP last was.
	holder *agenttest.Node
	// away is when the cluster does not hear of a node, and cuts when load balancers do not reach droplets.
	away periods[*agenttest.Node]
	cuts periods[link]
	// noAPI is when a node does not reach DigitalOcean's API.
	noAPI periods[*agenttest.Node]
	// closed is when a node is closed to some or all peers.
	closed periods[*agenttest.Node]
	// clocks are the nodes whose clocks were set.
	clocks map[*agenttest.Node]bool
	// refusing is since when HAProxies refuse changes.
	refusing map[*agenttest.Node]time.Time
	// slowest is the longest that each has taken for one.
	slowest map[*agenttest.Node]time.Duration
	// delays is how long each takes now.
	delays map[*agenttest.Node]time.Duration
	// frozen is each HAProxy's last rejection of changes that ended while its agent was away.
	frozen map[*agenttest.Node]period
	// sickened is when droplets were last made unhealthy, and foreignDeletes when someone else's delete timed out, by ID.
	sickened, foreignDeletes map[int]time.Time
	// inRotation is since when most HAProxies send requests to a droplet, by name.
	inRotation map[string]time.Time
	reached    map[Situation]bool
	// failing are the droplets whose requests fail for a reason other than their release, by ID. It is false for those that did.
	failing map[int]bool
}

func (w *world) must(err error) {
	if err != nil {
		w.failf("the simulation cannot continue: %v", err)
		w.T().FailNow()
	}
}

// failf records that doproxy has broken a promise. Only the first failure is reported: the others tend to be its consequences.
func (w *world) failf(format string, args ...any) {
	if w.t.Failed() {
		return
	}
	w.t.Errorf("seed %d fails at %s: %s", w.seed, time.Since(w.began).Round(time.Millisecond), fmt.Sprintf(format, args...))
}

// span is how long a fault lasts: mostly short, up to ten minutes.
func (w *world) span() time.Duration {
	share := w.random.Float64()
	return time.Duration(float64(10*time.Minute) * share * share * share).Round(time.Millisecond)
}

// ending is when a fault ends, and how.
type ending struct {
	at   time.Time
	what string
	do   func()
}

func (w *world) do(what string, f func()) {
	if what != "" {
		w.t.Logf("%9s  %s", w.Elapsed(), what)
		w.mu.Lock()
		w.allowCalls(callsPerEvent, workLife)
		w.mu.Unlock()
	}
	f()
}

// endAfter has a fault end by itself.
func (w *world) endAfter(d time.Duration, what string, end func()) {
	w.ends = append(w.ends, ending{time.Now().Add(d), what, end})
}

// sleep lets time pass, in which faults end.
func (w *world) sleep(d time.Duration) {
	for until := time.Now().Add(d); ; {
		i := w.nextEnd()
		if i < 0 || w.ends[i].at.After(until) {
			time.Sleep(time.Until(until))
			return
		}
		next := w.ends[i]
		w.ends = slices.Delete(w.ends, i, i+1)
		time.Sleep(time.Until(next.at))
		w.do(next.what, next.do)
	}
}

func (w *world) nextEnd() int {
	next := -1
	for i, e := range w.ends {
		if next < 0 || e.at.Before(w.ends[next].at) {
			next = i
		}
	}
	return next
}
