package agent_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/controller/firewall"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	launchedTag     = "doproxy-lb:shop"
	manageFirewalls = "firewalls: {managed: true}\n"
)

// launched is a cluster with the token, tag and firewall that `doproxy launch` gives it.
type launched struct {
	*agenttest.Cluster
	t *testing.T
}

func runLaunched(t *testing.T, nodes int, test func(c launched)) {
	t.Helper()
	cloud := dosim.Options{FirewallDelay: 8 * time.Second, GetLag: 2 * time.Second, LimitedTokens: map[string][]string{
		agenttest.Token: slices.Concat(digitalocean.LeastScopes(), digitalocean.LaunchScopes()),
	}}
	agenttest.Run(t, agenttest.Options{Nodes: nodes, Cloud: cloud, ReservedIP: true}, func(cluster *agenttest.Cluster) {
		c := launched{cluster, t}
		_, _, err := c.API.Tags.Create(c.Context(), &godo.TagCreateRequest{Name: launchedTag})
		c.must(err)
		time.Sleep(cloud.GetLag)
		for _, d := range c.ExistingDroplets() {
			_, err = c.API.Tags.TagResources(c.Context(), launchedTag,
				&godo.TagResourcesRequest{Resources: []godo.Resource{{ID: strconv.Itoa(d.ID), Type: godo.DropletResourceType}}})
			c.must(err)
		}
		_, _, err = c.API.Firewalls.Create(c.Context(), &godo.FirewallRequest{Name: "shop-lb", Tags: []string{launchedTag},
			InboundRules: []godo.InboundRule{
				{Protocol: "tcp", PortRange: "80", Sources: &godo.Sources{Addresses: firewall.Anywhere()}},
				{Protocol: "tcp", PortRange: "all", Sources: &godo.Sources{Tags: []string{launchedTag}}},
			}})
		c.must(err)
		test(c)
	})
}

func (c launched) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Error(err)
	}
}

func launchedPool(name, template, backend string) string {
	return fmt.Sprintf("name: %s\ndesired: 1\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64, %s}\nbackend: {port: %d, %s}\n",
		name, template, dosim.DefaultDropletPort, backend)
}

// apply applies a file. It must fail with the text in failure, or succeed if that is empty.
func (c launched) apply(text, failure string, flags ...string) {
	c.t.Helper()
	path := filepath.Join(c.Nodes[0].Dir(), "pools.yml")
	c.must(os.WriteFile(path, []byte(text), 0o600))
	stdout, stderr, exit := c.Try(append([]string{"apply", "--yes", "-f", path}, flags...)...)
	c.t.Log("apply:", stdout, stderr)
	if (exit == 0) != (failure == "") || !strings.Contains(stderr, failure) {
		c.t.Errorf("applying %s: exit code %d, want the failure %q", text, exit, failure)
	}
}

// firewall returns the ID of the firewall whose name has a prefix, and its status followed by its ports.
func (c launched) firewall(prefix string) (id, summary string) {
	all, _, err := c.API.Firewalls.List(c.Context(), nil)
	c.must(err)
	for _, f := range all {
		if strings.HasPrefix(f.Name, prefix) {
			id, summary = f.ID, f.Status
			for _, r := range f.InboundRules {
				summary += " " + r.PortRange
			}
		}
	}
	return id, summary
}

func (c launched) wantFirewall(prefix, want string) {
	c.t.Helper()
	if _, got := c.firewall(prefix); got != want {
		c.t.Errorf("firewall %s is %q, want %q", prefix, got, want)
	}
}

//test:tier full (slow)
func TestFirewallsFollowPools(t *testing.T) {
	runLaunched(t, 2, func(c launched) {
		db := launchedPool("db", "", "tcp_port: 5432, access: [{allow: [0.0.0.0/0, '::/0']}]")
		for range 2 { // the second run changes nothing, and must not succeed either
			c.apply(db, "firewall shop-lb drops connections to port 5432")
		}
		time.Sleep(time.Minute)
		if status := c.Doproxy("status"); !strings.Contains(status, "db (all ports)") || !strings.Contains(status, "managed: true") {
			t.Errorf("no warning in the status:\n%s", status)
		}
		c.wantFirewall("doproxy-", "")

		_, err := c.Cloud.SetFault(c.Context(), dosim.Fault{Method: "POST", Path: "/v2/firewalls", Kind: dosim.FaultError, When: dosim.After, Count: 1})
		c.must(err)
		c.apply(manageFirewalls+"---\n"+db, "")
		c.wantFirewall("shop-lb", "succeeded 80 0 5432")
		c.wantFirewall("doproxy-db-", "succeeded 22 8080")
		c.Doproxy("scale", "db=2", "--no-wait")
		time.Sleep(5 * time.Second)
		tagged, _, err := c.API.Droplets.ListByTag(c.Context(), firewall.PoolTag(c.State().Meta.UID, "db"), nil)
		if err != nil || len(tagged) != 2 || tagged[0].Name != "db-0" {
			t.Errorf("the firewall covers %v (%v), want the old and the booting droplet", tagged, err)
		}

		id, _ := c.firewall("doproxy-db-")
		_, err = c.API.Firewalls.AddRules(c.Context(), id, &godo.FirewallRulesRequest{InboundRules: []godo.InboundRule{
			{Protocol: "udp", PortRange: "51820", Sources: &godo.Sources{Addresses: firewall.Anywhere()}},
		}})
		c.must(err)
		c.apply("limits: {droplets: 20}\n---\n"+db+`firewall: {inbound: [{ports: 9100, from: ["tag:monitoring", "2001:db8::7"]}]}`, "")
		c.wantFirewall("doproxy-db-", "succeeded 22 8080 51820 9100 9100")
		leader := c.Leader()
		leader.Crash()
		leader.Start()
		c.apply(db, "")
		c.wantFirewall("doproxy-db-", "succeeded 22 8080 51820")

		c.Doproxy("scale", "db=0")
		c.Doproxy("pools", "delete", "db")
		time.Sleep(time.Minute)
		c.wantFirewall("doproxy-db-", "")
		c.wantFirewall("shop-lb", "succeeded 80 0")
		if status := c.Doproxy("status", "--events", "1"); strings.Contains(status, "managed: true") {
			t.Errorf("the warning stays:\n%s", status)
		}
	})
}

