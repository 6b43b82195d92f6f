package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// storePages follows outage/store in a pager, which takes a start for a duplicate while the alert is open, and in a standard webhook.
type storePages struct {
	*receivers
	holder *agenttest.Node
	// bystander neither leads nor holds the reserved IP, and third is the remaining node.
	bystander, third *agenttest.Node

	open     map[string]bool // by deduplication key
	paged    []string        // the bodies that opened an alert
	standard []inventory.EventType
}

func runStorePages(t *testing.T, test func(c *storePages)) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(cluster *agenttest.Cluster) {
		c := &storePages{receivers: &receivers{Cluster: cluster, t: t, bodies: map[string][]string{}}, open: map[string]bool{}}
		c.Serve("10.9.9.9:80", c.receivers)
		c.Doproxy("scale", "web=2")
		c.notify("webhooks: [" + pagerDuty("pager", "a", "critical", "") +
			", {name: own, url: 'URL/own', incidents: critical, secret: whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=}]")
		time.Sleep(time.Minute)

		c.holder = c.Holder()
		others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *agenttest.Node) bool { return n == c.holder })
		if others[0] == c.Leader() {
			slices.Reverse(others)
		}
		c.bystander, c.third = others[0], others[1]
		test(c)
	})
}

// wait lets time pass, and takes in what the webhooks have got.
func (c *storePages) wait(d time.Duration) {
	time.Sleep(d)
	for _, body := range c.take("/pager") {
		var m struct {
			Action string `json:"event_action"`
			Key    string `json:"dedup_key"`
		}
		c.decode(body, &m)
		switch {
		case !strings.HasSuffix(m.Key, "outage/store"):
		case m.Action == "resolve":
			delete(c.open, m.Key)
		case !c.open[m.Key]:
			c.open[m.Key] = true
			c.paged = append(c.paged, body)
		}
	}
	for _, body := range c.take("/own") {
		var m struct{ Data inventory.Event }
		if c.decode(body, &m); m.Data.Parameters["key"] == "outage/store" {
			c.standard = append(c.standard, m.Data.Type)
		}
	}
}

func (c *storePages) decode(body string, into any) {
	if err := json.Unmarshal([]byte(body), into); err != nil {
		c.t.Fatal(err)
	}
}

// awaitPage returns the one page that comes within 90 s.
func (c *storePages) awaitPage() string {
	c.t.Helper()
	c.paged = nil
	if c.wait(90 * time.Second); len(c.paged) != 1 {
		c.t.Fatalf("got the pages %q, want one", c.paged)
	}
	return c.paged[0]
}

func (c *storePages) wantResolved() {
	c.t.Helper()
	if len(c.open) > 0 {
		c.t.Errorf("the pager has the open alerts %v, want none", c.open)
	}
	if n := len(c.standard); n > 0 && c.standard[n-1] != "incident.resolved" {
		c.t.Errorf("the standard webhook got %q, want a resolution last", c.standard)
	}
}

func (c *storePages) wantNoPage() {
	c.t.Helper()
	if len(c.paged)+len(c.standard) > 0 {
		c.t.Errorf("got the pages %q and the events %q, want none", c.paged, c.standard)
	}
}

func (c *storePages) wantText(page string, want ...string) {
	c.t.Helper()
	for _, text := range want {
		if !strings.Contains(page, text) {
			c.t.Errorf("the page lacks %q: %s", text, page)
		}
	}
}

func (c *storePages) wantNoMove(page string) {
	c.t.Helper()
	if strings.Contains(page, "assign") {
		c.t.Errorf("the page advises a move: %s", page)
	}
}

func (c *storePages) loseStore() {
	for _, n := range c.CurrentNodes() {
		n.Store.Partition()
	}
}

func (c *storePages) moveTo(n *agenttest.Node) string {
	return fmt.Sprintf("doctl compute reserved-ip-action assign %s %d", c.ReservedIP, n.Droplet())
}

func TestIsolatedNodeDoubtsItself(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.CutPrivate(true)
		page := c.awaitPage()
		c.wantText(page, "may be the one that is cut off", c.ReservedIP.String()+" responds with status 200", "on another load balancer")
		c.wantNoMove(page)
	})
}

//test:tier full (slow)
func TestStorePageProposesOnlyABetterNode(t *testing.T) {
	for name, test := range map[string]struct {
		stage func(c *storePages)
		// target is nil if the page must propose no move.
		target func(c *storePages) *agenttest.Node
	}{
		"a firewall hides the site from a node that reaches no pool": {stage: func(c *storePages) {
			c.holder.SetFirewalled(true)
			c.bystander.CutPrivate(true)
		}},
		"only the agents have stopped": {stage: func(c *storePages) {
			c.loseStore()
			c.holder.Crash()
			c.third.Crash()
		}},
		"the survivor's HAProxy has stopped": {stage: func(c *storePages) {
			c.loseStore()
			c.holder.PowerOff()
			c.third.PowerOff()
			c.bystander.HAProxy.SetRunning(false)
		}},
		"one survivor reaches no pool": {
			stage: func(c *storePages) {
				c.loseStore()
				c.holder.PowerOff()
				c.bystander.HAProxy.CutAll(true)
			},
			target: func(c *storePages) *agenttest.Node { return c.third },
		},
		"the holder's agent responds, and its HAProxy reaches no pool": {
			stage: func(c *storePages) {
				c.loseStore()
				c.third.PowerOff()
				c.holder.HAProxy.CutAll(true)
			},
			target: func(c *storePages) *agenttest.Node { return c.bystander },
		},
	} {
		t.Run(name, func(t *testing.T) {
			runStorePages(t, func(c *storePages) {
				test.stage(c)
				if page := c.awaitPage(); test.target == nil {
					c.wantNoMove(page)
				} else {
					c.wantText(page, "fails for you too", c.moveTo(test.target(c)))
				}
			})
		})
	}
}

