package agent_test

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

func currentTraffic(t *testing.T, c *agenttest.Cluster) *pb.GetTrafficResponse {
	t.Helper()
	res, err := pb.NewStatisticsServiceClient(c.Nodes[0].Connect()).GetTraffic(c.Context(), &pb.GetTrafficRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return res
}

func TestTrafficShowsProblemsWithin15Seconds(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "3")
		defer c.StartClients("web").Stop()
		after := func(b dosim.Behaviour) (res *pb.GetTrafficResponse, reportedErrors float64) {
			id := int(c.State().Droplets.Get(c.Droplets("web")[0]).ID)
			if _, err := c.Cloud.SetDroplet(c.Context(), id, dosim.DropletChange{ErrorRate: &b.ErrorRate, Slow: &b.Slow}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(15 * time.Second)
			for n := range c.State().Nodes.Values() {
				reportedErrors += n.PoolErrors["web"].AppErrors
			}
			return currentTraffic(t, c), reportedErrors
		}
		res, reported := after(dosim.Behaviour{ErrorRate: 1})
		if s := res.Total; math.Abs(s.RequestsPerSecond-10) > 1 || math.Abs(s.ErrorRatio-0.33) > 0.1 || s.ProxyServerErrorsPerSecond > 0 ||
			reported < 2 || res.Coverage.Partial || len(res.Pools[0].Droplets) > 0 {
			t.Errorf("one of three droplets fails, and %v errors/s are reported: %v", reported, res)
		}
		if want := `doproxy_pool_errors_total{class="5xx",pool="web",source="app"} 1`; !strings.Contains(c.Nodes[0].Metrics(), want) {
			t.Errorf("the metrics lack %s", want)
		}
		res, reported = after(dosim.Behaviour{Slow: dosim.Duration(200 * time.Millisecond)})
		if slow := res.Pools[0].Droplets; len(slow) != 1 || !strings.HasSuffix(slow[0].Droplet, c.Droplets("web")[0]) || reported > 0 ||
			(res.Total.P95.AsDuration()-200*time.Millisecond).Abs() > 10*time.Millisecond {
			t.Errorf("one droplet is slow, and %v errors/s are reported: %v", reported, res)
		}
		c.Nodes[1].PowerOff()
		c.Nodes[2].HAProxy.SetRunning(false)
		time.Sleep(16 * time.Second)
		if got := currentTraffic(t, c).Coverage; !got.Partial || got.Nodes != 1 || !strings.Contains(got.Message, "HAProxy is not responding") {
			t.Errorf("one node is down, and another's HAProxy: %v", got)
		}
		time.Sleep(time.Minute)
		c.Nodes[2].HAProxy.SetRunning(true)
		c.SetLoad("web", 3000, 0)
		time.Sleep(9 * time.Second)
		if got := currentTraffic(t, c); math.Abs(got.Nodes[1].Statistics.RequestsPerSecond-1000) > 50 {
			t.Errorf("the time before and during an outage must not count as current: %v", got)
		}
	})
}

func TestTrafficHistorySurvivesRestarts(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		time.Sleep(10 * time.Second)
		c.Doproxy("scale", "web=2")
		c.SetLoad("web", 90, 3)
		c.Doproxy("rollout", "restart", "web")
		time.Sleep(3 * time.Minute)
		for _, n := range c.Nodes {
			n.Stop()
			n.Start()
		}
		time.Sleep(20 * time.Second)
		res, err := pb.NewStatisticsServiceClient(c.Nodes[0].Connect()).GetTrafficHistory(c.Context(), &pb.GetTrafficHistoryRequest{})
		if err != nil || len(res.Pools[0].Points) < 3 {
			t.Fatal(res, err)
		}
		points, markers := res.Pools[0].Points, res.Pools[0].Markers
		for _, p := range points[len(points)-3:] {
			if math.Abs(p.Statistics.RequestsPerSecond-90) > 2 || p.Nodes != 3 || p.Statistics.Connections != 3 {
				t.Errorf("90 requests/s on three nodes: %v", p)
			}
		}
		if len(markers) != 2 || markers[0].Kind != pb.TrafficMarker_KIND_SCALE || markers[1].Kind != pb.TrafficMarker_KIND_DEPLOY {
			t.Errorf("markers: %v", markers)
		}
	})
}

//test:tier full (slow)
func TestLogs(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "2")
		send := func(n int) {
			for i := range n {
				time.Sleep(time.Second)
				c.Entry(i).HAProxy.Get(c.Context(), "web", "/")
			}
		}
		send(6)
		for args, want := range map[string]int{
			"": 6, "-n 2": 2, "--pool web --status 404,2xx --path / --client 198.51.100.0/24": 6, "--droplet " + c.Droplets("web")[0]: 3,
			"--status 5xx": 0, "--client ::1": 0, "-o json": 6,
			"--host WEB.test.": 6, "--host *.test": 6, "--host eb.test": 0, "--since 2500ms": 3, "--since 1h -n 2": 2,
		} {
			if got := c.Doproxy(strings.Fields("logs " + args)...); strings.Count(got, "\n") != want {
				t.Errorf("logs %s: want %d lines:\n%s", args, want, got)
			}
		}
		for flag, value := range map[string]string{"status": "5x", "client": "me", "path": "api", "pool": "wbe", "droplet": "web-9", "lines": "-1",
			"host": "http://a.test", "since": "-5m"} {
			if _, stderr, exit := c.Try("logs", "--"+flag, value); exit == 0 || !strings.Contains(stderr, value) {
				t.Errorf("--%s %s: exit %d: %s", flag, value, exit, stderr)
			}
		}
		for format, want := range map[string]string{"json": `"host":"web.test"`, "table": " GET web.test/", "plain": "ms GET /\n"} {
			if got := c.Doproxy("logs", "-o", format); !strings.Contains(got, want) {
				t.Errorf("-o %s lacks %q:\n%s", format, want, got)
			}
		}
		send(100)
		if stdout, stderr, _ := c.Try("logs", "--since", "1h"); strings.Count(stdout, "\n") != 106 || !strings.Contains(stderr, "oldest match") {
			t.Errorf("--since must lift the limit of 100 lines, and say where the log starts:\n%s%s", stdout, stderr)
		}
		go func() { // the node that the command uses is away for a while
			send(3)
			c.Nodes[0].Stop()
			send(6)
			c.Nodes[0].Start()
		}()
		stdout, stderr, _ := c.Try("logs", "-f", "-n", "0", "--timeout", "30s")
		synctest.Wait()
		if strings.Count(stdout, "\n") != 9 || !strings.Contains(stderr, "2 of 3 nodes") || !strings.Contains(stderr, "included again") {
			t.Errorf("want each of 9 requests once, and a warning:\n%s%s", stdout, stderr)
		}
	})
}
