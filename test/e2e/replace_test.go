package e2e

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/cookiejar"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// replacedPool may have a quarter more droplets while they are replaced.
const replacedPool = `name: web
min: 2
max: 30
template: {region: nyc3, size: s-1vcpu-1gb, image: %s}
backend: {port: 8080, health_path: /health, check_interval: 1s, generation_cookie: GEN}
healing: {unhealthy_after: 5s}
rollout: {min_healthy_time: 1s, weight_ramp: 1s}
`

// TestReplacements replaces all droplets of a pool, and then two whose application died. The leader is killed in the middle of each,
// under 100 requests a second at each node: none fails, and the pool has never more droplets than it may.
func TestReplacements(t *testing.T) {
	t.Parallel()
	const size, surge = 12, 3
	c := start(t, "--desired", "2")
	apply := func(image string) {
		c.ok(0, "apply", "--no-wait", "--at-once", "-f", c.file("pool.yml", fmt.Sprintf(replacedPool, image)))
	}
	apply("debian-12-x64")
	c.ok(0, "scale", fmt.Sprintf("web=%d", size))
	nodes := slices.Clone(c.Nodes)
	nodes[0].fresh = true
	l := startLoad(t, nodes, 100)
	counted := c.countDroplets()

	old := c.droplets()
	checkAffinity := c.browse(old)
	apply("ubuntu-24-04-x64")
	c.requested(size)
	c.killLeader()
	c.rolledOut(size, func(names []string) error {
		if i := slices.IndexFunc(names, func(name string) bool { return slices.Contains(old, name) }); i >= 0 {
			return fmt.Errorf("%s is of the former template", names[i])
		}
		return nil
	})
	checkAffinity()

	// They fail their health check. One that ends cuts off the requests that it is answering, which nobody can prevent.
	dead := c.droplets()[:2]
	for _, name := range dead {
		if _, err := c.admin().SetDroplet(t.Context(), c.dropletID(name), dosim.DropletChange{Unhealthy: new(true)}); err != nil {
			t.Fatal(err)
		}
	}
	c.requested(size)
	c.killLeader()
	c.rolledOut(size, func(names []string) error {
		if i := slices.IndexFunc(names, func(name string) bool { return slices.Contains(dead, name) }); i >= 0 {
			return fmt.Errorf("%s is dead", names[i])
		}
		return nil
	})
	if e := <-counted; e.most > size+surge || e.fewest < size {
		t.Errorf("there were %d droplets at most, and may be %d; %d served at least", e.most, size+surge, e.fewest)
	}
	l.end()
}

// browse sends requests with cookies during a rollout. The returned function checks that they left the old droplets once and for all.
func (c *cluster) browse(old []string) (check func()) {
	jar, _ := cookiejar.New(nil) // it has no errors
	client, url := &http.Client{Jar: jar, Timeout: patience}, c.Nodes[0].HTTP
	ctx, stop := context.WithCancel(c.t.Context())
	var wasOld []bool
	visit := func() {
		if response, err := client.Head(url); err == nil { // the load reports failures
			response.Body.Close()
			wasOld = append(wasOld, slices.Contains(old, response.Header.Get("X-Droplet-Name")))
		}
	}
	visit()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			visit()
		}
	}()
	return func() {
		stop()
		<-done
		visit()
		if got := slices.Compact(wasOld); !slices.Equal(got, []bool{true, false}) {
			c.t.Errorf("a client changed generations %d times, want once", len(got)-1)
		}
	}
}

// killLeader kills the leader's agent, and starts it again when another one leads.
func (c *cluster) killLeader() {
	c.t.Helper()
	leader := c.leader(0)
	killed := time.Now()
	c.killed(leader)
	c.nextLeader(killed, (leader+1)%len(c.Nodes), c.Nodes[leader].Name)
	c.restart(leader)
}

// rolledOut waits until a pool is as large as it should be, with droplets that isRight accepts, and nothing is left to do.
func (c *cluster) rolledOut(size int, isRight func(names []string) error) {
	c.t.Helper()
	c.shows(0, fmt.Sprintf("%d droplets are as they should be", size), func(s *pb.GetStatusResponse) error {
		names := c.droplets()
		if p := s.Pools[0]; int(p.Serving) != size || len(names) != size {
			return fmt.Errorf("%v, and DigitalOcean has %d: %s", p, len(names), strings.Join(names, " "))
		}
		if r := c.run(0, "rollout", "status", "web", "-o", "json"); r.code != 0 || strings.Contains(r.stdout, "PROGRESSING") {
			return fmt.Errorf("the rollout is %s", r.stdout)
		}
		return isRight(names)
	})
}

// extremes are the most droplets that a pool had at DigitalOcean, and the fewest that served.
type extremes struct{ most, fewest int }

// countDroplets counts the pool's droplets all the time, and gives the extremes to whoever asks for them.
func (c *cluster) countDroplets() <-chan extremes {
	var nodes []pb.ClusterServiceClient
	for _, n := range c.Nodes {
		nodes = append(nodes, pb.NewClusterServiceClient(c.connect(n.GRPC)))
	}
	ctx, out := c.t.Context(), make(chan extremes)
	go func() {
		e := extremes{fewest: math.MaxInt}
		for i := 0; ; i++ {
			if all, err := c.admin().Droplets(ctx); err == nil {
				n := 0
				for _, d := range all {
					if strings.HasPrefix(d.Name, "web-") {
						n++
					}
				}
				e.most = max(e.most, n)
			}
			if s, err := nodes[i%len(nodes)].GetStatus(ctx, &pb.GetStatusRequest{}); err == nil && s.StoreError == "" { // its agent may be dead, or know only what is on disk
				e.fewest = min(e.fewest, int(s.Pools[0].Serving))
			}
			select {
			case <-ctx.Done():
				return
			case out <- e:
				return
			case <-time.After(200 * time.Millisecond):
			}
		}
	}()
	return out
}

// dropletID returns the id of a droplet by its name.
func (c *cluster) dropletID(name string) int {
	c.t.Helper()
	all, err := c.admin().Droplets(c.t.Context())
	i := slices.IndexFunc(all, func(d dosim.DropletView) bool { return d.Name == name })
	if err != nil || i < 0 {
		c.t.Fatalf("%s: %v", name, err)
	}
	return all[i].ID
}
