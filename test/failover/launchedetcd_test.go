package failover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

func TestLaunchedEtcdNamesTheWay(t *testing.T) {
	const launch = "doproxy launch --name shop"
	file := filepath.Join(t.TempDir(), "more.yml")
	if err := os.WriteFile(file, []byte("load_balancers: {count: 5}\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	options := agenttest.Options{Configure: func(_ string, f *config.File) { f.Etcd.LaunchedAs = "shop" }}
	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		c.Nodes[2].PowerOff()
		time.Sleep(time.Minute)

		for command, want := range map[string]string{
			"status -o json":                            launch,
			"node replace lb-3 --yes":                   launch,
			"cluster token":                             launch,
			"cluster member delete lb-3 --yes":          launch,
			"apply -f " + file:                          launch,
			"store migrate --from etcd --to raft --yes": "#move-to-another-cluster",
		} {
			stdout, stderr, _ := c.Try(strings.Fields(command)...)
			if got := strings.Join(strings.Fields(stdout+stderr), " "); !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q in it", command, got, want)
			}
		}
	})
}

// The sizes come from DigitalOcean, so a cluster needs nothing from the launch that created it but etcd.launched_as.
func TestLaunchedEtcdHasNameAndCost(t *testing.T) {
	for launchedAs, want := range map[string]string{"shop": "$18", "": ""} {
		t.Run("launched as "+launchedAs, func(t *testing.T) {
			options := agenttest.Options{Configure: func(_ string, f *config.File) { f.Etcd.LaunchedAs = launchedAs }}
			agenttest.Run(t, options, func(c *agenttest.Cluster) {
				time.Sleep(time.Minute)
				stdout, stderr, _ := c.Try("status", "-o", "json")
				var status pb.GetStatusResponse
				if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(stdout), &status); err != nil {
					t.Fatalf("%v: %s", err, stderr)
				}

				if got := status.GetLaunchName(); got != launchedAs {
					t.Errorf("got the launch name %q, want %q", got, launchedAs)
				}
				if got := monthlyBalancerCost(&status); got != want {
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
