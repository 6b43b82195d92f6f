//test:schedule background
package simulation_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/test/simulation"
)

const (
	seedsFile     = "testdata/seeds.txt"
	defaultEvents = 25
)

var (
	first    = flag.Uint64("seed", 1, "the first seed")
	count    = flag.Uint64("seeds", 0, "how many seeds")
	calls    = flag.Bool("calls", false, "log the calls to DigitalOcean")
	events   = flag.Int("events", defaultEvents, "how many events a history has, besides those of its features")
	features = flag.String("features", "drawn", "the features of each history, separated by commas, or none")
	only     = flag.String("only", "all", "the IDs of the events to run, separated by commas, or none")
)

// history identifies one run.
type history struct {
	seed     uint64
	features []string
	only     []string // nil: all events
}

func splitList(list string) []string {
	if list == "none" || list == "" {
		return []string{}
	}
	return strings.Split(list, ",")
}

func joinList(list []string) string { return cmp.Or(strings.Join(list, ","), "none") }

// String returns the history as the start of a line of seedsFile.
func (h history) String() string { return fmt.Sprint(h.seed, " ", joinList(h.features)) }

func (h history) flags() []string {
	flags := []string{"-features=" + joinList(h.features)}
	if h.only != nil {
		flags = append(flags, "-only="+joinList(h.only))
	}
	return flags
}

func (h history) replay() string {
	return fmt.Sprintf("Replay it: make simulate SEED=%d SEEDS=1 FLAGS='%s'", h.seed, strings.Join(h.flags(), " "))
}

// run runs the history on one thread, which is faster and keeps the order of goroutines more stable.
func (h history) run(t *testing.T, events int) map[simulation.Situation]bool {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(h.replay())
		}
	})
	return simulation.Run(t, simulation.Options{Seed: h.seed, Events: events, Features: h.features, Only: h.only, LogCalls: *calls})
}

// TestHistories runs the seeds that the flags select.
//
//test:tier full (it runs only on request)
func TestHistories(t *testing.T) {
	if *count == 0 {
		t.Skip("`make simulate` runs it")
	}
	for seed := *first; seed < *first+*count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := history{seed: seed, features: featuresOf(seed)}
			if *only != "all" {
				h.only = splitList(*only)
			}
			for situation := range h.run(t, *events) {
				t.Logf("seed %d reaches: %s", seed, situation)
			}
		})
	}
}

// coreSeeds is the number of arbitrary histories that the core tier runs.
const coreSeeds = 2

// TestSmallSample runs the first arbitrary histories, which guard no particular bug.
func TestSmallSample(t *testing.T) {
	for seed := uint64(1); seed <= coreSeeds; seed++ {
		h := history{seed: seed, features: simulation.DrawFeatures(seed)}
		t.Run(fmt.Sprint(seed), func(t *testing.T) { h.run(t, defaultEvents) })
	}
}

// TestSample runs the arbitrary histories that follow those of TestSmallSample.
//
//test:tier full (slow)
func TestSample(t *testing.T) {
	run := func(seed uint64, features ...string) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { history{seed: seed, features: features}.run(t, defaultEvents) })
	}
	var seeds []uint64
	for seed := uint64(coreSeeds + 1); seed <= 20; seed++ {
		seeds = append(seeds, seed)
	}
	for _, seed := range need.Sample(seeds, 4) {
		run(seed, simulation.DrawFeatures(seed)...)
	}
	run(21, "errors")
	run(22, "errors", "quiet")
	run(23, "errors", "quiet", "pools")
}

// TestFixedSeeds runs the histories of seedsFile, each of which must reach its situation.
//
//test:tier full (slow)
func TestFixedSeeds(t *testing.T) {
	text, err := os.ReadFile(seedsFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		seed, err := strconv.ParseUint(fields[0], 10, 64)
		if err != nil || len(fields) < 3 {
			t.Fatalf("%s: %q is not a seed followed by its features and its situation", seedsFile, line)
		}
		h, situation := history{seed: seed, features: splitList(fields[1])}, simulation.Situation(strings.Join(fields[2:], " "))
		t.Run(fields[0], func(t *testing.T) {
			if reached := h.run(t, defaultEvents); !reached[situation] {
				t.Errorf("the history no longer reaches %q: find a seed that does with `make simulate FLAGS=-v`", situation)
			}
		})
	}
}
