package etcdrepair

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The lock on the members lets launch and the leader take turns only between two changes, or after a crash. So a launch at the same time
// is a launch, complete or interrupted, before or after any step of the leader.

const successor = "lb-9"

var errBlocked = errors.New("the leader is blocked")

// voter returns a droplet whose member has a quorum, or nil.
func (w *world) voter() *droplet {
	if i := slices.IndexFunc(w.droplets, w.votes); i >= 0 {
		return w.droplets[i]
	}
	return nil
}

// quorum returns what the leader sees, or errBlocked if there is no leader.
func (w *world) quorum() (q Quorum, err error) {
	via := w.voter()
	if via == nil {
		return nil, errBlocked
	}
	for _, m := range via.data.members {
		responds := slices.ContainsFunc(w.droplets, func(d *droplet) bool { return d.isIn([]Member{m}) && w.votes(d) })
		q = append(q, ListedMember{Member: m, Responds: responds})
	}
	return q, nil
}

// leaderSets commits a member list, which must leave a quorum.
func (w *world) leaderSets(what string, members []Member) error {
	if err := w.setMembers(what, w.voter(), members); err != nil {
		return err
	}
	if w.voter() == nil {
		return fmt.Errorf("%s: got no quorum afterwards, want one", what)
	}
	return nil
}

// leaderPlans plans a change, and removes the member that it names.
func (w *world) leaderPlans(plan func(Quorum) Plan) (Plan, error) {
	q, err := w.quorum()
	if err != nil {
		return Plan{}, err
	}
	p := plan(q)
	switch {
	case p.Action == Reject:
		return p, errBlocked
	case p.Action != Reconcile || len(p.Remove) > 1 || len(p.Machines) > 1:
		return p, fmt.Errorf("got %+v, want one change", p)
	case len(p.Remove) == 0:
		return p, nil
	}
	rest := slices.DeleteFunc(slices.Clone(w.voter().data.members), func(m Member) bool { return m.ID == p.Remove[0].ID })
	return p, w.leaderSets("remove "+p.Remove[0].Name, rest)
}

// replacement is what the leader is asked to do.
type replacement struct {
	old         string
	neverStarts bool // the successor's member
}

func (w *world) leaderAdds(r replacement) error {
	d := w.find(successor)
	p, err := w.leaderPlans(func(q Quorum) Plan { return q.PlanAddition(Machine{Name: d.name, PeerURL: d.url}, []string{r.old}) })
	if err != nil || len(p.Machines) == 0 {
		return err
	}
	if err := w.change("configure "+d.name, func() { d.data = nil }); err != nil {
		return err
	}

	members := slices.Clone(w.voter().data.members)
	added := w.newMember(d)
	if err := w.leaderSets("add "+d.name, append(slices.Clone(members), Member{ID: added.ID, PeerURLs: added.PeerURLs})); err != nil {
		return err
	}
	if r.neverStarts {
		return nil
	}
	if err := w.leaderSets("start "+d.name, append(members, added)); err != nil {
		return err
	}
	return w.change("replicate to "+d.name, func() { d.data = new(*w.voter().data) })
}

func (w *world) leaderRemoves(name string) error {
	if _, err := w.leaderPlans(func(q Quorum) Plan { return q.PlanRemoval(name) }); err != nil {
		return err
	}
	if err := w.change("delete "+name, func() { w.find(name).power = deleted }); err != nil {
		return err
	}
	if w.voter() == nil {
		return fmt.Errorf("delete %s: got no quorum afterwards, want one", name)
	}
	return nil
}

// lead adds the successor and removes the old machine, or gives up a successor that has not started.
func (w *world) lead(r replacement) error {
	if !slices.ContainsFunc(w.droplets, func(d *droplet) bool { return d.name == successor }) {
		w.droplets = append(w.droplets, &droplet{name: successor, url: "successor", power: on})
	}
	if w.find(successor).power == deleted {
		return nil
	}

	if err := w.leaderAdds(r); err != nil {
		return err
	}
	if !w.votes(w.find(successor)) {
		return w.leaderRemoves(successor)
	}
	return w.leaderRemoves(r.old)
}

// turn is a run of the leader or of launch.
type turn func(*world) error

