package faults

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// warmUp is how long clients are served before a fault. It exceeds ingress.hold_down, which follows the move that arranges the roles.
const warmUp = 6 * time.Second

// scene is one run of a row, on a cluster of its own.
type scene struct {
	*cluster
	row row
	// These are the nodes' roles before the fault. target has the fault. It and victim are nil if that is no single node.
	leader, holder, bystander, target, victim *node
	// witness is a node that the fault does not hit, and that says who leads.
	witness *node

	onReservedIP, onName *clients
	began                time.Time

	mu      sync.Mutex
	leaders []change // after the first one
}

// startScene returns a cluster under load whose nodes have the roles that a row needs.
func startScene(t *testing.T, r row) *scene {
	s := &scene{cluster: startCluster(t, r), row: r}
	s.assignRoles()
	if r.store == localEtcd {
		s.moveEtcdLeader(s.leader)
	}

	if s.cloud.holder() != s.holder.Name {
		s.await("the reserved IP is on "+s.holder.Name, func() error {
			_, err := s.network.run(t.Context(), s.command(s.leader, fmt.Sprintf("failover %s --to %s", s.cloud.reservedIP, s.holder.Name)))
			return err
		})
	}

	s.onReservedIP = s.startReservedIPClients(web)
	s.onName = s.startClients(web, s.cloud.records)
	time.Sleep(warmUp)
	s.await("clients are served", func() error { return s.checkServed(time.Time{}) })
	s.every(t.Context(), time.Second, s.observeLeader)
	return s
}

func (s *scene) assignRoles() {
	s.await("a node leads", func() error {
		name := s.nodes[0].leader(s.t.Context())
		i := slices.IndexFunc(s.nodes, func(n *node) bool { return n.Name == name })
		if i < 0 {
			return fmt.Errorf("the leader is %q", name)
		}
		s.leader = s.nodes[i]
		return nil
	})

	followers := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n == s.leader })
	s.holder = followers[0]
	s.bystander = followers[1]
	if s.row.on == both {
		s.holder = s.leader
	}

	s.target = s.nodeWith(s.row.on)
	s.victim = s.nodeWith(cmp.Or(s.row.victim, s.row.on))
	s.witness = s.nodes[slices.IndexFunc(s.nodes, func(n *node) bool { return n != s.target && n != s.victim })]
}

// nodeWith returns the node that had a role before the fault, or nil for all.
func (s *scene) nodeWith(r role) *node {
	return map[role]*node{leader: s.leader, holder: s.holder, both: s.leader, bystander: s.bystander}[r]
}

func (s *scene) observeLeader() {
	name := s.witness.leader(s.t.Context())

	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.leader.Name
	if len(s.leaders) > 0 {
		previous = s.leaders[len(s.leaders)-1].node
	}
	if name != "" && name != previous {
		s.leaders = append(s.leaders, change{time.Now(), name})
	}
}

func (s *scene) newLeaders() []change {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.leaders)
}

// play begins the fault, judges the cluster while it lasts, ends it, and judges the recovery. It returns the measured times and the
// failed checks.
func (s *scene) play(d depth) (timings, error) {
	s.began = time.Now()
	s.t.Logf("%s: the fault begins; %s leads, and %s has the reserved IP", clock(s.began), s.leader.Name, s.holder.Name)
	end := s.row.fault.begin(s)

	// What must not happen gets the whole duration to happen. What must happen may take longer on a busy machine.
	time.Sleep(time.Until(s.began.Add(d.duration)))
	errs := []error{poll(time.Until(s.began.Add(patience)), s.checkReaction), s.checkRestraint()}
	measured := s.measure()

	ended := time.Now()
	s.t.Logf("%s: the fault ends", clock(ended))
	end()
	errs = append(errs, poll(patience, func() error { return s.checkRecovered(ended) }))
	if d.awaitsNewLeader || s.row.leadership == stays {
		errs = append(errs, poll(patience, s.pager.checkResolved))
	}
	errs = append(errs, s.checkQuietRecovery(ended))

	for _, p := range s.pager.received() {
		s.t.Logf("page: %s", p)
		errs = append(errs, s.checkPage(p))
	}
	return measured, errors.Join(errs...)
}

// timings are the times from the beginning of a fault, as text. No check depends on them.
type timings struct{ served, moved, corrected, handedOver, paged string }

func (s *scene) measure() timings {
	first := func(changes []change) string {
		if len(changes) == 0 {
			return "-"
		}
		return seconds(changes[0].at.Sub(s.began))
	}
	var paged []change
	for _, p := range s.pager.received() {
		paged = append(paged, change{at: p.at})
	}
	return timings{
		served:     s.onReservedIP.since(s.began).describeOutage(s.began),
		moved:      first(s.cloud.moves(s.began)),
		corrected:  first(s.cloud.removals(s.began)),
		handedOver: first(s.newLeaders()),
		paged:      first(paged),
	}
}