//test:tier full (slow)
func TestPageOfIsolatedNodeResolves(t *testing.T) {
	for name, end := range map[string]func(c *storePages){
		"it is destroyed and removed": func(c *storePages) {
			c.bystander.Destroy()
			c.Doproxy("node", "delete", c.bystander.Name, "--server", c.holder.APIAddress())
		},
		"it is destroyed":  func(c *storePages) { c.bystander.Destroy() },
		"it stays cut off": func(*storePages) {},
		"it returns":       func(c *storePages) { c.bystander.CutPrivate(false) },
		"it returns, and is destroyed before it resolves": func(c *storePages) {
			c.bystander.CutPrivate(false)
			time.Sleep(20 * time.Second)
			c.bystander.Destroy()
		},
		"it is destroyed, and the leader changes": func(c *storePages) {
			c.bystander.Destroy()
			leader := c.Leader()
			leader.Stop()
			time.Sleep(10 * time.Second)
			leader.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runStorePages(t, func(c *storePages) {
				c.bystander.CutPrivate(true)
				c.awaitPage()
				end(c)
				c.wait(2 * time.Minute)
				c.wantResolved()

				c.loseStore()
				c.holder.PowerOff()
				c.wantText(c.awaitPage(), "Not responding: "+c.holder.Name)
			})
		})
	}
}

//test:tier full (slow)
func TestLatePageOfIsolatedNodeResolves(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.CutPublic(true)
		c.bystander.CutPrivate(true)
		c.wait(3 * time.Minute)
		c.bystander.CutPublic(false)
		c.wantNoMove(c.awaitPage())
		c.bystander.Destroy()
		c.wait(4 * time.Minute)
		c.wantResolved()
	})
}

//test:tier full (slow)
func TestNodeThatLostBothNetworksSendsNoStalePage(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.CutPublic(true)
		c.bystander.CutPrivate(true)
		c.wait(90 * time.Second)
		c.bystander.CutPrivate(false)
		c.wait(5 * time.Second)
		c.bystander.CutPublic(false)
		c.wait(2 * time.Minute)
		c.wantNoPage()
	})
}

//test:tier full (slow)
func TestIsolatedNodePagesAgainWhenTheOthersStop(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.CutPrivate(true)
		c.awaitPage()
		c.wait(2 * time.Minute)
		c.holder.PowerOff()
		c.third.PowerOff()
		c.wantText(c.awaitPage(), c.ReservedIP.String()+" does not respond")
	})
}

//test:tier full (slow)
func TestNodeThatOthersReachDoesNotPage(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.CutQueries(true)
		c.bystander.Store.Partition()
		c.wait(3 * time.Minute)
		c.wantNoPage()
	})
}

//test:tier full (slow)
func TestRemovedNodeDoesNotPage(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.Store.Partition()
		c.wait(15 * time.Second)
		c.Doproxy("node", "delete", c.bystander.Name, "--server", c.holder.APIAddress())
		c.wait(3 * time.Minute)
		c.wantNoPage()
	})
}

//test:tier full (slow)
func TestDeadNodeResolvesNothingThatPeopleRead(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.Destroy()
		c.wait(3 * time.Minute)
		c.Doproxy("node", "delete", c.bystander.Name, "--server", c.holder.APIAddress())
		c.wait(time.Minute)
		c.wantNoPage()
	})
}

// The inventory on disk lacks the name of the launch, which is a part of an alert's key.
func TestRestartedNodeKeepsTheLaunchName(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.PutRecord("load-balancers", `{"cluster":"shop"}`)
		c.wait(5 * time.Second)
		c.bystander.CutPrivate(true)
		c.bystander.Stop()
		c.bystander.Start()
		c.bystander.CutPrivate(true)
		time.Sleep(time.Minute)

		isStorePage := func(body string) bool { return strings.Contains(body, "outage/store") }
		bodies := c.take("/own")
		if i := slices.IndexFunc(bodies, isStorePage); i < 0 || !strings.Contains(bodies[i], `"shop"`) {
			t.Errorf("got %q, want outage/store with the name shop", bodies)
		}
	})
}

//test:tier full (slow)
func TestSupersededPageResolves(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.bystander.CutPrivate(true)
		c.awaitPage()
		c.setReject(func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})
		c.loseStore() // the others open a newer notice, and cannot deliver it
		c.wait(time.Minute)
		for _, n := range c.Nodes {
			n.CutPrivate(false)
		}
		c.wait(time.Minute)
		c.setReject(nil)
		c.wait(time.Minute)
		c.wantResolved()
	})
}
