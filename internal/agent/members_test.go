package agent_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// existing is a cluster whose pool shop has the servers app-0, app-1 and so on, by their tag.
type existing struct {
	*agenttest.Cluster

	t             *testing.T
	dns           zone
	servers       []dosim.DropletView
	reads, writes atomic.Int64 // the agents' calls to DigitalOcean
}

func memberPool(name, members, backend string) string {
	return fmt.Sprintf("{name: %s, members: {%s}, backend: {port: 8080, health_path: /health, hosts: [%[1]s.test]%[3]s}}", name, members, backend)
}

func withMembers(t *testing.T, servers int, test func(*existing)) {
	t.Helper()
	e := &existing{t: t}
	agenttest.Run(t, agenttest.Options{
		Cloud:     dosim.Options{LimitedTokens: map[string][]string{agenttest.Token: append(digitalocean.LeastScopes(), "firewall:read")}},
		Resolver:  &e.dns,
		Configure: func(_ string, file *config.File) { file.Pools = nil },
		OnCall: func(_ *agenttest.Cluster, _ *agenttest.Node, r *http.Request) {
			if r.Method != http.MethodGet {
				e.writes.Add(1)
			} else if r.URL.Query().Get("tag_name") == "app" {
				e.reads.Add(1)
			}
		},
	}, func(c *agenttest.Cluster) {
		e.Cluster = c
		for i := range servers {
			e.servers = append(e.servers, c.CreateServer(fmt.Sprint("app-", i), "app"))
		}
		e.apply(0, fmt.Sprintf("shop has %d of %[1]d members serving", servers), memberPool("shop", "tag: app", ""))
		test(e)
	})
}

func (e *existing) expect(command string, exit int, want string) {
	e.t.Helper()
	out, errs, got := e.Try(strings.Fields(command)...)
	e.t.Logf("$ %s\n%s%s", command, errs, out)
	if got != exit || !strings.Contains(out+errs, want) {
		e.t.Errorf("%s: exit %d, want %d and %q", command, got, exit, want)
	}
}

func (e *existing) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Error(err)
	}
}

func (e *existing) file(text string) string {
	path := filepath.Join(e.t.TempDir(), "pools.yml")
	e.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (e *existing) apply(exit int, want string, pools ...string) {
	e.t.Helper()
	e.expect("apply -f "+e.file("pools: ["+strings.Join(pools, ",")+"]"), exit, want)
}

// serves returns an error unless every HAProxy sends a pool's requests to exactly these servers.
func (e *existing) serves(pool string, want ...string) error {
	slices.Sort(want)
	for _, n := range e.Nodes {
		if got := n.HAProxy.Servers(pool); !slices.Equal(got, want) {
			return fmt.Errorf("%s sends the requests of %s to %v, want %v", n.Name, pool, got, want)
		}
	}
	return nil
}

func (e *existing) await(want ...string) {
	e.Await("shop has its members", func() error { return e.serves("shop", want...) })
}

func (e *existing) setTag(id int, isSet bool) {
	resources := []godo.Resource{{ID: strconv.Itoa(id), Type: godo.DropletResourceType}}
	var err error
	if isSet {
		_, err = e.API.Tags.TagResources(e.Context(), "app", &godo.TagResourcesRequest{Resources: resources})
	} else {
		_, err = e.API.Tags.UntagResources(e.Context(), "app", &godo.UntagResourcesRequest{Resources: resources})
	}
	e.check(err)
}

//test:tier full (slow)
func TestMembersDrain(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		a, b := e.servers[0], e.servers[1]
		e.apply(0, "", memberPool("cart", fmt.Sprintf(`addresses: ["%s:8080", %s]`, a.Address, b.Address), ""))
		clients := e.StartClients("shop")
		e.expect("drain app-0 --dry-run", 0, "Would drain app-0 in cart and shop")
		e.check(e.serves("shop", "app-0", "app-1"))
		e.Nodes[1].HAProxy.SetDelay(5 * time.Second)
		for _, name := range []string{"app-0", a.Address, a.Public, strconv.Itoa(a.ID)} {
			e.expect("drain "+name, 0, "is drained in cart and shop")
			e.check(e.serves("shop", "app-1"))
			e.check(e.serves("cart", b.Address))
		}
		e.expect("drain app-1", cli.ExitRefused, "last healthy member")
		e.apply(0, "1 of 2 members serving", memberPool("shop", "tag: app", ""))
		e.expect("print -o table", 0, "drained")

		e.check(e.Cloud.KillApp(e.Context(), a.ID))
		e.expect("undrain app-0", cli.ExitTimeout, "connection refused")
		e.Nodes[2].HAProxy.Cut("app-0", true)
		e.check(e.Cloud.ReviveApp(e.Context(), a.ID))
		e.expect("undrain app-0", cli.ExitTimeout, "fails on lb-3")
		e.check(e.serves("shop", "app-1"))
		e.Nodes[2].HAProxy.Cut("app-0", false)
		for range 2 {
			e.expect("undrain app-0", 0, "is serving in cart and shop")
			e.check(e.serves("shop", "app-0", "app-1"))
		}

		token := filepath.Join(t.TempDir(), "token")
		e.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "shop", "--allow-apply", "--output-file", token)
		e.expect("drain app-1 --token-file "+token, 0, "1 other pool")
		e.check(e.serves("cart", a.Address, b.Address))
		e.expect("drain app-1 --pool cart --token-file "+token, 8, "")
		e.expect("apply --token-file "+token+" -f "+e.file(memberPool("shop", "tag: db", "")), 8, "members")
		e.expect("undrain app-1 --token-file "+token, 0, "serving in shop.")

		var both sync.WaitGroup
		var exits [2]int
		for i := range exits {
			e.Nodes[i].SetStoreDelay(50 * time.Millisecond)
			both.Go(func() { _, _, exits[i] = e.Nodes[i].Try("drain", e.servers[i].Name) })
		}
		if both.Wait(); exits[0]+exits[1] != cli.ExitRefused {
			t.Errorf("concurrent drains of both members exit with %v", exits)
		}
		e.check(clients.Stop().Err)
		e.expect("drain app-0 --force", 0, "")
		e.expect("drain app-1 --force", 0, "")
		e.expect("status", 0, "No member is healthy")
	})
}

