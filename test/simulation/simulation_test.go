package simulation_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/doproxy/doproxy/test/simulation"
)

var (
	first  = flag.Uint64("seed", 1, "the first seed")
	count  = flag.Uint64("seeds", 20, "how many seeds")
	calls  = flag.Bool("calls", false, "log the calls to DigitalOcean")
	events = flag.Int("events", 25, "how many events a history has")
)

// TestHistories: whatever happens, doproxy keeps its promises, and comes to what was asked for.
func TestHistories(t *testing.T) {
	for seed := *first; seed < *first+*count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, simulation.Options{Seed: seed, Events: *events, LogCalls: *calls})
			if t.Failed() {
				t.Logf("seed %d fails. The same history again: make simulate SEED=%[1]d SEEDS=1", seed)
			}
		})
	}
}
