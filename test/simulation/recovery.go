package simulation

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// recover ends all faults, and checks that the cluster converges to what was requested.
func (w *world) recover() {
	for len(w.ends) > 0 {
		i := w.nextEnd()
		end := w.ends[i]
		w.ends = slices.Delete(w.ends, i, i+1)
		w.do(end.what, end.do)
	}
	w.do("nothing fails any more", w.endFaults)
	w.runHooks(func(h hooks) func() { return h.repair })
	w.await("all droplets are recorded", func() error {
		records := w.State().Droplets
		for _, p := range w.pools {
			for _, name := range w.Droplets(p.name) {
				if records.Get(name) == nil {
					return fmt.Errorf("%s is not", name)
				}
			}
		}
		return nil
	})
	sizes := w.requestFinalSizes()
	w.awaitEnd(sizes)
	w.runHooks(func(h hooks) func() { return h.converge })
	time.Sleep(5 * time.Minute)
	w.awaitEnd(sizes)
	// The clients' long requests continue, and can double the mean response time of a quiet pool.
	if active := w.standing(condition.AutoscalerSlow); active != "" {
		w.failf("all is well, and these conditions are active:\n%s", active)
	}
	w.checkDivergenceReported()
	status, total := w.Doproxy("status"), 0
	for name, size := range sizes {
		if line := fmt.Sprintf("pool: %s (wanted: %d, serving: %[2]d,", name, size); !strings.Contains(status, line) {
			w.failf("doproxy status lacks %q:\n%s", line, status)
		}
		total += size
	}
	if exist := len(w.ExistingDroplets()) - len(w.CurrentNodes()); exist != total {
		w.failf("%d droplets cost money, and %d are wanted", exist, total)
	}
}

// requestFinalSizes checks each pool's stored size, and requests sizes that fit the limit. It returns them by pool.
func (w *world) requestFinalSizes() map[string]int {
	sizes, isSizedByLoad := map[string]int{}, map[string]bool{}
	for _, p := range w.pools {
		desired := w.State().Pools.Get(p.name).Desired
		if !p.isAutoscaled && !slices.Contains(p.mayWant, desired) {
			w.failf("pool %s wants %d droplets, and requests left %v", p.name, desired, p.mayWant)
		}
		sizes[p.name] = min(desired, firstLimit*2/3/len(w.pools)) // a rollout needs room
		if isSizedByLoad[p.name] = w.isSizedByLoad(p); isSizedByLoad[p.name] {
			w.setLoadFor(p, sizes[p.name])
		} else if p.isAutoscaled {
			w.Doproxy("apply", "--no-wait", "-f", w.poolFile(p.name, stopAutoscaling))
		}
	}
	// Droplets that lost records made surplus stay until a size is requested after all are recorded again.
	time.Sleep(2 * time.Minute)
	for _, p := range w.pools {
		// docs/disaster-recovery.md: a person confirms that an old etcd snapshot was restored, and that all droplets were destroyed.
		if !w.restored.IsZero() || len(w.ExistingDroplets()) == len(w.CurrentNodes()) && w.State().Droplets.Len() > 0 {
			w.try("confirm", p.name, "--yes")
		}
		if isSizedByLoad[p.name] {
			w.Doproxy("scale", p.name+"=1", "--no-wait") // it replaces earlier overrides
		} else {
			w.Doproxy("scale", fmt.Sprintf("%s=%d", p.name, sizes[p.name]), "--no-wait")
		}
		if w.hasFlawedAdoptee(p) {
			w.try("rollout", "restart", p.name, "--no-wait")
		}
	}
	return sizes
}

// endFaults ends the faults that have no duration, and requests what operators request after an incident.
func (w *world) endFaults() {
	w.must(w.Cloud.ClearFaults(w.Context()))
	w.must(w.Cloud.ClearNextCreates(w.Context()))
	for _, d := range w.ExistingDroplets() {
		no := false
		_, _ = w.Cloud.SetDroplet(w.Context(), d.ID, dosim.DropletChange{NoApp: &no, NeverBoot: &no, Unhealthy: &no}) // it may be gone
	}
	for _, n := range w.CurrentNodes() {
		if w.clocks[n] { // docs/troubleshooting.md#the-leaders-clock-jumped
			n.SetClock(0)
			n.Stop()
			n.Start()
		}
	}
	state := w.State()
	if state.Pause != nil {
		w.runWithRetry("resume")
	}
	for _, p := range w.pools {
		w.runWithRetry("resume", p.name)
	}
	w.setLimit(firstLimit) // a request for another one that failed may be stored
	for _, n := range w.CurrentNodes() {
		if m := state.Members.Get(n.Name); m != nil && !m.Drained.IsZero() {
			w.Doproxy("node", "undrain", n.Name)
		}
	}
}

// awaitLimit is how long the cluster may take for one step of its convergence.
const awaitLimit = 30 * time.Minute

// await waits until check returns nil, and ends the history if that takes too long.
func (w *world) await(what string, check func() error) { w.awaitWithin(awaitLimit, what, check) }

func (w *world) awaitWithin(limit time.Duration, what string, check func() error) {
	for deadline := time.Now().Add(limit); ; time.Sleep(time.Second) {
		w.runHooks(func(h hooks) func() { return h.attend })
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) || w.t.Failed() {
			w.failf("waited %s until %s: %v; conditions:\n%s", limit, what, err, w.standing())
			w.logPools()
			w.T().FailNow()
		}
	}
}

// logPools logs the records that explain why a pool does not converge.
func (w *world) logPools() {
	state := w.State()
	for _, p := range w.pools {
		records := []any{state.Pools.Get(p.name), state.Rollouts.Get(p.name), state.Autoscalers.Get(p.name), state.PoolDroplets(p.name)}
		text, _ := json.Marshal(records) // they were decoded from JSON
		w.t.Logf("records of %s: %s", p.name, text)
	}
}

// awaitEnd waits until each pool has its size, and all its droplets have its template.
func (w *world) awaitEnd(sizes map[string]int) {
	isResumed := map[string]bool{}
	w.await("the rollouts are complete", func() (err error) {
		state := w.State()
		for _, p := range w.pools {
			if r := state.Rollouts.Get(p.name); r != nil && r.Phase != inventory.RolloutComplete {
				if r.Paused != nil && r.Paused.Reason == inventory.PausedFailed && !isResumed[p.name] { // faults have hit its new droplets
					isResumed[p.name] = w.try("rollout", "resume", p.name, "--no-wait")
				}
				if r.Paused != nil && r.Paused.Reason == inventory.PausedInconclusive { // the clients send few requests
					w.try("rollout", "promote", p.name, "--no-wait")
				}
				w.deleteUnhealthyAdoptees(p, sizes[p.name])
				err = fmt.Errorf("that of %s is %s", p.name, r.Phase)
				continue
			}
			if w.hasFlawedAdoptee(p) { // the first restart is rejected during a canary analysis
				w.try("rollout", "restart", p.name, "--no-wait")
				err = fmt.Errorf("%s has adopted a flawed release", p.name)
			}
			for _, d := range state.PoolDroplets(p.name) { // adopted ones stay as they are
				if d.Image != state.Pools.Get(p.name).Template.Image && !d.Adopted && !d.IsKept() {
					err = fmt.Errorf("%s has image %s", d.Name, d.Image)
				}
			}
		}
		return err
	})
	for _, p := range w.pools {
		w.await(fmt.Sprintf("%d droplets of %s serve", sizes[p.name], p.name), func() error { return w.CheckServing(p.name, sizes[p.name]) })
	}
}
