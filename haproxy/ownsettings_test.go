package haproxy_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

// TestServersOfFormerTemplate: while droplets of a former template answer in plain text and at another health path than the new ones, each
// is asked in its own way, and no request fails.
func TestServersOfFormerTemplate(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	authority := newAuthority(t)
	former := func(name string) *app {
		a := newApp(t, name)
		a.health = "/health"
		return a
	}
	next := func(name string) *app {
		a := authority.app(name, "app.internal")
		a.health = "/health/new"
		return a
	}
	web := &r.cfg.Backends[0]
	web.HealthCheckPath, web.CheckFall = "/health", 50 // a check that a busy machine answers late takes no server away
	old1, old2, old3, new1, new2 := former("www-11"), former("www-12"), former("www-13"), next("www-14"), next("www-15")
	web.Servers = []haproxy.Server{old1.server(100), old2.server(100)}
	r.start()
	r.apply()
	r.awaitUp("www-11")
	r.awaitUp("www-12")
	stop := r.load(4)

	authority.use(r, web)
	web.HealthCheckPath, web.HealthCheckHost = "/health/new", "app.internal"
	own := func(a *app) haproxy.Server {
		s := a.server(100)
		s.Own = &haproxy.OwnSettings{HealthCheckPath: "/health", HealthCheckHost: "localhost"}
		return s
	}
	web.Servers = []haproxy.Server{own(old1), own(old2), new1.server(100)}
	r.apply()
	for _, name := range []string{"www-11", "www-12", "www-14"} {
		r.awaitUp(name)
	}
	reloads := r.sync.Status().Reloads
	web.Servers = []haproxy.Server{own(old1), own(old2), new1.server(100), new2.server(100)}
	r.apply()
	r.awaitUp("www-15")
	if got := r.sync.Status().Reloads; got != reloads {
		t.Errorf("%d reloads for a server of the present template", got-reloads)
	}
	web.Servers = []haproxy.Server{own(old1), own(old2), own(old3), new1.server(100), new2.server(100)}
	r.apply()
	for _, name := range []string{"www-11", "www-12", "www-13", "www-14", "www-15"} {
		r.awaitUp(name)
		r.answers(name)
	}
	web.Servers = []haproxy.Server{new1.server(100), new2.server(100)}
	r.apply()
	r.eventually("the former ones are gone", func() error {
		if all, err := r.servers(); err != nil || len(all) != 2 {
			return fmt.Errorf("%d servers, %w", len(all), err)
		}
		return nil
	})
	if sent, failed := stop(); len(failed) > 0 || sent == 0 {
		t.Errorf("%d of %d requests failed: %v", len(failed), sent, failed[0])
	}
}

// TestManyServersOfFormerTemplate: HAProxy takes a health check that names a thousand of them, whatever their paths have in them.
func TestManyServersOfFormerTemplate(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	web := &r.cfg.Backends[0]
	web.HealthCheckPath = "/new?a=b&c=1,(d)*;@!+"
	for i := range 1000 {
		s := haproxy.Server{Name: fmt.Sprintf("www-%04d", 1000+i), Address: netip.AddrFrom4([4]byte{127, 9, byte(i / 250), byte(1 + i%250)}), Port: 80, ID: int64(1000 + i)}
		s.Own = &haproxy.OwnSettings{HealthCheckPath: []string{"/old", "/older"}[i%2], HealthCheckHost: "localhost"}
		web.Servers = append(web.Servers, s)
	}
	file, err := haproxy.Render(nil, r.cfg)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(file), `regsub("^www-`) != 3 {
		t.Errorf("the health check is not that of three paths")
	}
	r.start()
	r.apply()
}
