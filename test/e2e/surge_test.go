package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// surgePool follows its load: 24 requests a second take two droplets, and 72 take five. Each droplet works on
// three at once, one of each node.
const surgePool = `name: web
min: 2
max: 12
template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}
backend: {port: 8080, health_path: /health, check_interval: 2s, maxconn: 1}
autoscaling: {mode: on, requests_per_second: 20, scale_in_percent: 100, stabilization_window: 5m}
`

// TestSurge triples the load of a pool that follows it. The leader is killed after it has asked for the first
// droplet and before it learns of its id: the next one goes on, and creates nothing twice. That one is killed when
// the pool has grown: the third does not know the whole load at first, and removes nothing.
//
//test:schedule idle
func TestSurge(t *testing.T) {
	t.Parallel()
	start(t, "--desired", "2", "--boot-delay", "2s").surge()
}

// BenchmarkSurge prints what TestSurge measures, without others beside it.
func BenchmarkSurge(b *testing.B) {
	for _, store := range stores {
		b.Run(store, func(b *testing.B) {
			start(b, "--desired", "2", "--boot-delay", "2s", "--store", store).surge()
		})
	}
}

// surge has a pool of two droplets grow while its leader dies.
func (c *cluster) surge() {
	t := c.t
	t.Helper()
	c.limitCapacity(dosim.Behaviour{Concurrency: 3, Slow: dosim.Duration(150 * time.Millisecond)})
	l := startOpenLoad(t, c.Nodes, 24)
	c.ok(0, "apply", "--at-once", "-f", c.file("pool.yml", strings.Replace(surgePool, "mode: on", "mode: advise", 1)))
	l.more(24 * 15) // the rates of the first seconds are of a few requests, and vary
	c.ok(0, "apply", "--at-once", "-f", c.file("pool.yml", surgePool))
	c.decided(0, time.Now())
	_, err := c.admin().SetFault(t.Context(), dosim.Fault{Kind: dosim.FaultHang, Method: http.MethodPost, Path: "/v2/droplets", Count: 1})
	if err = errors.Join(err, c.admin().ResetCalls(t.Context())); err != nil {
		t.Fatal(err)
	}

	step := time.Now()
	l.rate.Store(72)
	c.requested(2)
	t.Logf("the first droplet is created %s after the load has tripled", c.createdAfter(step).Sub(step).Round(time.Millisecond))
	c.replaceLeader()
	c.shows(0, "the pool has what it needs, and no more", func(s *pb.GetStatusResponse) error {
		p, names := s.Pools[0], c.droplets()
		if p.GetDesired() < 5 || p.Serving != p.GetDesired() || len(names) != int(p.Serving) {
			return fmt.Errorf("%v, and DigitalOcean has %v", p, names)
		}
		return nil
	})
	t.Logf("enough droplets serve after %s", time.Since(step).Round(time.Millisecond))
	if d := c.replaceLeader(); d.Desired < 5 {
		t.Errorf("the next leader scales the pool in: %v", d)
	}
	if n := c.calls(http.MethodDelete, "/v2/droplets/{droplet_id}") + c.calls(http.MethodDelete, "/v2/droplets"); n > 0 {
		t.Errorf("%d deletes were sent during the surge: it was scaled in, or more were created than needed", n)
	}
	l.end()
}

// replaceLeader kills the leader's agent, waits for the next one's first decision and starts the agent again.
func (c *cluster) replaceLeader() *pb.ScalingDecision {
	c.t.Helper()
	leader := c.leader(0)
	other := (leader + 1) % len(c.Nodes)
	killed := time.Now()
	c.killed(leader)
	took := c.nextLeader(killed, other, c.Nodes[leader].Name)
	term := killed.Add(took)
	d := c.decided(other, term)
	c.t.Logf("another leads after %s, and decides %s later", took.Round(time.Millisecond), d.Time.AsTime().Sub(term).Round(time.Millisecond))
	c.restart(leader)
	return d
}

// limitCapacity gives all droplets a capacity, those too that are yet to be created.
func (c *cluster) limitCapacity(b dosim.Behaviour) {
	c.t.Helper()
	ctx := c.t.Context()
	err := c.admin().NextCreates(ctx, 1000, b)
	all, listErr := c.admin().Droplets(ctx)
	err = errors.Join(err, listErr)
	for _, d := range all {
		if strings.HasPrefix(d.Name, "web-") {
			_, setErr := c.admin().SetDroplet(ctx, d.ID, dosim.DropletChange{Concurrency: &b.Concurrency, Slow: &b.Slow})
			err = errors.Join(err, setErr)
		}
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// createdAfter is when the first droplet after a time was created.
func (c *cluster) createdAfter(begin time.Time) time.Time {
	c.t.Helper()
	all, err := c.admin().Droplets(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	i := slices.IndexFunc(all, func(d dosim.DropletView) bool { return d.CreatedAt.After(begin) }) // they are in order
	if i < 0 {
		c.t.Fatalf("no droplet was created after %s: %v", begin, all)
	}
	return all[i].CreatedAt
}

// decided waits until a decision that was made after a time is on record, and returns it.
func (c *cluster) decided(i int, after time.Time) (d *pb.ScalingDecision) {
	c.t.Helper()
	conn := c.connect(c.Nodes[i].GRPC)
	pools := pb.NewPoolServiceClient(conn)
	eventually(c.t, "the autoscaler decides", func() error {
		ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
		defer cancel()
		a, err := pools.GetAutoscaler(ctx, &pb.GetAutoscalerRequest{Name: "pools/web/autoscaler"})
		if err != nil {
			return err
		}
		if d = a.LastDecision; d.GetTime().AsTime().Before(after) {
			return fmt.Errorf("the last decision is %v", d)
		}
		return nil
	})
	return d
}
