package failover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

const launchCommand = "doproxy launch --name shop"

// runLaunchedEtcd runs a cluster with a value of load_balancers. Its store's members are those of agenttest's model.
func runLaunchedEtcd(t *testing.T, settings string, test func(c *agenttest.Cluster)) {
	t.Helper()
	options := agenttest.Options{
		Launched: true, LaunchName: "shop", ReservedIP: true, Configure: func(_ string, f *config.File) { f.Etcd.LaunchedAs = "shop" },
	}
	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		c.Doproxy("apply", "--yes", "-f", settingsFile(t, "load_balancers: "+settings))
		test(c)
	})
}

func settingsFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "settings.yml")
	if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func readStatus(t *testing.T, c *agenttest.Cluster) *pb.GetStatusResponse {
	t.Helper()
	stdout, stderr, _ := c.Try("status", "-o", "json")
	var status pb.GetStatusResponse
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(stdout), &status); err != nil {
		t.Fatalf("%v: %s", err, stderr)
	}
	return &status
}

// checkOutputs runs each command, and looks for a text in what it prints.
func checkOutputs(t *testing.T, c *agenttest.Cluster, wants map[string]string) {
	t.Helper()
	for command, want := range wants {
		stdout, stderr, _ := c.Try(strings.Fields(command)...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", command, got, want)
		}
	}
}

func TestLaunchedEtcdNamesTheWay(t *testing.T) {
	runLaunchedEtcd(t, "{count: 3, disabled: true}", func(c *agenttest.Cluster) {
		c.Nodes[2].PowerOff()
		time.Sleep(time.Minute)

		checkOutputs(t, c, map[string]string{
			"status -o json":                            "delete its droplet, and run `" + launchCommand,
			"node replace shop-lb-3 --yes":              launchCommand,
			"cluster token":                             launchCommand,
			"cluster member delete shop-lb-3 --yes":     launchCommand,
			"store migrate --from etcd --to raft --yes": "#move-to-another-cluster",
		})
	})
}

func TestEarlierLaunchedEtcdTurnsReplacementOn(t *testing.T) {
	const setting = "load_balancers: {disabled: false}"
	runLaunchedEtcd(t, "{count: 3, disabled: true}", func(c *agenttest.Cluster) {
		time.Sleep(time.Minute)
		checkOutputs(t, c, map[string]string{"status": "health: healthy problem: info load_balancer.manual"})
		screen := render.NewStatus(output.Style{Width: 80}, time.Now(), readStatus(t, c), nil).Fitted()
		if got := strings.Join(screen, "\n"); !strings.Contains(strings.Join(strings.Fields(got), " "), setting) {
			t.Errorf("got %s, want %q in it", got, setting)
		}

		c.Doproxy("apply", "--yes", "-f", settingsFile(t, setting))
		if got := c.Doproxy("status"); strings.Contains(got, "load_balancer.manual") {
			t.Errorf("got %q, want no note once replacement is on", got)
		}

		c.Nodes[2].PowerOff()
		time.Sleep(time.Minute)
		checkOutputs(t, c, map[string]string{"status -o json": "delete its droplet, and the leader replaces it"})
		time.Sleep(10 * time.Minute)
		if c.State().Nodes.Get("shop-lb-4") == nil {
			t.Errorf("got no replacement:\n%s", c.Doproxy("status"))
		}
	})
}

func TestRestoreOnLaunchedEtcdSetsReplacementAsInTheBackup(t *testing.T) {
	runLaunchedEtcd(t, "{count: 3, disabled: true}", func(c *agenttest.Cluster) {
		off, on := filepath.Join(t.TempDir(), "off.yml"), filepath.Join(t.TempDir(), "on.yml")
		c.Doproxy("backup", "-f", off)
		c.Doproxy("apply", "--yes", "-f", settingsFile(t, "load_balancers: {count: 3}"))
		c.Doproxy("backup", "-f", on)

		checkOutputs(t, c, map[string]string{"restore --yes -f " + off: "lost load balancers are no longer replaced"})
		if c.State().Settings.LoadBalancers.IsEnabled() {
			t.Error("got replacement on after a backup with disabled, want it off")
		}
		c.Doproxy("restore", "--yes", "-f", on)
		if !c.State().Settings.LoadBalancers.IsEnabled() {
			t.Error("got replacement off after a backup without disabled, want it on")
		}
	})
}

func TestOwnEtcdHasNoJoinTokens(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		checkOutputs(t, c, map[string]string{"cluster token": "doproxy setup doproxy.yml"})
	})
}

// The sizes come from DigitalOcean, so a cluster needs nothing from the launch that created it but etcd.launched_as.
func TestLaunchedEtcdHasNameAndCost(t *testing.T) {
	for launchedAs, want := range map[string]string{"shop": "$18", "": ""} {
		t.Run("launched as "+launchedAs, func(t *testing.T) {
			options := agenttest.Options{Configure: func(_ string, f *config.File) { f.Etcd.LaunchedAs = launchedAs }}
			agenttest.Run(t, options, func(c *agenttest.Cluster) {
				time.Sleep(time.Minute)
				status := readStatus(t, c)

				if got := status.GetLaunchName(); got != launchedAs {
					t.Errorf("got the launch name %q, want %q", got, launchedAs)
				}
				if got := monthlyBalancerCost(status); got != want {
					t.Errorf("got %q a month for the load balancers, want %q", got, want)
				}
			})
		})
	}
}

// monthlyBalancerCost returns "" if the status has no price for the load balancers.
func monthlyBalancerCost(status *pb.GetStatusResponse) string {
	if status.LoadBalancersCostHourlyMicros == nil {
		return ""
	}
	return view.Monthly(status.GetLoadBalancersCostHourlyMicros())
}
