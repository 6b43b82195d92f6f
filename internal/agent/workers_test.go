package agent_test

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

func workerFile(t *testing.T, keys string) string {
	t.Helper()
	return writeFile(t, "name: jobs\nworker: true\ntemplate: {region: nyc3, monitoring: true, container: {image: jobs.test/app:v1}}\n"+keys)
}

func checkNoAlerts(t *testing.T, c *agenttest.Cluster) {
	t.Helper()
	out := c.Doproxy("status", "-o", "json")
	isOfWorkers := func(c inventory.Condition) bool { return c.Pool == "jobs" }
	if slices.ContainsFunc(c.Conditions(), isOfWorkers) || strings.Contains(out, `"traffic_problem": {`) {
		t.Errorf("healthy workers have a condition:\n%s", c.Doproxy("status"))
	}
}

// awaitContainer waits for the state of a droplet's container. That of a deleted droplet is empty.
func awaitContainer(c *agenttest.Cluster, droplet, want string) {
	c.Await(fmt.Sprintf("the container of %s is %q", droplet, want), func() error {
		state := ""
		for _, d := range c.ExistingDroplets() {
			if d.Name == droplet {
				state = d.Container
			}
		}
		if state != want {
			return errors.New("it is " + state)
		}
		return nil
	})
}

//test:tier full (slow)
func TestWorkersFinishTheirJobs(t *testing.T) {
	runWithSecrets(t, agenttest.Options{}, func(c secretRig) {
		const job = 2 * time.Minute
		c.Doproxy("pools", "delete", "web")
		c.Registry.Push("jobs.test/app:v1", registrysim.Image{Ports: []uint16{}})
		c.SetContainer("app:v1", dosim.ContainerBehaviour{StopTime: dosim.Duration(job), StopSignal: "SIGWINCH", IgnoredSignal: "SIGWINCH"})
		c.expect(0, "", "", "apply -f "+workerFile(t, "desired: 2\nhealing: {powered_off: replace}"))
		c.expect(0, "Nothing to restore", "", "restore --yes -f "+writeFile(t, c.Doproxy("backup", "--allow-incomplete")))
		if out, errs, _ := c.Try("route", "http://shop.test/"); strings.Contains(out+errs, "jobs") {
			t.Errorf("the only pool gets requests: %s%s", out, errs)
		}
		time.Sleep(time.Minute)
		checkNoAlerts(t, c.Cluster)

		began := c.Elapsed()
		c.Doproxy("scale", "jobs=1", "--no-wait")
		awaitContainer(c.Cluster, "jobs-1", "stopping")
		c.Doproxy("scale", "jobs=2", "--no-wait") // it must not reuse a worker that is exiting
		replaceLeader(c.Cluster)
		awaitContainer(c.Cluster, "jobs-1", "")
		if took := c.Elapsed() - began; took < job || took > job+time.Minute {
			t.Errorf("a worker that needs %v was deleted after %v", job, took)
		}
		c.expect(0, "the worker has exited", "", "events")
		c.AwaitServing("jobs", 2)

		if _, _, err := c.API.DropletActions.PowerOff(c.Context(), int(c.State().Droplets.Get("jobs-0").ID)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		c.expect(0, "the worker is unreachable", "", "events")
		c.AwaitServing("jobs", 2)

		c.expect(0, "", "", "apply -f "+workerFile(t, "desired: 1\npolicy: {drain_deadline: 30s}"))
		c.expect(0, "drain deadline of 30s exceeded", "", "events")
		c.expect(0, "", "", "scale jobs=0")
	})
}

//test:tier full (slow)
func TestWorkerCanary(t *testing.T) {
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		c.SetContainer("app:v1", dosim.ContainerBehaviour{StopTime: dosim.Duration(time.Minute)})
		c.SetContainer("app:v2", dosim.ContainerBehaviour{ExitAfter: dosim.Duration(2 * time.Minute)}) // it frees its memory
		c.Doproxy("apply", "-f", workerFile(t, "desired: 2\nrollout: {canary: {duration: 5m}}"))
		began := c.Elapsed()
		c.expect(0, "", "", "deploy jobs jobs.test/app:v2")
		if took := c.Elapsed() - began; took < 5*time.Minute {
			t.Errorf("the rollout took only %v", took)
		}
		c.Doproxy("deploy", "jobs", "jobs.test/app:v3", "--no-wait")
		awaitContainer(c.Cluster, "jobs-4", "running")
		time.Sleep(time.Minute)
		if _, err := c.Cloud.SetDroplet(c.Context(), int(c.State().Droplets.Get("jobs-4").ID), dosim.DropletChange{Unhealthy: new(true)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second) // well within healing.unhealthy_after
		if got := c.State().Pools.Get("jobs").Template.Container.Image; got != "jobs.test/app:v2" {
			t.Errorf("after its canary exited, the pool has %s", got)
		}
	})
}

