package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// launchFile has a pool of the simulator's light droplets.
const launchFile = `digitalocean:
  url: ` + machine.CloudURL + `
  metadata_url: ` + machine.MetadataURL + `
  allow_addresses: [198.18.0.0/15]
pools:
  - name: web
    desired: 2
    backend: {port: 8080, health_path: /health}
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}
`

// laptop is a machine that is none of the cluster's, with the program and a DigitalOcean token.
type laptop struct {
	t     *testing.T
	hub   *machinetest.Hub
	cloud *machinetest.Cloud
	home  string
}

func newLaptop(t *testing.T) *laptop {
	t.Helper()
	if testing.Short() {
		t.Skip("boots whole machines")
	}
	hub := machinetest.Start(t)
	l := &laptop{t: t, hub: hub, cloud: hub.StartCloud(dosim.Options{BootDelay: time.Second}), home: t.TempDir()}
	if err := os.WriteFile(filepath.Join(l.home, "doproxy.yml"), []byte(launchFile), 0o600); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *laptop) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := l.hub.Command(ctx, program(l.t, "doproxy"), args...)
	cmd.Env = append(os.Environ(), "HOME="+l.home, "DIGITALOCEAN_ACCESS_TOKEN="+dosim.DefaultToken)
	return cmd
}

// must runs a command, which has to succeed, and returns what it writes. The log says when each line came.
func (l *laptop) must(args ...string) string {
	l.t.Helper()
	out, _, err := l.until("", 0, args...)
	if err != nil {
		l.t.Fatalf("doproxy %s: %v", strings.Join(args, " "), err)
	}
	return out
}

// until sends a command a signal once a line of its output contains some words, and says whether one did.
func (l *laptop) until(words string, signal syscall.Signal, args ...string) (text string, isSent bool, err error) {
	l.t.Helper()
	cmd := l.command(l.t.Context(), args...)
	out, in := io.Pipe()
	cmd.Stdout, cmd.Stderr = in, in
	begin := time.Now()
	if err := cmd.Start(); err != nil {
		l.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait(); in.Close() }()
	var all strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); {
		l.t.Logf("%5.1fs %s", time.Since(begin).Seconds(), lines.Text())
		all.WriteString(lines.Text() + "\n")
		if words != "" && strings.Contains(lines.Text(), words) {
			words, isSent = "", true
			l.signal(cmd.Process.Pid, signal)
		}
	}
	return all.String(), isSent, <-ended
}

// signal sends a signal to a program in the hub: to the child of the one that brought it there, which is its own.
func (l *laptop) signal(pid int, signal syscall.Signal) {
	l.t.Helper()
	child, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	if err != nil {
		l.t.Fatal(err)
	}
	if pid, err = strconv.Atoi(strings.TrimSpace(string(child))); err == nil {
		err = syscall.Kill(pid, signal)
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

// account is what DigitalOcean has.
func (l *laptop) account() map[string][]string {
	l.t.Helper()
	all, ctx, page := map[string][]string{}, l.t.Context(), &godo.ListOptions{PerPage: 200}
	droplets, _, err := l.cloud.API.Droplets.List(ctx, page)
	check := func() {
		l.t.Helper()
		if err != nil {
			l.t.Fatal(err)
		}
	}
	check()
	for _, d := range droplets {
		all["droplets"] = append(all["droplets"], d.Name)
	}
	firewalls, _, err := l.cloud.API.Firewalls.List(ctx, page)
	check()
	for _, f := range firewalls {
		all["firewalls"] = append(all["firewalls"], f.Name)
	}
	addresses, _, err := l.cloud.API.ReservedIPs.List(ctx, page)
	check()
	for _, a := range addresses {
		all["addresses"] = append(all["addresses"], a.IP)
	}
	keys, _, err := l.cloud.API.Keys.List(ctx, page)
	check()
	for _, k := range keys {
		all["keys"] = append(all["keys"], k.Name)
	}
	tags, _, err := l.cloud.API.Tags.List(ctx, page)
	check()
	for _, tag := range tags {
		all["tags"] = append(all["tags"], tag.Name)
	}
	for _, names := range all {
		slices.Sort(names)
	}
	return all
}

// checkServing fails unless the reserved IP leads to the pool, and the account has nothing twice.
func (l *laptop) checkServing() {
	l.t.Helper()
	have := l.account()
	if want := []string{"doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-3", "web-0", "web-1"}; !slices.Equal(have["droplets"], want) {
		l.t.Errorf("droplets %v, want %v", have["droplets"], want)
	}
	if len(have["addresses"]) != 1 || len(have["firewalls"]) != 1 || len(have["keys"]) != 1 {
		l.t.Fatalf("the account has %v", have)
	}
	if out := l.hub.Run("curl", "-sS", "-f", "--max-time", "10", "http://"+have["addresses"][0]+"/"); !strings.Contains(out, "web-") {
		l.t.Errorf("the reserved IP answers %s", out)
	}
}

// TestLaunch types one command and has a site behind a reserved IP, though the first try is killed. It replaces a load balancer that is
// lost, and removes everything.
func TestLaunch(t *testing.T) {
	t.Parallel()
	l := newLaptop(t)
	before := l.account()
	file := filepath.Join(l.home, "doproxy.yml")
	args := []string{"launch", "--region", "nyc3", "--yes", file}
	if _, isSent, err := l.until("lb-2: starting the agent", syscall.SIGKILL, args...); !isSent || err == nil {
		t.Fatalf("sent the signal: %v; the launch ended with %v", isSent, err)
	}
	if out := l.must(args...); !strings.Contains(out, "http://"+l.account()["addresses"][0]+"/") {
		t.Error("it does not end with the address")
	}
	l.checkServing()
	if out := l.must("status"); strings.Count(out, "\nnode: ") != 3 {
		t.Errorf("the context's status:\n%s", out)
	}

	droplets, _, err := l.cloud.API.Droplets.ListByName(t.Context(), "doproxy-lb-1", nil)
	if err != nil || len(droplets) != 1 {
		t.Fatal(droplets, err)
	}
	if _, err := l.cloud.API.Droplets.Delete(t.Context(), droplets[0].ID); err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, _, err = l.cloud.API.Droplets.Get(t.Context(), droplets[0].ID)
	}
	l.must("launch", "--yes")
	l.checkServing()
	if out := l.must("cluster", "members"); strings.Count(out, "member: doproxy-lb-") != 3 {
		t.Errorf("the store's members:\n%s", out)
	}

	l.must("launch", "--undo", "--yes")
	if after := l.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo the account has %v, before a launch it had %v", after, before)
	}
}
