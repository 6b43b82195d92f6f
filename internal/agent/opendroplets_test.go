package agent_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// importing is a cluster with managed firewalls, whose pool web has imported the droplet old-0.
type importing struct {
	*agenttest.Cluster
	id int
}

func runImporting(t *testing.T, test func(c importing)) {
	t.Helper()
	cloud := dosim.Options{LimitedTokens: map[string][]string{
		agenttest.Token: slices.Concat(digitalocean.LeastScopes(), digitalocean.LaunchScopes()),
	}}
	agenttest.Run(t, agenttest.Options{Nodes: 1, Cloud: cloud}, func(cluster *agenttest.Cluster) {
		c := importing{cluster, cluster.CreateServer("old-0").ID}
		c.Doproxy("apply", "--yes", "-f", writeFile(t, manageFirewalls))
		file := writeFile(t, fmt.Sprintln(c.id))
		if out := c.expect("droplet import --dry-run "+file, "Cost: not known", "droplet close"); strings.Contains(out, "Blocked") {
			t.Errorf("got %s, want nothing blocked", out)
		}
		c.expect("droplet import --yes "+file, "Success", "doproxy droplet close --pool web")
		test(c)
	})
}

// expect runs a command, and checks parts of its output.
func (c importing) expect(command string, parts ...string) string {
	c.T().Helper()
	stdout, stderr, _ := c.Try(strings.Fields(command)...)
	got := strings.Join(strings.Fields(stdout+stderr), " ")
	c.T().Logf("$ doproxy %s\n%s%s", command, stdout, stderr)
	for _, want := range parts {
		if !strings.Contains(got, want) {
			c.T().Errorf("doproxy %s: got %s, want %q in it", command, got, want)
		}
	}
	return got
}

// wantOpen checks, after the leader has had time to act, whether the droplet is without a firewall, and whether status says so.
func (c importing) wantOpen(want bool) {
	c.T().Helper()
	time.Sleep(6 * time.Minute)
	d, err := c.Cloud.Droplet(c.Context(), c.id)
	if err != nil {
		c.T().Fatal(err)
	}
	hasFirewall := slices.ContainsFunc(d.Tags, func(tag string) bool { return strings.HasPrefix(tag, "doproxy-fw:") })
	if hasFirewall == want {
		c.T().Errorf("got the tags %v, want a firewall: %t", d.Tags, !want)
	}
	if status := c.expect("status"); strings.Contains(status, "still open") != want {
		c.T().Errorf("got %s, want open droplets: %t", status, want)
	}
}

func TestImportedDropletsStayOpenUntilClosed(t *testing.T) {
	runImporting(t, func(c importing) {
		c.wantOpen(true)
		c.expect("droplet close --dry-run", "would be closed")
		c.expect("droplet unprotect old-0", "strands the old load balancer", "droplet unprotect --close old-0")
		c.expect("droplet unprotect --close --dry-run old-0", "would be closed, and could be deleted")
		c.expect("droplet delete --dry-run old-0", "protected from deletion", "strands the old load balancer")
		c.wantOpen(true)

		c.expect("droplet close --pool web --protect", "closed, and protected from deletion")
		c.wantOpen(false)
		c.expect("droplet close", "No droplets are open")
	})
}

func TestNothingDeletesOpenDroplets(t *testing.T) {
	runImporting(t, func(c importing) {
		const strands = "strands the old load balancer"
		c.expect("droplet delete old-0", strands, "droplet close --pool web")
		c.expect("pool delete web --delete-droplets --yes", strands)
		c.expect("scale web=0 --dry-run", strands)
		c.expect("scale web=0", strands, "droplet close --pool web")
		if err := c.Cloud.SetBehaviour(c.Context(), dosim.Selector{}, dosim.Behaviour{NoApp: true}); err != nil {
			t.Fatal(err)
		}
		c.wantOpen(true)

		c.expect("droplet close", "closed, and may be deleted")
		c.AwaitServing("web", 0)
	})
}

func TestOpenDropletsSurviveRebuild(t *testing.T) {
	runImporting(t, func(c importing) {
		backup := writeFile(t, c.Doproxy("backup", "--secrets"))
		rig := secretRig{Cluster: c.Cluster, t: t}
		rig.rebuild(rig.loseEverything())
		c.expect("restore --yes -f " + backup)
		c.wantOpen(true)
		c.expect("droplet delete old-0", "protected from deletion")
	})
}
