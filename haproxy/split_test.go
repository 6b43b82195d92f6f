package haproxy_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// responders sends 100 requests with a header, in which # stands for the request's number, and counts the responses.
func (r *rig) responders(header string) map[string]int {
	counts := map[string]int{}
	for i := range 100 {
		counts[r.whose("a.test\r\n"+strings.ReplaceAll(header, "#", fmt.Sprint(i)), "/")]++
	}
	return counts
}

func (r *rig) expectResponders(header, want string) {
	r.t.Helper()
	if got := r.responders(header); strings.Join(slices.Sorted(maps.Keys(got)), " ") != want {
		r.t.Errorf("%s: got %v, want %s", header, got, want)
	}
}

func newSplitRig(t *testing.T, pools ...string) *rig {
	r := newRig(t)
	r.cfg.Backends = nil
	for i, name := range pools {
		r.serveRoutes(name, nil, nil)
		r.cfg.Backends[i].CheckFall, r.cfg.Backends[i].Options.TargetOnly = 1000, i > 0
	}
	return r
}

func TestSplit(t *testing.T) {
	t.Parallel()
	const everyBucket = "Cookie: doproxy_split_blue=#"
	r := newSplitRig(t, "blue", "green")
	setWeight := func(weight int) {
		r.cfg.Backends[0].Options.Split = []inventory.SplitTarget{{Pool: "green", Weight: weight, Header: "X-Preview: on", Cookie: "preview=on"}}
		r.apply()
	}
	r.start()
	for _, weight := range []int{0, 30, 100, 0} {
		setWeight(weight)
		if got := r.responders(everyBucket); got["green"] != weight || got["blue"] != 100-weight {
			t.Errorf("weight %d: %v", weight, got)
		}
	}
	r.expectResponders("X-Preview: on", "green")
	r.expectResponders("Cookie: a=b; preview=on", "green")
	setWeight(50)
	r.expectResponders("Cookie: a=b", "blue green")
	r.expectResponders("Cookie: doproxy_split_blue=green", "blue green")
	r.expectResponders("Cookie: doproxy_split_blue=70", "green")

	r.cfg.Backends[0].Maintenance.IsOn = true
	r.apply()
	r.expectResponders(everyBucket, "503 Service Unavailable")
	r.cfg.Backends[0].Maintenance.IsOn, r.cfg.Backends[1].Servers[0].Weight = false, 0
	r.apply()
	r.expectResponders(everyBucket, "blue")
	r.expectResponders("X-Preview: on", "503 Service Unavailable")
	if n := r.sync.Status().Reloads; n != 0 {
		t.Errorf("%d reloads", n)
	}
}

func TestOwnersRequestHeadersApplyToTargets(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.serveHandler(mirrorRequest, inventory.Backend{Fall: 1000})
	blue, green := r.cfg.Backends[0], r.cfg.Backends[0]
	blue.Name, green.Name = "blue", "green"
	blue.Hosts, green.Hosts = nil, []string{"green.test"}
	blue.RequestHeaders = map[string]string{"X-Admin": "", "X-Site": "blue", "X-Pool": "blue"}
	blue.Options.RequestHeadersFrom = map[string]string{"X-Visitor": "client_ip"}
	blue.Options.Split = []inventory.SplitTarget{{Pool: "green", Header: "X-Preview: on"}}
	green.RequestHeaders = map[string]string{"X-Pool": "green"}
	r.cfg.Backends = []haproxy.Backend{blue, green}
	r.apply()

	for host, want := range map[string]string{"blue.test": "[] [blue] [green] [127.0.0.20]", "green.test": "[1] [] [green] [own]"} {
		_, seen := r.mirrored(visit{from: "127.0.0.20", host: host, lines: "X-Preview: on\r\nX-Admin: 1\r\nX-Visitor: own\r\n"})
		if got := fmt.Sprint(seen["X-Admin"], seen["X-Site"], seen["X-Pool"], seen["X-Visitor"]); got != want {
			t.Errorf("%s: green got X-Admin, X-Site, X-Pool and X-Visitor %s, want %s", host, got, want)
		}
	}
}

func TestSplitOfRoutes(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "web", "green")
	green, web := newApp(t, "green"), &r.cfg.Backends[0]
	r.cfg.Backends[1].Servers = []haproxy.Server{green.server(100)}
	r.cfg.Backends[1].Servers[0].Name = "www-1"
	web.Hosts = []string{"a.test"}
	web.Options.Split = []inventory.SplitTarget{{Pool: "green", Weight: 100, Header: "X-Preview: on"}}
	web.Options.Routes = []inventory.Route{{Path: "/api", Split: true}, {Path: "/api/old", StripPrefix: true}, {Host: "b.test", Split: true}}
	r.options.StatsInterval, r.cfg.Counted, r.cfg.Canaries = 100*time.Millisecond, []string{"web"}, []string{"web"}
	r.start()
	r.apply()
	r.leadsTo(map[string]string{
		"a.test/api/x": "green", "a.test//api": "green", "b.test/": "green", "a.test/": "web", "a.test/apis": "web", "a.test/api/old": "web",
	})
	r.expectResponders("X-Preview: on", "web")
	green.errors.Store(1)
	r.whose("a.test", "/api")

	web.Options.Split = []inventory.SplitTarget{{Pool: "green", Header: "X-Preview: on"}}
	r.apply()
	r.leadsTo(map[string]string{"a.test/api": "web"})
	r.counted("only the requests of split routes", func(s inventory.PoolSample) bool {
		own, other := s.Split["web"], s.Split["green"]
		return own.Requests == 1 && own.ResponseTimes.Count() == 1 && other.Requests == 4 && other.ServerErrors == 1
	})
	if n := r.sync.Status().Reloads; n != 0 {
		t.Errorf("%d reloads", n)
	}
	for field, replacement := range map[string]string{".SplitRouteRules": "0", ".SplitLogField": `""`} {
		custom := must(haproxy.ParseTemplate(strings.ReplaceAll(haproxy.DefaultTemplate(), field, replacement)))
		if _, err := haproxy.Render(custom, r.cfg); !strings.Contains(fmt.Sprint(err), "ignores the split routes of pool web") {
			t.Errorf("a template without %s: %v", field, err)
		}
	}
}

