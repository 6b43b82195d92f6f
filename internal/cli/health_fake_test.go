package cli

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// health returns the verdict and the problems that an agent would send. Only the server can import server/internal/condition, so the
// fake lists the conditions itself. Their severities and their grouping are the agent's. The caller holds the lock.
func (f *fake) health() *pb.Health {
	h := &pb.Health{State: pb.Health_STATE_HEALTHY, Summary: "no problems"}
	for _, c := range f.activeConditions() {
		c = proto.CloneOf(c)
		c.Key = cmp.Or(c.GetKey(), c.GetType())
		c.Severity = pb.Severity(condition.SeverityOf(inventory.EventType(c.GetType())))
		h.Problems = append(h.Problems, c)
	}
	slices.SortStableFunc(h.Problems, func(a, b *pb.Condition) int { return cmp.Compare(b.GetSeverity(), a.GetSeverity()) })
	h.Diagnosis = problem.Fold(h.GetProblems(), nil)
	if len(h.GetProblems()) == 0 {
		return h
	}

	worst := h.GetProblems()[0]
	switch worst.GetSeverity() {
	case pb.Severity_SEVERITY_CRITICAL:
		h.State, h.Summary = pb.Health_STATE_CRITICAL, worst.GetMessage()
	case pb.Severity_SEVERITY_WARNING:
		h.State, h.Summary = pb.Health_STATE_WARNING, worst.GetMessage()
	}
	return h
}

// activeConditions returns what is wrong. Like an agent, the fake reports nothing else while the store is unreachable.
func (f *fake) activeConditions() (all []*pb.Condition) {
	if f.storeErr != "" {
		return []*pb.Condition{{
			Type: string(inventory.EventStoreUnreachable), StartTime: timestamppb.New(f.now().Add(-12 * time.Second)),
			Message: "the quorum is lost or this node cannot reach the store, so it shows its last known state: " + f.storeErr,
			Fix: "run `doproxy status` on another load balancer: if the store works there, repair this node's private network; otherwise " +
				"restart the store's members; if most are lost, see `doproxy help docs/disaster-recovery.md`",
		}}
	}

	if f.paused != nil {
		all = append(all, &pb.Condition{Type: string(inventory.EventClusterPaused), StartTime: f.paused.GetStartTime(),
			Message: "all cloud changes are paused (" + f.paused.GetReason() + ")", Fix: inventory.ResumeFix("")})
	}
	for _, p := range f.pools {
		all = append(all, poolConditions(p)...)
	}
	for _, n := range f.nodes {
		all = append(all, nodeConditions(n)...)
	}
	return append(all, f.conditions...)
}

func poolConditions(p *pb.Pool) (all []*pb.Condition) {
	add := func(kind inventory.EventType, since *timestamppb.Timestamp, message, fix string) {
		all = append(all, &pb.Condition{Type: string(kind), Pool: p.GetName(), StartTime: since, Message: message, Fix: fix})
	}
	if pause := p.GetPause(); pause != nil {
		id := api.ID(p.GetName())
		add(inventory.EventPoolPaused, pause.GetStartTime(), "cloud changes for pool "+id+" are paused ("+pause.GetReason()+")", inventory.ResumeFix(id))
	}
	if p.GetRestoreTime() != nil {
		add(inventory.EventPoolRestored, p.GetRestoreTime(), "the pool's record is older than its droplets, so surplus droplets are not removed",
			fmt.Sprintf("`doproxy scale %s=N` or `doproxy confirm %[1]s`", api.ID(p.GetName())))
	}
	if b := p.GetCreateBackoff(); b.GetMessage() != "" {
		add(inventory.EventPoolBackoff, b.GetStopTime(), b.GetMessage(), b.GetFix())
	}
	return all
}

func nodeConditions(n *pb.Node) (all []*pb.Condition) {
	id := api.ID(n.GetName())
	add := func(kind inventory.EventType, since *timestamppb.Timestamp, message, fix string) {
		all = append(all, &pb.Condition{Type: string(kind), Node: n.GetName(), StartTime: since, Message: message, Fix: fix})
	}
	if n.GetHaproxy() == "failed" {
		add(inventory.EventHAProxyDown, nil, "HAProxy is stopped or hung: "+n.GetError(), "run `systemctl restart haproxy` on "+id)
	}
	if n.GetSilentTime() != nil {
		add(condition.NodeSilent, n.GetSilentTime(), "this load balancer is unresponsive", "check its agent with `systemctl status doproxy`")
	}
	if n.GetDrainTime() != nil {
		add(inventory.EventNodeDrained, n.GetDrainTime(), "this load balancer is drained: "+n.GetDrainReason(),
			"`doproxy node undrain "+id+"` returns it to service")
	}
	for _, c := range n.GetConditions() {
		c = proto.CloneOf(c)
		c.Node = n.GetName()
		all = append(all, c)
	}
	return all
}

// diagnosisOf returns the problems that have a matching condition. The caller holds the lock.
func (f *fake) diagnosisOf(matches func(*pb.Condition) bool) *pb.Diagnosis {
	d := f.health().GetDiagnosis()
	d.Problems = slices.DeleteFunc(d.Problems, func(p *pb.Problem) bool { return !problem.Has(p, matches) })
	return d
}

// listedPool returns a pool as GetStatus sends it. The caller holds the lock.
func (f *fake) listedPool(p *pb.Pool) *pb.Pool {
	p = f.count(p)
	p.SteadyCostHourlyMicros = new(p.GetCostHourlyMicros())
	return p
}

// diagnosedPool returns a pool as GetPool and ListPools send it. A diagnosis that a test has set stays. The caller holds the lock.
func (f *fake) diagnosedPool(p *pb.Pool) *pb.Pool {
	p = f.listedPool(p)
	if p.GetDiagnosis() == nil {
		p.Diagnosis = f.diagnosisOf(func(c *pb.Condition) bool { return c.GetPool() == p.GetName() || problem.AffectsAllPools(c) })
	}
	return p
}

// diagnosedNode is diagnosedPool for GetNode and ListNodes.
func (f *fake) diagnosedNode(n *pb.Node) *pb.Node {
	n = proto.CloneOf(n)
	if n.GetDiagnosis() == nil {
		n.Diagnosis = f.diagnosisOf(func(c *pb.Condition) bool {
			return c.GetNode() == n.GetName() || c.GetType() == string(inventory.EventStoreUnreachable)
		})
	}
	return n
}
