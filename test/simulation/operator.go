package simulation

import "time"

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
