package agent_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// expectPage checks whether every node's HAProxy has the maintenance of the pool "web" turned on.
func (d deployTest) expectPage(want bool) {
	d.t.Helper()
	for _, n := range d.Nodes {
		req, _ := http.NewRequestWithContext(d.Context(), http.MethodGet, "http://shop.test/", nil)
		res, err := n.Frontend().RoundTrip(req)
		if err != nil {
			d.t.Fatal(err)
		}
		res.Body.Close()
		if got := res.StatusCode == http.StatusServiceUnavailable; got != want {
			d.t.Errorf("%s: got status %d, want the maintenance page: %t", n.Name, res.StatusCode, want)
		}
	}
}

// operatorToken creates an operator's token for some pools, and returns the flag that uses it.
func (d deployTest) operatorToken(name string, pools ...string) string {
	token := filepath.Join(d.t.TempDir(), "token")
	args := []string{"token", "create", "--name", name, "--role", "operator", "--output-file", token}
	for _, pool := range pools {
		args = append(args, "--pool", pool)
	}
	d.Doproxy(args...)
	return "--token-file=" + token
}

func TestMaintenanceOutlivesFiles(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1"))
		d.expect(0, "Would begin", "maintenance", "on", "web", "--dry-run")
		d.expectPage(false)
		d.expect(0, "Success: web serves its maintenance page", "maintenance", "on", "web")
		d.expectPage(true)

		const note = "note: the pool stays in maintenance"
		d.expect(0, note, "apply", "-f", d.file("shop:v1"), "--token-file", d.pipelineToken())
		d.expect(0, note, "apply", "-f", d.sizedFile("min: 1\nbackend: {maintenance: {enabled: false}}"))
		d.expect(0, note, "deploy", "web", "shop:v2")
		d.expect(0, note, "rollback", "web")
		d.expect(2, "run `doproxy maintenance off web` first", "apply", "-f", d.sizedFile("min: 1\nbackend: {tcp_port: 5432}"))
		d.Nodes[0].Stop()
		d.Nodes[0].Start()
		time.Sleep(time.Minute)
		d.expectPage(true)

		d.expect(0, "Success: web no longer serves", "maintenance", "off", "web")
		d.expectPage(false)
		d.expect(0, "has no maintenance that a command began", "maintenance", "off", "web")
	})
}

func TestMaintenanceDuringStagedBackend(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 2}, func(c *agenttest.Cluster) {
		d := deployTest{c, t}
		d.Doproxy("apply", "-f", d.sizedFile("min: 1"))
		d.Doproxy("apply", "--no-wait", "-f", d.sizedFile("min: 1\nbackend: {balance: random}"))
		d.expect(0, "Success", "maintenance", "on", "web")
		if staged := d.State().StagedBackends.Get("web"); !staged.IsPending() {
			t.Errorf("got the staged backend %+v, want one that is still pending", staged)
		}
		d.expectPage(true)

		d.Nodes[1].Crash()
		time.Sleep(time.Minute)
		d.expect(0, d.Nodes[1].Name+" is unresponsive", "maintenance", "on", "web")
	})
}

func TestMaintenanceIsShownAndAudited(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1"))
		d.expect(0, `"caller": "token:alice"`, "maintenance", "on", "web", "-o", "json", d.operatorToken("alice"))

		origin := "begun by token:alice at " + d.State().Pools.Get("web").ManualMaintenance.Since.UTC().Format(time.RFC3339)
		d.expect(0, origin, "status")
		d.expect(0, origin, "status", "web")
		d.expect(0, "the pool is in maintenance", "route", "http://shop.test/")
		for _, path := range []string{"/", "/pools/web"} {
			cards, err := agenttest.NewBrowser(d.Nodes[0].Connect()).Cards(path)
			if got := strings.Join(cards, "\n"); !strings.Contains(got, "begun by token:alice at") {
				t.Errorf("page %s: got %q (%v), want who began the maintenance and when", path, got, err)
			}
		}

		log, err := os.ReadFile(filepath.Join(d.Nodes[0].Dir(), "audit.log"))
		if want := `"field":"manual_maintenance","before":"off","after":"` + origin; !strings.Contains(string(log), want) {
			t.Errorf("got the audit log %s (%v), want %s", log, err, want)
		}
	})
}

func TestMaintenanceOffKeepsTheKey(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.sizedFile("min: 1\nbackend: {maintenance: {enabled: true}}"))
		d.Doproxy("maintenance", "on", "web")
		for range 2 {
			d.expect(0, "backend.maintenance.enabled keeps the maintenance page up", "maintenance", "off", "web")
			d.expectPage(true)
		}
	})
}

func TestMaintenanceOffClaimsNoService(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("maintenance", "on", "web")
		d.expectWithout("Success", "maintenance", "off", "web")
		d.expect(0, "no droplet is serving", "maintenance", "off", "web")
	})
}

func TestMaintenanceOffRunsNewChecks(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.sizedFile("min: 1"))
		d.Doproxy("maintenance", "on", "web")
		d.expect(4, "fails a declared check", "apply", "-f", d.sizedFile("min: 1\nrollout: {checks: [{path: /, status: '418'}]}"))
		d.expect(4, "stays in maintenance", "maintenance", "off", "web")
	})
}

