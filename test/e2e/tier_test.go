package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

var (
	created = regexp.MustCompile(`(?m)^Success: (\d+) created and added to backend\.$`)
	deleted = regexp.MustCompile(`(?m)^Success: (\d+) deleted and removed from backend\.$`)
	printed = regexp.MustCompile(`^(\d+)\) (\S+) \(pvt ip: ([\d.]+), status: (\w+), id: (\d+)\)$`)
)

// identified is the header that says who calls, as README.md has it: grpcurl puts the token in.
const identified = "authorization: Bearer ${DOPROXY_API_TOKEN}"

// TestReadme runs the lines with grpcurl in README.md as they are, but for the address. None puts the token where other users of
// the machine see it.
func TestReadme(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	lines := regexp.MustCompile(`(?m)^bin/grpcurl (?:.*\\\n)*.*$`).FindAllString(string(text), -1)
	if len(lines) != 2 {
		t.Fatalf("README.md has the lines %q", lines)
	}
	c := start(t, "--nodes", "1", "--desired", "1")
	for _, line := range lines {
		line = strings.ReplaceAll(line, "127.64.255.1:7475", c.Nodes[0].GRPC)
		if r := c.exec(t.Context(), "sh", "-c", strings.Replace(line, "bin/grpcurl", program(t, "grpcurl"), 1)); r.code != 0 || r.stdout == "" {
			t.Errorf("%s: %+v", line, r)
		}
		if r := c.exec(t.Context(), "sh", "-c", strings.Replace(line, "bin/grpcurl", "echo", 1)); r.code != 0 || strings.Contains(r.stdout, c.Token) {
			t.Errorf("%s: everybody sees %s", line, r.stdout)
		}
	}
}

// TestTier is the main job: print, create, delete, scale, reload and generate, with three load balancers following.
//
//test:tier core
func TestTier(t *testing.T) {
	t.Parallel()
	c := start(t)

	reloads := c.reloads()
	lines := c.print(t)
	if len(lines) != 3 {
		t.Fatalf("print after the start: %d droplets, want 3: %q", len(lines), lines)
	}
	c.follows(3)

	out := c.ok(1, "create", "-n", "2")
	if got := len(created.FindAllString(out, -1)); got != 2 {
		t.Errorf("create -n 2 printed %d successes:\n%s", got, out)
	}
	c.follows(5)

	lines = c.print(t)
	gone := printed.FindStringSubmatch(lines[1])[5]
	out = c.ok(0, "delete", "1")
	if m := deleted.FindStringSubmatch(out); m == nil || m[1] != gone {
		t.Errorf("delete 1 printed %q, want the success of id %s", out, gone)
	}
	c.follows(4)
	if strings.Contains(strings.Join(c.print(t), "\n"), gone) {
		t.Errorf("%s is still printed", gone)
	}

	// Nothing goes by a typo or by an index of another day.
	c.print(t)
	c.ok(2, "scale", "web=5")
	for _, args := range [][]string{{"delete", "0"}, {"delete", "foo"}, {"delete", "web-3", "foo"}} {
		if r := c.run(0, args...); r.code == 0 || r.stderr == "" {
			t.Errorf("doproxy %s: exit code %d, stderr %q", strings.Join(args, " "), r.code, r.stderr)
		}
	}
	c.follows(5)

	generated := c.ok(0, "generate")
	eventually(t, "the file of lb-1 is what generate prints", func() error {
		file, err := os.ReadFile(c.Nodes[0].ConfigFile)
		if err == nil && string(file) != generated {
			err = fmt.Errorf("generate:\n%s\nfile:\n%s", generated, file)
		}
		return err
	})
	if now := c.reloads(); !maps.Equal(now, reloads) {
		t.Errorf("reloads were %v and are %v", reloads, now)
	}
	c.ok(0, "reload", "--all")
	for name, n := range c.reloads() {
		if n != reloads[name]+1 {
			t.Errorf("%s has made %d reloads, and %d before `reload --all`", name, n, reloads[name])
		}
	}
	c.follows(5)

	cores := cmp.Or(os.Getenv("GOMAXPROCS"), fmt.Sprint(max(1, runtime.GOMAXPROCS(0)/2)))
	if !strings.Contains(c.metrics(c.Nodes[0].Health), "\ngo_sched_gomaxprocs_threads "+cores+"\n") {
		t.Errorf("the agent does not compute on %s cores", cores)
	}

	before := c.pids()
	c.stop()
	for _, pid := range before {
		if cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil && len(cmdline) > 0 { // a zombie has none
			t.Errorf("process %d outlives dev --stop", pid)
		}
	}
}

