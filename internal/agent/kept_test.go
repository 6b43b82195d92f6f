package agent_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

// keptRig has the pool web, whose two droplets web-0 and web-1 run shop:v1.
type keptRig struct{ secretRig }

func runKept(t *testing.T, o agenttest.Options, v1 dosim.ContainerBehaviour, test func(keptRig)) {
	t.Helper()
	o.Nodes = max(1, o.Nodes)
	runWithSecrets(t, o, func(rig secretRig) {
		c := keptRig{rig}
		c.SetContainer("shop:v1", v1)
		c.apply("desired: 2")
		test(c)
	})
}

func (c keptRig) apply(keys string) {
	c.t.Helper()
	c.Doproxy("apply", "-f", writeFile(c.t, "name: web\ntemplate: {container: {image: shop:v1}}\n"+keys))
}

func (c keptRig) deploy(tag string) {
	c.t.Helper()
	c.Doproxy("deploy", "web", "shop:"+tag)
	time.Sleep(5 * time.Second)
}

// expectBilled checks the droplets that DigitalOcean has a little later. Those that are tagged as kept are in parentheses.
func (c keptRig) expectBilled(want string) {
	c.t.Helper()
	time.Sleep(15 * time.Second)
	var names []string
	for _, d := range c.ExistingDroplets() {
		if slices.Contains(d.Tags, cloud.KeptTag(c.State().Meta.UID)) {
			names = append(names, "("+d.Name+")")
		} else if !strings.HasPrefix(d.Name, "lb-") {
			names = append(names, d.Name)
		}
	}
	if got := strings.Join(names, " "); got != want {
		c.t.Fatalf("DigitalOcean has %q, want %q:\n%s", got, want, c.Doproxy("events"))
	}
}

// undo rolls back under load, and checks how soon only some droplets get requests.
func (c keptRig) undo(within time.Duration, want ...string) {
	c.t.Helper()
	clients, began := c.StartClients("web"), time.Now()
	c.Doproxy("rollout", "undo", "web", "--no-wait")
	c.Await("only the previous release serves", func() error {
		if got := c.Leader().HAProxy.Servers("web"); !slices.Equal(got, want) {
			return fmt.Errorf("%q serve", got)
		}
		return nil
	})
	if took := time.Since(began); took > within {
		c.t.Errorf("the rollback took %s:\n%s", took, c.Doproxy("events"))
	}
	c.AwaitServing("web", len(want))
	if traffic := clients.Stop(); traffic.Failed > 0 {
		c.t.Errorf("%+v", traffic)
	}
}

//test:tier full (slow)
func TestUndoRestoresKeptDroplets(t *testing.T) {
	for name, test := range map[string]struct {
		v1   dosim.ContainerBehaviour
		keys string
	}{
		"defaults":           {},
		"one at a time":      {keys: "rollout: {max_surge: 1}"},
		"the first unit":     {v1: dosim.ContainerBehaviour{FirstUnit: true}},
		"SIGTERM is ignored": {v1: dosim.ContainerBehaviour{IgnoredSignal: "SIGTERM"}},
	} {
		t.Run(name, func(t *testing.T) {
			runKept(t, agenttest.Options{Nodes: 3}, test.v1, func(c keptRig) {
				c.apply(test.keys)
				for round := range 2 {
					c.deploy("v2")
					c.expectBilled(fmt.Sprintf("(web-0) (web-1) web-%[1]d web-%[2]d", 2*round+2, 2*round+3))
					if round == 1 {
						replaceLeader(c.Cluster)
						awaitContainer(c.Cluster, "web-1", "stopped")
					}
					c.undo(5*time.Second, "web-0", "web-1")
					c.expectBilled("web-0 web-1")
				}
			})
		})
	}
}

func TestUndoRestoresDrainingDroplets(t *testing.T) {
	runKept(t, agenttest.Options{}, dosim.ContainerBehaviour{}, func(c keptRig) {
		c.apply("backend: {sticky_cookie: S}\nrollout: {keep_previous: 0s}")
		c.Doproxy("deploy", "web", "shop:v2", "--no-wait")
		time.Sleep(2 * time.Minute)
		c.expect(0, "draining", "", "print")
		c.undo(2*time.Second, "web-0", "web-1")
	})
}