// TestMembersUndrainNeedsFreshChecks stops an application between two checks, so that HAProxy still takes it for healthy.
func TestMembersUndrainNeedsFreshChecks(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		e.apply(0, "", memberPool("slow", "tag: app", ", check_interval: 30s"))
		e.expect("drain app-0", 0, "")
		e.check(e.Cloud.KillApp(e.Context(), e.servers[0].ID))
		e.expect("undrain app-0 --pool slow --timeout 20s", cli.ExitTimeout, "waiting for fresh health checks")
		e.check(e.serves("slow", "app-1"))
	})
}

//test:tier full (slow)
func TestMembersDrainWaits(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		e.Nodes[2].HAProxy.RefuseChanges(os.ErrInvalid)
		e.expect("drain app-0", cli.ExitTimeout, "lb-3 has not applied the drain")
		e.Nodes[2].HAProxy.RefuseChanges(nil)
		e.expect("undrain app-0", 0, "")
		e.Nodes[2].Crash()
		e.expect("drain app-0 --timeout 1m", cli.ExitTimeout, "lb-3 is unresponsive")
		time.Sleep(5 * time.Minute)
		e.expect("drain app-0", 0, "warning: pool shop: lb-3 is unresponsive")
		e.Nodes[2].Start()
		e.Await("lb-3 is back", e.Nodes[2].Ready)
		time.Sleep(time.Second)
		e.expect("drain app-0", 0, "")
		e.check(e.serves("shop", "app-1"))
	})
}

