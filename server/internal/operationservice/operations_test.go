package operationservice

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// droplets of the pool web on a cluster with one node, which runs all up to revision 10.
func someDroplets(phases ...inventory.Phase) inventory.Droplets {
	all := inventory.Droplets{}
	for i, phase := range phases {
		d := &inventory.Droplet{Name: inventory.DropletName("web", int64(i)), Pool: "web", Phase: phase, Created: time.Unix(int64(i), 0), Mod: 5}
		if phase != inventory.Requested {
			d.ID, d.Status = int64(100+i), "active"
		}
		all.Set(d.Name, d)
	}
	return all
}

func stateOfPool(p inventory.Pool, phases ...inventory.Phase) *inventory.State {
	p.Name = "web"
	return &inventory.State{
		Listed: true, Settings: &inventory.Settings{}, Leader: inventory.Leader{Name: "lb-1"},
		Pools: inventory.MapOf(map[string]*inventory.Pool{"web": &p}), Droplets: someDroplets(phases...),
		Nodes: inventory.MapOf(map[string]*inventory.Node{"lb-1": {Name: "lb-1", HAProxy: "running", Applied: 10, ServersApplied: 10}}),
	}
}

var moment = time.Unix(1_800_000_000, 0).UTC()

// restarting has a rolling restart whose steps are in these phases.
func restarting(phases ...inventory.RestartPhase) *inventory.State {
	st := stateOfPool(inventory.Pool{})
	st.Restart = &inventory.RollingRestart{Requested: moment}
	for i, phase := range phases {
		st.Restart.Steps = append(st.Restart.Steps, inventory.RestartStep{Node: fmt.Sprintf("lb-%d", i+1), Phase: phase, Version: "1", NextVersion: "2"})
	}
	return st
}

// TestRestartOperation: who follows a rolling restart learns why it ended early, and how to go on.
func TestRestartOperation(t *testing.T) {
	st := restarting(inventory.RestartDone, inventory.RestartRequested, "", "")
	st.Restart.Ended, st.Restart.Error = moment, "it is not back"
	m, _, err := (waits{&restartWait{}}).at("operations/restart", st, moment)
	const want = "it is not back; lb-3 and lb-4 were not restarted"
	if wrong := apierror.From(err); m.GetState() != pb.Operation_STATE_FAILED || m.GetTarget() != "nodes/lb-2" || wrong == nil || wrong.Message != want ||
		!strings.HasSuffix(wrong.Metadata["fix"], "\nonce lb-2 is back, continue with `doproxy node restart lb-3 lb-4`") {
		t.Errorf("%v, %v", m, err)
	}
	st.Restart.Error, st.Restart.Cancelled = "", moment
	if m, _, err = (waits{&restartWait{}}).at("operations/restart", st, moment); !api.HasReason(err, api.ReasonOverridden) {
		t.Errorf("%v, %v", m, err)
	}
	st = restarting(inventory.RestartDone, inventory.RestartDone)
	if m, _, err = (waits{&restartWait{}}).at("operations/restart", st, moment); err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED ||
		m.GetTarget() != "nodes/lb-2" || m.GetMessage() != "back, version 1 → 2" {
		t.Errorf("%v, %v", m, err)
	}
}

