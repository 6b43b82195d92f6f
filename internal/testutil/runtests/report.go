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
	results    map[testID]action
	running    map[testID]time.Time
	skips      []string
	// packageFailures has the reasons for which packages failed as a whole.
	packageFailures map[string]string
}

func newReport(out io.Writer, planned []test) *report {
	r := &report{
		began: time.Now(), out: out, planned: planned,
		results: map[testID]action{}, running: map[testID]time.Time{}, packageFailures: map[string]string{},
	}
	r.printf("Running %s", countTests(len(planned)))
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
	ended := len(r.results)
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

func (r *report) setResult(id testID, result action) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.running, id)

	// With -count, a test has several results, and a failure outweighs the others.
	hasFailedBefore := r.results[id] == actionFail
	if result == actionFail {
		r.results[id.root()] = actionFail
	} else if !hasFailedBefore && !id.isSubtest() {
		r.results[id] = result
	}
}

func (r *report) hasResults(pkg string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	for id := range r.results {
		if id.Package == pkg {
			return true
		}
	}
	return false
}

func (r *report) addSkip(id testID, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.skips = append(r.skips, id.String()+": "+reason)
}

func (r *report) failPackage(pkg, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.packageFailures[pkg] = reason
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
		names = []string{"the go command"}
	}
	r.printProgress("waiting for " + strings.Join(names, ", "))
}

// summarize prints what was skipped, what failed and the counts, and reports whether the run passed. All jobs must have ended.
func (r *report) summarize(left string) bool {
	counts := map[action]int{}
	var failures []string
	unexplained := maps.Clone(r.packageFailures) // by a failure of the package's tests

	for id, result := range r.results {
		counts[result]++
		if result == actionFail {
			failures = append(failures, id.String())
			delete(unexplained, id.Package)
		}
	}

	withoutResult := filter(r.planned, func(t test) bool { return r.results[t.testID] == "" })
	for pkg, names := range namesByPackage(withoutResult) {
		counts[actionFail] += len(names)
		failures = append(failures, fmt.Sprintf("%s: %s did not run", testID{Package: pkg}, countTests(len(names))))
		delete(unexplained, pkg)
	}

	for pkg, reason := range unexplained {
		counts[actionFail]++
		failures = append(failures, fmt.Sprintf("%s: %s", testID{Package: pkg}, reason))
	}

	r.printList("Skipped", r.skips)
	r.printList("Failed", failures)
	r.printf("\nFinished in %s. %s", since(r.began), left)
	r.printf("%d passed, %d failed, %d skipped", counts[actionPass], counts[actionFail], counts[actionSkip])
	return counts[actionFail] == 0
}

func (r *report) printList(title string, lines []string) {
	if len(lines) > 0 {
		r.printf("\n%s:\n  %s", title, strings.Join(slices.Sorted(slices.Values(lines)), "\n  "))
	}
}
