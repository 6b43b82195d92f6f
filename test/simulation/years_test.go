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
	"strings"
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
//
//test:tier full (slow)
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
	checkWeek(t, c, n, size)
}

// neglected is a site whose machines are replaced on Saturdays, the day on which simulated time begins.
const neglected = `
load_balancers: {max_age: 60d, maintenance_window: {cron: "0 0 * * sat", duration: 4h}}
pools:
  - name: web
    min: 2
    template: {container: {image: "shop:v1"}}
    policy: {max_age: 20d, maintenance_window: {cron: "0 0 * * sat", duration: 4h}}
`

// TestYearOfNeglect has no operator, only a pipeline that deploys. Machines expire and die, and certificates are renewed. Requests fail
// only in the seconds after a death, and no machine outlives the first window after its max_age.
//
//test:tier full (slow)
func TestYearOfNeglect(t *testing.T) {
	agenttest.Run(t, launched(0), func(c *agenttest.Cluster) {
		t, saturday, answered := c.T(), time.Now(), 0
		c.Doproxy(applying(c, neglected)...)
		for n := 1; n <= 52; n++ {
			c.Skip(time.Until(saturday.Add(time.Duration(n) * week)))
			if n%5 == 0 {
				killMachine(c, n/5)
				time.Sleep(20 * time.Second)
			}
			clients := c.StartClients("web")
			if n%7 == 0 {
				c.Doproxy("deploy", "web", fmt.Sprint("shop:v", n))
			}
			time.Sleep(15 * time.Second)
			c.Await(fmt.Sprint("week ", n, " is quiet"), func() error {
				time.Sleep(time.Second)
				if conditions := c.Conditions(); len(conditions) > 0 {
					return fmt.Errorf("%+v", conditions)
				}
				return cmp.Or(checkBalancers(c), checkAges(c), c.CheckServing("web", 2))
			})
			checkWeek(t, c, n, 2)
			traffic := clients.Stop()
			if answered += traffic.Answered; traffic.Failed > 0 || traffic.Answered == 0 {
				t.Fatalf("week %d: %+v", n, traffic)
			}
		}
		s := c.State()
		t.Logf("%d requests, %d load balancers, %d droplets", answered, s.Machines.LastOrdinal, s.Pools.Get("web").NextOrdinal)
		if s.Machines.LastOrdinal > 3*(1+365/60)+7 {
			t.Error("more load balancers were created than their ages and deaths explain")
		}
	})
}

// killMachine ends, in turn, a droplet of the pool, the leader, and the holder of the reserved IP.
func killMachine(c *agenttest.Cluster, turn int) {
	var err error
	switch turn % 3 {
	case 0:
		err = c.DeleteDroplet(int(c.State().PoolDroplets("web")[0].ID))
	case 1:
		c.Leader().Destroy()
	default:
		err = c.DeleteDroplet(c.Holder().Droplet())
	}
	if err != nil {
		c.T().Fatal(err)
	}
}

func checkAges(c *agenttest.Cluster) error {
	for _, d := range c.ExistingDroplets() {
		if days := time.Since(d.CreatedAt).Hours() / 24; days > 60 || days > 20 && strings.HasPrefix(d.Name, "web-") {
			return fmt.Errorf("%s is %.0f days old", d.Name, days)
		}
	}
	return nil
}

// checkWeek verifies that the pool serves, that its certificate is renewed, and that nothing needs attention.
func checkWeek(t *testing.T, c *agenttest.Cluster, n, size int) {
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