func TestFirewallFailuresStopApply(t *testing.T) {
	runLaunched(t, 1, func(c launched) {
		web := launchedPool("web", "", "health_path: /health")
		c.apply(manageFirewalls+"---\n"+web, "")
		c.apply(web+"firewall: {inbound: [{ports: 90-80, from: [10.0.0.0/8]}]}", "firewall.inbound[0].ports")
		c.apply(web+"firewall: {inbound: [{ports: 90, from: [office]}]}", "firewall.inbound[0].from[0]")
		web += "firewall: {inbound: [{protocol: icmp, from: [10.0.0.0/8]}]}"
		c.Doproxy("pause")
		c.apply(web, "a pause holds the change")
		_, err := c.Cloud.SetFault(c.Context(), dosim.Fault{Method: "POST", Path: "/v2/firewalls/*/rules", Kind: dosim.FaultError, Status: 403})
		c.must(err)
		c.Doproxy("resume")
		c.apply(web, "firewall:update")
		c.wantFirewall("doproxy-web-", "succeeded 22 8080")
		c.must(c.Cloud.ClearFaults(c.Context()))
		c.apply(web, "")
		c.wantFirewall("doproxy-web-", "succeeded 22 8080 0")

		c.must(c.Cloud.ResetCalls(c.Context()))
		time.Sleep(10 * time.Minute)
		calls, err := c.Cloud.Calls(c.Context())
		c.must(err)
		for _, call := range calls.Calls {
			if strings.Contains(call.Path, "firewalls") && (call.Method != http.MethodGet || call.Count > 3) {
				t.Errorf("in ten idle minutes: %+v", call)
			}
		}
	})
}

func TestProjects(t *testing.T) {
	runLaunched(t, 1, func(c launched) {
		ids := map[string]string{}
		for _, name := range []string{"Edge", "My shop"} {
			p, _, err := c.API.Projects.Create(c.Context(), &godo.CreateProjectRequest{Name: name, Purpose: "Web Application"})
			c.must(err)
			ids[name] = p.ID
		}
		want := func(project string, n int) {
			t.Helper()
			time.Sleep(30 * time.Second)
			if all, _, err := c.API.Projects.ListResources(c.Context(), ids[project], nil); len(all) != n {
				t.Errorf("%s has %v (%v), want %d resources", project, all, err, n)
			}
		}
		c.apply("defaults: {project: "+ids["Edge"]+"}\n---\n"+launchedPool("web", "", ""), "")
		want("Edge", 3) // with the load balancer and its reserved IP
		c.apply(launchedPool("web", "project: My shop", ""), "")
		c.Doproxy("scale", "web=2")
		want("My shop", 2)
		if got := c.Droplets("web"); !slices.Equal(got, []string{"web-0", "web-1"}) {
			t.Errorf("a changed project has replaced droplets: %v", got)
		}
		c.apply(launchedPool("web", "project: Typo", ""), "is not a project")
		c.apply("defaults: {project: Typo}", "is not a project")
		_, err := c.Cloud.SetFault(c.Context(), dosim.Fault{Method: "POST", Path: "/v2/projects/**", Kind: dosim.FaultError, Status: 403})
		c.must(err)
		c.apply("defaults: {project: My shop}", "")
		c.apply("defaults: {ssh_keys: ['4711']}", "") // keeps the project
		want("Edge", 2)
		if status := c.Doproxy("status"); !strings.Contains(status, "project:assign_resource") {
			t.Errorf("no warning in the status:\n%s", status)
		}
		c.must(c.Cloud.ClearFaults(c.Context()))
		time.Sleep(time.Minute)
		want("My shop", 4)
	})
}

// TestPortWaitsForFirewall checks that no HAProxy uses a port before it is open, even where nothing else would be staged.
func TestPortWaitsForFirewall(t *testing.T) {
	runLaunched(t, 1, func(c launched) {
		c.apply(manageFirewalls+"---\n"+launchedPool("web", "", ""), "")
		c.apply(launchedPool("web", "", "health_port: 9000"), "", "--at-once", "--no-wait")
		c.Await("HAProxy has the new port", func() error {
			if port := c.State().PoolsOf(c.Nodes[0].Name).Get("web").Backend.HealthPort; port != 9000 {
				return fmt.Errorf("it has %d", port)
			}
			return nil
		})
		c.wantFirewall("doproxy-web-", "succeeded 22 8080 9000")
		c.apply(launchedPool("web", "", ""), "")
		c.wantFirewall("doproxy-web-", "succeeded 22 8080 9000")
		time.Sleep(11 * time.Minute)
		c.wantFirewall("doproxy-web-", "succeeded 22 8080")
	})
}