//test:tier full (slow)
func TestMembersFollowTheirTag(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		clients := e.StartClients("shop")
		e.expect("apply --yes -f "+e.file("firewalls: {managed: true}"), 0, "")
		first, _, err := e.API.Droplets.Get(e.Context(), e.servers[0].ID)
		e.check(err)
		for want, f := range map[string]dosim.Fault{
			"cannot list tag app": {Kind: dosim.FaultError},
			"selects 0 usable":    {Kind: dosim.FaultEdit, Set: map[string]any{"droplets": []any{}, "meta.total": 0}},
			"serving: 2":          {Kind: dosim.FaultEdit, Set: map[string]any{"droplets": []any{first}, "meta.total": 1}},
		} {
			f.Path = "/v2/droplets"
			_, err := e.Cloud.SetFault(e.Context(), f)
			e.check(err)
			time.Sleep(100 * time.Second)
			e.check(e.serves("shop", "app-0", "app-1"))
			e.expect("status", 0, want)
			e.check(e.Cloud.ClearFaults(e.Context()))
		}

		e.setTag(e.Nodes[0].Droplet(), true)
		far := e.NodeDroplet("far")
		far.Region, far.Tags = "fra1", []string{"app"}
		_, _, err = e.API.Droplets.Create(e.Context(), far)
		e.check(err)
		twin := e.CreateServer("app-1", "app")
		e.await("app-0", "app-1", fmt.Sprint("app-1.", twin.ID))
		e.expect("status", 0, "far has the tag app, but is not in the load balancers' VPC")
		e.expect("pools", 0, "members 3")
		e.expect("drain app-1", cli.ExitUsage, "several droplets")
		e.setTag(e.servers[0].ID, false)
		e.check(e.DeleteDroplet(e.servers[1].ID))
		e.await("app-1")

		e.apply(cli.ExitTimeout, "tag typo selects 0", memberPool("shop", "tag: typo", ""))
		e.apply(cli.ExitTimeout, "connection refused on port 81", memberPool("shop", `addresses: ["`+twin.Address+`:81"]`, ""))
		e.apply(0, "1 of 1 member", memberPool("shop", "addresses: ["+e.servers[0].Address+"]", ""))
		e.check(e.serves("shop", e.servers[0].Address))
		e.check(clients.Stop().Err)
		if reads, writes := e.reads.Load(), e.writes.Load(); writes > 0 || reads > int64(e.Elapsed()/(30*time.Second)) {
			t.Errorf("%d lists and %d changes at DigitalOcean in %s", reads, writes, e.Elapsed())
		}
	})
}

//test:tier full (slow)
func TestMembersAreEjectedAndShown(t *testing.T) {
	withMembers(t, 5, func(e *existing) {
		defer e.StartClients("shop").Stop()
		setErrors := func(share float64) {
			for _, n := range e.Nodes {
				n.HAProxy.SetErrorShare("app-4", share)
			}
		}
		setErrors(0.5)
		e.await("app-0", "app-1", "app-2", "app-3")
		e.expect("print", 0, "its error rate is 50%")
		setErrors(0)
		e.await("app-0", "app-1", "app-2", "app-3", "app-4")
		e.check(e.Cloud.KillApp(e.Context(), e.servers[0].ID))
		time.Sleep(time.Minute)
		e.expect("status -o table", 0, "4 of 5 members serving")
		e.expect("top shop -o table", 0, "app-3")
		e.expect("logs --droplet app-3 -n 2", 0, "app-3")
		e.expect("print -o json", 0, `"hostname": "app-3"`)
		e.expect("verify", 0, "")
		e.apply(cli.ExitTimeout, "app-0 fails its health check", memberPool("shop", "tag: app", ""))
		if metrics := e.Leader().Metrics(); !strings.Contains(metrics, `doproxy_droplets{phase="serving",pool="shop"} 5`) {
			t.Errorf("the metrics lack the members:\n%s", metrics)
		}
		for _, s := range e.servers {
			e.check(e.Cloud.KillApp(e.Context(), s.ID))
		}
		receiver := make(chan string, 10)
		e.Serve("127.0.0.2:9000", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			receiver <- string(body)
		}))
		e.Doproxy("apply", "-f", e.file(`notifications: {webhooks: [{name: pager, url: "http://127.0.0.2:9000", incidents: critical, `+
			"secret: whsec_"+strings.Repeat("abcd", 8)+"}]}"))
		time.Sleep(2 * time.Minute)
		if len(receiver) != 1 || !strings.Contains(<-receiver, "No member is healthy") {
			t.Error("the outage did not open exactly one incident")
		}
	})
}

