//test:schedule background
package analysis_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

var update = flag.Bool("update", false, "rewrite the table of trials in docs/benchmarks.md")

// trials is how many canaries are judged of each kind.
const trials = 100

// cases are kinds of canaries. Least says how many of the trials have a verdict at least, and most at most.
var cases = []struct {
	name           string
	stable, canary service
	least, most    map[inventory.Verdict]int
	// after200 is how long after its 200th request 95 of the trials have their verdict.
	after200 time.Duration
}{
	{
		name:   "5 % of errors instead of 0.5 %",
		stable: service{perSecond: 40, errors: 0.005}, canary: service{perSecond: 10, errors: 0.05},
		least: failed(95), after200: 2 * time.Minute,
	},
	{
		name:   "the same with one old droplet and one canary",
		stable: service{perSecond: 10, errors: 0.005}, canary: service{perSecond: 10, errors: 0.05},
		least: failed(95), after200: 2 * time.Minute,
	},
	{
		name:   "the same with more requests",
		stable: service{perSecond: 150, errors: 0.005}, canary: service{perSecond: 50, errors: 0.05},
		least: failed(95), after200: 2 * time.Minute,
	},
	{
		name:   "as good: 0.5 % of errors",
		stable: service{perSecond: 40, errors: 0.005}, canary: service{perSecond: 10, errors: 0.005},
		least: passed(95),
	},
	{
		name:   "the same as one of thirty droplets",
		stable: service{perSecond: 290, errors: 0.005}, canary: service{perSecond: 10, errors: 0.005},
		least: passed(95),
	},
	{
		name:   "the same with more requests",
		stable: service{perSecond: 150, errors: 0.005}, canary: service{perSecond: 50, errors: 0.005},
		least: passed(95), after200: 4 * time.Minute,
	},
	{
		name:   "as good: 5 % of errors",
		stable: service{perSecond: 40, errors: 0.05}, canary: service{perSecond: 10, errors: 0.05},
		least: passed(95),
	},
	{
		name:   "as good: no errors",
		stable: service{perSecond: 40}, canary: service{perSecond: 10},
		least: passed(95), after200: 4 * time.Minute,
	},
	{
		name:   "twice as slow",
		stable: service{perSecond: 40}, canary: service{perSecond: 10, median: 100 * time.Millisecond},
		least: failed(95), most: passed(0),
	},
	{
		name:   "twice as slow, where one of 20 requests takes over ten times the median",
		stable: service{perSecond: 40, spread: 1.5}, canary: service{perSecond: 10, median: 100 * time.Millisecond, spread: 1.5},
		most: passed(0),
	},
	{
		name:   "3 % of connect errors instead of none",
		stable: service{perSecond: 40}, canary: service{perSecond: 10, connect: 0.03},
		least: failed(95),
	},
	{
		name:   "nothing but errors",
		stable: service{perSecond: 40}, canary: service{perSecond: 10, errors: 1},
		least: failed(trials), after200: 20 * time.Second,
	},
	{
		name:   "no errors, where the stable generation has 30 %",
		stable: service{perSecond: 40, errors: 0.3}, canary: service{perSecond: 10},
		least: passed(95),
	},
	{
		name:   "half of the requests fail in both generations",
		stable: service{perSecond: 40, errors: 0.5}, canary: service{perSecond: 10, errors: 0.5},
		least: inconclusive(trials),
	},
	{
		name:   "as good: a request every five seconds",
		stable: service{perSecond: 1}, canary: service{perSecond: 0.2},
		least: inconclusive(trials),
	},
	{
		name:   "as good: half of all requests fail in the second minute",
		stable: service{perSecond: 40, errors: 0.005, incident: true}, canary: service{perSecond: 10, errors: 0.005, incident: true},
		most: failed(0),
	},
	{
		name:   "as good after 20 slow seconds",
		stable: service{perSecond: 40}, canary: service{perSecond: 10, warmUp: 20},
		most: failed(1),
	},
	{
		name:   "1 % of errors instead of 0.5 %",
		stable: service{perSecond: 150, errors: 0.005}, canary: service{perSecond: 50, errors: 0.01},
	},
	{
		name:   "1.25 % of errors instead of 0.5 %, which is the bound",
		stable: service{perSecond: 150, errors: 0.005}, canary: service{perSecond: 50, errors: 0.0125},
		most: map[inventory.Verdict]int{inventory.VerdictPassed: 10, inventory.VerdictFailed: 2},
	},
	{
		name:   "as good: heavy tail (Pareto, 1.2)",
		stable: service{perSecond: 40, shape: 1.2}, canary: service{perSecond: 10, shape: 1.2},
		least: passed(95),
	},
	{
		name:   "as good: 0.5 % of errors, five at a time",
		stable: service{perSecond: 150, errors: 0.005, cluster: 5}, canary: service{perSecond: 50, errors: 0.005, cluster: 5},
		most: failed(5),
	},
	{
		name:   "5 % instead of 0.5 %, five at a time",
		stable: service{perSecond: 150, errors: 0.005, cluster: 5}, canary: service{perSecond: 50, errors: 0.05, cluster: 5},
		least: failed(95),
	},
	{
		name:   "as good: 0.5 % of errors, twenty at a time",
		stable: service{perSecond: 150, errors: 0.005, cluster: 20}, canary: service{perSecond: 50, errors: 0.005, cluster: 20},
		most: failed(5),
	},
	{
		name:   "5 % instead of 0.5 %, twenty at a time",
		stable: service{perSecond: 150, errors: 0.005, cluster: 20}, canary: service{perSecond: 50, errors: 0.05, cluster: 20},
	},
	{
		name:   "as good: 0.5 % of errors, all in outages of about 10 s",
		stable: service{perSecond: 150, errors: 0.005, outages: 10}, canary: service{perSecond: 50, errors: 0.005, outages: 10},
	},
	{
		name:   "5 % instead of 0.5 %, all in outages of about 10 s",
		stable: service{perSecond: 150, errors: 0.005, outages: 10}, canary: service{perSecond: 50, errors: 0.05, outages: 10},
	},
}

