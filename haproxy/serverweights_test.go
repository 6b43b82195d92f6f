package haproxy_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// shares sends requests one after the other and returns how many percent of them each app answered.
func (r *rig) shares(requests int, apps ...*app) []float64 {
	r.t.Helper()
	before := make([]int64, len(apps))
	for i, a := range apps {
		before[i] = a.served.Load()
	}
	for range requests {
		if _, err := r.get("/share"); err != nil {
			r.t.Fatal(err)
		}
	}
	out := make([]float64, len(apps))
	for i, a := range apps {
		out[i] = 100 * float64(a.served.Load()-before[i]) / float64(requests)
	}
	return out
}

// areWithin says whether each value is within 10 percent of what it is to be.
func areWithin(got, want []float64) bool {
	return slices.EqualFunc(got, want, func(g, w float64) bool { return g >= 0.9*w && g <= 1.1*w })
}

// TestSharesFollowWeights: servers get requests by their weights, the smallest too. A weight that changes needs no reload, is
// in the file, and is put right when somebody changes it in HAProxy.
func TestSharesFollowWeights(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	small, middle, large := newApp(t, "www-1"), newApp(t, "www-2"), newApp(t, "www-3")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{small.server(10), middle.server(50), large.server(100)}
	r.start()
	r.apply()
	r.shows("www-1=10 www-2=50 www-3=100")
	for _, a := range []string{"www-1", "www-2", "www-3"} {
		r.awaitUp(a)
	}
	if got := r.shares(1600, small, middle, large); !areWithin(got, []float64{6.25, 31.25, 62.5}) {
		t.Errorf("shares of weights 10, 50 and 100 are %v", got)
	}
	reloads := r.sync.Status().Reloads
	web.Servers = []haproxy.Server{small.server(10), middle.server(160), large.server(30)}
	r.apply()
	r.shows("www-1=10 www-2=160 www-3=30")
	r.fileShows("www-1=10 www-2=160 www-3=30")
	if got := r.shares(1000, small, middle, large); !areWithin(got, []float64{5, 80, 15}) {
		t.Errorf("shares of weights 10, 160 and 30 are %v", got)
	}
	r.command("set server web/www-2 weight 20")
	r.shows("www-1=10 www-2=160 www-3=30")
	if got := r.sync.Status().Reloads; got != reloads {
		t.Errorf("%d reloads for weights", got-reloads)
	}
	r.reload()
	r.shows("www-1=10 www-2=160 www-3=30")
}

// awaitUp waits until HAProxy finds a server of web up.
func (r *rig) awaitUp(name string) {
	r.t.Helper()
	r.eventually(name+" up", func() error {
		if h := r.health("web/" + name); !h.Up {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})
}

// TestSmallWeightGrows: a weight of 10 has ten steps too, each of them more than 0.
func TestSmallWeightGrows(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100), b.server(0)}
	r.start()
	r.apply()
	r.awaitUp("www-2")
	next := b.server(10)
	next.Ramp, next.Served = 2*time.Second, time.Now()
	web.Servers = []haproxy.Server{a.server(100), next}
	r.apply()
	last, steps := uint16(0), 0
	r.eventually("its whole weight", func() error {
		states, err := r.servers()
		if err != nil {
			return err
		}
		switch weight := states[1].Weight; {
		case weight < last || weight == 0:
			t.Fatalf("the weight went from %d to %d", last, weight)
		case weight > last:
			last, steps = weight, steps+1
		}
		if last != 10 {
			return fmt.Errorf("the weight is %d", last)
		}
		return nil
	})
	if steps < 4 {
		t.Errorf("the weight grew in %d steps", steps)
	}
}

// TestWeightOfAgentChecks: an agent answers with a share of the server's weight. Another weight on record takes a reload.
func TestWeightOfAgentChecks(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.AuditInterval, r.options.ReloadInterval = 50*time.Millisecond, 50*time.Millisecond
	r.agentChecks("up ready 50%")
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100), b.server(20)}
	r.start()
	r.apply()
	r.shows("www-1=50 www-2=10")
	web.Servers = []haproxy.Server{a.server(100), b.server(60)}
	r.apply()
	r.shows("www-1=50 www-2=30")
	reloads := r.sync.Status().Reloads
	time.Sleep(200 * time.Millisecond)
	if s := r.sync.Status(); s.Repairs != 0 || s.Reloads != reloads || s.Error != "" {
		t.Fatalf("%+v", s)
	}
}
