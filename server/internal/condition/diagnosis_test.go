package condition

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

var admin = auth.Identity{Role: inventory.RoleAdmin}

// newGroup returns a cluster without problems, in which the pool jobs is linked to shop.
func newGroup() *inventory.State {
	st := &inventory.State{Settings: &inventory.Settings{}, Leader: inventory.Leader{Name: "lb-1"}}
	for name, source := range map[string]string{"shop": "", "jobs": "shop"} {
		p := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, HostnamePrefix: name}}
		p.Template.Container = &inventory.Container{Image: "app:v1", From: source}
		p.Backend.Hosts = []string{name + ".test"}
		st.Pools.Set(name, p)
	}
	return st
}

// rollBack records that a pool's release of an image has failed with a log, and was rolled back.
func rollBack(st *inventory.State, pool, image string, log ...string) {
	st.Rollouts.Set(pool, &inventory.Rollout{Pool: pool, Generation: 3, Phase: inventory.RolloutComplete})
	st.Generations.Set(inventory.GenerationName(pool, 2), &inventory.Generation{Pool: pool, Number: 2, Failure: "it crashed", FailureLog: log,
		Template: inventory.Template{Container: &inventory.Container{Image: image}}})
	st.Generations.Set(inventory.GenerationName(pool, 3),
		&inventory.Generation{Pool: pool, Number: 3, Trigger: inventory.TriggerRevert, Created: time.Now()})
}

func wantProblems(t *testing.T, d *pb.Diagnosis, want ...string) {
	t.Helper()
	var got []string
	for _, p := range d.GetProblems() {
		text := fmt.Sprint(p.GetRank())
		for _, c := range append([]*pb.Condition{p.GetCondition()}, p.GetRelated()...) {
			text += fmt.Sprintf(" %s(%s)", c.GetType(), api.ID(c.GetPool()))
		}
		for _, line := range p.GetLog() {
			text += " | " + line
		}
		got = append(got, text)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("problems (-want +got):\n%s", diff)
	}
}

func TestDiagnosisByRole(t *testing.T) {
	st := newGroup()
	rollBack(st, "shop", "app:v2", "KeyError")
	rollBack(st, "jobs", "app:v2")
	operator := func(pools ...string) auth.Identity { return auth.Identity{Role: inventory.RoleOperator, Pools: pools} }
	const both = "1 rollout.reverted(shop) rollout.reverted(jobs)"

	for name, test := range map[string]struct {
		caller auth.Identity
		want   string
	}{
		"operator":        {operator(), both + " | KeyError"},
		"viewer":          {auth.Identity{Role: inventory.RoleViewer}, both},
		"both pools":      {operator("shop", "jobs"), both + " | KeyError"},
		"only the worker": {operator("jobs"), "1 rollout.reverted(jobs)"},
		"only the source": {operator("shop"), "1 rollout.reverted(shop)"}, // the log may be the worker's
	} {
		t.Run(name, func(t *testing.T) {
			wantProblems(t, Diagnose(st, nil, test.caller, time.Now()).GetDiagnosis(), test.want)
		})
	}
}

func TestRollbacksOfTwoReleasesStayApart(t *testing.T) {
	st := newGroup()
	rollBack(st, "shop", "app:v2")
	rollBack(st, "jobs", "app:v3")
	wantProblems(t, Diagnose(st, nil, admin, time.Now()).GetDiagnosis(), "1 rollout.reverted(jobs)", "2 rollout.reverted(shop)")
}

func TestAccountLimitIsNoSymptomOfARelease(t *testing.T) {
	st := newGroup()
	st.Pools.Get("shop").Reason = "the droplet limit is reached"
	failed := []inventory.Condition{{Type: condition.RolloutFailed, Pool: "shop"}}
	wantProblems(t, Diagnose(st, failed, admin, time.Now()).GetDiagnosis(), "1 rollout.failed(shop)", "2 pool.backoff(shop)")
}

func TestDiagnosisOfPoolsAndNodes(t *testing.T) {
	st := newGroup()
	st.Pause = &inventory.Pause{}
	st.Members.Set("lb-2", &inventory.Member{Name: "lb-2"})
	h := Diagnose(st, []inventory.Condition{
		{Type: condition.HTTPSSelfSigned, Parameters: map[string]string{condition.ParameterHost: "shop.test"}},
		{Type: condition.DrainWaiting, Pool: "jobs", Parameters: map[string]string{condition.ParameterNodes: "lb-2"}},
	}, admin, time.Now())

	const lost, paused = "2 node.silent() drain.waiting(jobs)", "3 cluster.paused()"
	wantProblems(t, PoolDiagnosis(st, h, st.Pools.Get("shop")), "1 https.self_signed()", paused)
	wantProblems(t, PoolDiagnosis(st, h, st.Pools.Get("jobs")), lost, paused)
	wantProblems(t, NodeDiagnosis(h, "lb-2"), lost)
	wantProblems(t, NodeDiagnosis(h, "lb-1"))
}

func TestLimitedRoleSeesAnUnresponsiveNode(t *testing.T) {
	st := newGroup()
	st.Members.Set("lb-2", &inventory.Member{Name: "lb-2"})
	hidden := []inventory.Condition{{Type: condition.DrainWaiting, Pool: "jobs", Node: "lb-2"}, {Type: "node.other", Node: "lb-2"}}
	viewer := auth.Identity{Role: inventory.RoleViewer, Pools: []string{"shop"}}

	node := &pb.Node{Diagnosis: NodeDiagnosis(DiagnoseNodes(st, hidden, viewer, time.Now()), "lb-2")}
	node, _ = viewer.Limit(st, node).(*pb.Node)
	want := NodeDiagnosis(Diagnose(st, nil, admin, time.Now()), "lb-2")
	if got := node.GetDiagnosis(); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := Diagnose(st, hidden, viewer, time.Now()); got.GetState() != pb.Health_STATE_HEALTHY {
		t.Errorf("got the health %v, want no problems", got)
	}
}

func TestFailingCAAffectsPoolsWithoutACertificate(t *testing.T) {
	st := newGroup()
	st.Settings.Ingress.HTTPS = &inventory.HTTPS{}
	for p := range st.Pools.Values() {
		p.Backend.Hosts = []string{p.Name + ".doproxy.dev"}
	}
	st.SiteCertificates.Set("jobs.doproxy.dev", &inventory.SiteCertificate{Chain: "chain", Ends: time.Now().Add(time.Hour)})
	h := Diagnose(st, []inventory.Condition{{Type: condition.HTTPSAuthorityUnavailable}}, admin, time.Now())
	wantProblems(t, PoolDiagnosis(st, h, st.Pools.Get("shop")), "1 https.authority_unavailable()")
	wantProblems(t, PoolDiagnosis(st, h, st.Pools.Get("jobs")))
}
