package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// BenchmarkManyPools measures the CPU time that `apply` of one file costs three agents together, including their runs of `haproxy -c`.
// Each pool has one existing server and ten hosts. What idle agents use in the same time is subtracted.
func BenchmarkManyPools(b *testing.B) {
	const repeats, settle = 3, 6 * time.Second // for files and route checks that follow a change
	for _, size := range []struct {
		pools       int
		hasCatchAll bool // from which each pool takes its hosts
	}{{25, false}, {250, false}, {25, true}, {250, true}} {
		b.Run(fmt.Sprintf("pools=%d/catch-all=%t", size.pools, size.hasCatchAll), func(b *testing.B) {
			c, port := start(b, "--nodes", "3", "--store", "raft", "--desired", "0"), serveAll(b)
			c.ok(0, "pools", "delete", "web")
			if size.hasCatchAll {
				c.ok(0, "apply", "-f", c.file("any.yml", fmt.Sprintf("{name: any, members: {addresses: ['127.0.0.1:%d']}}", port)))
			}
			entries := make([]string, size.pools)
			for i := range entries {
				entries[i] = poolWithTenHosts(i, fmt.Sprint("127.0.0.1:", port))
			}
			apply := func(entries []string) {
				c.ok(0, "apply", "-f", c.file("pools.yml", "pools:\n"+strings.Join(entries, "")))
				time.Sleep(settle)
			}
			measure := func(f func()) (used float64, took time.Duration) {
				began := time.Now()
				for _, d := range c.cpuDuring(0, f) {
					used += ms(d)
				}
				return used, time.Since(began)
			}
			first, firstTook := measure(func() { apply(entries) })
			idle, idleTook := measure(func() { time.Sleep(2 * settle) })
			idle /= idleTook.Seconds()
			b.ReportMetric(idle, "cpu-ms/idle-second")
			b.ReportMetric(first-idle*firstTook.Seconds(), "cpu-ms/first")
			report := func(unit string, f func(host string)) {
				used, took := measure(func() {
					for i := range repeats {
						f(fmt.Sprintf("%s%d.test", unit, i))
					}
				})
				b.ReportMetric((used-idle*took.Seconds())/repeats, "cpu-ms/"+unit)
			}
			add := func(host string) { entries[0] = strings.Replace(entries[0], "]}}", ", "+host+"]}}", 1) }
			report("host", func(host string) { add(host); apply(entries[:1]) })
			report("host-in-whole-file", func(host string) { add(host); apply(entries) })
		})
	}
}

// BenchmarkFirstApply measures the first `apply` of many pools while pool web takes every host, so that each new pool is probed before
// its hosts move. It reports the CPU time of all agents, including their runs of `haproxy -c` and without what they use when idle, and
// fails if the leader loses a term.
func BenchmarkFirstApply(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		for _, servers := range []string{"shared", "distinct"} {
			for _, pools := range []int{20, 200} {
				b.Run(fmt.Sprintf("nodes=%d/servers=%s/pools=%d", nodes, servers, pools), func(b *testing.B) {
					measureFirstApply(b, nodes, pools, servers == "shared")
				})
			}
		}
	}
}

func measureFirstApply(b *testing.B, nodes, pools int, sharesServer bool) {
	const settle = 6 * time.Second // for files and route checks that follow a change
	c := start(b, "--nodes", fmt.Sprint(nodes), "--store", "raft")
	port := serveAll(b)
	text := "pools:\n"
	for i := range pools {
		server := fmt.Sprint("127.0.9.", i+1)
		if sharesServer {
			server = "127.0.9.1"
		}
		text += poolWithTenHosts(i, fmt.Sprintf("%s:%d", server, port))
	}
	file := c.file("pools.yml", text)
	time.Sleep(settle)

	cpuOf := func(f func()) (total time.Duration) {
		for _, used := range c.cpuDuring(0, f) {
			total += used
		}
		return total
	}
	idleShare := cpuOf(func() { time.Sleep(settle) }).Seconds() / settle.Seconds()
	termsBefore := c.countTerms()
	began := time.Now()
	var applied result
	var took time.Duration
	used := cpuOf(func() {
		applied = c.run(0, "apply", "-f", file)
		took = time.Since(began)
		time.Sleep(settle)
	})

	ended := c.countTerms() - termsBefore
	cpuSeconds := used.Seconds() - idleShare*time.Since(began).Seconds()
	b.ReportMetric(cpuSeconds, "cpu-s")
	b.ReportMetric(took.Seconds(), "apply-s")
	b.ReportMetric(float64(ended), "terms-ended")
	if ended > 0 || applied.code != 0 {
		b.Errorf("%d terms ended, and apply exited with %d after %s and %.1f s of CPU time", ended, applied.code, took, cpuSeconds)
	}
}

// poolWithTenHosts returns an entry of a file's pools.
func poolWithTenHosts(i int, server string) string {
	var hosts []string
	for j := range 10 {
		hosts = append(hosts, fmt.Sprintf("h%d.pool%d.test", j, i))
	}
	return fmt.Sprintf("- {name: pool%d, members: {addresses: ['%s']}, backend: {hosts: [%s]}}\n", i, server, strings.Join(hosts, ", "))
}

// countTerms returns how many terms of leadership have begun.
func (c *cluster) countTerms() (terms int) {
	began := regexp.MustCompile(`msg=leading |"msg":"leading"`)
	for _, file := range c.logFiles() {
		data, _ := os.ReadFile(file)
		terms += len(began.FindAll(data, -1))
	}
	if terms == 0 {
		c.t.Fatal("no log has the beginning of a term")
	}
	return terms
}
