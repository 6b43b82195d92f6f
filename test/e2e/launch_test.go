package e2e

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// simulatorAddress is all that a file needs to work with the simulator instead of DigitalOcean. TestMain reads it from the manual.
var simulatorAddress string

// launchToken has exactly the scopes that the documentation lists for `doproxy launch`.
const launchToken = "launch-token"

var (
	launchScopes = regexp.MustCompile("(?s)A token for `doproxy launch`.*?```text\n(.*?)```")
	httpsBlock   = regexp.MustCompile("(?s)\n## Automatic HTTPS\n.*?```yaml\n(.*?)```")
)

// laptop is a machine that is none of the cluster's, with the program and a DigitalOcean token.
type laptop struct {
	t     *testing.T
	hub   *machinetest.Hub
	cloud *machinetest.Cloud
	home  string
	env   []string // added to that of commands
	stdin io.Reader

	binary string // the default is the built doproxy
}

func newLaptop(t *testing.T) *laptop {
	t.Helper()
	return newLaptopWith(t, func(*dosim.Options) {})
}

// newLaptopWith is newLaptop with changed options for the simulator.
func newLaptopWith(t *testing.T, change func(*dosim.Options)) *laptop {
	t.Helper()
	if testing.Short() {
		t.Skip("boots whole machines")
	}
	hub := startHub(t)
	o := dosim.Options{
		DropletPort: 80, BootDelay: time.Second, ListLag: time.Second, GetLag: 2 * time.Second, FirewallDelay: 4 * time.Second,
		RateLimitMinute: 250, RateLimitHour: 5000, WithdrawnImages: []string{"debian-12-x64"},
		LimitedTokens: map[string][]string{launchToken: strings.Fields(documented(t, "docs/configuration.md", launchScopes))},
	}
	change(&o)
	return &laptop{t: t, hub: hub, home: t.TempDir(), cloud: hub.StartCloud(o)}
}

// write writes a file of the user's, and returns its path.
func (l *laptop) write(name, text string) string {
	l.t.Helper()
	path := filepath.Join(l.home, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		l.t.Fatal(err)
	}
	return path
}

func (l *laptop) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := l.hub.Command(ctx, cmp.Or(l.binary, program(l.t, "doproxy")), args...)
	cmd.Env = append(os.Environ(), "HOME="+l.home, "DIGITALOCEAN_ACCESS_TOKEN="+launchToken)
	cmd.Env = append(cmd.Env, l.env...)
	cmd.Stdin = l.stdin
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
		rerun.Forbid(l.t, rerun.ViolatedInvariant)
		l.t.Errorf("droplets %v, want %v", have["droplets"], want)
	}
	if len(have["addresses"]) != 1 || len(have["firewalls"]) != 2 || len(have["keys"]) != 1 {
		l.t.Fatalf("the account has %v", have)
	}
	if out := l.hub.Run("curl", "-sS", "-f", "--max-time", "10", "http://"+have["addresses"][0]+"/"); !strings.Contains(out, "web-") {
		l.t.Errorf("the reserved IP answers %s", out)
	}
}

// balancers returns the droplets of the load balancers.
func (l *laptop) balancers() []godo.Droplet {
	l.t.Helper()
	all, _, err := l.cloud.API.Droplets.ListByTag(l.t.Context(), "doproxy-lb:doproxy", nil)
	if err != nil {
		l.t.Fatal(err)
	}
	return all
}

// destroy deletes droplets, and waits until they are gone.
func (l *laptop) destroy(ids ...int) {
	l.t.Helper()
	for _, id := range ids {
		if _, err := l.cloud.API.Droplets.Delete(l.t.Context(), id); err != nil {
			l.t.Fatal(err)
		}
	}
	eventually(l.t, "the droplets are gone", func() error {
		all, err := l.cloud.Admin.Droplets(l.t.Context())
		if slices.ContainsFunc(all, func(d dosim.DropletView) bool { return slices.Contains(ids, d.ID) }) {
			return errors.New("one still exists")
		}
		return err
	})
}

// holder returns the id of the droplet that holds a reserved IP.
func (l *laptop) holder(address string) int {
	l.t.Helper()
	droplet := l.cloud.Holder(address)
	if droplet == 0 {
		l.t.Fatalf("%s has no holder", address)
	}
	return droplet
}

// interrupt kills a command once its output has some words.
func (l *laptop) interrupt(words string, args ...string) {
	l.t.Helper()
	if _, isSent, err := l.until(words, syscall.SIGKILL, args...); !isSent || err == nil {
		l.t.Fatalf("sent the signal: %v; the command ended with %v", isSent, err)
	}
}

// addHTTPS adds the guide's lines to a file, with the site's name and the test's CA, and applies it.
func (l *laptop) addHTTPS(file string, ca *hubCA) {
	l.t.Helper()
	var all struct {
		DigitalOcean any                       `yaml:"digitalocean"`
		Pools        []map[string]any          `yaml:"pools"`
		Ingress      map[string]map[string]any `yaml:"ingress"`
	}
	for _, text := range []string{documented(l.t, "docs/https.md", httpsBlock), file} {
		if err := yaml.Unmarshal([]byte(text), &all); err != nil {
			l.t.Fatal(err)
		}
	}
	all.Ingress["https"]["names"] = []string{site} // the pool has no hosts, so that it also serves the bare address
	all.Ingress["https"]["directory"], all.Ingress["https"]["directory_ca"] = ca.directory, ca.serverPEM
	text, err := yaml.Marshal(all)
	if err != nil {
		l.t.Fatal(err)
	}
	l.must("apply", "-f", l.write("web.yml", string(text)))
}