func TestRepeatedMaintenanceOffStillFailsItsChecks(t *testing.T) {
	runDeployTest(t, agenttest.Options{Nodes: 1}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.sizedFile("min: 1"))
		d.Doproxy("maintenance", "on", "web")
		d.expect(4, "fails a declared check", "apply", "-f", d.sizedFile("min: 1\nrollout: {checks: [{path: /, status: '418'}]}"))
		for range 2 {
			d.expect(4, "stays in maintenance", "maintenance", "off", "web", "--request-id", "m1")
		}

		d.Doproxy("apply", "-f", d.sizedFile("min: 1\nrollout: {checks: [{path: /}]}"))
		d.expect(1, "a new request ID", "maintenance", "off", "web", "--request-id", "m1")
		d.expect(0, "no longer serves its maintenance page", "maintenance", "off", "web", "--request-id", "m2")
	})
}

func TestMaintenanceBelongsToItsCaller(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		alice, bob := d.operatorToken("alice", "web"), d.operatorToken("bob", "web")
		d.Doproxy("maintenance", "on", "web", alice)
		d.expect(0, "only token:alice or an admin can end it", "maintenance", "on", "web", bob)
		d.expect(0, "already in maintenance, begun by token:alice", "maintenance", "on", "web")
		d.expect(8, "ask token:alice or an admin", "maintenance", "off", "web", bob)
		d.expect(0, "has ended", "maintenance", "off", "web", alice)

		d.Doproxy("maintenance", "on", "web", bob)
		d.expect(0, "has ended", "maintenance", "off", "web")
	})
}

func TestMaintenanceOfLinkedPools(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", writeFile(t, `pools:
- {name: web, min: 1, template: {container: {image: 'shop:v1', jobs: [{name: report, cron: '0 3 * * *', command: [report]}]}}}
- {name: queue, worker: true, min: 1, template: {container: {from: web, command: [work]}}}
- {name: admin, min: 0, backend: {hosts: [admin.test]}, template: {container: {from: web}}}
- {name: db, min: 0, backend: {tcp_port: 5432, access: [{allow: [10.0.0.0/8]}]}, template: {container: {image: 'db:v1'}}}
`))
		const denial = "--pool for each linked pool"
		partial := d.operatorToken("partial", "web", "admin")
		d.expect(8, denial, "maintenance", "on", "web", partial)
		d.expect(8, denial, "maintenance", "on", "admin", partial)
		d.expect(8, denial, "maintenance", "off", "web", partial)

		whole := d.operatorToken("whole", "web", "admin", "queue")
		d.expect(0, "keep running (worker pool queue", "maintenance", "on", "web", whole)
		for _, want := range []string{"job report of web", "add --stop-work", "the linked pool admin keeps serving"} {
			d.expect(0, want, "maintenance", "on", "web", whole)
		}
		time.Sleep(10 * time.Minute)
		d.AwaitServing("queue", 1)

		d.expect(2, "is a worker pool", "maintenance", "on", "queue")
		d.expect(2, "is a TCP pool", "maintenance", "on", "db")
		d.expect(3, "wbe", "maintenance", "on", "wbe")
	})
}

func TestMaintenanceAndRestore(t *testing.T) {
	runWithSecrets(t, bareNode, func(c secretRig) {
		d := deployTest{c.Cluster, t}
		d.Doproxy("apply", "-f", c.plainPool("web", "", "v1"))
		before := writeFile(t, d.Doproxy("backup", "--secrets"))
		d.Doproxy("maintenance", "on", "web", d.operatorToken("alice"))
		want := *d.State().Pools.Get("web").ManualMaintenance
		during := writeFile(t, d.Doproxy("backup", "--secrets"))

		d.expect(0, "stays in maintenance", "restore", "--yes", "-f", before)
		d.expectPage(true)
		d.Doproxy("maintenance", "off", "web")
		d.expect(0, "Nothing to restore", "restore", "--yes", "-f", during)
		d.expectPage(false)

		c.rebuild(c.loseEverything())
		d.expect(0, "apply ignores the backup's maintenance of pool web", "apply", "--dry-run", "-f", during)
		d.expect(0, "begun by token:alice", "restore", "--yes", "-f", during)
		d.expectPage(true)
		if got := d.State().Pools.Get("web").ManualMaintenance; got == nil || got.String() != want.String() {
			t.Errorf("got the maintenance %v, want %v", got, &want)
		}
	})
}

func TestOnlyAdminRestoresMaintenance(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		const saved = "min: 1\nmanual_maintenance: [{pool: web, caller: 'token:alice', time: '%s'}]"
		d.Doproxy("apply", "-f", d.sizedFile("min: 1"))
		backup := d.sizedFile(fmt.Sprintf(saved, "2000-01-01T00:00:00Z"))
		d.expect(8, "have an admin restore it", "restore", "--yes", "-f", backup, "--token-file", d.pipelineToken())
		d.expect(2, "must be a time", "restore", "--yes", "-f", d.sizedFile(fmt.Sprintf(saved, "noon")))
		d.expectPage(false)
	})
}

func TestMaintenanceIsBackedUpAutomatically(t *testing.T) {
	runWithBucket(t, agenttest.Options{Nodes: 1}, func(c *backupRig) {
		c.enable()
		c.Doproxy("maintenance", "on", "web")
		c.expectCount(2)
		if got, want := c.get(""), "manual_maintenance:"; !strings.Contains(got, want) {
			t.Errorf("got the backup:\n%s\nwant %q", got, want)
		}
	})
}
