package agent_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	dropletPool = "pools: [{name: web, desired: 1, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}, " +
		"backend: {port: 8080, health_path: /health}}]"
	automaticHTTPS = "ingress: {https: {directory: 'https://ca.test/directory'}}"
)

// withoutToken runs a test on machines that are not droplets, and two existing servers. Calls to DigitalOcean count as reads.
func withoutToken(t *testing.T, nodes int, change func(*config.File), test func(e *existing, addresses string)) {
	t.Helper()
	e := &existing{t: t}
	agenttest.Run(t, agenttest.Options{
		Nodes: nodes, Supervisor: "systemd",
		Configure: func(_ string, f *config.File) {
			f.Token, f.Pools, f.Advertise.Droplet, f.Advertise.Region = "", nil, 0, ""
			change(f)
		},
		OnCall: func(*agenttest.Cluster, *agenttest.Node, *http.Request) { e.reads.Add(1) },
	}, func(c *agenttest.Cluster) {
		e.Cluster = c
		e.servers = append(e.servers, c.CreateServer("app-0"), c.CreateServer("app-1"))
		test(e, fmt.Sprintf("addresses: [%s, %s]", e.servers[0].Address, e.servers[1].Address))
	})
}

func setNoCloud(f *config.File) { f.NoCloud, f.NeverLead, f.Token, f.Pools = true, false, "", nil }
func setToken(f *config.File)   { f.NoCloud, f.Token = false, agenttest.Token }

func (e *existing) applyText(exit int, want, text string) {
	e.t.Helper()
	file := filepath.Join(e.Nodes[0].Dir(), "applied.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		e.t.Fatal(err)
	}
	e.expect("apply -f "+file, exit, want)
}

//test:tier full (slow)
func TestNoCloudRunsHealthy(t *testing.T) {
	withoutToken(t, 3, setNoCloud, func(e *existing, addresses string) {
		e.apply(0, "2 of 2 members serving", memberPool("shop", addresses, ""))
		e.applyText(0, "", automaticHTTPS)
		e.apply(0, "", memberPool("shop", addresses, ", timeout: 45s"))
		e.apply(0, "2 of 2 members serving", "{name: db, members: {"+addresses+"}, backend: {port: 8080, tcp_port: 5432, access: [{allow: [0.0.0.0/0, '::/0']}]}}")
		for _, command := range []string{
			"drain " + e.servers[0].Address, "undrain " + e.servers[0].Address, "node restart --all --yes", "verify",
		} {
			e.expect(command, 0, "")
		}
		e.expect("https", 0, "served")
		e.expect("node drain lb-2", 0, "keepalived")
		e.expect("node undrain lb-2", 0, "")

		lost := e.Leader()
		lost.PowerOff()
		time.Sleep(time.Minute)
		if e.State().Members.Get(lost.Name).Silent.IsZero() {
			t.Error("the next leader does not notice a lost node")
		}
		lost.PowerOn()

		uid := e.State().Meta.UID
		time.Sleep(time.Minute)
		e.DeleteRecords("")
		time.Sleep(10 * time.Second)
		e.expect("rebuild --from-cloud --yes --uid "+uid, 0, "")
		time.Sleep(15 * time.Minute)
		e.expect("status", 0, "health: healthy")
		if conditions, calls := e.Conditions(), e.reads.Load(); len(conditions) > 0 || calls > 0 {
			t.Errorf("%d calls to DigitalOcean, and the conditions %+v", calls, conditions)
		}
	})
}

func TestNoCloudUntilEveryNodeHasAToken(t *testing.T) {
	withoutToken(t, 2, setNoCloud, func(e *existing, addresses string) {
		e.apply(0, "", memberPool("shop", addresses, ""))
		before := e.State().Inventory
		for _, c := range [][2]string{
			{"template of pool web", dropletPool},
			{"template of pool api", "pools: [{name: api, template: {container: {image: 'ghcr.io/acme/api:v1'}}}]"},
			{"members.tag of pool shop", "pools: [" + memberPool("shop", "tag: app", "") + "]"},
			{"ingress.reserved_ips", "ingress: {reserved_ips: [203.0.113.9]}"},
			{"ingress.dns", "ingress: {dns: [{domain: example.com, name: www}]}"},
			{"ingress.https.dns_challenge", "ingress: {https: {dns_challenge: [shop.test]}}"},
			{"load_balancers", "load_balancers: {count: 3}"},
			{"firewalls.managed", "firewalls: {managed: true}"},
			{"defaults.project", "defaults: {project: shop}"},
		} {
			e.applyText(cli.ExitRefused, "DigitalOcean is required for "+c[0]+", but no_cloud is set on lb-1", c[1])
		}
		if e.State().Inventory != before {
			t.Error("a rejected file changed the inventory")
		}

		e.Nodes[0].Reconfigure(setToken)
		e.Nodes[1].Stop()
		time.Sleep(10 * time.Second)
		e.applyText(cli.ExitRefused, "no_cloud is set on lb-2", dropletPool)
		e.Nodes[1].Reconfigure(setToken)
		time.Sleep(10 * time.Second)
		e.applyText(0, "", dropletPool)
		e.AwaitServing("web", 1)
		e.expect("status", 0, "health: healthy")
	})
}

