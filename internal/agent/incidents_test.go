package agent_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

const pagerFile = `
limits: {droplets: 0, creates_hourly: 0}
notifications:
  heartbeat_url: http://10.9.9.9:80/ping-key
  webhooks:
    - {name: pager, url: "http://10.9.9.9:80/pager", incidents: critical, secret: SECRET}
    - {name: tickets, url: "http://10.9.9.9:80/tickets", incidents: warning, types: [rollout, traffic, https, pool.maintenance], secret: SECRET}
    - {name: nodes, url: "http://10.9.9.9:80/nodes", incidents: warning, types: [node], secret: SECRET}
    - {name: action, url: "http://10.9.9.9:80/action", needs_action: true, secret: SECRET}
    - {name: events, url: "http://10.9.9.9:80/events", secret: SECRET}
`

// onCall is a cluster with three droplets, and the receiver of its notifications.
type onCall struct {
	*agenttest.Cluster
	t *testing.T

	mu       sync.Mutex
	received map[string][]string // by path: type and incident key
	broken   string              // a path that responds with 503
}

func runOnCall(t *testing.T, options agenttest.Options, test func(*onCall)) {
	agenttest.Run(t, options, func(cluster *agenttest.Cluster) {
		c := &onCall{Cluster: cluster, t: t, received: map[string][]string{}}
		c.Serve("10.9.9.9:80", c)
		file := pagerFile
		if options.ReservedIP {
			file += fmt.Sprintf("ingress: {reserved_ips: [%s]}\n", c.ReservedIP)
		}
		c.Doproxy("apply", "-f", c.file(file))
		c.Doproxy("scale", "web=3")
		test(c)
		if got := strings.Join(c.take("events"), " "); got == "" || strings.Contains(got, "incident") {
			t.Errorf("a webhook for events got %q", got)
		}
	})
}

func (c *onCall) file(text string) string {
	path := filepath.Join(c.t.TempDir(), "file.yml")
	c.must(os.WriteFile(path, []byte(strings.ReplaceAll(text, "SECRET", "whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=")), 0o600))
	return path
}

func (c *onCall) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *onCall) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Data inventory.Event }
	_ = json.NewDecoder(r.Body).Decode(&body) // a heartbeat has none
	c.mu.Lock()
	defer c.mu.Unlock()
	if path := r.URL.Path[1:]; path == c.broken {
		w.WriteHeader(http.StatusServiceUnavailable)
	} else {
		c.received[path] = append(c.received[path], string(body.Data.Type)+" "+body.Data.Parameters["key"])
	}
}

func (c *onCall) setBroken(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.broken = path
}

func (c *onCall) take(path string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer delete(c.received, path)
	return c.received[path]
}

// expectPages checks what the pager has got since the last call, after a time that exceeds all delays.
func (c *onCall) expectPages(want ...string) {
	c.t.Helper()
	time.Sleep(90 * time.Second)
	if got := c.take("pager"); !slices.Equal(got, want) {
		c.t.Errorf("pages: got %q, want %q", got, want)
	}
}

func (c *onCall) expectVerdict(state, problem string) {
	c.t.Helper()
	time.Sleep(15 * time.Second)
	piped, _, _ := c.Try("status")
	object, _, _ := c.Try("status", "-o", "json")
	if !strings.Contains(piped, "health: "+state+"\n") || !strings.Contains(object, `"state": "`+state) ||
		problem != "" && !strings.Contains(piped, "problem: "+state+" "+problem) {
		c.t.Errorf("want %s %s:\n%s", state, problem, piped)
	}
}

func (c *onCall) expectAction(want string) {
	c.t.Helper()
	got := c.take("action")
	if i := slices.Index(got, want); i < 0 || slices.Contains(got[i+1:], want) {
		c.t.Errorf("needs_action: got %q, want %q once", got, want)
	}
}

