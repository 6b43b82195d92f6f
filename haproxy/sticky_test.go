package haproxy_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// clients is how many client addresses, or paths, are compared.
const clients = 100

// mapping is which server answers each client: by its address, or by the path.
func (r *rig) mapping() map[string]string {
	r.t.Helper()
	out := map[string]string{}
	for i := range clients {
		from := &net.TCPAddr{IP: net.IPv4(127, 9, byte(i), 1)}
		c := &http.Client{Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
				return (&net.Dialer{LocalAddr: from}).DialContext(ctx, network, addr)
			},
		}}
		key := fmt.Sprintf("/item/%d", i)
		resp, err := c.Get("http://" + r.front + key)
		if err != nil {
			r.t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusOK {
			r.t.Fatalf("%s: %d %s, %v", key, resp.StatusCode, body, err)
		}
		out[key] = string(body)
	}
	return out
}

// moved counts the clients that another server answers.
func moved(a, b map[string]string) (n int) {
	for k := range a {
		if a[k] != b[k] {
			n++
		}
	}
	return n
}

// Two nodes that came to the same servers by different ways, with and without
// reloads, send each client to the same server.
func TestClientsStickOnAllNodes(t *testing.T) {
	t.Parallel()
	for name, balance := range map[string]string{
		"source": "",
		"uri":    "balance uri\n    hash-type consistent",
	} {
		t.Run(name, func(t *testing.T) {
			var apps []*app
			for i := range 5 {
				apps = append(apps, newApp(t, fmt.Sprintf("www-%d", i+1)))
			}
			var nodes []*rig
			for range 2 {
				r := newRig(t)
				if balance == "" {
					r.cfg.Backends[0].Balance = "source"
				} else {
					r.template(edited("    balance {{ .Balance }}", "    "+balance))
				}
				nodes = append(nodes, r)
				r.start()
			}
			set := func(r *rig, ids ...int) {
				t.Helper()
				r.cfg.Backends[0].Servers = nil
				for _, i := range ids {
					r.cfg.Backends[0].Servers = append(r.cfg.Backends[0].Servers, apps[i-1].server(100))
				}
				r.apply()
				r.wait("no holds", func(s haproxy.Status) bool { return s.Held == 0 })
			}
			// One node has them all at once, the other one by one, in another order.
			one, other := nodes[0], nodes[1]
			set(one, 1, 2, 3, 4)
			set(other, 3)
			set(other, 1, 3)
			set(other, 1, 2, 3, 4)
			before := one.mapping()
			if n := moved(before, other.mapping()); n > 0 {
				t.Fatalf("%d of %d clients go to different servers on two nodes", n, clients)
			}
			// One goes and another comes; one node is reloaded.
			for _, r := range nodes {
				set(r, 1, 3, 4)
				set(r, 1, 3, 4, 5)
			}
			after := one.mapping()
			other.reload()
			if n := moved(after, other.mapping()); n > 0 {
				t.Fatalf("%d of %d clients go to another server after a reload", n, clients)
			}
			for key, was := range before {
				if is := after[key]; is != was && was != "www-2" && is != "www-5" {
					t.Errorf("client %s was moved from %s to %s for nothing", key, was, is)
				}
			}
		})
	}
}

// A server's id says what share it has of the clients, so ids that HAProxy takes
// for the same are refused, and those given are spread evenly.
func TestSharesAreEven(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Backends[0].Balance = "source"
	var apps []*app
	ids := []uint32{5, 6, 7, haproxy.MaxServerID}
	for i, id := range ids {
		a := newApp(t, fmt.Sprintf("www-%d", i+1))
		s := a.server(100)
		s.ServerID = id
		apps = append(apps, a)
		r.cfg.Backends[0].Servers = append(r.cfg.Backends[0].Servers, s)
	}
	r.start()
	r.apply()
	r.wait("no holds", func(s haproxy.Status) bool { return s.Held == 0 })
	share := map[string]int{}
	for _, name := range r.mapping() {
		share[name]++
	}
	for _, a := range apps {
		if n := share[a.name]; n < clients/len(ids)/3 {
			t.Errorf("shares %v: %s has too few", share, a.name)
		}
	}
	r.cfg.Backends[0].Servers[0].ServerID = haproxy.MaxServerID + 1
	if err := r.cfg.Validate(); err == nil {
		t.Error("an id that HAProxy would take for another was not refused")
	}
}

// Ids that come late, as when records get them, or two servers that have the same,
// cost a reload at most, and no server.
func TestIDsThatChange(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.ReloadInterval = 50 * time.Millisecond
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	one, two := a.server(100), b.server(100)
	one.ServerID, two.ServerID = 0, 0
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{one, two}
	r.start()
	r.apply()
	r.answers("www-2")
	stop := r.load(4)
	has := func(want string) {
		t.Helper()
		r.eventually("ids "+want, func() error {
			states, err := r.servers()
			if err != nil {
				return err
			}
			got := ""
			for _, s := range states {
				got += fmt.Sprintf("%s:%d ", s.Name, s.ID)
			}
			if got != want {
				return fmt.Errorf("haproxy has %s", got)
			}
			return nil
		})
	}
	web.Servers[0].ServerID, web.Servers[1].ServerID = 70, 71
	r.apply()
	has("www-1:70 www-2:71 ")
	web.Servers[1].ServerID = 70 // by hand
	r.apply()
	r.answers("www-2")
	web.Servers[1].ServerID = 72
	r.apply()
	has("www-1:70 www-2:72 ")
	if sent, failed := stop(); len(failed) > 0 {
		t.Fatalf("%d of %d requests failed, first: %v", len(failed), sent, failed[0])
	}
	if s := r.sync.Status(); s.Repairs != 0 || s.Error != "" {
		t.Fatalf("%+v", s)
	}
}
