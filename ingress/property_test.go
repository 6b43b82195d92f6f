package ingress

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
)

// TestAddressesComeHome lets everything go wrong for a while, and then nothing: in
// the end every address must be at a fit node, and every fit node in the DNS.
func TestAddressesComeHome(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.Repeat(w.step, w.actions())
		w.converge()
	})
}

// TestFlapping wants few moves of nodes that do nothing but come and go.
func TestFlapping(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.Repeat(w.step, map[string]func(){"nodes flap": func() {
			for _, n := range w.nodes {
				w.set(n, controltest.Pick(w.World, n.name, "running", "failed"), false)
			}
		}})
		w.converge()
	})
}

// step is a few seconds, and what the leader does then.
func (w *world) step() {
	w.Pass(time.Duration(w.Number("milliseconds", 0, 4000)) * time.Millisecond)
	w.Lead()
}

// converge lets nothing go wrong any more, has an operator ask for what is somebody
// else's, and wants the end to be right.
func (w *world) converge() {
	w.Calm()
	for _, n := range w.nodes {
		w.set(n, "running", false)
	}
	for range 1500 {
		for _, a := range w.addresses {
			if as := w.State().Assignments.Get(a); as == nil || as.Node == "" && as.From == "" && as.Want != inventory.AnyNode {
				w.failover(a, inventory.AnyNode)
			}
		}
		w.Pass(500 * time.Millisecond)
		w.Lead()
		if w.Quiet() && w.unlike() == "" {
			return
		}
	}
	w.T.Fatalf("not converged: %s\n%s\n%v\n%v", w.unlike(), dump(w.State()), w.holders, w.records)
}

// unlike says what is not as it is to be; empty is that all is.
func (w *world) unlike() string {
	s := w.State()
	for _, a := range w.addresses {
		as := s.Assignments.Get(a)
		switch {
		case as == nil || as.Node == "":
			return fmt.Sprintf("%s has no node", a)
		case as.Verified.IsZero() || as.Error != "":
			return fmt.Sprintf("%s is not verified", a)
		case w.holders[a] != w.node(as.Node).droplet:
			return fmt.Sprintf("%s is at %d instead of %s", a, w.holders[a], as.Node)
		}
	}
	there := map[string]int{}
	for _, r := range w.records {
		there[r.Data]++
	}
	ours := map[int64]inventory.DNSRecord{}
	for d := range s.DNS.Values() {
		for _, r := range d.Records {
			ours[r.ID] = r
			if r.ID == 0 || r.Leaving {
				return fmt.Sprintf("%s is under way", r.Address)
			}
		}
	}
	for _, n := range w.nodes {
		for _, a := range []string{n.four.String(), n.six.String()} {
			if there[a] == 0 {
				return a + " is missing"
			}
		}
	}
	for id, r := range w.records {
		if w.foreign[id] {
			continue
		}
		if _, mine := ours[id]; !mine {
			return fmt.Sprintf("record %d, %s, is nobody's", id, r.Data)
		}
		if r.TTL != inventory.DefaultTTL {
			return fmt.Sprintf("record %d has TTL %d", id, r.TTL)
		}
	}
	return ""
}