// TestOperations: what is under way follows from the inventory, and ends with it.
func TestOperations(t *testing.T) {
	const serving, draining = inventory.Serving, inventory.Draining
	address := netip.MustParseAddr("203.0.113.7")
	with := func(st *inventory.State, change func(*inventory.State)) *inventory.State {
		change(st)
		return st
	}
	assigned := func(a inventory.Assignment) *inventory.State {
		return with(stateOfPool(inventory.Pool{}), func(st *inventory.State) {
			a.Address = address
			st.Assignments = inventory.MapOf(map[netip.Addr]*inventory.Assignment{address: &a})
		})
	}
	for name, test := range map[string]struct {
		st   *inventory.State
		want string
	}{
		"nothing": {stateOfPool(inventory.Pool{Desired: 2}, serving, serving), ""},
		"more are wanted": {stateOfPool(inventory.Pool{Desired: 3}, serving, serving, inventory.Booting),
			"pools.web.size running: requested 3/3, active 3/3, healthy 2/3, serving 2/3 on 1 node"},
		"fewer are wanted": {stateOfPool(inventory.Pool{Desired: 1}, serving, draining),
			"pools.web.size running: requested 1/1, active 1/1, healthy 1/1, serving 1/1 on 1 node, leaving 1"},
		"creates are stopped": {stateOfPool(inventory.Pool{Desired: 2, Stopped: moment, Reason: "no such size"}, serving),
			"pools.web.size waiting: requested 1/2, active 1/2, healthy 1/2, serving 1/2 on 1 node: creates in pool web are stopped: no such size"},
		"a changed backend on trial": {with(stateOfPool(inventory.Pool{Desired: 1}, serving), func(st *inventory.State) {
			st.StagedBackends = inventory.MapOf(map[string]*inventory.StagedBackend{"web": {Pool: "web", Node: "lb-1"}})
		}), "pools.web.apply running: testing the backend change"},
		"a rebalance": {stateOfPool(inventory.Pool{Desired: 1, Rebalance: &inventory.Rebalance{Since: moment}}, serving, draining),
			"pools.web.rebalance running: requested 1/1, active 1/1, healthy 1/1, serving 1/1 on 1 node, leaving 1"},
		"a rollout that waits": {with(stateOfPool(inventory.Pool{Desired: 1}, serving), func(st *inventory.State) {
			st.Rollouts = inventory.MapOf(map[string]*inventory.Rollout{"web": {Pool: "web", Generation: 4, Phase: inventory.RolloutProgressing,
				Paused: &inventory.RolloutPause{Reason: inventory.PausedByRequest}}})
		}), "pools.web.rollout waiting: generation 4 progressing, updated 1/1, paused: it was paused manually: " +
			"the rollout of generation 4 is waiting: it was paused manually"},
		"a drain": {with(stateOfPool(inventory.Pool{}), func(st *inventory.State) {
			st.Members = inventory.MapOf(map[string]*inventory.Member{"lb-1": {Name: "lb-1", Drained: moment}})
			st.Nodes.Get("lb-1").Drained, st.Nodes.Get("lb-1").Sessions = true, 3
		}), "nodes.lb-1.drain running: 0 addresses, 0 DNS records, 3 sessions"},
		"agents restart":   {restarting(inventory.RestartDone, inventory.RestartRequested, ""), "restart running: restarting"},
		"an agent is back": {restarting(inventory.RestartDone, "", ""), "restart running: back, version 1 → 2"},
		"an agent waits for a person": {restarting(inventory.RestartHeld, "", ""), "restart waiting: drained, waiting for the operator: " +
			"lb-1 is drained: replace its HAProxy or reboot it, then restart its agent"},
		"all agents have restarted": {restarting(inventory.RestartDone, inventory.RestartDone, inventory.RestartDone), ""},
		"a move to a node":          {assigned(inventory.Assignment{Node: "lb-1", Want: "lb-2"}), "reservedIps.203.0.113.7.to.lb-2 running: asked to lb-2"},
		"a move to any":             {assigned(inventory.Assignment{Node: "lb-1", Want: inventory.AnyNode}), "reservedIps.203.0.113.7.from.lb-1 running: asked away from lb-1"},
		"a move unconfirmed": {assigned(inventory.Assignment{Node: "lb-2", From: "lb-1"}),
			"reservedIps.203.0.113.7.to.lb-2 running: to lb-2, not yet confirmed by DigitalOcean"},
		"certificates": {with(stateOfPool(inventory.Pool{}), func(st *inventory.State) {
			st.Settings.Ingress.HTTPS = &inventory.HTTPS{Names: []string{"a.example.com", "b.example.com", "c.example.com", "d.example.com", "e.example.com"}}
			st.SiteCertificates = inventory.MapOf(map[string]*inventory.SiteCertificate{
				"a.example.com": {Name: "a.example.com", Order: &inventory.CertificateOrder{}},
				"c.example.com": {Name: "c.example.com", Chain: "PEM", Issued: moment, Number: 1},
				"d.example.com": {Name: "d.example.com", Chain: "PEM", Issued: moment, Number: 1, IsServed: true},
			})
			st.Report = &inventory.Report{Conditions: []inventory.Condition{{Type: catalog.HTTPSElsewhere, Message: "it has no DNS record",
				Parameters: map[string]string{catalog.ParameterHost: "b.example.com"}}}}
		}), "siteCertificates.a.example.com running: ordered from Let's Encrypt\n" +
			"siteCertificates.b.example.com waiting: no order is in progress: it has no DNS record\n" +
			"siteCertificates.c.example.com running: issued, on 0 of 1 nodes\n" +
			"siteCertificates.e.example.com running: waiting to order from Let's Encrypt"},
		"no move": {assigned(inventory.Assignment{Node: "lb-2", Verified: moment}), ""},
	} {
		var got []string
		for _, m := range newService().operations(test.st, moment) {
			state := strings.ToLower(strings.TrimPrefix(m.GetState().String(), "STATE_"))
			line := strings.TrimPrefix(m.GetName(), "operations/") + " " + state + ": " + m.GetMessage()
			if m.GetError() != "" {
				line += ": " + m.GetError()
			}
			got = append(got, line)
		}
		if text := strings.Join(got, "\n"); text != test.want {
			t.Errorf("%s:\n%s\nwant\n%s", name, text, test.want)
		}
	}
}