func TestGenerationAffinity(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "old")
	b := &r.cfg.Backends[0]
	b.Options.GenerationCookie = "GEN"
	for i, name := range []string{"new1", "new2"} {
		s := newApp(t, name).server(0)
		s.Name, s.ServerID, s.Generation = fmt.Sprint("www-", i+2), uint32(i+2), 2
		b.Servers = append(b.Servers, s)
	}
	r.start()
	r.apply()
	r.expectResponders("Cookie: GEN=2", "old")
	b.Servers[1].Weight, b.Servers[2].Weight = 100, 100
	r.apply()
	r.expectResponders("Cookie: GEN=0", "old")
	r.expectResponders("Cookie: GEN=2", "new1 new2")
	r.expectResponders("Cookie: GEN=2/0", "new1 new2 old")
	b.Servers[1].Weight, b.Servers = 0, b.Servers[:2]
	r.apply()
	r.expectResponders("Cookie: GEN=2", "old")
	if n := r.sync.Status().Reloads; n != 0 {
		t.Errorf("%d reloads", n)
	}
}

func TestSplitDuringMaintenance(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "blue", "green")
	blue := &r.cfg.Backends[0]
	blue.Options.Split = []inventory.SplitTarget{{Pool: "green", Weight: 100}}
	r.start()
	for allowed, want := range map[string]string{"127.0.0.0/8": "green", "198.51.100.0/24": "503 Service Unavailable"} {
		blue.Maintenance = haproxy.Maintenance{IsOn: true, Allow: []netip.Prefix{netip.MustParsePrefix(allowed)}}
		r.apply()
		r.leadsTo(map[string]string{"a.test/": want})
	}
}

// TestGenerationCookieFollowsCapacity replaces six servers one by one, while more clients arrive.
func TestGenerationCookieFollowsCapacity(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "web")
	b := &r.cfg.Backends[0]
	b.Options.GenerationCookie, b.Servers = "GEN", nil
	for i := range 12 {
		s := newApp(t, []string{"old", "new"}[i/6]).server(uint16(100 - i/6*100))
		s.Name, s.ServerID, s.Generation = fmt.Sprint("www-", i+10), uint32(i+1), int64(i/6+1)
		b.Servers = append(b.Servers, s)
	}
	r.start()
	get := func(c *http.Client) string {
		response, err := c.Get("http://" + r.front)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return string(must(io.ReadAll(response.Body)))
	}
	transport, last := newClient(false).Transport, map[*http.Client]string{}
	for replaced := range 6 {
		r.apply()
		for len(last) < 120+10*replaced {
			last[&http.Client{Transport: transport, Jar: must(cookiejar.New(nil))}] = ""
		}
		counts := map[string]int{}
		for c, before := range last {
			page, asset := get(c), get(c)
			if page != asset || before == "new" && page != before {
				t.Fatalf("a client went from %q to %s and %s", before, page, asset)
			}
			last[c] = page
			counts[page]++
		}
		if excess := 100*counts["new"]/len(last) - 100*replaced/6; max(excess, -excess) > 22 { // five standard deviations
			t.Errorf("%d of 6 servers are new, and the clients are %v", replaced, counts)
		}
		b.Servers[replaced].Weight, b.Servers[6+replaced].Weight = 0, 100
	}
}

// splitToOthers makes the scene's other pools targets that only a preview reaches.
func (p *scenePool) splitToOthers() {
	for _, other := range p.pools {
		if other != p {
			p.Split = append(p.Split, inventory.SplitTarget{Pool: other.pool.Name, Header: "X-Preview: on"})
		}
	}
}

// checkCookie checks that a cookie is set for new clients only.
func (p *scenePool) checkCookie(name string, isSet bool) {
	sets := func(lines string) bool {
		return strings.Contains(fmt.Sprint(p.ok(pairRequest{lines: lines}).header["Set-Cookie"]), name+"=")
	}
	p.equal("a new client gets "+name, sets(""), isSet)
	p.equal("a returning client gets "+name, sets("Cookie: "+name+"=0\r\n"), false)
}

// HAProxy does not list a map that several hundred rules use.
func TestSettingsChangeWithManyPools(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "blue", "green")
	for i := range 400 {
		idle := r.cfg.Backends[1]
		idle.Name = fmt.Sprint("idle", i)
		idle.Servers = nil
		r.cfg.Backends = append(r.cfg.Backends, idle)
	}
	r.start()

	for _, step := range []struct {
		weight int
		want   string
	}{{0, "blue"}, {100, "green"}, {0, "blue"}} {
		r.cfg.Backends[0].Options.Split = []inventory.SplitTarget{{Pool: "green", Weight: step.weight}}
		r.apply()
		r.expectResponders("Cookie: a=b", step.want)
	}
	r.cfg.Backends[0].Maintenance.IsOn = true
	r.apply()
	r.expectResponders("Cookie: a=b", "503 Service Unavailable")
	if got := r.sync.Status().Reloads; got != 0 {
		t.Errorf("got %d reloads, want 0", got)
	}
}
