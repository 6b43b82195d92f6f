package haproxy_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// TestAddedServerIsCheckedImmediately: after a reload too, a restored droplet does not wait for the interval. Nor does a growing pool
// cause a reload, although its file gets a larger limit.
func TestAddedServerIsCheckedImmediately(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	web := &r.cfg.Backends[0]
	web.CheckInter = time.Hour
	r.start()
	r.apply()
	r.cfg.Global.MaxConn = 1000
	r.apply()
	reloaded := r.sync.Status().PID

	for i := range 60 {
		web.Servers = append(web.Servers, newApp(t, fmt.Sprint("www-", 10+i)).server(0))
	}
	web.Servers[0].Weight = 100
	r.apply()

	r.answers("www-10")
	if got := r.sync.Status().PID; got != reloaded {
		t.Errorf("got worker %d, want %d without another reload", got, reloaded)
	}
}

func TestChecksOfManyServersStaySpread(t *testing.T) {
	var before []byte
	for servers, want := range map[int]string{0: "100ms", 3: "100ms", 250: "500ms", 1000: "2s"} {
		web := haproxy.Backend{Name: "web"}
		for i := range servers {
			web.Servers = append(web.Servers, haproxy.Server{Name: fmt.Sprint("www-", 1000+i), Address: netip.MustParseAddr("10.0.0.1"), Port: 80})
		}
		file := must(haproxy.Render(nil, haproxy.Config{Global: haproxy.Global{AdminSocket: "/run/admin.sock"}, Backends: []haproxy.Backend{web}}))

		if !strings.Contains(string(file), "max-spread-checks "+want+" #") {
			t.Errorf("%d servers: got\n%.600s\nwant max-spread-checks %s", servers, file, want)
		}
		if before != nil && !config.HasSameSkeleton(before, file) {
			t.Errorf("%d servers: got a file that needs a reload, want none", servers)
		}
		before = file
	}
}
