package e2e

import (
	"fmt"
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
				var hosts []string
				for j := range 10 {
					hosts = append(hosts, fmt.Sprintf("h%d.pool%d.test", j, i))
				}
				entries[i] = fmt.Sprintf("- {name: pool%d, members: {addresses: ['127.0.0.1:%d']}, backend: {hosts: [%s]}}\n", i, port,
					strings.Join(hosts, ", "))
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
			report("unchanged", func(string) { apply(entries) })
			report("host-in-whole-file", func(host string) { add(host); apply(entries) })
		})
	}
}
