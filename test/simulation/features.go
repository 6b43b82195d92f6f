package simulation

import (
	"hash/fnv"
	"math/rand/v2"
	"net/http"
	"slices"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// features are the parts of the product that a history may use. Their hooks run in this order.
var features = []feature{
	{"pools", 3, startPools},
	{"splits", 6, startSplits},
	{"containers", 5, startContainers},
	{"members", 6, startMembers},
	{"runbooks", 5, startRunbooks},
	{"upgrades", 6, startUpgrades},
	{"balancers", 6, startBalancers},
	{"certificates", 4, startCertificates},
	{"neighbors", 5, startNeighbors},
	{"incidents", 5, startIncidents},
	{"variants", 4, startVariants},
	{"autoscaling", 4, startAutoscaling},
	{"canaries", 4, startCanaries},
	{"releases", 4, startReleases},
	{"errors", 4, startErrors},
	{"quiet", 8, startQuiet},
	{"rollbacks", 5, startRollbacks},
	{"tags", 4, startLostTags},
	{"linked", 6, startLinked},
	{"outages", 6, startOutages},
	{"ageing", 6, startAgeing},
	{"networks", 3, startNetworks},
	{"restarts", 5, startRestarts},
	{"badday", 3, startBadDay},
	{"kept", 0, startKeptChecks},
	{"purchases", 0, startPurchaseBound},
	{"calls", 0, startCallBound},
}

// feature is a part of the product, or an invariant, with its own events and checks.
type feature struct {
	name string
	// oneIn is how rarely a seed draws it. With 0 it is part of every history, and must only observe.
	oneIn int
	// start is called before the cluster exists. The random stream belongs to this feature alone.
	start func(w *world, random *rand.Rand) hooks
}

// hooks connect a feature to one history. Each is optional.
type hooks struct {
	// options and configure change the cluster and each node's doproxy.yml before they start.
	options   func(o *agenttest.Options)
	configure func(node string, f *config.File)
	// prepare runs before any droplet has booted, and must take no time.
	prepare func()
	// setup runs before the first event.
	setup func()
	// events is how many events are drawn from kinds, in addition to those of other features.
	events int
	kinds  []kind
	// onCall receives each call of an agent to DigitalOcean, on the agent's goroutine, before it is sent.
	onCall func(n *agenttest.Node, r *http.Request)
	// onResponse receives the outcome of each client request, with w.mu held.
	onResponse func(pool string, err error)
	// check runs every second with w.mu held, and must not block.
	check func(state *inventory.State)
	// onBackup runs when the store is backed up. Its result runs when that backup is restored. Both hold w.mu.
	onBackup func() (onRestore func())
	// repair does what an operator does once all faults have ended.
	repair func()
	// attend runs every second while the pools converge, and makes the decisions that doproxy leaves to an operator.
	attend func()
	// converge waits for work that needs room under the limits, once the pools have their final sizes.
	converge func()
	// verify runs last, when the pools have converged.
	verify func()
}

// activeFeature is a feature of one history.
type activeFeature struct {
	name string
	hooks
}

// DrawFeatures returns the names of the features that a seed draws. Each is drawn independently of the others.
func DrawFeatures(seed uint64) []string {
	var names []string
	for _, f := range features {
		if f.oneIn > 0 && stream(seed, "draw "+f.name).IntN(f.oneIn) == 0 {
			names = append(names, f.name)
		}
	}
	return names
}

// stream returns the random numbers of a seed for one purpose.
func stream(seed uint64, purpose string) *rand.Rand {
	h := fnv.New64a()
	_, _ = h.Write([]byte(purpose)) // it cannot fail
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}

// startFeatures starts the features of this history, and those that every history has.
func (w *world) startFeatures() {
	for _, name := range w.options.Features {
		if !slices.ContainsFunc(features, func(f feature) bool { return f.name == name }) {
			w.t.Fatalf("unknown feature %q: features.go lists them", name)
		}
	}
	for _, f := range features {
		if f.oneIn == 0 || w.has(f.name) {
			w.features = append(w.features, activeFeature{f.name, f.start(w, stream(w.seed, f.name))})
		}
	}
}

// has reports whether the history has drawn a feature.
func (w *world) has(feature string) bool { return slices.Contains(w.options.Features, feature) }

// runHooks runs one hook of each feature that has it.
func (w *world) runHooks(hook func(hooks) func()) {
	for _, f := range w.features {
		if run := hook(f.hooks); run != nil {
			run()
		}
	}
}