//test:tier full (slow)
func TestMembersRejectedRequests(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		for _, command := range []string{"scale shop=3", "create", "rollout restart shop", "rollout undo shop", "deploy shop app.test/shop:2"} {
			e.expect(command, cli.ExitRefused, "consists of existing servers")
		}
		e.expect("delete app-0", cli.ExitRefused, "consists of existing servers")
		e.expect("drain lb-1", cli.ExitNotFound, "doproxy node drain")
		e.expect("drain app-9", cli.ExitNotFound, "no member")
		e.expect("pools delete shop", cli.ExitRefused, "target_only")
		const template = "template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}"
		for fields, want := range map[string]string{
			template:                                    "create a second pool",
			"members: {tag: app}, " + template:          "template",
			"members: {tag: app}, max: 3":               "max",
			"members: {tag: app}, desired: 3":           "desired",
			"members: {}":                               "set tag or addresses",
			"members: {tag: a, addresses: [127.0.0.9]}": "keep one",
			"members: {addresses: [10.0.0.256]}":        "IP address or host name",
			"members: {addresses: [203.0.113.5]}":       "public address",
			"members: {addresses: [127.0.0.1]}":         "would loop",
		} {
			e.apply(cli.ExitUsage, want, "{name: shop, "+fields+"}")
		}
		e.expect("apply --dry-run -f "+e.file(memberPool("new", "tag: app", "")), 0, "would be created")
		e.apply(cli.ExitRefused, "rolled back", strings.Replace(memberPool("shop", "tag: app", ""), "8080", "81", 1))
		e.PutRecord("nodes/old", `{"name": "old", "version": "0.9"}`)
		e.apply(cli.ExitRefused, "before aa59ee90", memberPool("new", "tag: app", ""))
	})
}

//test:tier full (slow)
func TestMembersSurviveTheStore(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		clients, backup := e.StartClients("shop"), e.file(e.Doproxy("backup", "--allow-incomplete"))
		e.DeleteRecords("upstreams/")
		time.Sleep(10 * time.Second)
		e.expect("drain app-0", 0, "")
		uid := e.State().Meta.UID
		for _, n := range e.Nodes {
			n.Stop()
		}
		e.DeleteRecords("")
		for _, n := range e.Nodes {
			n.Start()
		}
		time.Sleep(10 * time.Second)
		e.expect("rebuild --from-cloud --yes --uid "+uid, 0, "")
		time.Sleep(time.Minute)
		e.check(e.serves("shop", "app-1"))
		e.check(clients.Stop().Err)

		e.expect("drain app-1 --force", 0, "")
		e.expect("pools delete shop", 0, "")
		e.expect("restore --yes -f "+backup, 0, "2 of 2 members serving")
	})
}

//test:tier full (slow)
func TestMembersMigrateToDroplets(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		managed := func(backend string) string {
			return "{name: next, min: 1, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, tags: [app]}, " +
				"backend: {port: 8080, health_path: /health, " + backend + "}}"
		}
		e.apply(0, "", memberPool("shop", "tag: app", ", split: [{pool: next}]"), managed("target_only: true"))
		defer e.StartClients("shop").Stop()
		defer e.StartClients("next").Stop()
		e.expect("traffic shop next=100 --steps 50", 0, "shop 0%, next 100%")
		e.expect("traffic shop shop=100 --steps 50", 0, "shop 100%, next 0%")
		e.check(e.serves("shop", "app-0", "app-1"))
		e.apply(0, "", "{name: shop, members: {tag: app}, backend: {port: 8080, health_path: /health, target_only: true}}",
			managed("hosts: [shop.test, back.test]"))
		e.expect("pools delete shop", 0, "")

		e.apply(cli.ExitTimeout, "stay with pool next", memberPool("back", "tag: typo", ""), managed("hosts: [shop.test]"))
		e.apply(0, "2 of 2", memberPool("back", "tag: app", ""))
		if s := e.State(); s.Upstreams.Len() != 2 || len(s.Pools.Get("back").PendingRoutes) > 0 {
			t.Errorf("%d members, and the pending routes %v", s.Upstreams.Len(), s.Pools.Get("back").PendingRoutes)
		}
	})
}

// TestMembersFromTheNodesFile covers the way in which launch creates pools.
func TestMembersFromTheNodesFile(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1, Configure: func(_ string, file *config.File) {
		file.Pools = []config.PoolFile{{PoolSpec: inventory.PoolSpec{
			Name: "shop", Max: config.DefaultMax, Members: &inventory.PoolMembers{Tag: "app"}, Backend: inventory.Backend{Port: 8080},
		}}}
	}}, func(c *agenttest.Cluster) {
		c.CreateServer("app-0", "app")
		c.Await("the member serves", func() error { return c.Request(c.Nodes[0], "shop") })
	})
}
