package haproxy_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// A server that is down gets no request after a reload, whoever asked for that, until a check of the new worker has passed:
// each would wait for a connection. One that serves keeps its weight.
func TestServerThatWasDownIsHeldOverReload(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100), b.server(50)}
	r.start()
	r.apply()
	isDown := func() error {
		if h := r.health("web/www-2"); !strings.HasPrefix(h.Status, "DOWN") {
			return fmt.Errorf("%+v", h)
		}
		return nil
	}
	b.close()
	r.eventually("www-2 is down", isDown)
	web.CheckInter = time.Second // the first check of the next worker takes a while, and so does this change
	r.apply()
	states, err := r.servers()
	if err != nil {
		t.Fatal(err)
	}
	got := describe(states)
	isCheckedAgain := got == "www-1=100 www-2=50" && isDown() == nil // which ends the hold
	if want := "www-1=100 www-2=0"; got != want && !isCheckedAgain {
		t.Fatalf("right after a reload: got %q, want %q", got, want)
	}
	if h := r.health("web/www-2"); h.Up {
		t.Errorf("it counts as up: %+v", h)
	}
	r.eventually("www-2 is down again", isDown)
	r.shows("www-1=100 www-2=50")
	r.fileShows("www-1=100 www-2=50")
	r.wait("the end of the hold", func(s haproxy.Status) bool { return s.Held == 0 })
}
