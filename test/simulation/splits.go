package simulation

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// splitTarget is the pool that receives a share of the first pool's traffic.
const splitTarget = "green"

// splits models the shifts of one split. w.mu guards its fields.
type splits struct {
	w *world
	// requested has the target's weight in every request so far. The steps on the way there are odd, and so never among them.
	requested []int
	last      *inventory.State
	// healthy is when each pool last had a droplet that responds, or a fault may have hidden that it has none.
	healthy map[string]time.Time
}

func startSplits(w *world, _ *rand.Rand) hooks {
	s := &splits{w: w, requested: []int{0}, last: inventory.NewState(), healthy: map[string]time.Time{}}
	return hooks{
		configure: func(_ string, f *config.File) {
			f.Pools[0].Backend.Split = []inventory.SplitTarget{{Pool: splitTarget}}
			f.Pools = append(f.Pools, config.PoolFile{PoolSpec: inventory.PoolSpec{
				Name: splitTarget, Max: f.Pools[0].Max, Template: f.Pools[0].Template,
				Backend: inventory.Backend{Port: dosim.DefaultDropletPort, HealthPath: "/health", TargetOnly: true},
			}})
		},
		events: 4, kinds: []kind{
			{5, s.shift}, {1, s.declare},
			{1, func(w *world) (string, func()) { return w.ask("traffic", pool, "--rollback", "--no-wait") }},
		},
		check: s.check, verify: s.verify,
	}
}

func (s *splits) drawWeight() int {
	weight := []int{0, 20, 60, 100}[s.w.random.IntN(4)]
	s.w.locked(func() { s.requested = append(s.requested, weight) })
	return weight
}

func (s *splits) shift(w *world) (string, func()) {
	from, to := w.State().Pools.Get(pool).SplitWeights()[splitTarget], s.drawWeight()
	args := []string{"traffic", pool, fmt.Sprintf("%s=%d", splitTarget, to), "--no-wait"}
	switch n := w.random.IntN(4); {
	case n == 0:
		args = append(args, "--force")
	case n > 1 && from < to:
		args = append(args, "--steps", strconv.Itoa((from+to)/2|1))
	}
	return w.ask(args...)
}

func (s *splits) declare(w *world) (string, func()) {
	weight := s.drawWeight()
	return fmt.Sprintf("apply the weight %d for %s", weight, splitTarget), func() {
		w.applyPool(pool, func(spec *inventory.PoolSpec) {
			spec.Backend.Split = []inventory.SplitTarget{{Pool: splitTarget, Weight: weight}}
		})
	}
}

// check verifies that a shift neither advances during a pause nor continues toward a pool without a healthy droplet.
func (s *splits) check(state *inventory.State) {
	w, now, last := s.w, time.Now(), s.last
	s.last = state
	before, after := last.Pools.Get(pool), state.Pools.Get(pool)
	s.acceptStay(after)
	if before == nil || after == nil || !before.Shift.IsActive() || after.Shift == nil || !after.Shift.Started.Equal(before.Shift.Started) {
		clear(s.healthy)
		return
	}
	wasPaused := last.Pause != nil && state.Pause != nil && last.Pause.Mod == state.Pause.Mod
	if wasPaused && len(after.Shift.Steps) < len(before.Shift.Steps) && after.Shift.RollbackReason == "" &&
		now.After(w.away.end(w.Node(state.Leader.Name))) {
		w.failf("the shift advanced to %s during a pause", after.Shift.Weights)
	}
	candidate := before.Shift.Candidate
	if s.healthy[candidate].IsZero() || !w.areNodesWell() ||
		slices.ContainsFunc(state.PoolDroplets(candidate), func(d *inventory.Droplet) bool { return !w.serving[int(d.ID)].IsZero() }) {
		s.healthy[candidate] = now
	}
	if now.Sub(s.healthy[candidate]) > steady {
		w.failf("the shift to %s continues, although it has had no healthy droplet for %s", candidate, steady)
		clear(s.healthy)
	}
}

// acceptStay counts the step at which a shift has failed as requested, if returning would have been worse for clients. p may be nil.
func (s *splits) acceptStay(p *inventory.Pool) {
	if p == nil || p.Shift == nil {
		return
	}
	weight := p.SplitWeights()[splitTarget]
	if strings.Contains(p.Shift.RollbackReason, "the previous pools fail") && !slices.Contains(s.requested, weight) {
		s.requested = append(s.requested, weight)
	}
}

// areNodesWell reports whether all nodes report and accept changes. w.mu is held.
func (w *world) areNodesWell() bool {
	for _, n := range w.CurrentNodes() {
		if time.Now().Before(w.away.end(n)) {
			return false
		}
	}
	return len(w.refusing) == 0 && len(w.CurrentNodes()) > 0
}

// verify checks that the last shift ends at weights that were requested, and that every HAProxy has them.
func (s *splits) verify() {
	w := s.w
	// With few requests, each step would take until its deadline.
	defer w.StartClients(pool).Stop()
	defer w.StartClients(splitTarget).Stop()
	w.await("the split has requested weights on all nodes", func() error {
		p := w.State().Pools.Get(pool)
		// A failed shift does not return traffic to a pool that was scaled to zero meanwhile.
		cannotReturn := p.Shift != nil && p.Shift.RollbackReason != "" && (p.Desired == 0 || w.State().Pools.Get(splitTarget).Desired == 0)
		isRequested := slices.Contains(s.requested, p.SplitWeights()[splitTarget])
		if p.Shift.IsActive() || (!isRequested && !cannotReturn) {
			return fmt.Errorf("it has %s, the requests were %v, and the shift is %+v", p.SplitWeights(), s.requested, p.Shift)
		}
		for _, n := range w.CurrentNodes() {
			if got := inventory.WeightsOf(pool, n.HAProxy.Backend(pool).Options.Split); !maps.Equal(got, p.SplitWeights()) {
				return fmt.Errorf("%s has %s, want %s", n.Name, got, p.SplitWeights())
			}
		}
		return nil
	})
}
