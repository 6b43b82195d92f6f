package simulation

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// maxGap is the longest time between two common events.
const maxGap = 90 * time.Second

// step is the place of one event in a history.
type step struct {
	// id is "7" for the seventh common event, and "canaries.2" for the second of a feature.
	id     string
	at     time.Duration
	kinds  []kind
	random *rand.Rand
}

// schedule returns the steps of the history in order. Each has its own time and random stream, so that adding a feature or skipping a step
// changes the others as little as possible.
func (w *world) schedule() []step {
	var steps []step
	var length time.Duration
	kinds := drawKinds(numberedStream(w.seed, -1))
	for i := 1; i <= w.options.Events; i++ {
		random := numberedStream(w.seed, i)
		length += time.Duration(float64(maxGap) * random.Float64() * random.Float64() * random.Float64())
		steps = append(steps, step{strconv.Itoa(i), length, kinds, random})
	}
	for _, f := range w.features {
		for i := 1; i <= f.events; i++ {
			id := fmt.Sprintf("%s.%d", f.name, i)
			random := stream(w.seed, id)
			steps = append(steps, step{id, time.Duration(float64(length) * random.Float64()), f.kinds, random})
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return steps
}

func numberedStream(seed uint64, n int) *rand.Rand { return rand.New(rand.NewPCG(seed, uint64(n))) }

// runEvents runs the steps of the history.
func (w *world) runEvents() {
	w.next = time.Now()
	var last time.Duration
	for _, s := range w.schedule() {
		w.next, last = w.next.Add(s.at-last), s.at
		w.random, w.target = s.random, w.pools[stream(w.seed, "pool "+s.id).IntN(len(w.pools))]
		w.sleep(time.Until(w.next))
		if w.t.Failed() {
			w.T().FailNow()
		}
		if w.options.Only == nil || slices.Contains(w.options.Only, s.id) {
			w.happen(s)
		}
	}
}
