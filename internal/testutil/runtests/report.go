package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// reminderInterval is how often a run that has printed nothing says what it waits for.
const reminderInterval = 30 * time.Second

// report collects the results of all jobs and writes the output. It is safe for concurrent use. Its counts leave out subtests.
type report struct {
	began time.Time

	mu         sync.Mutex
	out        io.Writer
	hasPrinted bool // since the last reminder was due
	planned    []test
	results    map[testID]*result
	ended      int // tests with a result
	running    map[testID]time.Time
	skips      map[testID]string // the reasons, of subtests too
	// packageFailures has a message for each package that failed in a way that its failed tests do not explain.
	packageFailures map[string]string
}

func newReport(out io.Writer, planned []test) *report {
	r := &report{
		began: time.Now(), out: out, planned: planned,
		results: map[testID]*result{}, running: map[testID]time.Time{}, skips: map[testID]string{}, packageFailures: map[string]string{},
	}
	for _, t := range planned {
		r.results[t.testID] = &result{testID: t.testID, Status: statusNotRun}
	}
	return r
}

func countTests(n int) string {
	if n == 1 {
		return "1 test"
	}
	return fmt.Sprint(n, " tests")
}

// printf prints a line.
func (r *report) printf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()

	fmt.Fprintln(r.out, strings.TrimRight(fmt.Sprintf(format, args...), "\n"))
	r.hasPrinted = true
}

// printProgress prints a line after the time since the start and the number of tests that have ended.
func (r *report) printProgress(line string) {
	r.mu.Lock()
	ended := r.ended
	r.mu.Unlock()

	r.printf("%6s %4d/%d  %s", since(r.began), ended, len(r.planned), line)
}

func since(t time.Time) time.Duration { return time.Since(t).Round(time.Second) }

func (r *report) markRunning(id testID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !id.isSubtest() {
		r.running[id] = time.Now()
	}
}

func (r *report) markPaused(id testID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.running, id)
}

// addRun records one run of a top-level test.
func (r *report) addRun(run result) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.running, run.testID)

	total := r.results[run.testID]
	if total == nil {
		r.packageFailures[run.Package] = run.String() + ": it ran, although it was not selected"
		return
	}
	if total.Runs == 0 {
		r.ended++
	}
	total.add(run)
}

func (r *report) addSkip(id testID, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.skips[id] = reason
}

func (r *report) failPackage(pkg, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.packageFailures[pkg] = testID{Package: pkg}.String() + ": " + reason
}

// remindEvery names the running tests after each interval without output, until the returned function is called.
func (r *report) remindEvery(interval time.Duration) (stop func()) {
	done := make(chan struct{})
	var reminding sync.WaitGroup
	reminding.Go(func() {
		for tick := time.Tick(interval); ; {
			select {
			case <-done:
				return
			case <-tick:
				r.remind()
			}
		}
	})

	return func() {
		close(done)
		reminding.Wait()
	}
}

func (r *report) remind() {
	r.mu.Lock()
	wasSilent := !r.hasPrinted
	r.hasPrinted = false
	running := maps.Clone(r.running)
	r.mu.Unlock()

	if !wasSilent {
		return
	}

	const mostNamed = 4
	oldestFirst := slices.SortedFunc(maps.Keys(running), func(a, b testID) int { return running[a].Compare(running[b]) })
	var names []string
	for _, id := range oldestFirst[:min(len(oldestFirst), mostNamed)] {
		names = append(names, fmt.Sprintf("%s (%s)", id, since(running[id])))
	}
	if len(names) == 0 {
		names = []string{"a package to start or end"}
	}
	r.printProgress("waiting for " + strings.Join(names, ", "))
}
