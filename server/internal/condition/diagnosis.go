package condition

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// Diagnose returns the cluster's health and its one list of problems. It groups and judges only what the caller may see, so that no
// cause, rank or verdict reveals another pool. local are the conditions that only this node knows.
func Diagnose(st *inventory.State, local []inventory.Condition, caller auth.Identity, now time.Time) *pb.Health {
	all := Problems(st, local, now)
	h := &pb.Health{Problems: api.ConditionsToProto(all)}
	if len(caller.Pools) > 0 {
		h, _ = caller.Limit(st, h).(*pb.Health)
	}
	return diagnose(st, h, caller, newImpact(st, all, caller.Covers, now))
}

// DiagnoseNodes is Diagnose for NodeDiagnosis. A caller who is limited to some pools also gets what the nodes' own fields say.
func DiagnoseNodes(st *inventory.State, local []inventory.Condition, caller auth.Identity, now time.Time) *pb.Health {
	all := Problems(st, local, now)
	h := &pb.Health{Problems: api.ConditionsToProto(all)}
	if len(caller.Pools) > 0 {
		h = caller.LimitForNodes(st, h)
	}
	return diagnose(st, h, caller, newImpact(st, all, caller.Covers, now))
}

// diagnose completes h, which has the conditions that the caller may see.
func diagnose(st *inventory.State, h *pb.Health, caller auth.Identity, effects *impact) *pb.Health {
	causes := releaseCauses(st, h.GetProblems())
	h.Diagnosis = problem.Fold(h.GetProblems(), causes)
	for _, p := range h.Diagnosis.Problems {
		if c := p.Condition; c.GetSeverity() > pb.Severity_SEVERITY_INFO && !effects.hasOwnProblem(c) {
			effects.lead(c)
		}
		p.Log = visibleLog(st, p, caller)
		for i, c := range p.Related {
			if isFixedByCause(st, c, causes) { // the flat list repeats the fix, and the problem has it once
				c.Fix = causes[c].GetFix()
				p.Related[i] = proto.CloneOf(c)
				p.Related[i].Fix = ""
			}
		}
	}
	h.State, h.Summary = judge(h.Diagnosis.Problems)
	return h
}

// PoolDiagnosis returns the problems that affect a pool: its own, and those of its source, its hosts and the whole cluster.
func PoolDiagnosis(st *inventory.State, h *pb.Health, p *inventory.Pool) *pb.Diagnosis {
	name := api.PoolName(p.Name)
	hosts := p.Backend.ClientHosts()
	rejecting := RejectingNodes(st, p)

	return selectProblems(h, func(c *pb.Condition) bool {
		if c.GetPool() != "" {
			return c.GetPool() == name
		}
		if certified := c.GetParameters()[condition.ParameterHost]; certified != "" {
			return coversAny(certified, hosts)
		}
		if condition.Of(c.GetType()).Family == condition.Certificate && lacksCertificate(st, hosts) {
			return true
		}
		if slices.ContainsFunc(rejecting, func(r inventory.Condition) bool { return api.NodeName(r.Node) == c.GetNode() }) {
			return condition.Of(c.GetType()).Family == condition.Machine
		}
		return problem.AffectsAllPools(c)
	})
}

func coversAny(certified string, hosts []string) bool {
	return slices.ContainsFunc(hosts, func(host string) bool { return inventory.CoversHost(certified, inventory.CanonicalHost(host)) })
}

// lacksCertificate reports whether one of the hosts should have a certificate, and has no valid one.
func lacksCertificate(st *inventory.State, hosts []string) bool {
	table := hostcert.New(st, time.Now())
	return slices.ContainsFunc(hosts, func(host string) bool {
		c := table.Of(inventory.CanonicalHost(host))
		return !c.IsValid && c.Planned.Kind != hostcert.None
	})
}

// NodeDiagnosis returns the problems that involve a node. Without the store, that is the only one known.
func NodeDiagnosis(h *pb.Health, node string) *pb.Diagnosis {
	name := api.NodeName(node)
	return selectProblems(h, func(c *pb.Condition) bool {
		makesReportsStale := typeOf(c) == inventory.EventStoreUnreachable || typeOf(c) == condition.StoreReadOnly
		return c.GetNode() == name || makesReportsStale
	})
}

func selectProblems(h *pb.Health, matches func(*pb.Condition) bool) *pb.Diagnosis {
	d := &pb.Diagnosis{}
	for _, p := range h.GetDiagnosis().GetProblems() {
		if problem.Has(p, matches) {
			d.Problems = append(d.Problems, p)
		}
	}
	return d
}

func typeOf(c *pb.Condition) inventory.EventType { return inventory.EventType(c.GetType()) }
