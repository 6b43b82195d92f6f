package simulation_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/test/simulation"
)

var (
	first    = flag.Uint64("seed", 1, "the first seed")
	count    = flag.Uint64("seeds", 20, "how many seeds")
	calls    = flag.Bool("calls", false, "log the calls to DigitalOcean")
	features = flag.String("features", "drawn", "the features of each history, separated by commas")
	events   = flag.Int("events", 25, "how many events a history has")
)

// TestHistories: whatever happens, doproxy keeps its promises, and comes to what was asked for.
func TestHistories(t *testing.T) {
	for seed := *first; seed < *first+*count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			o := simulation.Options{Seed: seed, Events: *events, LogCalls: *calls, Features: simulation.DrawFeatures(seed)}
			if *features != "drawn" {
				o.Features = strings.FieldsFunc(*features, func(r rune) bool { return r == ',' })
			}
			for situation := range simulation.Run(t, o) {
				t.Logf("seed %d reaches: %s", seed, situation)
			}
			if t.Failed() {
				t.Logf("seed %d fails. The same history again: make simulate SEED=%[1]d SEEDS=1", seed)
			}
		})
	}
}

// TestPinnedSeeds runs the seeds that once failed. A history depends on doproxy's timing, so each must also still reach its situation.
func TestPinnedSeeds(t *testing.T) {
	for seed, situation := range map[uint64]simulation.Situation{
		810327:     simulation.DeleteOfReplaced,
		820367:     simulation.RecoveryAtEviction,
		820508:     simulation.LateForeignDelete,
		830890:     simulation.RestoredLeaderKey,
		840364:     simulation.SingleVoter,
		860465:     simulation.StaleReport,
		880656:     simulation.RejectionWithoutAgent,
		880699:     simulation.DeleteAfterScaleIn,
		900988:     simulation.SlowReturn,
		1798347725: simulation.BriefSickness,
		1798371634: simulation.CreateAfterRestore,
	} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if !simulation.Run(t, simulation.Options{Seed: seed, Events: 25})[situation] {
				t.Errorf("the history no longer reaches %q: find a seed that does with `make simulate FLAGS=-v`", situation)
			}
		})
	}
}