func (c *onCall) behave(b dosim.Behaviour, droplets ...string) {
	for _, name := range droplets {
		_, err := c.Cloud.SetDroplet(c.Context(), int(c.State().Droplets.Get(name).ID), dosim.DropletChange{ErrorRate: &b.ErrorRate, Slow: &b.Slow})
		c.must(err)
	}
}

func (c *onCall) crashLeader() {
	n := c.Leader()
	n.Crash()
	time.Sleep(10 * time.Second)
	n.Start()
}

//test:tier full (slow)
func TestIncidentOfFailingApp(t *testing.T) {
	runOnCall(t, agenttest.Options{}, func(c *onCall) {
		defer c.StartClients("web").Stop()
		c.behave(dosim.Behaviour{ErrorRate: 1}, c.Droplets("web")...)
		c.expectVerdict("critical", "pool.errors web")
		c.expectPages("incident.started outage/pool/web")
		c.crashLeader()
		c.expectPages()
		c.behave(dosim.Behaviour{}, c.Droplets("web")...)
		time.Sleep(25 * time.Second) // it flaps, and then fails in another way
		cut := func(isCut bool) {
			for _, n := range c.Nodes {
				n.HAProxy.CutAll(isCut)
			}
		}
		cut(true)
		c.expectVerdict("critical", "pool.down web")
		c.expectPages()
		cut(false)
		c.crashLeader()
		c.expectPages("incident.resolved outage/pool/web")
		c.expectAction("pool.errors outage/pool/web")
		c.expectVerdict("healthy", "")
	})
}

//test:tier full (slow)
func TestIncidentOfDeadLoadBalancer(t *testing.T) {
	runOnCall(t, agenttest.Options{ReservedIP: true}, func(c *onCall) {
		defer c.StartClients("web").Stop()
		for _, choose := range []func() *agenttest.Node{c.Leader, c.Holder} {
			n := choose()
			n.PowerOff()
			c.expectVerdict("critical", "node.silent "+n.Name)
			c.expectPages("incident.started outage/node/" + n.Name)
			c.crashLeader()
			n.Start() // without its HAProxy
			c.expectPages()
			n.HAProxy.SetRunning(true)
			c.expectPages("incident.resolved outage/node/" + n.Name)
			c.expectAction("node.silent outage/node/" + n.Name)
		}
	})
}

//test:tier full (slow)
func TestFinishedRestartExcusesNoOutage(t *testing.T) {
	runOnCall(t, agenttest.Options{Supervisor: "systemd"}, func(c *onCall) {
		n := c.Nodes[2]
		c.Doproxy("node", "restart", "--yes", n.Name)
		time.Sleep(5 * time.Second)
		n.PowerOff()
		c.expectPages("incident.started outage/node/" + n.Name)
	})
}

func TestLaterDrainIsNoRestart(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Supervisor: "systemd", ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("node", "restart", "--yes", "lb-3")
		time.Sleep(time.Minute)
		c.Doproxy("node", "drain", "lb-3")
		if _, errs, exit := c.Try("node", "restart", "--yes", "lb-2"); exit != 0 {
			t.Errorf("exit code %d: %s", exit, errs)
		}
	})
}

func TestWebhookListShowsFailingDelivery(t *testing.T) {
	runOnCall(t, agenttest.Options{}, func(c *onCall) {
		c.setBroken("events")
		c.Doproxy("scale", "web=2")
		time.Sleep(time.Minute)
		out := c.Doproxy("webhook", "list")
		if t.Log(out); !matchesPage(out, `(?m)^pager +standard +incidents: critical[ -]*$`) || !matchesPage(out, `(?m)^events .*503`) {
			t.Error("only the webhook for events should have a problem")
		}
	})
}

// setPhase records a node's phase. It stands in for package balancers, which needs the integrated store.
func (c *onCall) setPhase(n *agenttest.Node, phase inventory.MachinePhase) {
	record := &inventory.Machines{Cluster: "test", ByName: map[string]inventory.Machine{n.Name: {Name: n.Name, Phase: phase}}}
	_, err := c.Store.Commit(c.Context(), inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(inventory.KeysOf("test"), record, 0)}})
	c.must(err)
}

