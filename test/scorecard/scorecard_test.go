//test:schedule background
package scorecard

import (
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"
)

var (
	firstSeed = flag.Uint64("scorecard.seed", 1, "the first seed of TestScorecard")
	seedCount = flag.Uint64("scorecard.seeds", 2, "how many seeds TestScorecard runs for each row")
	tableFile = flag.String("scorecard.out", "", "the file for the tables, in place of standard output")
	isLogged  = flag.Bool("scorecard.log", false, "log the commands, the pages and the agents' messages")
)

func TestMain(m *testing.M) {
	// Each run builds and discards a cluster. Untouched memory makes collections rare while the heap is small. A higher GOGC would also
	// multiply what cobra retains of each command, which is about 400 MB for each seed.
	ballast := make([]byte, 256<<20)
	m.Run()
	runtime.KeepAlive(ballast)
}

// check simulates a run, and fails the test if probes did harm or the outcome is a mistake that is not known.
func check(t *testing.T, run Run) Result {
	t.Helper()
	log := io.Discard
	if *isLogged {
		log = os.Stdout
	}
	result := Simulate(t, run, log)

	if result.Harmed > 0 {
		t.Errorf("%d requests failed because of probes, want none", result.Harmed)
	}
	if result.OpenProbes > 1 {
		t.Errorf("a droplet had %d open probes, want at most 1", result.OpenProbes)
	}
	if run.FailsCheck && slices.Contains(comparedReleases, run.Kind) && result.Traffic.Failed > 0 {
		t.Errorf("%d requests failed on a release that never passed its check, want none", result.Traffic.Failed)
	}
	for _, m := range run.Mistakes(result) {
		if run.Excuse(m) == nil {
			t.Errorf("got the mistake %q, want none: %+v", m, result)
		}
	}
	return result
}

// plainResults caches the results of plainResult.
var plainResults sync.Map

// plainResult returns the result of a run's change on a plain site of the same size.
func plainResult(t *testing.T, run Run) Result {
	t.Helper()
	run.Situation = &Situation{Name: Plain, Droplets: run.droplets(), Rollout: run.Rollout}
	key := fmt.Sprint(run, run.Droplets, run.Rollout)
	result, isKnown := plainResults.Load(key)
	if !isKnown {
		result = Simulate(t, run, io.Discard)
		plainResults.Store(key, result)
	}
	return result.(Result)
}

// addedTime returns how much longer a good change took than on a plain site. It is 0 unless both succeeded.
func addedTime(t *testing.T, run Run, result Result) time.Duration {
	t.Helper()
	if run.IsBad || result.Exit != 0 {
		return 0
	}
	plain := plainResult(t, run)
	if plain.Exit != 0 {
		return 0
	}
	return result.Took - plain.Took
}

// runsOf returns a situation's runs for the seeds of the flags.
func runsOf(s *Situation) (runs []Run) {
	for _, kind := range s.Kinds {
		for _, rate := range s.rates() {
			for seed := range *seedCount {
				runs = append(runs, Run{Situation: s, Kind: kind, Rate: rate, Seed: *firstSeed + seed})
			}
		}
	}
	return runs
}

// TestScorecard runs every row, and prints the tables. Its subtests are named SITUATION/KIND/RATE/SEED.
//
//test:tier release
//test:part scorecard
func TestScorecard(t *testing.T) {
	situations := Situations()
	var results report
	t.Cleanup(func() {
		writeTables(t, results.markdown(situations))
		checkCounts(t, results.countMistakes())
	})

	for _, s := range situations {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			for _, run := range runsOf(s) {
				t.Run(fmt.Sprintf("%s/%g/%d", run.Kind, run.Rate, run.Seed), func(t *testing.T) {
					result := check(t, run)
					results.add(outcome{run, result, addedTime(t, run, result)})
				})
			}
		})
	}
}

// checkCounts fails the test if a known mistake has become more frequent.
func checkCounts(t *testing.T, counts map[*KnownMistake]int) {
	for known, got := range counts {
		if known == nil { // each of those runs has failed already
			continue
		}
		if limit := known.Max * int(*seedCount); got > limit {
			t.Errorf("got the mistake %q in %d runs, want at most %d: %s", known.Mistake, got, limit, known.Reason)
		}
	}
}

func writeTables(t *testing.T, tables string) {
	if *tableFile == "" {
		fmt.Fprint(os.Stdout, tables)
		return
	}
	if err := os.WriteFile(*tableFile, []byte(tables), 0o600); err != nil {
		t.Error(err)
	}
}

func TestGuardAddsNoTimeToAPlainDeploy(t *testing.T) {
	for _, rate := range rates {
		t.Run(fmt.Sprint(rate), func(t *testing.T) {
			guarded := check(t, Run{Situation: Find(Plain), Kind: Deploy, Rate: rate, Seed: 1}).Took
			unguarded := plainResult(t, Run{Situation: &Situation{Rollout: "guard: none"}, Kind: Deploy, Rate: rate, Seed: 1}).Took
			if guarded > unguarded+time.Second {
				t.Errorf("the deploy took %s, want at most a second more than the %s without the guard", guarded, unguarded)
			}
		})
	}
}

func TestTablesAreConsistent(t *testing.T) {
	var names []string
	for _, s := range Situations() {
		if slices.Contains(names, s.Name) {
			t.Errorf("two situations are named %q", s.Name)
		}
		names = append(names, s.Name)
	}

	for _, known := range KnownMistakes {
		if known.Reason == "" || known.Max == 0 {
			t.Errorf("the known mistake %+v lacks its reason or its count", known)
		}
		for _, name := range known.Situations {
			if !slices.Contains(names, name) {
				t.Errorf("a known mistake names the situation %q, which does not exist", name)
			}
		}
	}
}