func TestGuardRestoresKeptDroplets(t *testing.T) {
	runKept(t, agenttest.Options{}, dosim.ContainerBehaviour{}, func(c keptRig) {
		c.apply("rollout: {max_surge: 1}\nbackend: {health_path: /health}")
		defer c.StartClients("web").Stop()
		c.Doproxy("deploy", "web", "shop:v2", "--no-wait")
		awaitContainer(c.Cluster, "web-0", "stopped")
		if err := c.Cloud.SetBehaviour(c.Context(), dosim.Selector{UserData: "shop:v2"}, dosim.Behaviour{ErrorRate: 1}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		c.expectBilled("web-0 web-1")
		c.AwaitServing("web", 2)
	})
}

func TestUndoReplacesMissingKeptDroplet(t *testing.T) {
	runKept(t, agenttest.Options{}, dosim.ContainerBehaviour{}, func(c keptRig) {
		c.deploy("v2")
		if err := c.DeleteDroplet(int(c.State().Droplets.Get("web-0").ID)); err != nil {
			t.Fatal(err)
		}
		c.undo(2*time.Minute, "web-1", "web-4")
	})
}

func TestKeptDropletsAreHiddenAndExpire(t *testing.T) {
	runKept(t, agenttest.Options{}, dosim.ContainerBehaviour{}, func(c keptRig) {
		c.deploy("v2")
		time.Sleep(9 * time.Minute)
		c.expect(0, "keeps 2 droplets of the previous release", "", "status")
		c.expect(0, fmt.Sprint(4*int64(c.State().Droplets.Get("web-0").PriceHourly)), "", "pools get web -o json")
		c.expect(0, "web-2", "", "print")
		c.expect(0, "", "", "verify")
		c.expect(0, "", "", "scale web=2 --timeout 5s")
		if out := c.Doproxy("print") + c.Doproxy("pools"); strings.Contains(out, "web-0") || !strings.Contains(out, "leaving 0") {
			t.Errorf("a kept droplet is listed:\n%s", out)
		}
		c.expectBilled("(web-0) (web-1) web-2 web-3")
		time.Sleep(time.Minute)
		c.expectBilled("web-2 web-3")
		c.undo(40*time.Second, "web-4", "web-5") // a boot, without min_healthy_time
	})
}

//test:tier full (slow)
func TestKeptDropletsYield(t *testing.T) {
	limit := func(c keptRig, limits string) { c.Doproxy("apply", "-f", writeFile(c.t, "limits: {"+limits+"}")) }
	const grown = "(web-1) web-2 web-3 web-4"
	for name, test := range map[string]struct {
		act     func(keptRig)
		want    string
		account int
	}{
		"the next deploy": {act: func(c keptRig) { c.deploy("v3") }, want: "(web-2) (web-3) web-4 web-5"},
		"turned off":      {act: func(c keptRig) { c.apply("rollout: {keep_previous: 0s}") }, want: "web-2 web-3"},
		"their pool":      {act: func(c keptRig) { c.Doproxy("scale", "web=0"); c.Doproxy("pools", "delete", "web") }},
		"max":             {act: func(c keptRig) { c.apply("max: 4\ndesired: 3") }, want: grown},
		"a lower limit":   {act: func(c keptRig) { limit(c, "droplets: 3") }, want: "(web-1) web-2 web-3"},
		"another pool": {act: func(c keptRig) {
			limit(c, "droplets: 4")
			c.Doproxy("apply", "-f", workerFile(c.t, "desired: 1"))
		}, want: "(web-1) web-2 web-3 jobs-0"},
		"cost": {act: func(c keptRig) {
			limit(c, fmt.Sprintf("cost_hourly: %f", 4.5*c.State().Droplets.Get("web-0").PriceHourly.Dollars()))
			c.Doproxy("create", "--pool", "web")
		}, want: grown},
		"a full account": {account: 5, act: func(c keptRig) { c.Doproxy("scale", "web=4") }, want: "web-2 web-3 web-4 web-5"},
	} {
		t.Run(name, func(t *testing.T) {
			runKept(t, agenttest.Options{Cloud: dosim.Options{DropletLimit: test.account}}, dosim.ContainerBehaviour{}, func(c keptRig) {
				c.deploy("v2")
				began := time.Now()
				test.act(c)
				if events := c.Doproxy("events"); time.Since(began) > 90*time.Second || strings.Contains(events, "limit.") || strings.Contains(events, "pool.refused") {
					t.Errorf("kept droplets blocked a command, which took %s:\n%s", time.Since(began), events)
				}
				c.expectBilled(test.want)
			})
		})
	}
}

//test:tier full (slow)
func TestContainersStopBeforeDeletion(t *testing.T) {
	for name, test := range map[string]struct {
		v1    dosim.ContainerBehaviour
		takes time.Duration
	}{
		"a shutdown hook":           {dosim.ContainerBehaviour{StopTime: dosim.Duration(15 * time.Second)}, 15 * time.Second},
		"SIGTERM is ignored":        {dosim.ContainerBehaviour{StopTime: dosim.Duration(time.Hour)}, 30 * time.Second},
		"the first unit can't kill": {dosim.ContainerBehaviour{StopTime: dosim.Duration(time.Hour), FirstUnit: true}, 30 * time.Second},
		"no unit":                   {dosim.ContainerBehaviour{NoUnit: true}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			runKept(t, agenttest.Options{}, test.v1, func(c keptRig) {
				clients, began := c.StartClients("web"), time.Now()
				c.Doproxy("scale", "web=1")
				if took, traffic := time.Since(began), clients.Stop(); took < test.takes || took > test.takes+10*time.Second || traffic.Failed > 0 {
					t.Errorf("the scale-in took %s: %+v", took, traffic)
				}
				c.deploy("v2")
				time.Sleep(30 * time.Second)
				if test.v1.FirstUnit || test.v1.NoUnit { // a container that cannot be stopped is not kept
					c.expectBilled("web-2")
				} else {
					awaitContainer(c.Cluster, "web-0", "stopped")
				}
			})
		})
	}
}

