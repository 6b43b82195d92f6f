package simulation

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// pool is the pool that every history has.
	pool       = "web"
	poolTag    = "doproxy-pool:"
	clusterTag = "doproxy:"
)

// poolModel is what the checks know about a pool. The world's mu guards all but the name.
type poolModel struct {
	name string
	// isAutoscaled is true if the pool's size may differ from the requested one.
	isAutoscaled bool
	// mayWant are the sizes that requests may have stored.
	mayWant []int
	// wanted is the lowest desired size since the last check.
	wanted int
	// isHealingHeld is true if the last report had that condition.
	isHealingHeld bool
	// ailed is when a load balancer or one of its droplets last had a fault.
	ailed     time.Time
	purchases purchases
	load      float64 // requests per second
}

// mayBeEmpty reports whether the pool may have been scaled to zero.
func (p *poolModel) mayBeEmpty() bool { return slices.Contains(p.mayWant, 0) }

// startPools adds one or two pools, which share the limits and the API budget with the first.
func startPools(_ *world, random *rand.Rand) hooks {
	names := []string{"api", "shop"}[:1+random.IntN(2)]
	return hooks{
		configure: func(_ string, f *config.File) {
			for _, name := range names {
				f.Pools = append(f.Pools, config.PoolFile{PoolSpec: inventory.PoolSpec{
					Name: name, Max: f.Pools[0].Max, Template: f.Pools[0].Template,
					Backend: inventory.Backend{Port: dosim.DefaultDropletPort, HealthPath: "/health", Paths: []string{"/" + name}},
				}})
			}
		},
		events: 2,
		kinds: []kind{
			{1, func(w *world) (string, func()) { return w.ask("pause", w.target.name) }},
			{2, func(w *world) (string, func()) { return w.ask("resume", w.target.name) }},
		},
	}
}

// configure completes a node's doproxy.yml. The pools of the first node are those that get events and checks.
func (w *world) configure(node string, f *config.File) {
	f.Limits = inventory.Limits{Droplets: new(firstLimit)}
	if w.followsLoad {
		f.Pools[0].Min = 1
		f.Pools[0].Autoscaling = &inventory.Autoscaling{Mode: inventory.AutoscalingOn, RequestsPerSecond: dropletLoad}
	}
	for _, active := range w.features {
		if active.configure != nil {
			active.configure(node, f)
		}
	}
	if w.pools == nil {
		for _, p := range f.Pools {
			w.pools = append(w.pools, &poolModel{name: p.Name, isAutoscaled: p.Autoscaling != nil, mayWant: []int{0}})
		}
	}
}

// findPool returns the pool that a droplet was created for, even if it has lost that tag since; nil if there is none. w.mu is held.
func (w *world) findPool(d *dosim.DropletView) *poolModel {
	if p := w.poolOf[d.ID]; p != nil {
		return p
	}
	for _, p := range w.pools {
		if slices.Contains(d.Tags, poolTag+p.name) {
			w.poolOf[d.ID] = p
		}
	}
	return w.poolOf[d.ID]
}

// records returns the droplet records of all pools.
func (w *world) records(state *inventory.State) []*inventory.Droplet {
	var all []*inventory.Droplet
	for _, p := range w.pools {
		all = append(all, state.PoolDroplets(p.name)...)
	}
	return all
}

// applyPool applies a pool's stored settings with a change. The request may fail.
func (w *world) applyPool(name string, change func(*inventory.PoolSpec)) {
	w.try("apply", "--no-wait", "-f", w.poolFile(name, change))
}

// poolFile returns a file that has a pool's stored settings with a change.
func (w *world) poolFile(name string, change func(*inventory.PoolSpec)) string {
	stored, err := json.Marshal(w.State().Pools.Get(name).PoolSpec)
	w.must(err)
	var spec inventory.PoolSpec
	w.must(json.Unmarshal(stored, &spec))
	if c := spec.Template.Container; c != nil && c.From != "" { // an export also omits what the source's next release would outdate
		c.Image, c.Digest, c.Env, c.Secrets, c.Registry = "", "", nil, nil, nil
	}
	change(&spec)
	w.allowReplacement(name)
	text, err := config.FormatDocument([]config.Pool{{PoolSpec: spec}}, nil, "")
	w.must(err)
	return w.file(string(text))
}

// noteSizingChanges adds the sizes that a rollback may restore, because they were set together with a template. w.mu is held.
func (w *world) noteSizingChanges(state *inventory.State) {
	for _, p := range w.pools {
		for _, c := range cmp.Or(state.Pools.Get(p.name), new(inventory.Pool)).SizingChanges {
			if c.Field == "desired" && slices.Contains(p.mayWant, int(c.To)) && !slices.Contains(p.mayWant, int(c.From)) {
				p.mayWant = append(p.mayWant, int(c.From))
			}
		}
	}
}
