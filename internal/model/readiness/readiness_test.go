package readiness

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// gapsOf returns the gaps of the first node in a cluster whose first nodes have a fault.
func gapsOf(nodes, faulty int, fault func(*inventory.Node)) string {
	s, now := new(inventory.State), time.Now()
	s.Settings = &inventory.Settings{Ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{}}}
	s.Droplets.Set("web-1", &inventory.Droplet{Name: "web-1", Pool: "web", Phase: inventory.Serving})
	s.SiteCertificates.Set("a.test", &inventory.SiteCertificate{Name: "a.test", Chain: "x", First: 2, Number: 2, Ends: now.Add(time.Hour)})
	for i, name := range []string{"a", "b", "c", "d"}[:nodes] {
		n := &inventory.Node{
			Name: name, HAProxy: "running", Applied: 1, SiteCertificates: 2, Features: inventory.KnownFeatures(),
			CertificateFiles: []inventory.CertificateFile{{Path: name}},
		}
		if i < faulty {
			fault(n)
		}
		s.Nodes.Set(name, n)
	}
	return strings.Join(Gaps(s, "a", now), "; ")
}

func TestGaps(t *testing.T) {
	for gap, c := range map[string]struct {
		fault                     func(*inventory.Node)
		countsAlone, countsForAll bool
	}{
		"HAProxy is failed":     {func(n *inventory.Node) { n.HAProxy = "failed" }, true, true},
		"not loaded the pools":  {func(n *inventory.Node) { n.Applied = 0 }, true, true},
		"configuration: bad":    {func(n *inventory.Node) { n.Error = "bad" }, true, false},
		"not tested its routes": {func(n *inventory.Node) { n.RoutesDue = true }, true, false},
		"certificate of a.test": {func(n *inventory.Node) { n.SiteCertificates = 1 }, true, false},
		"TLS certificate":       {func(n *inventory.Node) { n.CertificateErrors = map[string]string{"a.test": "weak"} }, true, false},
		"haproxy.certificate":   {func(n *inventory.Node) { n.CertificateFiles = nil }, false, false},
		"requests to pool web": {
			func(n *inventory.Node) {
				n.Conditions = []inventory.Condition{{Type: inventory.EventRouteLost, Pool: "web"}}
			}, true, false,
		},
		"reach droplet web-1": {
			func(n *inventory.Node) {
				n.Servers = map[string]inventory.ServerState{"web-1": {Health: inventory.Down}}
			}, false, false,
		},
	} {
		for size, counts := range map[[2]int]bool{{3, 0}: false, {3, 1}: true, {4, 2}: true, {1, 1}: c.countsAlone, {3, 3}: c.countsForAll} {
			if got := gapsOf(size[0], size[1], c.fault); counts && !strings.Contains(got, gap) || !counts && got != "" {
				t.Errorf("%q on %d of %d nodes: got %q", gap, size[1], size[0], got)
			}
		}
	}
}

// Every node rejects an earlier certificate, which holds SiteCertificates back.
func TestRejectedCertificateHidesNoOther(t *testing.T) {
	for tried, want := range map[int64]string{1: "it has not loaded the TLS certificate of a.test", 2: ""} {
		got := gapsOf(3, 3, func(n *inventory.Node) {
			n.SiteCertificates, n.TriedCertificates, n.CertificateErrors = 0, 2, map[string]string{"weak.test": "rejected"}
			if n.Name == "a" {
				n.TriedCertificates = tried
			}
		})
		if got != want {
			t.Errorf("after trying certificate %d: got %q, want %q", tried, got, want)
		}
	}
}
