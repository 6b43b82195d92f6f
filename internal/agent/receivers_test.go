package agent_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// receivers is a cluster with two droplets, and the services that its webhooks lead to.
type receivers struct {
	*agenttest.Cluster
	t *testing.T

	mu     sync.Mutex
	bodies map[string][]string // the accepted ones, by path
	// reject responds to a request and returns true, or leaves it to be accepted. It may be nil.
	reject func(w http.ResponseWriter, r *http.Request) bool
}

func runReceivers(t *testing.T, o agenttest.Options, test func(c *receivers)) {
	agenttest.Run(t, o, func(cluster *agenttest.Cluster) {
		c := &receivers{Cluster: cluster, t: t, bodies: map[string][]string{}}
		c.Serve("10.9.9.9:80", c)
		c.Doproxy("scale", "web=2")
		test(c)
	})
}

func (c *receivers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reject == nil || !c.reject(w, r) {
		c.bodies[r.URL.Path] = append(c.bodies[r.URL.Path], string(body))
	}
}

func (c *receivers) setReject(reject func(w http.ResponseWriter, r *http.Request) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reject = reject
}

// notify replaces the notifications. In keys, URL stands for the services' address.
func (c *receivers) notify(keys string) {
	c.Doproxy("apply", "--no-wait", "-f", writeFile(c.t, "notifications: {"+strings.ReplaceAll(keys, "URL", "http://10.9.9.9:80")+"}\n"))
}

func pagerDuty(name, key, severity, more string) string {
	return fmt.Sprintf("{name: %s, format: pagerduty, url: 'URL/%[1]s', routing_key: %s, incidents: %s%s}",
		name, strings.Repeat(key, 32), severity, more)
}

func (c *receivers) take(path string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer delete(c.bodies, path)
	return c.bodies[path]
}

// wantPages checks what a PagerDuty webhook has got, as the first letter of the routing key, the action and the end of the alert's key.
func (c *receivers) wantPages(name string, want ...string) {
	c.t.Helper()
	var got []string
	for _, body := range c.take("/" + name) {
		var m struct {
			RoutingKey string `json:"routing_key"`
			Action     string `json:"event_action"`
			Key        string `json:"dedup_key"`
		}
		if err := json.Unmarshal([]byte(body), &m); err != nil {
			c.t.Fatal(err)
		}
		_, incident, _ := strings.Cut(m.Key, "test/")
		got = append(got, m.RoutingKey[:1]+" "+m.Action+" "+incident)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("%s got %q, want %q", name, got, want)
	}
}

func (c *receivers) setApps(b dosim.Behaviour) {
	if err := c.Cloud.SetBehaviour(c.Context(), dosim.Selector{}, b); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(3 * time.Minute)
}

func TestChangedReceiverGetsOpenIncidents(t *testing.T) {
	runReceivers(t, agenttest.Options{Nodes: 2}, func(c *receivers) {
		c.notify("webhooks: [" + pagerDuty("pager", "a", "critical", "") + "]")
		c.setApps(dosim.Behaviour{Unhealthy: true})
		c.wantPages("pager", "a trigger outage/pool/web")

		c.notify("webhooks: [" + pagerDuty("pager", "b", "critical", "") + ", " + pagerDuty("added", "c", "critical", "") + "]")
		time.Sleep(time.Minute)
		replaceLeader(c.Cluster)
		c.setApps(dosim.Behaviour{})
		c.wantPages("pager", "b trigger outage/pool/web", "b resolve outage/pool/web")
		c.wantPages("added", "c trigger outage/pool/web", "c resolve outage/pool/web")
	})
}

func TestNarrowedFilterResolvesItsOpenAlerts(t *testing.T) {
	runReceivers(t, agenttest.Options{Nodes: 1}, func(c *receivers) {
		c.notify("webhooks: [" + pagerDuty("pager", "a", "critical", "") + "]")
		c.setApps(dosim.Behaviour{Unhealthy: true})
		c.wantPages("pager", "a trigger outage/pool/web")

		c.notify("webhooks: [" + pagerDuty("pager", "a", "critical", ", types: [access]") + "]")
		c.setApps(dosim.Behaviour{})
		c.wantPages("pager", "a resolve outage/pool/web")

		c.setApps(dosim.Behaviour{Unhealthy: true})
		c.setApps(dosim.Behaviour{})
		c.wantPages("pager")
	})
}

func TestAlertsNameTheirCluster(t *testing.T) {
	runReceivers(t, agenttest.Options{Nodes: 1}, func(c *receivers) {
		c.notify("webhooks: [" + pagerDuty("pager", "a", "critical", "") +
			", {name: am, format: alertmanager, url: 'URL/am', incidents: critical}]")
		c.setApps(dosim.Behaviour{Unhealthy: true})
		c.setApps(dosim.Behaviour{})
		uid := c.State().Meta.UID
		for path, want := range map[string]string{"/pager": `"dedup_key":"` + uid + "/", "/am": `"cluster_uid":"` + uid} {
			got := c.take(path)
			if len(got) < 2 || slices.ContainsFunc(got, func(body string) bool { return !strings.Contains(body, want) }) {
				t.Errorf("%s got %q, want a start and a resolution with %s", path, got, want)
			}
		}
	})
}

