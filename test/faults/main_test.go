// Package faults runs the fault matrix: real agents, HAProxy and stores in network namespaces, against a simulated DigitalOcean. It judges
// a cluster by what its clients, the DigitalOcean account and the pager see. Only the leader's name and the health before and after a fault
// come from the cluster itself.
package faults

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

var (
	rowsFlag     = flag.String("rows", "", "run the rows whose names, such as power-loss/both/etcd, match this regular expression")
	clustersFlag = flag.Int("clusters", 10, "how many rows run concurrently")
	programFlag  = flag.String("program", "", "the absolute path of the doproxy to test, in place of that in $DOPROXY_BIN")
)

// depth is how thoroughly a row is run.
type depth struct {
	// duration is how long a fault lasts at least.
	duration time.Duration
	// awaitsNewLeader means that pages must resolve after a change of the leader too, which can take two minutes longer.
	awaitsNewLeader bool
}

var (
	// fullDepth exceeds the minute after which a warning pages.
	fullDepth = depth{duration: 75 * time.Second, awaitsNewLeader: true}
	// sampleDepth exceeds the 20 s after which a critical condition pages.
	sampleDepth = depth{duration: 40 * time.Second}
)

// sample has the rows that the full tier runs. None of them waits for a warning, which takes a minute to page.
var sample = []string{"public-network/both/raft", "private-network/bystander/raft", "public-network/leader/etcd", "tight-firewall/all/raft"}

// TestFaults runs the matrix or its sample, or the rows that -rows selects.
//
//test:tier full (root)
//test:schedule quiet (leases of two seconds)
//test:part faults
func TestFaults(t *testing.T) {
	program(t)
	need.Installed(t, "haproxy")
	requireNamespaces(t)
	rows, d := selectRows(t)
	raisePriority(t)

	// The rows mostly wait, so their number does not follow -parallel.
	turns := make(chan struct{}, *clustersFlag)
	results := &results{byRow: map[string]string{}}
	var running sync.WaitGroup
	for _, r := range rows {
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			runRow(t, r, d, results)
		})
		time.Sleep(2 * time.Second) // Starting a cluster takes the most CPU time.
	}
	running.Wait()
	t.Logf("times from the beginning of each fault:\n%s", results)
}

// raisePriority keeps compilers and other tests from delaying this process and its children, whose leases would expire.
func raisePriority(t *testing.T) {
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if err := syscall.Setpriority(syscall.PRIO_PROCESS, id, -10); err != nil {
			t.Logf("thread %d keeps its priority: %v", id, err)
		}
	}
}

// runRow runs a row as a subtest. A pause of this machine can start an election or fail a request, so a failure names the longest.
func runRow(t *testing.T, r row, d depth, results *results) {
	t.Run(r.name(), func(t *testing.T) {
		rerun.Forbid(t, rerun.ViolatedInvariant) // A row checks nothing else.

		var measured timings
		defer func() { results.add(r, t.Failed(), measured) }()

		s := startScene(t, r)
		longestPause := s.watchPauses()
		measured, err := s.play(d)
		if err != nil {
			t.Errorf("%v\nthe longest pause of this machine was %s", err, seconds(longestPause()))
		}
	})
}

// watchPauses returns a function that reports the longest time for which this process has not run since.
func (c *cluster) watchPauses() (longest func() time.Duration) {
	const interval = 100 * time.Millisecond
	var most atomic.Int64
	last := time.Now()
	c.every(c.t.Context(), interval, func() {
		most.Store(max(most.Load(), int64(time.Since(last)-interval)))
		last = time.Now()
	})
	return func() time.Duration { return time.Duration(most.Load()) }
}

func selectRows(t *testing.T) ([]row, depth) {
	pattern, d := *rowsFlag, fullDepth
	if pattern == "" && need.IsSampling() {
		pattern = "^(" + strings.Join(sample, "|") + ")$"
		d = sampleDepth
	}
	selected, err := regexp.Compile(pattern)
	if err != nil {
		t.Fatalf("-rows: %v", err)
	}

	rows := slices.DeleteFunc(expand(matrix), func(r row) bool { return !selected.MatchString(r.name()) })
	if len(rows) == 0 {
		t.Fatalf("no row matches %s", selected)
	}
	return rows, d
}

// program returns the path of the doproxy to test. Without DOPROXY_BIN the test skips, because bin/ may hold a build of older code.
func program(t *testing.T) string {
	t.Helper()
	if *programFlag != "" {
		return *programFlag
	}
	if os.Getenv("DOPROXY_BIN") == "" {
		need.Missing(t, "current programs in $DOPROXY_BIN", "test-faults")
	}
	return need.Built(t, "doproxy")
}

// results is the table that ends a run.
type results struct {
	mu    sync.Mutex
	byRow map[string]string
}

func (all *results) add(r row, hasFailed bool, m timings) {
	verdict := "ok"
	if hasFailed {
		verdict = "FAIL"
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.byRow[r.name()] = strings.Join([]string{r.name(), verdict, m.served, m.moved, m.corrected, m.handedOver, m.paged}, "\t")
}

func (all *results) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ROW\tRESULT\tRESERVED IP SERVES\tRESERVED IP MOVED\tDNS CORRECTED\tNEW LEADER\tFIRST PAGE")
	for _, name := range slices.Sorted(maps.Keys(all.byRow)) {
		fmt.Fprintln(table, all.byRow[name])
	}
	table.Flush()
	return text.String()
}