// TestStagedBackendTitle: a pool whose backend is on trial is not said to be scaled.
func TestStagedBackendTitle(t *testing.T) {
	st := stateOfPool(inventory.Pool{Desired: 1}, inventory.Serving)
	st.StagedBackends = inventory.MapOf(map[string]*inventory.StagedBackend{"web": {Pool: "web", Node: "lb-1"}})
	if all := newService().operations(st, time.Now()); len(all) != 1 || all[0].GetTitle() != "Changing the backend of web" {
		t.Errorf("%v", all)
	}
}

// TestApplyWaitsForHAProxy: a change is in force once every HAProxy has it. One that refuses it, or takes too long, is named.
func TestApplyWaitsForHAProxy(t *testing.T) {
	st := stateOfPool(inventory.Pool{Desired: 1, Mod: 20}, inventory.Serving)
	size, apply := newService().parsePoolOperation("web", api.OperationSize).progress, newService().parsePoolOperation("web", api.OperationApply).progress
	if m, _, err := size(st, moment); err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED || m.GetMessage() != "" {
		t.Errorf("its size: %v, %v", m, err)
	}
	m, next, err := apply(st, moment)
	if err != nil || m.GetState() != pb.Operation_STATE_RUNNING || !next.Equal(moment.Add(loadTimeout)) {
		t.Errorf("HAProxy has not loaded it: %v, %v, %v", m, next, err)
	}
	const want = "the change is stored, but HAProxy on lb-1 has not loaded it: "
	if _, _, err := apply(st, next); err == nil || err.Error() != want+"see `doproxy status`" {
		t.Errorf("after the time that it has: %v", err)
	}
	node := st.Nodes.Get("lb-1")
	node.ServersApplied, node.Error = 20, "unknown keyword"
	if _, _, err := apply(st, moment); err == nil || err.Error() != want+"unknown keyword" {
		t.Errorf("refused: %v", err)
	}
	node.Applied, node.Error = 20, ""
	if m, _, err := apply(st, moment); err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
		t.Errorf("loaded: %v, %v", m, err)
	}
	st.StagedBackends = inventory.MapOf(map[string]*inventory.StagedBackend{"web": {Pool: "web", Reverted: moment, Reason: "it answers with errors"}})
	if _, _, err := apply(st, moment); !api.HasReason(err, api.ReasonOperationStopped) {
		t.Errorf("taken back: %v", err)
	}
}

