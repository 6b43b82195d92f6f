package ingress

import (
	"strings"
	"testing"
	"time"
)

// copied gives lb-2 the droplet id and the address of lb-1, as a copied disk does.
func (s *scene) copied() {
	one := s.State.Nodes.Get("lb-1")
	s.State.Nodes.Get("lb-2").Droplet, s.State.Nodes.Get("lb-2").PublicIPv4 = one.Droplet, one.PublicIPv4
	for name, m := range s.State.Members.All() {
		m.Droplet, m.PublicIPv4 = s.State.Nodes.Get(name).Droplet, s.State.Nodes.Get(name).PublicIPv4
	}
	s.Facts.Observe(s.State, ago(time.Minute))
}

// Of two nodes that pass for one machine neither takes over from the other, and what
// the lost one had does not stay with its droplet or address under the other's name.
func TestPlanDuplicates(t *testing.T) {
	const both = "note node lb-1 duplicate of lb-2; note node lb-2 duplicate of lb-1"
	check(t, []test{
		{"both have a condition", (*scene).copied, both},
		{"one is lost", func(s *scene) { s.copied(); s.vanishes("lb-1", noon) }, "203.0.113.7 at lb-3 moves 1; note node lb-2 duplicate of lb-1"},
		{"one is drained", func(s *scene) { s.copied(); s.drain("lb-1") }, "203.0.113.7 at lb-3; " + both},
		{"the other is lost", func(s *scene) { s.copied(); s.vanishes("lb-2", noon) }, "203.0.113.7 at lb-3 moves 1; " +
			"note node lb-1 duplicate of lb-2"},
		{"nobody else is fit", func(s *scene) {
			s.copied()
			s.vanishes("lb-3", ago(time.Second))
			s.drain("lb-1")
		}, "note ip 203.0.113.7 stays; " + both},
		{"asked to the other by hand", func(s *scene) { s.copied(); s.a.Want = "lb-2" }, "note ip 203.0.113.7 want; " + both},
		{"another fails: its address goes to neither", func(s *scene) {
			s.copied()
			s.a.Node, s.a.Droplet = "lb-3", 13
			s.at(ip7, 13)
			s.drain("lb-1")
			s.vanishes("lb-3", noon)
		}, "note ip 203.0.113.7 stays; " + both},
		{"in DNS", func(s *scene) { s.dns(web1, web3); s.copied() }, both},
		{"one is lost in DNS", func(s *scene) { s.dns(web1, web3); s.copied(); s.vanishes("lb-1", noon) },
			"www.example.com [192.0.2.1#1 leaving, 192.0.2.3#3]; note node lb-2 duplicate of lb-1"},
		{"one is lost in DNS, under the other's name", func(s *scene) {
			d := s.dns(web1, web3)
			d.Records[0].Node = "lb-2"
			s.copied()
			s.vanishes("lb-1", noon)
		}, "www.example.com [192.0.2.1#1 leaving, 192.0.2.3#3]; note node lb-2 duplicate of lb-1"},
		{"gone from DNS", func(s *scene) { s.dns(web3); s.copied(); s.drain("lb-1") }, both},
	})
	s := newScene()
	s.copied()
	s.vanishes("lb-1", noon)
	for _, n := range Plan(s.Input).Conditions {
		for _, want := range []string{"droplet id 11 and public address 192.0.2.1", "doproxy-node-setup", "doproxy node delete lb-1"} {
			if text := n.Message + "; " + n.Fix; !strings.Contains(text, want) {
				t.Errorf("%q lacks %q", text, want)
			}
		}
	}
	if to, err := Target(s.State, ip7, ""); to != "lb-3" || err != nil {
		t.Errorf("a failover by hand goes to %q, %v", to, err)
	}
}
