package dosim

import (
	"container/heap"
	"sync"
	"time"
)

// timeline calls functions when their time has come, one at a time and with a lock held. One goroutine serves them all; nothing polls.
type timeline struct {
	mu   sync.Locker // guards due
	due  dueHeap
	wake chan struct{}
	stop chan struct{}
	done chan struct{}
}

func newTimeline(mu sync.Locker) *timeline {
	t := &timeline{mu: mu, wake: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{})}
	go t.run()
	return t
}

// at calls fn at the given time, or soon when that has passed. The lock is held.
func (t *timeline) at(when time.Time, fn func()) {
	heap.Push(&t.due, due{when: when, fn: fn})
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// catchUp calls the functions that are due, and returns how long it is until the next one. The lock is held. Each request does so first,
// so that no answer depends on how soon the goroutine runs.
func (t *timeline) catchUp() (wait time.Duration) {
	for len(t.due) > 0 {
		if wait := time.Until(t.due[0].when); wait > 0 {
			return wait
		}
		heap.Pop(&t.due).(due).fn()
	}
	return time.Hour
}

// close ends the goroutine, and waits for it. The lock is not held.
func (t *timeline) close() {
	close(t.stop)
	<-t.done
}

func (t *timeline) run() {
	defer close(t.done)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-t.wake:
		case <-t.stop:
			return
		}
		t.mu.Lock()
		timer.Reset(t.catchUp())
		t.mu.Unlock()
	}
}

type due struct {
	when time.Time
	fn   func()
}

type dueHeap []due

func (h dueHeap) Len() int           { return len(h) }
func (h dueHeap) Less(i, j int) bool { return h[i].when.Before(h[j].when) }
func (h dueHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *dueHeap) Push(x any)        { *h = append(*h, x.(due)) }
func (h *dueHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}