func (c *cluster) print(t testing.TB) []string {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(c.ok(0, "print")), "\n")
	for i, line := range lines {
		if m := printed.FindStringSubmatch(line); m == nil || m[1] != fmt.Sprint(i) {
			t.Errorf("print's line %d is %q", i, line)
		}
	}
	return lines
}

// follows waits until every load balancer spreads over exactly n droplets, and
// the cloud has no more than these and the named droplets of other pools.
func (c *cluster) follows(n int, others ...string) {
	c.t.Helper()
	hasSurplus := false
	defer func() {
		if hasSurplus { // A droplet was lost, or created twice.
			rerun.Forbid(c.t, rerun.ViolatedInvariant)
		}
	}()

	eventually(c.t, fmt.Sprintf("the tier is of %d", n), func() error {
		have := len(slices.DeleteFunc(c.droplets(), func(name string) bool { return slices.Contains(others, name) }))
		hasSurplus = have > n
		for _, node := range c.Nodes {
			seen, err := answersUntil(node, func(seen map[string]int, asked int) bool { return len(seen) >= n || asked >= 10*n })
			if err != nil {
				return err
			}
			if len(seen) != n {
				return fmt.Errorf("%s spreads over %v, want %d", node.Name, seen, n)
			}
		}
		if have != n {
			return fmt.Errorf("DigitalOcean has %d droplets, want %d", have, n)
		}
		return nil
	})
}

func (c *cluster) admin() *dosim.Admin { return &dosim.Admin{URL: c.DigitalOcean.URL} }

// droplets are the names at the cloud, duplicates and all.
func (c *cluster) droplets() []string {
	c.t.Helper()
	all, err := c.admin().Droplets(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	var names []string
	for _, d := range all {
		if !strings.HasPrefix(d.Name, "lb-") { // the load balancers are droplets too
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

// reloads is how often each HAProxy was reloaded.
func (c *cluster) reloads() map[string]int64 {
	c.t.Helper()
	s, err := c.status(0)
	if err != nil {
		c.t.Fatal(err)
	}
	reloads := map[string]int64{}
	for _, n := range s.Nodes {
		if reloads[n.Name], err = cmp.Or(n.Reloads, "0").Int64(); err != nil {
			c.t.Fatal(err)
		}
	}
	return reloads
}

// pids are those of all processes of the cluster.
func (c *cluster) pids() []int { return append([]int{c.PID}, pidsOf(c.dir)...) }

// pidsOf returns the processes that were started with a file below a folder.
func pidsOf(dir string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err == nil && strings.Contains(string(data), dir+"/") {
			var pid int
			fmt.Sscanf(filepath.Base(filepath.Dir(file)), "%d", &pid)
			pids = append(pids, pid)
		}
	}
	return pids
}

func (c *cluster) stop() {
	c.t.Helper()
	if r := c.exec(context.Background(), program(c.t, "doproxy"), "dev", "--stop", "--state-dir", c.dir); r.code != 0 {
		c.t.Fatalf("dev --stop: %+v", r)
	}
	if _, err := os.Stat(filepath.Join(c.dir, "dev.json")); !errors.Is(err, os.ErrNotExist) {
		c.t.Errorf("dev.json outlives dev --stop: %v", err)
	}
	c.PID = 0
}

// TestScalingUnderLoad scales 3 → 30 → 3 by the command line while every load
// balancer serves 500 requests a second: none fails, and nothing is reloaded.
func TestScalingUnderLoad(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.follows(3)
	reloads := c.reloads()
	l := startLoad(t, c.Nodes, 500)
	c.ok(0, "scale", "web=30")
	c.ok(1, "scale", "web=3")
	l.end()
	c.follows(3)
	if now := c.reloads(); !maps.Equal(now, reloads) {
		t.Errorf("reloads were %v and are %v", reloads, now)
	}
}

// TestSupervisorKilled: what a killed `doproxy dev` leaves behind, `--stop` ends.
func TestSupervisorKilled(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "2", "--desired", "1")
	before := c.pids()
	kill(t, c.PID, syscall.SIGKILL)
	c.stop()
	for _, pid := range before {
		if cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil && len(cmdline) > 0 {
			t.Errorf("process %d outlives dev --stop: %q", pid, cmdline)
		}
	}
}
