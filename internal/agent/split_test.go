package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

const blueGreen = `pools:
  - name: blue
    min: 1
    max: 2
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}
    backend: {port: 8080, health_path: /health, hosts: [a.test], split: [{pool: green}]}
  - name: green
    min: 0
    max: 2
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}
    backend: {port: 8080, health_path: /health, target_only: true}
`

//test:tier full (slow)
func TestTrafficShift(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		expect := func(command string, succeeds bool, want string) {
			t.Helper()
			if out, errs, exit := c.Try(strings.Fields(command)...); (exit == 0) != succeeds || !strings.Contains(out+errs, want) {
				t.Errorf("%s: exit %d, want %q in:\n%s%s", command, exit, want, out, errs)
			}
		}
		apply := func(text string, succeeds bool, want string) {
			t.Helper()
			file := filepath.Join(t.TempDir(), "pools.yml")
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Error(err)
			}
			expect("apply --yes -f "+file, succeeds, want)
		}
		apply(strings.Replace(blueGreen, "pool: green", "pool: red", 1), false, `pools.yml:6: pools/blue.backend.split[0].pool: "red" is not a pool`)
		apply(strings.Replace(blueGreen, "pool: green", `pool: green, header: "a: b }"`, 1), false, "pools.yml:6")
		apply(blueGreen, true, "")
		expect("pools delete green", false, "is a target of pool blue")
		expect("traffic blue green=10", false, "has no healthy droplet")
		expect("traffic blue green=101", false, "from 0 to 100")
		expect("traffic blue --rollback", false, "no shift to undo")
		c.Doproxy("scale", "green=1")
		defer c.StartClients("blue").Stop()
		defer c.StartClients("green").Stop()

		expect("traffic blue green=100 --steps 50", true, "blue 50%, green 50%; analyzing green")
		apply(blueGreen, true, "")
		expect("traffic blue green=100 --steps 50", true, "blue 0%, green 100%\n")
		expect("route a.test", true, "green 100%")
		expect("status", true, "split: blue 0%, green 100%\n")
		expect("status -o table", true, "blue 0%, green 100%")
		expect("status -o json", true, `"weight": 100`)
		expect("backup --allow-incomplete", true, "weight: 100")
		if got := c.Nodes[0].HAProxy.Backend("blue").Options.Split[0].Weight; got != 100 {
			t.Errorf("HAProxy has the weight %d", got)
		}
		for range 2 {
			expect("traffic blue --rollback", true, "blue 100%, green 0%")
		}

		// That path never fails, so only clients can show the errors.
		apply(strings.Replace(blueGreen, "min: 0\n", "min: 0\n    rollout: {checks: [{path: /health}]}\n", 1), true, "")
		id := int(c.State().Droplets.Get(c.Droplets("green")[0]).ID)
		if _, err := c.Cloud.SetDroplet(c.Context(), id, dosim.DropletChange{ErrorRate: new(0.3)}); err != nil {
			t.Error(err)
		}
		expect("traffic blue green=100", false, "requests failed in pool green")
		expect("traffic blue green=50 --no-wait", true, "analyzing green")
		leader := c.Leader()
		leader.Crash()
		time.Sleep(90 * time.Second)
		leader.Start()
		time.Sleep(10 * time.Second)
		expect("traffic blue", true, "blue 100%, green 0%; rolled back: ")

		apply(strings.Replace(blueGreen, "pool: green", "pool: green, weight: 5", 1), true, "")
		expect("traffic blue", true, "blue 95%, green 5%\n")

		const route = "routes: [{path: /api, split: true}]"
		apply(strings.Replace(blueGreen, "split: [{pool: green}]", route, 1), false, "has no targets")
		apply(strings.Replace(blueGreen, "split:", route+", split:", 1), true, "")
		expect("traffic blue green=20 --force", true, "blue 80%, green 20% of a.test/api\n")
		expect("route a.test/api/x", true, "green 20%")
		if out := c.Doproxy("route", "a.test/x"); strings.Contains(out, "green") {
			t.Errorf("a route without the split:\n%s", out)
		}
		apply(blueGreen, true, "no route sets split any more")
	})
}

//test:tier full (slow)
func TestSplitSurvivesRestore(t *testing.T) {
	var backup string
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		c.applyBlueGreen()
		c.Doproxy("traffic", "blue", "green=30", "--force")
		backup = c.file(c.Doproxy("backup", "--secrets"))
		for range 2 { // the second time, the backup has the declared weights
			c.Doproxy("traffic", "blue", "green=80", "--force")
			c.Doproxy("restore", "--yes", "-f", backup)
			c.expectGreenWeight(30)
		}
	})
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		c.Doproxy("restore", "--yes", "-f", backup)
		c.expectGreenWeight(30)
	})
}

func (c *onCall) applyBlueGreen() {
	c.Doproxy("apply", "--yes", "-f", c.file(strings.Replace(blueGreen, "min: 0", "min: 1", 1)))
}

func (c *onCall) expectGreenWeight(want int) {
	c.t.Helper()
	if got := c.Nodes[0].HAProxy.Backend("blue").Options.Split; len(got) != 1 || got[0].Weight != want {
		c.t.Errorf("HAProxy has the split %v, want the weight %d", got, want)
	}
}

func TestIncidentOfRolledBackShift(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		c.applyBlueGreen()
		c.Doproxy("traffic", "blue", "green=30", "--force")
		c.Doproxy("traffic", "blue", "--rollback")
		c.expectVerdict("healthy", "")
		clients := c.StartClients("green")
		c.behave(dosim.Behaviour{ErrorRate: 0.3}, c.Droplets("green")...)
		c.Try("traffic", "blue", "green=100")
		clients.Stop()
		time.Sleep(time.Minute)
		c.expectVerdict("warning", "traffic.reverted blue: clients are sent to blue 100% again. The shift was rolled back: ")
		c.expectAction("traffic.reverted traffic.reverted/blue")
		c.Skip(time.Hour)
		time.Sleep(3 * time.Minute)
		want := []string{"incident.started traffic.reverted/blue", "incident.resolved traffic.reverted/blue"}
		if got := c.take("tickets"); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