// TestSizeThatIsNotReached: a pool that keeps protected droplets does not come to its size by itself.
func TestSizeThatIsNotReached(t *testing.T) {
	st := stateOfPool(inventory.Pool{Desired: 1}, inventory.Serving, inventory.Serving)
	follow := newService().parsePoolOperation("web", api.OperationSize).progress
	if _, _, err := follow(st, moment); err != nil {
		t.Errorf("one may go: %v", err)
	}
	for d := range st.Droplets.Values() {
		d.Protected = true
	}
	if _, _, err := follow(st, moment); !api.HasReason(err, api.ReasonOperationStopped) {
		t.Errorf("none may go: %v", err)
	}
	st.Pools = inventory.Pools{}
	if m, _, err := follow(st, moment); m != nil || !api.HasReason(err, api.ReasonPoolNotFound) {
		t.Errorf("deleted: %v, %v", m, err)
	}
}

// Conditions that leave a pool its size come last, since people see the first one. That a rebalance waits delays nothing else.
func TestDelayingConditionsComeFirst(t *testing.T) {
	types := func(conditions []inventory.Condition) (all []inventory.EventType) {
		for _, c := range conditions {
			all = append(all, c.Type)
		}
		return all
	}
	given := []inventory.Condition{{Type: catalog.RebalanceWaiting}, {Type: catalog.VariantRefused}, {Type: catalog.FleetHeld}}
	if got := types(condition.DelayingFirst(given, api.OperationSize)); !slices.Equal(got, []inventory.EventType{catalog.FleetHeld, catalog.VariantRefused}) {
		t.Error(got)
	}
	want := []inventory.EventType{catalog.FleetHeld, catalog.RebalanceWaiting, catalog.VariantRefused}
	if got := types(condition.DelayingFirst(given, api.OperationRebalance)); !slices.Equal(got, want) {
		t.Error(got)
	}
}

// TestStalledRollout: a rollout that makes no progress ends what follows it, and says what can be done.
func TestStalledRollout(t *testing.T) {
	m := &pb.WatchRolloutResponse{Rollout: &pb.Rollout{Name: "pools/web/rollout", Generation: 4, Phase: "progressing", StallTime: api.Timestamp(moment), UndoGeneration: 3}}
	wrong, _ := errors.AsType[*api.Error](api.RolloutStopped(m))
	if wrong == nil || wrong.Reason != api.ReasonOperationStalled || !strings.Contains(wrong.Metadata["fix"], "doproxy rollback web") {
		t.Errorf("%v", wrong)
	}
}

// TestAdoption: an inventory that is rebuilt gets its droplets one by one. What a node knew of the lost one does not count.
func TestAdoption(t *testing.T) {
	st := stateOfPool(inventory.Pool{}, inventory.Serving, inventory.Booting)
	serving, adopted := waits{&adoptionWait{count: 2}}.progress, waits{&adoptionWait{count: 2, isAdopted: true}}.progress
	if m, _, err := adopted(st, moment); err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
		t.Errorf("adopted: %v, %v", m, err)
	}
	m, next, err := serving(st, moment)
	if err != nil || m.GetState() != pb.Operation_STATE_RUNNING || m.GetMessage() != "adopted 2 of 2 droplets, 1 serving" {
		t.Errorf("one boots: %v, %v", m, err)
	}
	if _, _, err := serving(st, next); !api.HasReason(err, api.ReasonOperationStalled) {
		t.Errorf("after %v: %v", adoptionStallTimeout, err)
	}
	st.Err = errors.New("another cluster")
	if m, _, _ := adopted(st, moment); m.GetState() != pb.Operation_STATE_RUNNING {
		t.Errorf("of the lost inventory: %v", m)
	}
}

func newService() *Service { return &Service{Store: new(txn.Store), Views: new(view.Builder)} }