func TestStatusHasTheLaunchName(t *testing.T) {
	runOnCall(t, agenttest.Options{ReservedIP: true}, func(c *onCall) {
		c.setPhase(c.Holder(), inventory.MachineDraining)
		c.expectPages()
		if out := c.Doproxy("status", "-o", "json"); !strings.Contains(out, `"launch_name": "test"`) {
			t.Error(out)
		}
	})
}

func TestPlannedRemovalDoesNotPage(t *testing.T) {
	runOnCall(t, agenttest.Options{ReservedIP: true}, func(c *onCall) {
		n := c.Holder()
		c.setPhase(n, inventory.MachineDraining)
		c.Doproxy("node", "drain", n.Name)
		c.expectPages()
		c.setPhase(n, inventory.MachineDeleting)
		n.PowerOff()
		c.expectPages()
		if out, _, _ := c.Try("status", "-o", "json"); strings.Contains(out+c.Doproxy("events"), "node.silent") {
			t.Errorf("the status or the events have node.silent:\n%s", out)
		}
		c.DeleteRecords("members/" + n.Name)
		c.expectPages()
		isAboutStore := func(text string) bool { return strings.HasPrefix(text, "load_balancer.blocked") } // see setPhase
		if got := slices.DeleteFunc(append(c.take("nodes"), c.take("action")...), isAboutStore); len(got) > 0 {
			t.Errorf("got the notifications %q", got)
		}
	})
}

//test:tier full (slow)
func TestReplacedNodePagesOnce(t *testing.T) {
	runOnCall(t, agenttest.Options{ReservedIP: true}, func(c *onCall) {
		n := c.Holder()
		n.PowerOff()
		c.must(c.DeleteDroplet(int(c.State().Members.Get(n.Name).Droplet)))
		c.expectPages("incident.started outage/node/" + n.Name)
		c.setPhase(n, inventory.MachineDeleting)
		c.Doproxy("node", "drain", n.Name, "--no-wait")
		c.expectPages()
		c.DeleteRecords("members/" + n.Name)
		c.expectPages("incident.resolved outage/node/" + n.Name)
		c.expectAction("node.silent outage/node/" + n.Name)
	})
}

//test:tier full (slow)
func TestIncidentOfLostQuorum(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 5}, func(c *onCall) {
		restart := func(nodes ...*agenttest.Node) {
			for _, n := range nodes {
				n.Stop()
				n.Start()
			}
		}
		loseQuorum := func() {
			for _, n := range c.Nodes {
				n.Store.Partition()
			}
			for _, n := range c.Nodes[2:] {
				n.PowerOff()
			}
			c.expectVerdict("critical", "store.unreachable")
		}
		restore := func() {
			for _, n := range c.Nodes[2:] {
				n.PowerOn()
			}
		}
		c.setBroken("pager")
		loseQuorum()
		c.take("ping-key")
		c.expectPages()
		c.setBroken("")
		c.expectPages("incident.started outage/store")
		if len(c.take("ping-key")) > 0 {
			t.Error("the heartbeat continues without a quorum")
		}
		restore()
		restart(c.Nodes[:2]...)
		c.expectPages("incident.resolved outage/store")

		loseQuorum()
		c.expectPages("incident.started outage/store")
		sender := c.Nodes[0]
		sender.PowerOff()
		c.expectPages()
		restore()
		restart(c.Nodes[1])
		c.expectPages("incident.started outage/node/"+sender.Name, "incident.resolved outage/store")
		sender.PowerOn() // its disk still has the open outage
		c.expectPages("incident.resolved outage/node/" + sender.Name)

		sender.Store.Partition() // the others have a quorum
		c.expectPages("incident.started outage/node/" + sender.Name)
		restart(sender)
		c.expectPages("incident.resolved outage/node/" + sender.Name)

		for _, n := range c.Nodes {
			n.Store.FailCommits(math.MaxInt, inventorytest.Before)
		}
		time.Sleep(time.Minute)
		c.expectPages("incident.started outage/store")
	})
}

