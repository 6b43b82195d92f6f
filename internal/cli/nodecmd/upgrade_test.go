package nodecmd

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// An agent ends for an upgrade only while all others are well: one that is away may have failed over the same version.
func TestChooseUpgrade(t *testing.T) {
	store := func(health ...bool) *doproxyv1.Store {
		m := &doproxyv1.Membership{}
		for i, healthy := range health {
			m.Members = append(m.Members, &doproxyv1.Member{Node: []string{"nodes/lb-1", "nodes/lb-2"}[i], Healthy: healthy})
		}
		return &doproxyv1.Store{Type: "raft", Node: "nodes/lb-1", Membership: m}
	}
	silent := &doproxyv1.Node{Name: "nodes/lb-2", SilentTime: timestamppb.Now()}
	one, two := &doproxyv1.Node{Name: "nodes/lb-1"}, &doproxyv1.Node{Name: "nodes/lb-2"}
	for _, c := range []struct {
		name  string
		store *doproxyv1.Store
		nodes []*doproxyv1.Node
		want  string // in the error
	}{
		{"all are well", store(true, true), []*doproxyv1.Node{one, two}, ""},
		{"its own member is behind", store(false, true), []*doproxyv1.Node{one, two}, ""},
		{"another is silent", store(true, true), []*doproxyv1.Node{one, silent}, "the agent on lb-2 is unresponsive"},
		{"another's member is behind", store(true, false), []*doproxyv1.Node{one, two}, "on lb-2 has not caught up"},
		{"no quorum", &doproxyv1.Store{Type: "raft", Node: "nodes/lb-1"}, []*doproxyv1.Node{one, two}, "no leader"},
		{"etcd", &doproxyv1.Store{Type: "etcd", Node: "nodes/lb-1"}, []*doproxyv1.Node{one, two}, ""},
		{"it is not known", store(true, true), []*doproxyv1.Node{two}, "has not registered"},
	} {
		own, err := chooseUpgrade(c.store, c.nodes)
		if c.want == "" && (err != nil || own != one) || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, %v", c.name, own, err)
		}
	}
}
