package failover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/config"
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