//test:tier full (slow)
func TestIncidentsIgnoreRoutineWork(t *testing.T) {
	options := agenttest.Options{ReservedIP: true, Configure: func(_ string, f *config.File) { f.Pools[0].Max = 600 }}
	options.Cloud.DropletLimit = 1000
	runOnCall(t, options, func(c *onCall) {
		c.behave(dosim.Behaviour{ErrorRate: 1}, c.Droplets("web")...)
		for range 4 { // too few errors to judge
			_ = c.Request(c.Entry(0), "web")
			time.Sleep(15 * time.Second)
		}
		defer c.StartClients("web").Stop()
		time.Sleep(3 * time.Second) // a blip
		c.behave(dosim.Behaviour{}, c.Droplets("web")...)
		c.behave(dosim.Behaviour{Slow: dosim.Duration(300 * time.Millisecond)}, c.Droplets("web")[0])
		c.expectPages()
		c.Doproxy("rollout", "restart", "web")
		for _, n := range c.Nodes {
			n.Stop()
			time.Sleep(10 * time.Second)
			n.Install(agenttest.Binary{Version: "next"})
			n.Start()
			time.Sleep(5 * time.Second)
		}
		c.expectPages()
		old := c.Holder()
		c.Doproxy("node", "drain", old.Name)
		old.PowerOff()
		c.expectPages()
		c.Doproxy("node", "forget", old.Name)
		c.Doproxy("scale", "web=503")
		c.expectPages()
	})
}

//test:tier full (slow)
func TestIncidentOfRolledBackCanary(t *testing.T) {
	runOnCall(t, agenttest.Options{Configure: func(_ string, f *config.File) {
		f.Pools[0].Rollout = &inventory.RolloutPolicy{Canary: &inventory.Canary{Droplets: inventory.Amount{N: 1}}}
	}}, func(c *onCall) {
		clients := c.StartClients("web")
		c.must(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{Image: "ubuntu-24-04-x64"}, dosim.Behaviour{ErrorRate: 0.3}))
		c.Try("apply", "-f", c.file(strings.ReplaceAll(c.Doproxy("backup", "--allow-incomplete"), "debian-12-x64", "ubuntu-24-04-x64")))
		c.expectVerdict("warning", "rollout.reverted web")
		clients.Stop()
		c.expectAction("rollout.reverted rollout.reverted/web")
		c.Skip(time.Hour)
		time.Sleep(3 * time.Minute)
		want := []string{"incident.started rollout.reverted/web", "incident.resolved rollout.reverted/web"}
		if got := c.take("tickets"); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

//test:tier full (slow)
func TestIncidentHeartbeat(t *testing.T) {
	runOnCall(t, agenttest.Options{}, func(c *onCall) {
		backup := c.Doproxy("backup", "--allow-incomplete")
		_, rejection, exit := c.Try("apply", "-f", c.file("notifications: {heartbeat_url: 'ftp://10.9.9.9/ping-key'}"))
		if shown := backup + rejection + c.Doproxy("status", "-o", "json"); exit == 0 || strings.Contains(shown, "ping-key") {
			t.Errorf("exit %d, or the URL is shown: %s", exit, shown)
		}
		c.Doproxy("restore", "--yes", "-f", c.file(backup))
		expectBeats := func(want int) {
			t.Helper()
			c.take("ping-key")
			time.Sleep(2 * time.Minute)
			if got := len(c.take("ping-key")); got != want {
				t.Errorf("%d heartbeats in two minutes, want %d", got, want)
			}
		}
		expectBeats(2)
		c.setBroken("ping-key")
		time.Sleep(2 * time.Minute)
		c.expectVerdict("warning", "heartbeat.failing")
		c.setBroken("pager")
		c.Nodes[2].PowerOff()
		c.expectPages()
		expectBeats(0)
		c.setBroken("")
		c.Await("the delayed page", func() error {
			if len(c.take("pager")) != 1 {
				return errors.New("not delivered")
			}
			return nil
		})
	})
}
