package scorecard

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	oldImage = "shop:v1"
	newImage = "shop:v2"
)

// site is the simulated cluster of one run. The pool shop has the old release, and the pool next gets its traffic in a shift or route move.
type site struct {
	*agenttest.Cluster
	run     Run
	servers *Servers
	clients *Clients
	log     io.Writer

	oldBackend inventory.Backend // of shop, before the change
}

// backend returns the stored backend of the pool shop.
func (s *site) backend() inventory.Backend { return s.State().Pools.Get("shop").Backend }

func (s *site) check(err error) {
	s.T().Helper()
	if err != nil {
		s.T().Fatal(err)
	}
}

// doproxy runs a command, and returns its exit code.
func (s *site) doproxy(args ...string) int {
	const usage = 2
	stdout, stderr, exit := s.Try(slices.Concat([]string{"--timeout", "20m"}, args)...)
	fmt.Fprintf(s.log, "$ doproxy %s (exit code %d at %s)\n%s%s", strings.Join(args, " "), exit, s.Elapsed(), stdout, stderr)
	if exit == usage {
		s.T().Fatalf("doproxy %s: %s", strings.Join(args, " "), stderr)
	}
	return exit
}

// applying returns the command that applies a file.
func (s *site) applying(content string) []string {
	path := filepath.Join(s.Nodes[0].Dir(), "applied.yml")
	s.check(os.WriteFile(path, []byte(content), 0o600))
	return []string{"apply", "--yes", "-f", path}
}

// keys joins keys in YAML's flow style, and omits the empty ones.
func keys(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(key string) bool { return key == "" }), ", ")
}

// PoolFile returns a pool file with the run's web pool on the old release. The images are in registry, which ends with a slash.
func (r Run) PoolFile(registry string) string {
	return "pools:\n" + r.pool("shop", registry+oldImage, "hosts: ["+Host+"]")
}

// pool returns a web pool as an item of a pool file.
func (r Run) pool(name, image, routes string) string {
	rollout := r.Rollout
	if r.Kind == Canary {
		rollout = keys(rollout, r.canary())
	}
	container := keys("image: '"+image+"'", r.Container)
	if !strings.Contains(container, "port:") {
		container += ", port: 8080"
	}
	return fmt.Sprintf("- {name: %s, %s, backend: {%s}, rollout: {%s}, template: {container: {%s}}}\n", name,
		cmp.Or(r.Pool, fmt.Sprint("min: ", r.droplets())), keys(routes, "health_path: "+r.healthPath(), r.Backend), rollout, container)
}

// canary returns the pool's canary. Its deadline is shorter than the default of 30 minutes, to save CPU time. Up to 1 request/s, a canary
// does not get enough requests from visitors to pass in either time.
func (r Run) canary() string {
	if r.Rate <= 1 {
		return "canary: {deadline: 3m}"
	}
	return "canary: {deadline: 10m}"
}

// poolsBefore returns the pools that run before the change.
func (r Run) poolsBefore() string {
	const hosts = "hosts: [" + Host + "]"
	switch r.Kind {
	case FirstRelease:
		return ""
	case Shift:
		return r.pool("shop", oldImage, hosts+", split: [{pool: next, weight: 0}]") + r.pool("next", newImage, "target_only: true")
	case Worker:
		keys := "image: '" + oldImage + "', command: [work], " + r.Container
		return "- {name: shop, worker: true, min: 1, template: {container: {" + keys + "}}}\n"
	}
	return r.pool("shop", oldImage, hosts) + r.OtherPools
}

// command returns the command that makes the change.
func (s *site) command() []string {
	const hosts = "hosts: [" + Host + "]"
	r := s.run
	switch r.Kind {
	case Shift:
		return []string{"traffic", "shop", "next=100"}
	case Backend, StagedBackend:
		changed := *r.Situation
		changed.Backend = cmp.Or(r.NewBackend, keys(r.Backend, "timeout: 20s"))
		r.Situation = &changed
		return s.applying("pools:\n" + r.pool("shop", oldImage, hosts))
	case RouteMove:
		if r.MovedPath != "" {
			return s.applying("pools:\n" + r.pool("next", newImage, hosts+", paths: ["+r.MovedPath+"]"))
		}
		return s.applying("pools:\n" + r.pool("shop", oldImage, "hosts: [old.test]") + r.pool("next", newImage, hosts))
	case FirstRelease:
		return append(s.applying("pools:\n"+r.pool("shop", newImage, hosts)), "--require-verified")
	}
	return []string{"deploy", "shop", newImage}
}

// change makes the change, and returns the exit code.
func (s *site) change() int {
	if !slices.Contains(starts, s.run.Kind) {
		s.servers.setOnset()
	}
	switch {
	case s.run.Kind == NoChange:
		return 0
	case s.run.script != nil:
		return s.run.script(s)
	}
	return s.doproxy(slices.Concat(s.command(), s.run.Flags)...)
}

// scriptDroplets sets the behaviour of both releases' droplets.
func (s *site) scriptDroplets() {
	newApp := s.run.app(true)
	s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{UserData: oldImage}, s.run.app(false).Droplet))
	s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{UserData: newImage}, newApp.Droplet))
	if newApp.RecoversAfter == 0 {
		return
	}

	hasCrashed := func() bool {
		return slices.ContainsFunc(s.ExistingDroplets(), func(d dosim.DropletView) bool { return d.Container == "crashed" })
	}
	s.when(hasCrashed, func() {
		if sleep(s.clients.ctx, newApp.RecoversAfter) {
			_ = s.Cloud.SetBehaviour(s.Context(), dosim.Selector{UserData: newImage}, dosim.Behaviour{}) // the behaviour is valid
		}
	})
}

// when calls then in the background once a condition holds, unless the clients stop first.
func (s *site) when(isMet func() bool, then func()) {
	s.clients.running.Go(func() {
		for sleep(s.clients.ctx, time.Second/4) {
			if isMet() {
				then()
				return
			}
		}
	})
}

// sides reports whether the old and the new side of the change are in service.
func (s *site) sides() (hasOld, hasNew bool) {
	if slices.Contains(backends, s.run.Kind) {
		hasOld = reflect.DeepEqual(s.backend(), s.oldBackend)
		return hasOld, !hasOld
	}

	var names []string
	for _, pool := range s.Nodes[0].Frontend().Pools(Host, cmp.Or(s.run.MovedPath, "/")) {
		names = append(names, s.Nodes[0].HAProxy.Servers(pool)...)
	}
	for _, d := range s.ExistingDroplets() {
		isWorking := s.run.Kind == Worker && d.Container == "running"
		if isWorking || slices.Contains(names, d.Name) {
			hasOld = hasOld || !isNew(d)
			hasNew = hasNew || isNew(d)
		}
	}
	return hasOld, hasNew
}
