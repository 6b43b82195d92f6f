package inventory

import (
	"fmt"
	"testing"
	"time"
)

// stagingState has pool web with a backend, and as many nodes as there are versions.
func stagingState(backend Backend, staged *StagedBackend, versions ...string) *State {
	s := &State{}
	s.Pools.Set("web", &Pool{PoolSpec: PoolSpec{Name: "web", Backend: backend}})
	for i, version := range versions {
		name := fmt.Sprintf("lb-%d", i+1)
		s.Nodes.Set(name, &Node{Name: name, Version: version})
	}
	if staged != nil {
		s.StagedBackends.Set("web", staged)
	}
	return s
}

func TestStageBackend(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	old, next, later := Backend{Port: 80}, Backend{Port: 81}, Backend{Port: 82}
	pending := &StagedBackend{Pool: "web", Former: old, Node: "lb-2", Applied: now, Mod: 7}
	reverted := &StagedBackend{Pool: "web", Former: old, Node: "lb-2", Reverted: now, Mod: 7}
	for _, test := range []struct {
		name     string
		state    *State
		next     Backend
		former   uint16 // port; 0: all nodes get next at once
		node     string
		mod      Revision
		isSameAs *StagedBackend
	}{
		{name: "a change", state: stagingState(old, nil, "1", "1"), next: next, former: 80},
		{name: "no change", state: stagingState(old, nil, "1", "1"), next: old},
		{name: "a default that is written out", state: stagingState(old, nil, "1", "1"), next: Backend{Port: 80, Balance: "roundrobin"}},
		{name: "another host", state: stagingState(old, nil, "1", "1"), next: Backend{Port: 80, Hosts: []string{"example.com"}}},
		{name: "maintenance", state: stagingState(old, nil, "1", "1"), next: Backend{Port: 80, Maintenance: &Maintenance{Enabled: true}}},
		{name: "one node", state: stagingState(old, nil, "1"), next: Backend{Port: 80, Balance: "leastconn"}},
		{name: "one node and a probe", state: stagingState(old, nil, "1"), next: next, former: 80, node: "lb-1"},
		{name: "two versions", state: stagingState(old, nil, "1", "2"), next: next, former: 80},
		{name: "a further change", state: stagingState(next, pending, "1", "1"), next: later, former: 80, node: "lb-2", mod: 7},
		{name: "nothing new meanwhile", state: stagingState(next, pending, "1", "1"), next: next, former: 80, node: "lb-2", mod: 7, isSameAs: pending},
		{name: "back again meanwhile", state: stagingState(next, pending, "1", "1"), next: old},
		{name: "after one that was taken back", state: stagingState(old, reverted, "1", "1"), next: next, former: 80, mod: 7},
		{name: "the former one after that", state: stagingState(old, reverted, "1", "1"), next: old},
	} {
		t.Run(test.name, func(t *testing.T) {
			pool := *test.state.Pools.Get("web")
			pool.Backend = test.next
			got := StageBackend(test.state, &pool, now)
			if test.former == 0 {
				if got != nil {
					t.Errorf("staged: %+v", got)
				}
				return
			}
			if got == nil || got.Former.Port != test.former || got.Node != test.node || got.Mod != test.mod || !got.Reverted.IsZero() {
				t.Fatalf("staged: %+v", got)
			}
			if test.isSameAs != nil && got != test.isSameAs || test.isSameAs == nil && !got.Applied.IsZero() {
				t.Errorf("staged: %+v", got)
			}
		})
	}
}

// TestPoolsOf: hosts and paths are the same on all nodes, so that two pools never get the same requests.
func TestPoolsOf(t *testing.T) {
	staged := StagedBackend{Pool: "web", Former: Backend{Port: 80, Hosts: []string{"old.example.com"}}, Node: "lb-1"}
	state := stagingState(Backend{Port: 81, Hosts: []string{"example.com"}}, &staged, "1", "1")
	for node, port := range map[string]uint16{"lb-1": 81, "lb-2": 80} {
		if b := state.PoolsOf(node).Get("web").Backend; b.Port != port || b.Hosts[0] != "example.com" {
			t.Errorf("%s has %+v", node, b)
		}
	}
	if state.PoolsOf("lb-1") != state.Pools {
		t.Error("the first node's pools are a copy")
	}
	reverted := staged
	reverted.Reverted = time.Unix(1, 0)
	state.StagedBackends.Set("web", &reverted)
	if state.PoolsOf("lb-2") != state.Pools {
		t.Error("a change that was taken back counts")
	}
	state.StagedBackends.Set("web", &staged)
	state.Pools.Delete("web")
	if state.PoolsOf("lb-2").Len() > 0 {
		t.Error("a pool that was deleted is there")
	}
}
