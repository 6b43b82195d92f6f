package simulation_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/doproxy/doproxy/test/simulation"
)

var explore = flag.Bool("explore", false, "run TestExplore")

// batch is how many histories one process runs. cobra keeps the flags of every command, so a process only grows.
const batch = 20

// TestExplore runs many seeds, one process per core. It stops at the first failure, and prints the shortest history that fails alike.
//
//test:tier full (it runs only on request)
func TestExplore(t *testing.T) {
	if !*explore {
		t.Skip("`make simulate-explore` runs it")
	}
	t.Logf("exploring seeds %d to %d", *first, *first+*count-1)
	found := findFailure(t, os.Args[0], *first, *count)
	if found == nil {
		return
	}
	whole := history{seed: found.seed, features: featuresOf(found.seed)}
	t.Errorf("%s\n%s", found.message, whole.replay())
	short, found := shrink(whole, found, func(h history) *failure { return runHistories(t, os.Args[0], h.seed, 1, h.flags()...) })
	t.Logf("The shortest history that fails alike:\n%s\n%s\n%s\n"+
		"After the fix, write a named test, or add this line and its situation to test/simulation/%s:\n%s",
		strings.Join(found.story, "\n"), found.message, short.replay(), seedsFile, whole)
}

// findFailure runs seeds with a test program until one fails; nil if none does.
func findFailure(t *testing.T, program string, from, count uint64, flags ...string) *failure {
	var taken atomic.Uint64
	var found atomic.Pointer[failure]
	var workers sync.WaitGroup
	flags = append([]string{"-features=" + *features}, flags...)
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for found.Load() == nil && !t.Failed() {
				n := taken.Add(batch) - batch
				if n >= count {
					return
				}
				if n > 0 && n%500 == 0 {
					t.Logf("%d of %d seeds", n, count)
				}
				found.CompareAndSwap(nil, runHistories(t, program, from+n, min(batch, count-n), flags...))
			}
		})
	}
	workers.Wait()
	return found.Load()
}

// failure is what the log of a failed history says.
type failure struct {
	seed    uint64
	message string
	story   []string // the events and the ends of faults
	events  []string // their IDs
}

var (
	seedLine    = regexp.MustCompile(`(?m)^=== RUN   TestHistories/(\d+)$`)
	failureLine = regexp.MustCompile(`seed \d+ fails at .*|(?m:^(?:panic|fatal error): .*)|doproxy .*: exit code \d+|waited \S+ until .*`)
	storyLine   = regexp.MustCompile(`(?m)^ +simulation\.go:\d+: ( *[0-9hms.]+  (?:event (\S+): )?.*)$`)
	// details are the parts of a message that differ between two histories with the same cause.
	details = regexp.MustCompile(`^seed \d+ fails at \S+ |\S*\d\S*|\b(web|api|shop)\b|[:;(].*`)
)

// runHistories runs seeds in one process with one thread, and returns the first failure; nil if there is none.
func runHistories(t *testing.T, program string, from, count uint64, flags ...string) *failure {
	args := []string{"-test.run=^TestHistories$", "-test.v", "-test.failfast", fmt.Sprint("-seed=", from), fmt.Sprint("-seeds=", count)}
	cmd := exec.CommandContext(t.Context(), program, slices.Concat(args, []string{fmt.Sprint("-events=", *events)}, flags)...)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	starts := seedLine.FindAllSubmatchIndex(out, -1)
	if len(starts) == 0 {
		t.Errorf("%s: %v\n%s", cmd, err, out)
		return nil
	}
	last := starts[len(starts)-1]
	log := string(out[last[1]:])
	found := &failure{message: log[max(0, len(log)-2000):]}
	found.seed, _ = strconv.ParseUint(string(out[last[2]:last[3]]), 10, 64) // it is a number that was printed
	if at := failureLine.FindStringIndex(log); at != nil {
		found.message, log = log[at[0]:at[1]], log[:at[0]]
	}
	for _, line := range storyLine.FindAllStringSubmatch(log, -1) {
		if found.story = append(found.story, line[1]); line[2] != "" {
			found.events = append(found.events, line[2])
		}
	}
	return found
}

// shrink removes features and events from a history for as long as it fails alike, until no single one can be removed.
func shrink(h history, found *failure, run func(history) *failure) (history, *failure) {
	cause := details.ReplaceAllString(found.message, "")
	try := func(features, only []string) bool {
		shorter := history{seed: h.seed, features: features, only: append([]string{}, only...)}
		f := run(shorter)
		if f == nil || details.ReplaceAllString(f.message, "") != cause {
			return false
		}
		h, found = shorter, f
		h.only = append([]string{}, f.events...)
		return true
	}
	for isShorter := true; isShorter; {
		before := len(h.features) + len(found.events)
		for i := range slices.Backward(h.features) {
			try(slices.Concat(h.features[:i], h.features[i+1:]), found.events)
		}
		for size := (len(found.events) + 1) / 2; size > 0; size /= 2 {
			for i := 0; i < len(found.events); {
				if !try(h.features, slices.Concat(found.events[:i], found.events[min(i+size, len(found.events)):])) {
					i += size
				}
			}
		}
		isShorter = len(h.features)+len(found.events) < before
	}
	return h, found
}

// featuresOf returns the features that the flags select for a seed.
func featuresOf(seed uint64) []string {
	if *features == "drawn" {
		return simulation.DrawFeatures(seed)
	}
	return splitList(*features)
}

func TestShrink(t *testing.T) {
	run := func(h history) *failure {
		switch {
		case !slices.Contains(h.only, "2"):
			return &failure{message: "seed 1 fails at 3s: web-1 was created twice", events: h.only}
		case slices.Contains(h.only, "5") && slices.Contains(h.features, "b"):
			return &failure{message: fmt.Sprintf("seed 1 fails at %ds: api-%[1]d is bought", len(h.only)), events: h.only}
		}
		return nil
	}
	whole := history{seed: 1, features: []string{"a", "b", "c"}, only: strings.Fields("1 2 3 4 5 6 7")}
	short, _ := shrink(whole, run(whole), run)
	if got, want := strings.Join(short.flags(), " "), "-features=b -only=2,5"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
