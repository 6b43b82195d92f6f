package simulation

import "time"

// period is a time in which faults of one kind stand, which may overlap.
type period struct {
	since, until time.Time
	faults       int // that have not ended: a slow command keeps them from ending when they are due
}

// periods has the last period of each thing that can fail. The world's mu guards it.
type periods[K comparable] map[K]period

// begin notes a fault that is to end after some time.
func (ps periods[K]) begin(w *world, key K, d time.Duration) {
	count := func(faults int) {
		p := ps[key]
		p.faults += faults
		ps[key] = p
	}
	ps.prolong(key, d)
	count(1)
	w.endAfter(d, "", func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		ps.prolong(key, 0)
		count(-1)
	})
}

// prolong has a period last for some time from now at least.
func (ps periods[K]) prolong(key K, d time.Duration) {
	p, now := ps[key], time.Now()
	if now.After(ps.end(key)) {
		p.since = now
	}
	if until := now.Add(d); until.After(p.until) {
		p.until = until
	}
	ps[key] = p
}

// end returns when the last period ended, or is expected to; zero if there was none.
func (ps periods[K]) end(key K) time.Time {
	p := ps[key]
	if soon := time.Now().Add(time.Nanosecond); p.faults > 0 && soon.After(p.until) {
		return soon
	}
	return p.until
}