// awaitHTTPS waits until the pool responds at an address, with a certificate for the site that the CA has issued.
func (l *laptop) awaitHTTPS(address, roots string) {
	l.t.Helper()
	eventually(l.t, "HTTPS at "+address, func() error {
		out, err := l.hub.Command(l.t.Context(), "curl", "-sSf", "--max-time", "3", "--cacert", roots,
			"--resolve", site+":443:"+address, "https://"+site+"/").CombinedOutput()
		if err != nil || !strings.Contains(string(out), "web-") {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// TestLaunch follows the README's first steps with a token of exactly the documented scopes, although the first tries are killed and apt
// is locked. The site gets HTTPS, and keeps it at its address through the loss of the address's holder, and then of two load balancers. A
// second cluster comes and goes beside it. In the end everything is removed.
//
//test:schedule alone (its machines would starve the clusters of other tests)
func TestLaunch(t *testing.T) {
	t.Parallel()
	l := newLaptop(t)
	l.installWithBundle()
	before := l.account()
	file := simulatorAddress + documented(t, "docs/pools.md", userDataBlock)
	project := l.createProject()
	args := []string{"launch", "--yes", "--project", "shop", l.write("web.yml", file)}
	l.interrupt(": booting", args...)
	droplets, err := l.cloud.Admin.Droplets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the droplet is found", func() error { _, _, err := l.cloud.API.Droplets.Get(t.Context(), droplets[0].ID); return err })
	_, first := l.cloud.Await(droplets[0].ID)
	holdAptLock(first)
	l.interrupt("lb-2: starting the agent", args...)
	out := l.must(args...)
	l.checkServing()
	nodes := upgrading{laptop: l, cluster: &packaged{T: t}}
	nodes.findMachines()
	nodes.checkRunning(program(t, "doproxy"))
	address := l.account()["addresses"][0]
	if !strings.Contains(out, "http://"+address+"/") {
		t.Error("it does not end with the address")
	}
	if out := l.must("status"); strings.Count(out, "\nnode: ") != 3 {
		t.Errorf("the context's status:\n%s", out)
	}

	l.checkFirewalls(address)

	ca := startHubCA(t, l.hub, address, 90*24*time.Hour)
	for _, d := range l.balancers() {
		ca.resolveFor(l.cloud.Machine(d.ID))
	}
	l.addHTTPS(file, ca)
	l.awaitHTTPS(address, ca.roots)
	holder := l.holder(address)
	if _, _, err := l.cloud.API.DropletActions.PowerOff(t.Context(), holder); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the holder is off", func() error {
		d, err := l.cloud.Admin.Droplet(t.Context(), holder)
		if d.Status != "off" {
			return fmt.Errorf("it is %s (%w)", d.Status, err)
		}
		return nil
	})
	l.awaitHTTPS(address, ca.roots)

	l.destroy(holder)
	l.replace(address, ca)
	holder = l.holder(address)
	others := slices.DeleteFunc(l.balancers(), func(d godo.Droplet) bool { return d.ID == holder })
	l.destroy(holder, others[0].ID)
	if out := l.replace(address, ca); !strings.Contains(out, "the store continues from "+others[1].Name) {
		t.Error("it does not recover the store")
	}

	l.awaitProject(project)
	l.launchBeside(file)
	l.awaitHTTPS(address, ca.roots)
	l.must("launch", "--undo", "--yes")
	if after := l.account(); !reflect.DeepEqual(after, before) {
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Errorf("after an undo the account has %v, before a launch it had %v", after, before)
	}
}

// replace has launch replace the lost load balancers, and returns what it writes.
func (l *laptop) replace(address string, ca *hubCA) string {
	l.t.Helper()
	out := l.must("launch", "--yes")
	l.awaitHTTPS(address, ca.roots)
	if members := l.must("cluster", "members"); strings.Count(members, "member: doproxy-lb-") != 3 {
		l.t.Errorf("the store's members:\n%s", members)
	}
	return out
}

// launchBeside launches a second cluster of a file, and removes it from a machine that does not have its folder.
func (l *laptop) launchBeside(file string) {
	l.t.Helper()
	before, path := l.account(), l.write("staging.yml", file)
	l.must("launch", "--name", "staging", "--nodes", "1", "--yes", path)
	if have := l.account(); len(have["droplets"]) != len(before["droplets"])+3 || len(have["addresses"]) != 2 {
		l.t.Errorf("with a second cluster the account has %v", have)
	}
	other := &laptop{t: l.t, hub: l.hub, cloud: l.cloud, home: l.t.TempDir()}
	other.must("launch", "--name", "staging", "--undo", "--delete-pools", "--yes", path)
	if after := l.account(); !reflect.DeepEqual(after, before) {
		l.t.Errorf("without the second cluster the account has %v, and had %v", after, before)
	}
}
