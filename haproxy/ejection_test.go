package haproxy_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// TestEjectedServer: HAProxy's figures name a server that passes its checks and answers errors. Ejected, it gets no requests
// and none fails, until too few others are left.
func TestEjectedServer(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.StatsInterval, r.options.FiguresWindow = 100*time.Millisecond, 600*time.Millisecond
	var apps []*app
	web := &r.cfg.Backends[0]
	for i := range 5 {
		a := newApp(t, fmt.Sprintf("www-%d", i+1))
		apps, web.Servers = append(apps, a), append(web.Servers, a.server(100))
	}
	bad := apps[1]
	bad.errors.Store(1)
	apps[3].slow.Store(int64(40 * time.Millisecond))
	r.start()
	r.apply()
	r.shows("www-1=100 www-2=100 www-3=100 www-4=100 www-5=100")
	stop := r.load(8)
	r.eventually("figures that say which server fails and which is slow", func() error {
		figures := r.sync.Sample().Figures
		for i, a := range apps {
			f := figures["web/"+a.name]
			isSlow := f.ResponseTime >= 35*time.Millisecond && f.LongResponseTime >= 35*time.Millisecond
			if f.Requests < 20 || (f.Errors == f.Requests) != (i == 1) || i != 1 && f.Errors > 0 || isSlow != (i == 3) {
				return fmt.Errorf("%+v", figures)
			}
		}
		return nil
	})
	stop()
	apps[3].slow.Store(0)

	reloads := r.sync.Status().Reloads
	web.Servers = append([]haproxy.Server(nil), web.Servers...)
	web.Servers[1].IsEjected = true
	r.apply()
	r.shows("www-1=100 www-2=0 www-3=100 www-4=100 www-5=100")
	r.fileShows("www-1=100 www-2=0 www-3=100 www-4=100 www-5=100")
	before := bad.served.Load()
	stop = r.load(8)
	time.Sleep(300 * time.Millisecond)
	if sent, failed := stop(); len(failed) > 0 || sent == 0 || bad.served.Load() != before {
		t.Errorf("%d of %d requests failed, and %d came to the ejected server", len(failed), sent, bad.served.Load()-before)
	}
	r.reload()
	r.shows("www-1=100 www-2=0 www-3=100 www-4=100 www-5=100")
	r.eventually("the ejected server is checked", func() error {
		if h := r.health("web/www-2"); !h.Up {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})

	bad.errors.Store(0)
	for _, i := range []int{0, 2, 3, 4} {
		apps[i].close()
	}
	r.answers("www-2")
	r.fileShows("www-1=100 www-2=100 www-3=100 www-4=100 www-5=100")
	if got := r.sync.Status().Reloads; got != reloads+1 {
		t.Errorf("%d reloads, want the one that was asked for", got-reloads)
	}
}

// TestFiguresOfTwoServers: droplets of two variants are compared, too, however few there are.
func TestFiguresOfTwoServers(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.StatsInterval, r.options.FiguresWindow = 100*time.Millisecond, 600*time.Millisecond
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100), b.server(50)}
	r.start()
	r.apply()
	r.shows("www-1=100 www-2=50")
	reloads := r.sync.Status().Reloads
	defer r.load(4)()
	r.eventually("figures of both servers", func() error {
		figures := r.sync.Sample().Figures
		if first, second := figures["web/www-1"].RequestsPerSecond, figures["web/www-2"].RequestsPerSecond; second == 0 || first < 1.5*second {
			return fmt.Errorf("%+v", figures)
		}
		return nil
	})
	if got := r.sync.Status().Reloads; got != reloads {
		t.Errorf("%d reloads", got-reloads)
	}
}

// TestWeightGrows: the weight of a new server grows in steps, without a reload, and the file follows. An agent that starts goes on.
func TestWeightGrows(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100), b.server(0)}
	r.start()
	r.apply()
	r.shows("www-1=100 www-2=0")
	r.awaitUp("www-2")
	reloads := r.sync.Status().Reloads
	next := b.server(100)
	next.Ramp, next.Served = 3*time.Second, time.Now()
	web.Servers = []haproxy.Server{a.server(100), next}
	r.apply()
	var seen []string
	r.eventually("its whole weight", func() error {
		states, err := r.servers()
		if err != nil {
			return err
		}
		now := strings.TrimPrefix(describe(states), "www-1=100 www-2=")
		if len(seen) == 0 || seen[len(seen)-1] != now {
			seen = append(seen, now)
		}
		if now != "100" {
			return fmt.Errorf("the weight is %s", now)
		}
		return nil
	})
	if len(seen) < 4 || seen[0] == "100" {
		t.Errorf("the weights were %v", seen)
	}
	r.fileShows("www-1=100 www-2=100")
	if got := r.sync.Status().Reloads; got != reloads {
		t.Errorf("%d reloads for that", got-reloads)
	}
	r.stop()
	r.start()
	r.apply()
	r.shows("www-1=100 www-2=100")
}