func TestNoCloudExplainsWildcards(t *testing.T) {
	withoutToken(t, 1, setNoCloud, func(e *existing, addresses string) {
		e.apply(0, "", "{name: shop, members: {"+addresses+"}, backend: {port: 8080, health_path: /health, hosts: ['*.shop.test']}}")
		e.applyText(0, "needs a DigitalOcean token", automaticHTTPS)
		e.apply(0, "needs a DigitalOcean token", "{name: blog, members: {"+addresses+"}, backend: {port: 8080, hosts: ['*.blog.test']}}")
		e.expect("https -o json", 0, "needs a DigitalOcean token")
	})
}

// A leader that cannot see the cluster's droplets must not conclude that they are gone.
func TestNoCloudKeepsDroplets(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		before := c.Droplets("web")
		c.Nodes[0].Reconfigure(setNoCloud)
		time.Sleep(15 * time.Minute)
		if serving := c.Nodes[0].HAProxy.Servers("web"); !slices.Equal(serving, before) {
			t.Errorf("%q serve, want %q", serving, before)
		}
		(&existing{Cluster: c, t: t}).expect("status", 0, "no_cloud is set, but the cluster uses DigitalOcean")
	})
}

func TestNoNodeMayLead(t *testing.T) {
	withoutToken(t, 1, func(f *config.File) { f.NeverLead = true }, func(e *existing, addresses string) {
		for _, want := range []string{"no node may lead", "replace never_lead with token_file, or with no_cloud"} {
			e.apply(cli.ExitTimeout, want, memberPool("shop", addresses, ""))
			e.expect("verify", cli.ExitDiffers, want)
			e.expect("status -o json", 0, want)
		}
		e.applyText(0, "no node may lead", automaticHTTPS)
		e.Nodes[0].Reconfigure(setNoCloud)
		e.Leader()
		e.apply(0, "", memberPool("shop", addresses, ""))
	})
}

// The server's report must arrive before the client gives up.
func TestVerifyOutlastsAMissingLeader(t *testing.T) {
	configure := func(node string, f *config.File) { f.NeverLead = node == "lb-2" }
	agenttest.Run(t, agenttest.Options{Nodes: 2, Configure: configure}, func(c *agenttest.Cluster) {
		c.Leader().Stop()
		(&existing{Cluster: c, t: t}).expect("verify", cli.ExitDiffers, "the cluster has no leader")
	})
}

// keepalived learns of a drain only through HAProxy's configuration.
func TestNoCloudDrainWaitsForHAProxy(t *testing.T) {
	withoutToken(t, 2, setNoCloud, func(e *existing, addresses string) {
		e.apply(0, "", memberPool("shop", addresses, ""))
		e.Nodes[1].HAProxy.RefuseChanges(errors.New("unknown keyword"))
		e.expect("node drain lb-2 --timeout 1m", cli.ExitTimeout, "unknown keyword")
		e.Nodes[1].HAProxy.RefuseChanges(nil)
		e.expect("node drain lb-2 --timeout 1m", 0, "safe to restart")
	})
}

// A token does not end the use of keepalived on machines that are not droplets.
func TestDrainWaitsForKeepalivedWithToken(t *testing.T) {
	withoutToken(t, 2, setToken, func(e *existing, addresses string) {
		e.apply(0, "", memberPool("shop", addresses, ""))
		e.expect("node drain lb-2", 0, "keepalived")
	})
}

func TestDrainKeepsTheOnlyNodeThatReachesServers(t *testing.T) {
	withoutToken(t, 2, setNoCloud, func(e *existing, addresses string) {
		e.apply(0, "", memberPool("shop", addresses, ""))
		e.Nodes[1].HAProxy.CutAll(true)
		time.Sleep(time.Minute)
		e.expect("node drain lb-1", cli.ExitRefused, "no other node is eligible")
		e.expect("node drain lb-2", 0, "safe to restart")
	})
}
