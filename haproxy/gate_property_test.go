package haproxy_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

var gateSeeds = flag.Uint64("gate.seeds", 3, "number of histories of TestGateProperty")

// gateHistory makes random changes, of which HAProxy rejects some, and knows the last accepted version of each item.
type gateHistory struct {
	*securedRig
	random               *rand.Rand
	pools                map[string]haproxy.Backend
	versions             map[string]string // accepted, by pool
	certificates, served map[string]*haproxy.Certificate
}

func (h *gateHistory) change(version string) {
	name, isBad := string(rune('a'+h.random.IntN(3))), h.random.IntN(5) < 2
	action := []string{"pool", "pool", "pool", "certificate", "certificate", "client CA", "remove", "reload"}[h.random.IntN(8)]
	h.t.Logf("%s: %s %s, bad: %t", version, action, name, isBad)
	switch action {
	case "pool":
		b := h.site(name, version)
		b.Options.Access = onlyLoopback
		switch {
		case !isBad:
			h.versions[name] = version
		case h.random.IntN(2) == 0:
			b.TLS = h.damagedTLS()
		default:
			b.ErrorPage = &haproxy.Page{Text: strings.Repeat("x", 100<<10), File: h.cfg.File + ".page-large.txt"}
		}
		if h.cfg.ClientCA == damagedCA && !isBad { // a new protected route would wait for the CA
			b.Options = inventory.Backend{}
		}
		h.pools[name] = b
	case "certificate":
		if c := h.issue(name + ".test"); isBad {
			h.certificates[name] = withMember(c, weakRoot())
		} else {
			h.certificates[name], h.served[name] = c, c
		}
	case "client CA":
		if h.cfg.ClientCA = newAuthority(h.t).pem; isBad {
			h.cfg.ClientCA = damagedCA
		}
	case "remove":
		delete(h.pools, name)
		delete(h.versions, name)
		delete(h.certificates, name)
		delete(h.served, name)
	case "reload":
		h.offer()
		_ = h.sync.Reload(h.t.Context()) // it fails while an item is rejected
	}
	h.cfg.Backends = h.cfg.Backends[:1]
	for _, name := range slices.Sorted(maps.Keys(h.pools)) {
		h.cfg.Backends = append(h.cfg.Backends, h.pools[name])
	}
}

// load gives HAProxy the changes, and checks that exactly the rejected items are named.
func (h *gateHistory) load() {
	s, problems := h.offer(), h.certify(slices.Collect(maps.Values(h.certificates))...)
	isRejected := map[string]bool{"ingress.client_ca: ": h.cfg.ClientCA == damagedCA}
	for name, b := range h.pools {
		isRejected["pool "+name+": "] = b.ResponseHeaders["X-Version"] != h.versions[name]
	}
	for item, want := range isRejected {
		if strings.Contains(s.Error, item) != want {
			h.t.Errorf("%srejected: %t, but the error is %q", item, want, s.Error)
		}
	}
	for name, c := range h.certificates {
		if (problems[c.Name].Reason == "") != (h.served[name] == c) {
			h.t.Errorf("certificate %s: problems %v", name, problems)
		}
	}
}

func (h *gateHistory) checkClients() {
	h.answers("www-1")
	for _, name := range []string{"a", "b", "c"} {
		status := http.StatusOK
		if _, exists := h.pools[name]; exists && h.versions[name] == "" {
			status = http.StatusServiceUnavailable
		}
		h.responds(name+".test", status, h.versions[name])
	}
	for _, c := range h.served {
		h.showsCertificate(c)
	}
}

// After any sequence of changes, a killed HAProxy starts without the agent's help, and serves the last accepted version of each item.
//
//test:tier full (slow)
func TestGateProperty(t *testing.T) {
	t.Parallel()
	for seed := range *gateSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			h := &gateHistory{
				newSecuredRig(t), rand.New(rand.NewPCG(seed, 1)), map[string]haproxy.Backend{}, map[string]string{},
				map[string]*haproxy.Certificate{}, map[string]*haproxy.Certificate{},
			}
			h.options.RetryMin = 2 * time.Second // each retry runs HAProxy several times
			h.start()
			h.apply()
			for step := range 12 {
				h.change(strconv.Itoa(step))
				h.load()
				h.checkClients()
				if step%3 == 2 {
					h.stop()
					h.restartHAProxy()
					h.checkClients()
					h.start()
				}
			}
		})
	}
}
