package simulation_test

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	week = 7 * 24 * time.Hour
	site = "www.example.com"
)

// growth is the factor by which some things may grow in the second year.
var growth = map[string]float64{
	"bytes of audit.log": 2.1, // until audit.max_size_mib, which package audit tests
	"bytes in memory":    1.4, // cobra keeps the flags of each command line that this process has run
}

// TestTwoYears: each week people scale a pool and make a token. Each month they roll out, get a certificate and upgrade, and each quarter
// they replace the cluster's keys. The site always has a certificate, and the second year leaves no more on record, on disk and in memory
// than the first. Agents run only while there is work: a day of rest would take as long to simulate as all of this.
func TestTwoYears(t *testing.T) {
	options := agenttest.Options{ReservedIP: true, Configure: func(_ string, f *config.File) {
		f.Ingress.HTTPS = &inventory.HTTPS{Names: []string{site}, Directory: "https://authority.example/directory"}
	}}
	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		var years []map[string]int
		for n := range 2 * 52 {
			liveWeek(t, c, n)
			if n%52 == 51 {
				years = append(years, measureUsage(t, c))
			}
			c.Skip(week)
		}
		for _, what := range slices.Sorted(maps.Keys(years[1])) {
			first, second := years[0][what], years[1][what]
			t.Logf("%-40s %9d %9d", what, first, second)
			if float64(second) > float64(first)*cmp.Or(growth[what], 1.1) {
				t.Errorf("%s: %d after a year, %d after two", what, first, second)
			}
		}
	})
}

func liveWeek(t *testing.T, c *agenttest.Cluster, n int) {
	number, size := strconv.Itoa(n), 2+n%2
	c.Doproxy("scale", fmt.Sprint("web=", size))
	c.Doproxy("token", "create", "--name", "job-"+number, "--role", "viewer", "--expires", "1d")
	if n%4 == 0 {
		c.Doproxy("rollout", "restart", "web")
		c.Doproxy("certs", "issue", "--name", "person-"+number, "--role", "viewer", "--out", t.TempDir())
		for _, node := range c.Nodes {
			node.Install(agenttest.Binary{Version: "1." + number})
			node.Stop()
			node.Start()
			c.Await(node.Name+" is ready", node.Ready)
		}
	}
	if n%13 == 12 {
		c.Doproxy("cluster", "rotate-ca")
	}
	time.Sleep(time.Minute)
	c.AwaitServing("web", size)
	if shown := c.State().SiteCertificates.Get(site); shown == nil || time.Until(shown.Ends) < 2*week {
		t.Fatalf("week %d: the certificate of %s is not renewed: %+v", n, site, shown)
	}
	if conditions := c.Conditions(); len(conditions) > 0 {
		t.Fatalf("week %d: all is well, and conditions stand: %+v", n, conditions)
	}
}

// measureUsage returns how much the cluster has of everything that could grow.
func measureUsage(t *testing.T, c *agenttest.Cluster) map[string]int {
	used := map[string]int{}
	records, err := c.Store.List(c.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range records.KVs {
		kind, _ := inventory.ParseKey(kv.Key)
		used["records "+kind.Layout]++
		used["bytes on record"] += len(kv.Key) + len(kv.Value)
	}
	for _, n := range c.Nodes {
		err := filepath.WalkDir(n.Dir(), func(path string, file fs.DirEntry, err error) error {
			if filepath.Base(path) == "traffic" { // its size depends on how many minutes the last week's work touched
				if hours, _ := filepath.Glob(filepath.Join(path, "*")); len(hours) > 2 {
					t.Errorf("the traffic history of previous weeks is kept: %v", hours)
				}
				return filepath.SkipDir
			}
			if err != nil || file.IsDir() {
				return err
			}
			info, err := file.Info()
			if err == nil {
				used["bytes of "+file.Name()] += int(info.Size())
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	c.Store.Compact(records.Revision) // as stores do by themselves
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	used["bytes in memory"], used["goroutines"] = int(m.HeapAlloc), runtime.NumGoroutine()
	return used
}
