package agent_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestApplyManyPools: the calls of an apply do not grow with its pools. Simulated time stands still during a command, so one call per
// pool would exhaust the request quota.
//
//test:tier full (slow)
func TestApplyManyPools(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		pools := make([]string, 130)
		for i := range pools {
			pools[i] = memberPool(fmt.Sprint("p", i), "tag: app", "")
		}
		file := func() string { return e.file("pools: [" + strings.Join(pools, ",\n") + "]") }
		apply := func() {
			t.Helper()
			out, errs, exit := e.Try("apply", "-f", file())
			if n := strings.Count(out, "has 2 of 2 members serving"); exit != 0 || n != len(pools) {
				t.Fatalf("exit %d, and %d pools serve: %s", exit, n, errs)
			}
		}
		for range 5 {
			apply()
		}
		pools[70] = strings.Replace(pools[70], "hosts: [", "hosts: [new.test, ", 1)
		apply()
		for _, n := range e.Nodes {
			if got := regexp.MustCompile(`doproxy_api_refused_total.*"requests".*`).FindString(n.Metrics()); !strings.HasSuffix(got, " 0") {
				t.Errorf("%s has %q", n.Name, got)
			}
		}

		pools[99] = memberPool("p99", "tag: missing", "")
		for range 2 { // changed, then unchanged
			if out, errs, exit := e.Try("apply", "-f", file(), "--timeout", "5s"); exit == 0 || strings.Contains(out, "Success: p99 ") ||
				!strings.Contains(errs, "apply p99") {
				t.Errorf("a pool without members: exit %d: %s", exit, errs)
			}
		}
	})
}
