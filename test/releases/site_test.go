// Package releases_test deploys and rolls back in simulated time. It judges by what clients get, what runs and what is bought.
//
//test:tier full (but for a sample)
//test:schedule background
package releases_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	withCanary = "min: 2, rollout: {canary: {}}"
	// withBriefCanary ends inconclusive after three minutes, instead of thirty, if its clients leave: see startFadingClients.
	withBriefCanary = "min: 2, rollout: {canary: {duration: 30s, deadline: 3m}}"
)

var (
	works    = dosim.Behaviour{}
	failsAll = dosim.Behaviour{ErrorRate: 1} // it passes its health check
	crashes  = dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1, Log: "cannot start"}}
)

// site is a cluster with the web pool shop, and sometimes the linked worker jobs. Their images are shop:v1, shop:v2 and so on.
type site struct {
	*agenttest.Cluster
	t *testing.T
}

// run gives test a cluster of one node, on which the pools run v1.
func run(t *testing.T, pools string, test func(s site)) {
	t.Helper()
	runWith(t, agenttest.Options{Nodes: 1}, pools, test)
}

func runWith(t *testing.T, o agenttest.Options, pools string, test func(s site)) {
	t.Helper()
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		s := site{c, c.T()}
		s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{Tag: "is-jobs"}, dosim.Behaviour{Container: onApache}))
		s.Doproxy("apply", "-f", s.file("pools:\n"+pools))
		test(s)
	})
}

// shop returns the web pool with further keys, as an item of a list.
func shop(keys string) string {
	return "- {name: shop, backend: {hosts: [shop.test], health_path: /health}, template: {tags: [is-shop], " +
		"container: {image: 'shop:v1', port: 8080, secrets: {DB: original}, release_command: [migrate]}}, " + keys + "}\n"
}

// jobs returns the linked worker with further keys, as an item of a list.
func jobs(keys string) string {
	return "- {name: jobs, worker: true, template: {tags: [is-jobs], container: {from: shop, command: [work]}}, " + keys + "}\n"
}

func (s site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s site) file(content string) string {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "file")
	s.check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// script sets the behaviour of a pool's existing and future droplets of a version.
func (s site) script(pool, version string, b dosim.Behaviour) {
	s.t.Helper()
	s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{Tag: "is-" + pool, UserData: "shop:" + version}, b))
}

// try runs a command, and returns both of its outputs.
func (s site) try(command string) (output string, exit int) {
	s.t.Helper()
	stdout, stderr, exit := s.Try(append([]string{"--timeout", "15m"}, strings.Fields(command)...)...)
	s.t.Logf("$ doproxy %s (exit code %d)\n%s%s", command, exit, stdout, stderr)
	return stdout + stderr, exit
}

// expect runs a command, and checks its exit code and parts of its output.
func (s site) expect(exit int, command string, parts ...string) string {
	s.t.Helper()
	output, got := s.try(command)
	if got != exit {
		s.t.Errorf("doproxy %s: exit code %d, want %d", command, got, exit)
	}
	for _, part := range parts {
		if !strings.Contains(output, part) {
			s.t.Errorf("doproxy %s: want %q in its output", command, part)
		}
	}
	return output
}

// versions returns the version of each selected droplet, sorted.
func (s site) versions(isSelected func(dosim.DropletView) bool) (all []string) {
	for _, d := range s.ExistingDroplets() {
		if isSelected(d) {
			config, _ := unit.ParseUserData(d.UserData)
			all = append(all, strings.TrimPrefix(config.Name, "shop:"))
		}
	}
	slices.Sort(all)
	return all
}

// running returns the versions of a pool's running containers.
func (s site) running(pool string) []string {
	return s.versions(func(d dosim.DropletView) bool { return slices.Contains(d.Tags, "is-"+pool) && d.Container == "running" })
}

// servers returns the names of the droplets that get new requests.
func (s site) servers() []string { return s.Nodes[0].HAProxy.Servers("shop") }

// serving returns the versions of the droplets that get new requests.
func (s site) serving() []string {
	names := s.servers()
	return s.versions(func(d dosim.DropletView) bool { return slices.Contains(names, d.Name) })
}

func (s site) awaitVersions(want ...string) {
	s.t.Helper()
	s.Await(fmt.Sprint(want, " serve"), func() error {
		if got := s.serving(); !slices.Equal(got, want) {
			return fmt.Errorf("%v serve", got)
		}
		return nil
	})
}

func (s site) wantList(what string, got []string, want ...string) {
	s.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// wantSecret checks the value of DB on each droplet that gets new requests.
func (s site) wantSecret(want string) {
	s.t.Helper()
	for _, d := range s.ExistingDroplets() {
		if !slices.Contains(s.servers(), d.Name) {
			continue
		}
		if config, _ := unit.ParseUserData(d.UserData); config.Secrets["DB"] != want {
			s.t.Errorf("%s has the secret %q, want %q", d.Name, config.Secrets["DB"], want)
		}
	}
}

// wantGoodResponses sends requests for five seconds, none of which may fail.
func (s site) wantGoodResponses() {
	s.t.Helper()
	clients := s.StartClients("shop")
	time.Sleep(5 * time.Second)
	if got := clients.Stop(); got.Failed > 0 {
		s.t.Errorf("%d of %d requests failed, want none: %v", got.Failed, got.Failed+got.Answered, got.Err)
	}
}

// timeWith lets a period pass, and returns for how much of it a version was in a list.
func timeWith(version string, period time.Duration, list func() []string) (total time.Duration) {
	for range period / time.Second {
		if slices.Contains(list(), version) {
			total += time.Second
		}
		time.Sleep(time.Second)
	}
	return total
}
