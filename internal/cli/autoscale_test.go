package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// surgeFile is an hour of load that rises from 300 to 900 requests a second and falls again.
func surgeFile(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	b.WriteString("time_s,rps\n")
	for i := range 13 {
		fmt.Fprintf(&b, "%d,%d\n", i*300, 300+100*min(i, 12-i))
	}
	path := filepath.Join(t.TempDir(), "surge.csv")
	if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReplay(t *testing.T) {
	b, file := newBench(t), surgeFile(t)
	decisions, svg := file+".decisions", file+".svg"
	got := b.run("autoscale", "replay", file, "-o", "json", "--decisions", decisions, "--svg", svg)
	var answer struct {
		Runs []struct {
			Name         string
			DropletHours float64 `json:"droplet_hours"`
			MaxDroplets  int     `json:"max_droplets"`
		}
	}
	if err := json.Unmarshal([]byte(got.out), &answer); err != nil || got.exit != 0 {
		t.Fatalf("exit %d, %v: %s%s", got.exit, err, got.out, got.err)
	}
	names := ""
	for _, r := range answer.Runs {
		names += r.Name + " "
	}
	if names != "policy hpa knative digitalocean-5m digitalocean-10m fixed oracle " || answer.Runs[0].MaxDroplets < 12 {
		t.Errorf("%+v", answer)
	}
	rows, err := os.ReadFile(decisions)
	if err != nil || !strings.HasPrefix(string(rows), "time_s,rps,wanted,serving\n0,300,4,4\n") || strings.Count(string(rows), "\n") != 721 {
		t.Errorf("%v, decisions:\n%.200s", err, rows)
	}
	if drawn, err := os.ReadFile(svg); err != nil || !strings.HasPrefix(string(drawn), "<svg") {
		t.Errorf("%v, %.100s", err, drawn)
	}
	b.width = 100
	if got := b.run("autoscale", "replay", file); !strings.Contains(got.out, "┤") || !strings.Contains(got.out, "DROPLET-HOURS") {
		t.Errorf("no chart in a terminal:\n%s", got.out)
	}
}

func TestReplayRejectsHugeFile(t *testing.T) {
	file := surgeFile(t)
	if err := os.Truncate(file, 3<<30); err != nil { // the file is sparse
		t.Fatal(err)
	}

	got := newBench(t).run("autoscale", "replay", file)
	if want := "has 3.0 GiB, and the limit is 2"; !strings.Contains(got.err, want) {
		t.Errorf("got exit code %d and %.200q, want %q in it", got.exit, got.err, want)
	}
}

// A search takes minutes with a long recording: it says what it does before that, and how far it is.
func TestReplaySearch(t *testing.T) {
	b, file := newBench(t), surgeFile(t)
	const progress = "Trying 72 policies on 60m of recorded load\ntried 18/72 policies\ntried 36/72 policies\ntried 54/72 policies\ntried 72/72 policies\n"
	if got := b.run("autoscale", "replay", file, "--search"); strings.Count(got.out, "\n") < 2 || got.exit != 0 || got.err != progress {
		t.Errorf("on a pipe: exit %d\n%s%s", got.exit, got.out, got.err)
	}
	if got := b.run("autoscale", "replay", file, "--search", "-o", "json"); !strings.Contains(got.out, `"policies"`) || got.exit != 0 || got.err != "" {
		t.Errorf("-o json: exit %d\n%s%s", got.exit, got.out, got.err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := b.runContext(ctx, "autoscale", "replay", file, "--search"); got.exit != ExitInterrupted || got.out != "" {
		t.Errorf("interrupted: exit %d\n%s%s", got.exit, got.out, got.err)
	}
	b.width = 100
	if got := b.run("autoscale", "replay", file, "--search"); !strings.Contains(got.err, " 0/72") || !strings.Contains(got.err, "72/72") {
		t.Errorf("no progress in a terminal:\n%s", got.err)
	}
}

// What the policy's file says of the pool holds, unless a flag says something else.
func TestReplayPolicy(t *testing.T) {
	b, file := newBench(t), surgeFile(t)
	policy := file + ".yml"
	text := "min: 7\nautoscaling:\n  requests_per_second: 200\n  target_utilization: 0.5\n" +
		"  schedules: [{name: noon, cron: 20 0 * * 1, duration: 5m, min: 20}]\n"
	if err := os.WriteFile(policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args      []string
		least, at int // droplets: the least, and while the schedule holds
	}{
		{nil, 7, 20},
		{[]string{"--min", "3"}, 3, 20},
		{[]string{"--max", "15"}, 7, 15},
	} {
		args := append([]string{"autoscale", "replay", file, "--policy", policy, "--decisions", file + ".out"}, test.args...)
		if got := b.run(args...); got.exit != 0 {
			t.Fatalf("exit %d: %s", got.exit, got.err)
		}
		rows, err := os.ReadFile(file + ".out")
		if err != nil {
			t.Fatal(err)
		}
		var wanted []int
		for _, row := range strings.Split(strings.TrimSpace(string(rows)), "\n")[1:] {
			n, err := strconv.Atoi(strings.Split(row, ",")[2])
			if err != nil {
				t.Fatal(err)
			}
			wanted = append(wanted, n)
		}
		if slices.Min(wanted) != test.least || wanted[22*12] != test.at {
			t.Errorf("%q: at least %d droplets, %d while the schedule holds; want %d and %d", test.args, slices.Min(wanted), wanted[22*12], test.least, test.at)
		}
	}
}

func TestReplayRefuses(t *testing.T) {
	b, file := newBench(t), surgeFile(t)
	for _, test := range []struct {
		args []string
		exit int
		want string
	}{
		{[]string{file + ".missing"}, ExitFailed, "no such file"},
		{[]string{file, "--target", "1.5"}, ExitUsage, "--target 1.5: must be greater than 0"},
		{[]string{file, "--capacity", "0"}, ExitUsage, "--capacity 0"},
		{[]string{file, "--min", "9", "--max", "5"}, ExitUsage, "--min 9 and --max 5"},
		{[]string{file, "--policy", file}, ExitUsage, "surge.csv:1: "},
		{[]string{file, "--interpolate", "spline"}, ExitUsage, `--interpolate "spline": use linear or hold`},
		{[]string{file, "--scale", "-1"}, ExitUsage, "--scale -1"},
	} {
		if got := b.run(append([]string{"autoscale", "replay"}, test.args...)...); got.exit != test.exit || !strings.Contains(got.err, test.want) {
			t.Errorf("%q: exit %d, %s", test.args[1:], got.exit, got.err)
		}
	}
}

// A policy that counts what the recording does not have would seem to need no droplet.
func TestReplayWithoutConcurrency(t *testing.T) {
	b, file := newBench(t), surgeFile(t)
	policy := file + ".yml"
	if err := os.WriteFile(policy, []byte("autoscaling:\n  concurrency: 20\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := b.run("autoscale", "replay", file, "--policy", policy); got.exit == 0 || !strings.Contains(got.err, "in_flight") {
		t.Errorf("exit %d: %s%s", got.exit, got.out, got.err)
	}
}
