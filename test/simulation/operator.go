package simulation

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const (
	// An operator repeats a failed step after retryPause, for up to patience. That outlasts every fault.
	retryPause, patience = 10 * time.Second, 45 * time.Minute
)

// insist repeats a step until it succeeds. Faults end meanwhile.
func (w *world) insist(goal string, step func() bool) {
	for deadline := time.Now().Add(patience); !step(); w.sleep(retryPause) {
		if time.Now().After(deadline) {
			w.failf("gave up after %s waiting until %s; conditions:\n%s", patience, goal, w.standing())
			w.T().FailNow()
		}
	}
}

// runWithRetry runs a command that must succeed, and repeats it once if it says to try again. A node that has just regained a rebuilt store
// says so until it has read that store.
func (w *world) runWithRetry(args ...string) {
	switch _, errs, exit := w.Try(args...); {
	case strings.Contains(errs, "try again"):
		time.Sleep(rereadTime)
		w.Doproxy(args...)
	case exit != 0:
		w.failf("%v failed: %s", args, errs)
	}
}

// allowReads raises the bound on calls for a command that checks every pool at DigitalOcean.
func (w *world) allowReads() {
	w.locked(func() { w.allowCalls(callsPerEvent*len(w.pools), workLife) })
}

// locked runs f with w.mu held.
func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// deleteUnhealthyAdoptees does what `status` advises for adopted droplets that have never been healthy, and then restores the pool's size.
func (w *world) deleteUnhealthyAdoptees(p *poolModel, size int) {
	state := w.State()
	for _, d := range state.PoolDroplets(p.name) {
		isGivenUp := d.Adopted && d.Phase == inventory.Booting && d.ReasonType == inventory.ReasonUnhealthy
		if isGivenUp && !slices.Contains(state.Pools.Get(p.name).Remove, d.Name) {
			w.delete(p, d.Name)
			w.scale(p, size)
		}
	}
}
