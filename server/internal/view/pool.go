package view

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/pending"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// Builder builds the messages that need cached hashes. The zero value is ready for concurrent use.
type Builder struct {
	pools  hashedPools
	hashes templateHashes
}

// hashedPools caches api.HashedPool, so that each status and list does not convert and hash every pool again.
type hashedPools struct {
	mu    sync.Mutex
	known map[string]hashedPool // by pool
}

type hashedPool struct {
	pool    *inventory.Pool // immutable
	meta    *inventory.Meta // immutable
	message *pb.Pool        // callers must not change it
}

func (h *hashedPools) of(st *inventory.State, p *inventory.Pool) *pb.Pool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if k := h.known[p.Name]; k.pool == p && k.meta == st.Meta {
		return k.message
	}
	if h.known == nil || len(h.known) > inventory.MaxPools { // some were deleted
		h.known = map[string]hashedPool{}
	}
	h.known[p.Name] = hashedPool{p, st.Meta, api.HashedPool(st.Meta, p, api.PoolETag(st.Meta, p))}
	return h.known[p.Name].message
}

// ETag returns api.PoolETag for a stored pool.
func (b *Builder) ETag(st *inventory.State, p *inventory.Pool) string {
	return b.pools.of(st, p).GetEtag()
}

// Summary returns PoolSummary for a stored pool.
func (b *Builder) Summary(st *inventory.State, p *inventory.Pool) *pb.Pool {
	return withDroplets(proto.CloneOf(b.pools.of(st, p)), st, p)
}

// ListedPool returns a pool as status and lists show it.
func (b *Builder) ListedPool(st *inventory.State, p *inventory.Pool) *pb.Pool {
	m := api.WithPoolStatus(proto.CloneOf(b.pools.of(st, p)), p, st.PoolServers(p.Name))
	b.SetStatus(m, st, p)
	return m
}

// SetStatus sets the status fields that both a listed and a full pool have.
func (b *Builder) SetStatus(m *pb.Pool, st *inventory.State, p *inventory.Pool) {
	SetHeldGeneration(m, st, p)
	SetKept(m, st, p)
	m.Unhealthy = CountUnhealthy(st, p.Name)
	m.TrafficProblem = TrafficProblem(st, p)
	m.StartFailure = StartFailure(st, p)
	api.SetVariantFigures(m, st)
	m.SteadyCostHourlyMicros = new(int64(SteadyCost(st, p)))
	m.MaxConnectionsTotal = int64(p.Backend.MaxConn) * int64(st.Nodes.Len())
	m.ActiveRollout = b.ActiveRollout(st, p)
	m.Warnings = append(warning.ForPool(st, p), warning.ForRisks(st, p)...)
	if p.Autoscaling.IsActive() {
		m.ScalingDecision = api.LastDecisionToProto(st.Autoscalers.Get(p.Name))
	}
}

// CountUnhealthy counts a pool's serving droplets that are down on most nodes, even if healing is suspended because the whole pool is
// down.
func CountUnhealthy(st *inventory.State, pool string) int32 {
	_, unhealthy := condition.CountServing(st, pool)
	return unhealthy
}

// TrafficProblem returns the worst problem that a pool's clients have, or nil.
func TrafficProblem(st *inventory.State, p *inventory.Pool) *pb.Condition {
	if c := condition.OfTraffic(st, p, time.Now()); c != nil {
		return api.ConditionToProto(*c)
	}
	return nil
}

// PoolSummary returns a pool as responses to changes show it. p need not be in st.
func PoolSummary(st *inventory.State, p *inventory.Pool) *pb.Pool {
	return withDroplets(api.HashedPool(st.Meta, p, api.PoolETag(st.Meta, p)), st, p)
}

func withDroplets(m *pb.Pool, st *inventory.State, p *inventory.Pool) *pb.Pool {
	m = api.WithPoolStatus(m, p, st.PoolServers(p.Name))
	SetKept(m, st, p)
	SetHeldGeneration(m, st, p)
	return m
}

// SetKept adds a pool's kept droplets and their cost.
func SetKept(m *pb.Pool, st *inventory.State, p *inventory.Pool) {
	for _, d := range st.PoolKept(p.Name) {
		if m.CostHourlyMicros += int64(d.PriceHourly); d.IsDiscarded {
			continue
		}
		m.Kept++
		if expiry := d.Since.Add(st.KeepTime(p, d)); m.KeptExpireTime == nil || expiry.Before(m.KeptExpireTime.AsTime()) {
			m.KeptExpireTime = api.Timestamp(expiry)
		}
	}
}

// SetHeldGeneration clears the backoff's generation if the backoff keeps the whole pool from growing.
func SetHeldGeneration(m *pb.Pool, st *inventory.State, p *inventory.Pool) {
	if m.GetCreateBackoff() != nil && release.HoldsGrowthBack(st, p) {
		m.CreateBackoff.Generation = 0
	}
}

// LaggingNodes returns the nodes whose running HAProxy lacks the pool's latest change or its routes.
func LaggingNodes(st *inventory.State, p *inventory.Pool) []*pb.LaggingNode {
	last := p.Mod
	for _, d := range st.PoolServers(p.Name) {
		if d.Phase == inventory.Serving {
			last = max(last, d.Mod)
		}
	}
	var out []*pb.LaggingNode
	for _, name := range slices.Sorted(st.Nodes.Keys()) {
		n := st.Nodes.Get(name)
		lost := slices.IndexFunc(n.Conditions, func(c inventory.Condition) bool { return c.Type == inventory.EventRouteLost && c.Pool == p.Name })
		if n.AppliedFor(p.Name) >= last && !n.RoutesDue && lost < 0 || n.HAProxy != "running" {
			continue
		}
		m := &pb.LaggingNode{Node: api.NodeName(name)}
		switch {
		case lost >= 0 && !slices.Contains(n.RejectedItems, p.Name):
			m.Error = n.Conditions[lost].Message
		case n.ServersApplied >= last: // HAProxy was given all of it
			m.Error = n.ErrorFor(p.Name)
		}
		out = append(out, m)
	}
	return out
}

// FullPool returns a pool as GetPool shows it.
func (b *Builder) FullPool(st *inventory.State, p *inventory.Pool, hasSecrets bool) *pb.Pool {
	m := api.PoolToProto(st.Meta, p, st.PoolServers(p.Name), hasSecrets)
	b.SetStatus(m, st, p)
	m.Conditions = PoolConditions(st, p)
	m.LaggingNodes = LaggingNodes(st, p)
	m.StagedBackend = api.StagedBackendToProto(st.StagedBackends.Get(p.Name))
	return m
}

// PoolConditions returns what delays or affects a pool.
func PoolConditions(st *inventory.State, p *inventory.Pool) []*pb.Condition {
	return api.ConditionsToProto(
		slices.Concat(condition.Blockers(st, p), condition.ReportedFor(st, p.Name), condition.RejectingNodes(st, p),
			pending.FirewallConditions(st, p), running.Compare(st, p).Conditions(), condition.OfHeldRedirect(st, p)))
}