func TestUndoRestoresWorkers(t *testing.T) {
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		c.Doproxy("apply", "-f", workerFile(t, "desired: 1"))
		c.Doproxy("deploy", "jobs", "jobs.test/app:v2")
		awaitContainer(c.Cluster, "jobs-0", "stopped")
		c.Doproxy("rollout", "undo", "jobs")
		keptRig{c}.expectBilled("jobs-0")
		awaitContainer(c.Cluster, "jobs-0", "running")
	})
}

// Without a container, kept droplets still pass health checks.
//
//test:tier full (slow)
func TestKeptDropletsAreNotAdopted(t *testing.T) {
	for _, loss := range []string{"nothing", "records", "store", "disks"} {
		t.Run(loss, func(t *testing.T) {
			runWithSecrets(t, agenttest.Options{Nodes: 1}, func(rig secretRig) {
				c := keptRig{rig}
				for _, version := range []string{"v1", "v2"} {
					c.Doproxy("apply", "-f", writeFile(t, "name: web\ndesired: 2\nbackend: {port: 8080}\nrollout: {keep_previous: 1h}\ntemplate: {"+
						"region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64, user_data: '#!"+version+"'}"))
				}
				c.expectBilled("(web-0) (web-1) web-2 web-3")
				switch uid, node := c.State().Meta.UID, c.Nodes[0]; loss {
				case "nothing":
					c.undo(5*time.Second, "web-0", "web-1")
					return
				case "records":
					c.DeleteRecords("droplets/")
				default:
					node.Stop()
					c.Store.Restore(inventorytest.NewMemory().Snapshot())
					if loss == "disks" {
						if err := os.Remove(node.Dir() + "/inventory.json"); err != nil {
							t.Fatal(err)
						}
					}
					node.Start()
					time.Sleep(5 * time.Second)
					c.Doproxy("rebuild", "--from-cloud", "--uid", uid, "--yes")
				}
				for range 5 * 60 {
					if time.Sleep(time.Second); slices.Contains(c.Nodes[0].HAProxy.Servers("web"), "web-0") {
						t.Fatal("the previous release serves")
					}
				}
				c.expectBilled("web-2 web-3")
				c.AwaitServing("web", 2)
			})
		})
	}
}
