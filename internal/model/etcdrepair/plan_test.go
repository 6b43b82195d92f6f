package etcdrepair

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// list returns members whose names are also their addresses.
func list(names ...string) (members []Member) {
	for _, name := range names {
		members = append(members, Member{Name: name, PeerURLs: []string{name}})
	}
	return members
}

func machine(name string, state State, members ...Member) Machine {
	return Machine{Name: name, PeerURL: name, State: state, Members: members, HasAgent: true}
}

// TestPlan has examples, and the states that the enumeration lacks: partitions, foreign members, backups and five members.
func TestPlan(t *testing.T) {
	two, three := list("lb-1", "lb-2"), list("lb-1", "lb-2", "lb-3")
	five := list("lb-1", "lb-2", "lb-3", "lb-4", "lb-5")
	withWitness, withWitnesses := list("lb-1", "lb-2", "witness"), list("lb-1", "a", "b")
	withLearner := append(list("lb-1"), Member{Name: "learner", IsLearner: true})
	blank := Machine{Name: "lb-3", PeerURL: "lb-3", State: WithoutData}

	for name, c := range map[string]struct {
		machines  []Machine
		hasBackup bool
		want      Plan
	}{
		"a machine is lost while the cluster grows": {
			machines: []Machine{machine("lb-1", Leaderless, two...), blank},
			want:     Plan{Action: Recover, Machines: []string{"lb-1"}, IsTentative: true},
		},
		"a partition is no reason for a recovery": {
			machines: []Machine{machine("lb-1", Leaderless, three...), machine("lb-2", Leaderless, three...)},
			want:     Plan{Action: Reject, Obstacle: CutOff, Machines: []string{"lb-1", "lb-2"}, IsTentative: true},
		},
		"a member that is cut off is not replaced": {
			machines: []Machine{machine("lb-1", Voting, three...), machine("lb-2", Voting, three...), machine("lb-3", Leaderless, three...)},
			want:     Plan{Action: Reject, Obstacle: CutOff, Machines: []string{"lb-3"}, IsTentative: true},
		},
		"two of five": {
			machines: []Machine{machine("lb-1", Leaderless, five...), machine("lb-2", Leaderless, five...), machine("lb-3", Off)},
			want:     Plan{Action: Recover, Machines: []string{"lb-1", "lb-2"}, Delete: []string{"lb-3"}},
		},
		"a survivor that a recovery has left out": {
			machines: []Machine{machine("lb-1", Voting, list("lb-1")...), machine("lb-2", Leaderless, five...)},
			want:     Plan{Action: Reconcile, Via: "lb-1", Machines: []string{"lb-2"}},
		},
		"two clusters": {
			machines: []Machine{machine("lb-1", Voting, list("lb-1")...), machine("lb-2", Voting, list("lb-2")...)},
			want:     Plan{Action: Reject, Obstacle: TwoClusters, Machines: []string{"lb-1", "lb-2"}},
		},
		"a foreign member stays": {
			machines: []Machine{machine("lb-1", Voting, withWitness...)},
			want:     Plan{Action: Reconcile, Via: "lb-1", Remove: list("lb-2")},
		},
		"foreign members could come back": {
			machines: []Machine{machine("lb-1", Leaderless, withWitnesses...)},
			want:     Plan{Action: Reject, Obstacle: ForeignMajority, Machines: []string{"a", "b"}},
		},
		"a learner does not count": {
			machines: []Machine{machine("lb-1", Leaderless, withLearner...)},
			want:     Plan{Action: Reject, Obstacle: CutOff, Machines: []string{"lb-1"}, IsTentative: true},
		},
		"a wiped member that still runs is removed last": {
			machines: []Machine{machine("lb-1", Voting, three...), machine("lb-2", WithoutData)},
			want:     Plan{Action: Reconcile, Via: "lb-1", Remove: list("lb-3", "lb-2"), Machines: []string{"lb-2"}},
		},
		"all are off": {
			machines: []Machine{machine("lb-1", Off), blank},
			want:     Plan{Action: Reject, Obstacle: CopiesAreOff, Machines: []string{"lb-1"}},
		},
		"all are off, with a backup": {
			machines: []Machine{machine("lb-1", Off), blank}, hasBackup: true,
			want: Plan{Action: Rebuild, Delete: []string{"lb-1"}},
		},
		"all have lost their data": {
			machines: []Machine{machine("lb-1", WithoutData)}, hasBackup: true,
			want: Plan{Action: Reject, Obstacle: NoCopy, Machines: []string{"lb-1"}},
		},
	} {
		got := Cluster{Machines: c.machines, IsOwnName: isOwnName, HasBackup: c.hasBackup}.Plan()
		if diff := cmp.Diff(c.want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
