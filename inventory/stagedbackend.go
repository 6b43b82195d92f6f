package inventory

import (
	"maps"
	"reflect"
	"time"

	"github.com/doproxy/doproxy/inventory/schema"
)

// StagedBackend is a change of a pool's backend that one node has before the others. The request that changes the backend
// writes it, in the same transaction as the pool, so that no node sees one without the other. The leader chooses the
// node, and then either deletes the record, so that all nodes have the change, or takes the change back.
//
// Hosts, paths and maintenance are no part of it: they say who gets a request, and the nodes always agree on that.
type StagedBackend struct {
	Pool string `json:"pool"`
	// Former is the backend that all other nodes go on with. Its hosts, paths and maintenance do not count.
	Former Backend `json:"former"`
	// Node is the first one that has the change; empty until the leader has chosen it.
	Node string `json:"node,omitempty"`
	// Since is when the backend last changed, or when another node was chosen.
	Since time.Time `json:"since"`
	// Applied is when the leader saw that the first node's HAProxy runs the change; zero before that.
	Applied time.Time `json:"applied,omitzero"`
	// Reverted is when the change was taken back; zero while it is under way. The record then stays for a time, and no node goes
	// by it.
	Reverted time.Time `json:"reverted,omitzero"`
	// Reason is why the change was taken back, in words for people.
	Reason string `json:"reason,omitempty"`
	// NewChecks has the paths of the rollout.checks that were added or changed together with the backend.
	NewChecks []string `json:"new_checks,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// IsPending says whether some nodes do not have the change yet. It is false for nil.
func (s *StagedBackend) IsPending() bool { return s != nil && s.Reverted.IsZero() }

// IsProbed reports whether a pending change alters a probe's port, headers or timeout, so that one can judge it. It is false for nil.
func (s *StagedBackend) IsProbed(p *Pool) bool {
	if !s.IsPending() || p.Backend.TCPPort != 0 {
		return false
	}
	if s.Former.Port != p.Backend.Port {
		return true
	}
	return s.Former.Timeout != p.Backend.Timeout || !maps.Equal(s.Former.RequestHeaders, p.Backend.RequestHeaders)
}

var immediateOptions = schema.WithTrait[Backend]("immediate")

// withRequestsOf returns the backend with the immediate options of another one, such as its hosts and paths.
func (b Backend) withRequestsOf(other Backend) Backend {
	for _, f := range immediateOptions {
		f.In(&b).Set(f.In(&other))
	}
	return b
}

// IsSameBackend says whether two backends differ in nothing but hosts and paths. A default is the same as its absence.
func IsSameBackend(a, b Backend) bool {
	return reflect.DeepEqual(a.withRequestsOf(b).WithDefaults(), b.WithDefaults())
}

// FormerBackend returns what the backend of a pool is for the nodes that do not have the change yet.
func (s *StagedBackend) FormerBackend(p *Pool) Backend { return s.Former.withRequestsOf(p.Backend) }

// StageBackend returns the record that is to be written beside next, which takes the place of the pool of its name in the
// state. It is nil if all nodes get next at once: its backend differs in nothing but hosts and paths from what they have, or
// neither another node nor a probe can judge it. The transaction must then delete the record that the state has, if any.
//
// A further change joins one that is under way: the first node stays, and the others go on with what they have.
func StageBackend(st *State, next *Pool, now time.Time) *StagedBackend {
	known := st.StagedBackends.Get(next.Name)
	staged := StagedBackend{Pool: next.Name, Former: st.Pools.Get(next.Name).formerBackend(next), Since: now}
	if known != nil {
		staged.Mod = known.Mod
	}
	if known.IsPending() {
		staged.Former, staged.Node = known.Former, known.Node
		staged.NewChecks = known.NewChecks
		if IsSameBackend(st.Pools.Get(next.Name).Backend, next.Backend) {
			return known // nothing that is staged changes
		}
	}
	staged.NewChecks = next.ChecksSetSince(st.Pools.Get(next.Name), staged.NewChecks)
	if before := st.Pools.Get(next.Name); !isSameEndpoint(before.Backend, next.Backend) && !next.Template.IsEquivalent(&before.Template) {
		staged.Former = staged.Former.WithEndpoint(next.Backend.Endpoint()) // it is that of the new droplets, on all nodes
	}
	awaitsFirewall := st.AwaitsFirewall(next)
	if awaitsFirewall {
		staged.Node = "" // all nodes keep the former backend until its new ports are open
	}
	// A single node gets the change immediately. An endpoint that comes with other members begins no trial, because they would stay.
	hasSameMembers := reflect.DeepEqual(st.Pools.Get(next.Name).Members, next.Members)
	mayRollBack := known.IsPending() || hasSameMembers || isSameEndpoint(staged.Former, next.Backend)
	isProbedAlone := st.Nodes.Len() == 1 && staged.IsProbed(next) && mayRollBack
	if isProbedAlone && !awaitsFirewall {
		staged.Node = st.SortedNodes()[0].Name
		return &staged
	}
	if st.Nodes.Len() <= 1 && !awaitsFirewall || IsSameBackend(staged.Former, next.Backend) {
		return nil
	}
	return &staged
}

// PoolsOf returns the pools as a node's HAProxy is to have them: with their former backends where a change is staged and
// another node is the first. Without such a pool it returns Pools itself.
func (s *State) PoolsOf(node string) Pools {
	pools := s.Pools
	for staged := range s.StagedBackends.Values() {
		p := s.Pools.Get(staged.Pool)
		if p == nil || !staged.IsPending() || staged.Node == node {
			continue
		}
		former := *p
		former.Backend = staged.FormerBackend(p)
		pools.Set(p.Name, &former)
	}
	return pools
}