func passed(n int) map[inventory.Verdict]int {
	return map[inventory.Verdict]int{inventory.VerdictPassed: n}
}

func failed(n int) map[inventory.Verdict]int {
	return map[inventory.Verdict]int{inventory.VerdictFailed: n}
}

func inconclusive(n int) map[inventory.Verdict]int {
	return map[inventory.Verdict]int{inventory.VerdictInconclusive: n}
}

// TestTableOfTrials judges canaries of many kinds, and holds the table in docs/benchmarks.md against the outcome.
//
//test:tier full (slow)
func TestTableOfTrials(t *testing.T) {
	need.Time(t)
	policy := inventory.Canary{Duration: inventory.Duration(2 * time.Minute), MinRequests: 100, Deadline: inventory.Duration(10 * time.Minute)}
	rows := make([]string, len(cases))
	t.Run("cases", func(t *testing.T) {
		for n, c := range cases {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				counts := map[inventory.Verdict]int{}
				var took, after200 []time.Duration
				for seed := range uint64(trials) {
					result := judge(seed, policy, c.stable, c.canary)
					counts[result.verdict]++
					took, after200 = append(took, result.took), append(after200, result.after200)
				}
				slices.Sort(took)
				slices.Sort(after200)
				for verdict, least := range c.least {
					if counts[verdict] < least {
						t.Errorf("%d of %d trials %s, want at least %d: %v", counts[verdict], trials, verdict, least, counts)
					}
				}
				for verdict, most := range c.most {
					if counts[verdict] > most {
						t.Errorf("%d of %d trials %s, want at most %d: %v", counts[verdict], trials, verdict, most, counts)
					}
				}
				if last := after200[trials*95/100-1]; c.after200 > 0 && last > c.after200 {
					t.Errorf("95 of %d trials took up to %v after the 200th request, want %v", trials, last, c.after200)
				}
				rows[n] = fmt.Sprintf("| %s | %g + %g | %d | %d | %d | %v | %v |\n", c.name, c.stable.perSecond, c.canary.perSecond,
					counts[inventory.VerdictPassed], counts[inventory.VerdictFailed], counts[inventory.VerdictInconclusive],
					took[trials/2], took[trials*95/100-1])
				t.Log(rows[n])
			})
		}
	})
	comparePage(t, strings.Join(rows, ""))
}

// TestJudgeExtremes judges what has no request on one side, or on both.
func TestJudgeExtremes(t *testing.T) {
	t.Parallel()
	answered := inventory.GenerationSample{Requests: 100}
	for _, c := range []struct {
		name           string
		stable, canary inventory.GenerationSample // in ten seconds
		want           inventory.Verdict
	}{
		{name: "nothing is counted", want: inventory.VerdictInconclusive},
		{name: "the canary gets no requests", stable: answered, want: inventory.VerdictInconclusive},
		{name: "only the canary gets requests", canary: answered, want: inventory.VerdictInconclusive},
		{name: "no connection to the canary succeeds", stable: answered, canary: inventory.GenerationSample{ConnectErrors: 20}, want: inventory.VerdictFailed},
		{name: "both answer", stable: answered, canary: answered, want: inventory.VerdictPassed},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			history := analysis.Begin(start, 2)
			stable, canary := clone(c.stable), clone(c.canary)
			result := inventory.Analysis{Verdict: inventory.VerdictPending}
			for now := start; result.Verdict == inventory.VerdictPending; now = now.Add(10 * time.Second) {
				history = history.Observe(now, map[string]inventory.PoolSample{"lb-1": sampleOf(now, stable, canary)})
				result = history.Judge(policy, now)
				stable, canary = plus(stable, c.stable), plus(canary, c.canary)
			}
			if _, err := json.Marshal(result); err != nil {
				t.Error(err)
			}
			if result.Verdict != c.want {
				t.Errorf("%s, want %s: %+v", result.Verdict, c.want, result)
			}
		})
	}
}

func comparePage(t *testing.T, rows string) {
	t.Helper()
	if strings.Count(rows, "\n") < len(cases) || runtime.GOARCH != "amd64" {
		return // only some cases ran, or the last digit of a logarithm differs
	}
	const path, begin = "../../docs/benchmarks.md", "| Canary | Requests/s | Passed | Failed | Inconclusive | Median time | p95 time |\n" +
		"| --- | --- | --- | --- | --- | --- | --- |\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	intro, rest, ok := bytes.Cut(page, []byte(begin))
	if !ok {
		t.Fatal("benchmarks.md has no table of trials")
	}
	table, outro, _ := bytes.Cut(rest, []byte("\n\n"))
	if string(table)+"\n" == rows {
		return
	}
	if !*update {
		t.Fatalf("the table of trials in benchmarks.md is not what the trials say: run go test ./fleet/analysis -run Table -update\n%s", rows)
	}
	if err := os.WriteFile(path, []byte(string(intro)+begin+strings.TrimSuffix(rows, "\n")+"\n\n"+string(outro)), 0o644); err != nil {
		t.Fatal(err)
	}
}