func TestFilterFollowsOutageAsItGetsWorse(t *testing.T) {
	runReceivers(t, agenttest.Options{Nodes: 1}, func(c *receivers) {
		c.notify("webhooks: [" + pagerDuty("all", "a", "critical", "") + ", " + pagerDuty("down", "d", "critical", ", types: [pool.down]") +
			", {name: am, format: alertmanager, url: 'URL/am', incidents: critical}]")
		defer c.StartClients("web").Stop()
		c.setApps(dosim.Behaviour{ErrorRate: 1})
		c.wantPages("all", "a trigger outage/pool/web")
		c.wantPages("down")

		c.setApps(dosim.Behaviour{ErrorRate: 1, Unhealthy: true})
		c.wantPages("all")
		c.wantPages("down", "d trigger outage/pool/web")
		if got := c.take("/am"); !strings.Contains(got[len(got)-1], `"alertname":"pool.down"`) {
			t.Errorf("Alertmanager last got %s, want pool.down", got[len(got)-1])
		}

		c.setApps(dosim.Behaviour{})
		c.wantPages("all", "a resolve outage/pool/web")
		c.wantPages("down", "d resolve outage/pool/web")
	})
}

func TestHeartbeatStopsWithReceiverOfAllSeverities(t *testing.T) {
	runReceivers(t, agenttest.Options{Nodes: 1}, func(c *receivers) {
		c.notify("heartbeat_url: 'URL/ping', webhooks: [{name: phone, format: ntfy, url: 'URL/topic', incidents: warning}]")
		c.setReject(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/topic" {
				w.WriteHeader(http.StatusForbidden)
			}
			return r.URL.Path == "/topic"
		})
		c.setApps(dosim.Behaviour{Unhealthy: true})
		c.take("/ping")
		time.Sleep(3 * time.Minute)
		if got := len(c.take("/ping")); got != 0 {
			t.Errorf("got %d heartbeats while no page can arrive, want 0", got)
		}
	})
}

func TestThrottledPageArrives(t *testing.T) {
	for name, test := range map[string]struct {
		format, path string
		isReported   bool
	}{
		"Discord counts milliseconds": {"discord", "/api/webhooks/1/token", false},
		"others count seconds":        {"ntfy", "/topic", true},
	} {
		t.Run(name, func(t *testing.T) {
			runReceivers(t, agenttest.Options{Nodes: 1}, func(c *receivers) {
				c.notify(fmt.Sprintf("webhooks: [{name: chat, format: %s, url: 'URL%s', incidents: critical}]", test.format, test.path))
				c.setReject(func(w http.ResponseWriter, _ *http.Request) bool {
					w.Header().Set("Retry-After", "2000")
					w.WriteHeader(http.StatusTooManyRequests)
					c.reject = nil
					return true
				})
				c.setApps(dosim.Behaviour{Unhealthy: true})
				if status := c.Doproxy("status"); strings.Contains(status, "it has asked for a pause") != test.isReported {
					t.Errorf("got the status %s, want a pause in it: %t", status, test.isReported)
				}
				if test.isReported {
					time.Sleep(4 * time.Minute)
				}
				if got := c.take(test.path); len(got) != 1 {
					t.Errorf("got %q, want one page", got)
				}
			})
		})
	}
}

func TestLostQuorumPageNamesTheHolder(t *testing.T) {
	runReceivers(t, agenttest.Options{ReservedIP: true}, func(c *receivers) {
		c.notify("webhooks: [" + pagerDuty("pager", "a", "critical", "") + "]")
		time.Sleep(time.Minute)
		holder := c.Holder()
		others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *agenttest.Node) bool { return n == holder })
		for _, n := range c.Nodes {
			n.Store.Partition()
		}
		holder.PowerOff()
		others[0].PowerOff()
		time.Sleep(3 * time.Minute)

		got := strings.Join(c.take("/pager"), "\n")
		for _, want := range []string{
			"Responding: " + others[1].Name,
			fmt.Sprintf("%s does not respond to this node, and was last on %s, whose agent does not respond", c.ReservedIP, holder.Name),
			fmt.Sprintf("doctl compute reserved-ip-action assign %s %d", c.ReservedIP, others[1].Droplet()),
		} {
			if !strings.Contains(got, want) || strings.Contains(got, "still served") {
				t.Errorf("got the page %s, want %q", got, want)
			}
		}
	})
}

func TestExpiredTokenIsNotResolved(t *testing.T) {
	runReceivers(t, agenttest.Options{Nodes: 1}, func(c *receivers) {
		c.notify("webhooks: [" + pagerDuty("pager", "a", "warning", ", types: [access]") + "]")
		c.Doproxy("token", "create", "--name", "ci", "--role", "viewer", "--expires", "30d")
		for _, pause := range []time.Duration{28 * oneDay, 3 * oneDay, 20 * oneDay} {
			c.Skip(pause)
			time.Sleep(5 * time.Minute)
		}
		c.wantPages("pager", "a trigger access.expiring")
		if status := c.Doproxy("status"); !strings.Contains(status, "an API token expired at") {
			t.Errorf("got the status %s, want the expired token", status)
		}

		c.Doproxy("token", "revoke", "ci")
		time.Sleep(5 * time.Minute)
		c.wantPages("pager", "a resolve access.expiring")
	})
}