//test:tier full (slow)
func TestWorkerAutoscaling(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		var depth atomic.Int64
		c.Serve("127.0.0.9:9090", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"status": "success", "data": {"resultType": "scalar", "result": [1, "%d"]}}`, depth.Load())
		}))
		const policy = "max: 3\nautoscaling: {mode: on, stabilization_window: 1m, "
		c.Doproxy("apply", "-f", workerFile(t, policy+`idle_timeout: 1m,
  metrics: [{type: prometheus, url: "http://127.0.0.9:9090", query: depth, target: 100}]}`))
		depth.Store(1000)
		c.AwaitServing("jobs", 3)
		depth.Store(0)
		c.AwaitServing("jobs", 0)
		checkNoAlerts(t, c)

		c.Doproxy("apply", "-f", workerFile(t, "min: 1\n"+policy+"metrics: [{type: cpu, target: 20}]}"))
		busy := dosim.DropletChange{Load: &dosim.Load{CPU: new(100.0)}}
		if _, err := c.Cloud.SetDroplet(c.Context(), int(c.State().PoolDroplets("jobs")[0].ID), busy); err != nil {
			t.Fatal(err)
		}
		c.AwaitServing("jobs", 3)
	})
}

func TestInvalidWorkers(t *testing.T) {
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		for keys, want := range map[string]string{
			"backend: {hosts: [a.test]}":                                  "backend.hosts: does not apply",
			"backend: {tcp_port: 5432}":                                   "backend.tcp_port: does not apply",
			"rollout: {canary: {min_requests: 5}}":                        "min_requests: 5 does not apply",
			"autoscaling: {requests_per_second: 5}":                       "use autoscaling.metrics",
			"autoscaling: {concurrency: 5}":                               "use autoscaling.metrics",
			"autoscaling: {mode: on, metrics: [{type: cpu, target: 80}]}": "up from zero",
		} {
			c.expect(2, want, "", "apply -f "+workerFile(t, keys))
		}
		c.Doproxy("apply", "-f", workerFile(t, "min: 0"))
		const template = "template: {region: nyc3, container: {image: jobs.test/app:v1}}\n"
		c.expect(2, "cannot be changed", "", "apply -f "+writeFile(t, template+"name: jobs"))
		c.expect(2, "is a worker pool", "", "apply -f "+writeFile(t, template+"name: shop\nbackend: {hosts: [a.test], split: [{pool: jobs}]}"))
	})
}

//test:tier full (slow)
func TestAppLogs(t *testing.T) {
	runWithSecrets(t, agenttest.Options{}, func(c secretRig) {
		c.SetContainer("app:v1", dosim.ContainerBehaviour{Log: "\x1b[1;32mstarted\x1b[0m \x1b[2J", LogEvery: dosim.Duration(time.Second)})
		c.Doproxy("apply", "-f", workerFile(t, "desired: 2"))
		as := func(role, pool string) string {
			file := filepath.Join(t.TempDir(), "token")
			c.Doproxy("token", "create", "--name", role+pool, "--role", role, "--pool", pool, "--output-file", file)
			return " --token-file " + file
		}
		if out := c.expect(0, "jobs-1 line", "", "logs --app -n 2"+as("operator", "jobs")); strings.Count(out, "\n") != 4 {
			t.Errorf("want two lines of each droplet:\n%s", out)
		}
		if out := c.expect(0, "jobs-0 started", "", "logs --app --droplet jobs-0"); strings.Contains(out, "jobs-1") || strings.Contains(out, "\x1b") {
			t.Errorf("want the plain text of one droplet: %q", out)
		}
		c.expect(0, `"droplet":"jobs-0"`, "", "logs jobs --app -o json")
		c.expect(0, "jobs-0 started", "", "logs jobs")
		c.expect(0, "jobs-0 started", "", "logs jobs --since 1h")
		if out := c.Doproxy("logs", "jobs", "--app", "--since", "1ms"); strings.Contains(out, "started") {
			t.Errorf("--since shows older lines:\n%s", out)
		}
		other := as("operator", "web")
		c.expect(8, "", "", "logs --app --pool jobs"+as("viewer", "jobs"))
		c.expect(8, "", "", "logs --app --pool jobs"+other)
		c.expect(2, "does not exist", "", "logs --app --droplet jobs-0"+other)
		c.expect(2, "no template.container", "", "logs --app --pool web")
		c.expect(2, "jobs", "", "logs --app")
		c.expect(2, "filter requests", "", "logs --app --status 5xx")

		followed := make(chan string)
		go func() {
			out, _, _ := c.Try("logs", "--app", "--pool", "jobs", "-f", "--timeout", "3m")
			followed <- out
		}()
		c.Doproxy("scale", "jobs=3")
		c.Nodes[0].Crash()
		counts := map[string]int{}
		for line := range strings.Lines(<-followed) {
			if words := strings.Fields(line); words[2] == "line" {
				if counts[words[1]]++; words[3] != fmt.Sprint(counts[words[1]]) {
					t.Fatalf("a line is missing or repeated before %q", line)
				}
			}
		}
		if counts["jobs-0"] < 170 || counts["jobs-2"] < 100 {
			t.Errorf("lines by droplet: %v", counts)
		}
	})
}