// checkTurns interrupts the first turn after each change, and takes the second. launch must then be able to finish the repair.
func checkTurns(cluster []situation, first, second turn) error {
	for budget := 0; ; budget++ {
		w := newWorld(cluster)
		w.budget = budget
		err := first(w)
		isInterrupted := errors.Is(err, errInterrupted)
		if err == nil || isInterrupted || errors.Is(err, errBlocked) {
			w.budget = unlimited
			err = second(w)
		}
		if err == nil || errors.Is(err, errBlocked) {
			err = w.repair(false)
		}
		if err == nil {
			err = w.checkWorks()
		}

		if err != nil {
			return fmt.Errorf("with an interruption after %d changes: %w", budget, err)
		}
		if !isInterrupted {
			return nil
		}
	}
}

func checkReplacement(cluster []situation, r replacement) error {
	leader := func(w *world) error { return w.lead(r) }
	launch := func(w *world) error { return w.repair(false) }
	for name, turns := range map[string][2]turn{
		"the next leader": {leader, leader}, "launch after the leader": {leader, launch}, "the leader after launch": {launch, leader},
	} {
		if err := checkTurns(cluster, turns[0], turns[1]); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// leaderClusters returns the clusters with a quorum in which up to two load balancers are in any state, and up to three more work.
func leaderClusters() (all [][]situation) {
	// To the leader, a machine without SSH is like a running one, and the members of powered-off machines are alike.
	isRedundant := func(s situation) bool {
		return s.power == noSSH || s.power == off && s.history != intact && s.history != removed
	}
	for _, cluster := range slices.Concat(allClusters(1), allClusters(2)) {
		if !slices.IsSortedFunc(cluster, compareSituations) || !isPossible(cluster) || slices.ContainsFunc(cluster, isRedundant) {
			continue
		}
		for working := range 4 {
			if grown := slices.Concat(cluster, slices.Repeat([]situation{{on, intact}}, working)); newWorld(grown).hasCurrentQuorum() {
				all = append(all, grown)
			}
		}
	}
	return all
}

func (w *world) hasCurrentQuorum() bool {
	return w.voter() != nil && w.voter().data.revision == currentRevision
}

// TestLeaderKeepsTheQuorum replaces each machine of each cluster. The world checks each change, as it does for launch.
func TestLeaderKeepsTheQuorum(t *testing.T) {
	count := 0
	for _, cluster := range leaderClusters() {
		for i := range min(len(cluster), 3) {
			for _, neverStarts := range []bool{false, true} {
				count++
				r := replacement{old: fmt.Sprint("lb-", i+1), neverStarts: neverStarts}
				if err := checkReplacement(cluster, r); err != nil {
					t.Fatalf("%q, %+v: %v", cluster, r, err)
				}
			}
		}
	}
	t.Logf("%d replacements", count)
}

func TestLeaderReplacesOrNamesItsObstacle(t *testing.T) {
	works, lost, halted := situation{on, intact}, situation{deleted, intact}, situation{on, stopped}
	for name, c := range map[string]struct {
		cluster []situation
		want    Obstacle
	}{
		"a deleted machine of three":  {[]situation{lost, works, works}, ""},
		"a powered-off one of five":   {[]situation{{off, intact}, works, works, works, works}, ""},
		"a working one of two":        {[]situation{works, works}, ""},
		"a working one of five":       {[]situation{works, works, works, works, works}, ""},
		"the only one":                {[]situation{works}, MemberCount},
		"a working one of six":        {[]situation{works, works, works, works, works, works}, MemberCount},
		"while another one is halted": {[]situation{works, halted, works}, MembersDown},
		"two lost ones of five":       {[]situation{lost, lost, works, works, works}, MembersDown},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(c.cluster)
			w.budget = unlimited
			q, _ := w.quorum()
			if got := q.PlanAddition(Machine{Name: successor, PeerURL: "successor"}, []string{"lb-1"}).Obstacle; got != c.want {
				t.Fatalf("got the obstacle %q, want %q", got, c.want)
			}
			if c.want == "" {
				w.checkReplacesFirst(t)
			}
		})
	}
}

// checkReplacesFirst has the leader replace the first machine, whose successor must then be the last member.
func (w *world) checkReplacesFirst(t *testing.T) {
	t.Helper()
	if err := w.lead(replacement{old: "lb-1"}); err != nil {
		t.Fatal(err)
	}

	var got, want []string
	for _, m := range w.voter().data.members {
		got = append(got, m.Name)
	}
	for _, d := range w.droplets[1:] {
		want = append(want, d.name)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the members (-want +got):\n%s", diff)
	}
}
