package view

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// maxMoving bounds the droplets in one message of WatchRollout.
const maxMoving = 20

// bootVerdictWait postpones the stall of a rollout whose first containers are still booting.
const bootVerdictWait = time.Minute

// templateHashes caches the hashes of templates, whose user data may be large.
type templateHashes struct {
	mu    sync.Mutex
	known map[string]knownHash // by pool
}

type knownHash struct {
	pool   *inventory.Pool // immutable
	hashes []string
}

func (h *templateHashes) of(p *inventory.Pool) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if k := h.known[p.Name]; k.pool == p {
		return k.hashes
	}
	if h.known == nil || len(h.known) > inventory.MaxPools { // some were deleted
		h.known = map[string]knownHash{}
	}
	h.known[p.Name] = knownHash{p, p.Template.Hashes()}
	return h.known[p.Name].hashes
}

// IsOutdated reports whether a rollout would replace the droplet.
func (b *Builder) IsOutdated(st *inventory.State, d *inventory.Droplet) bool {
	p, r := st.Pools.Get(d.Pool), cmp.Or(st.Rollouts.Get(d.Pool), new(inventory.Rollout))
	return p != nil && !d.Phase.Leaving() && r.IsOutdated(d, b.hashes.of(p))
}

// Rollout returns a rollout with its droplet counts. p and r need not be in st.
func (b *Builder) Rollout(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, now time.Time) *pb.Rollout {
	m := api.RolloutToProto(r, st.Generation(p.Name, r.Generation))
	m.State = string(release.StateWith(st, p, r))
	hashes := b.hashes.of(p)
	m.Desired = int32(p.Desired)
	m.Lock = api.LockToProto(p.Lock)
	describeUndo(m, st, p, r)
	for _, d := range st.PoolDroplets(p.Name) {
		switch {
		case d.Phase.Leaving():
			m.Leaving++
		case r.IsOutdated(d, hashes):
			m.Outdated++
			if !d.Protected {
				continue
			}
			if m.Protected++; len(m.ProtectedDroplets) < maxMoving {
				m.ProtectedDroplets = append(m.ProtectedDroplets, api.DropletName(p.Name, d.Name))
			}
		case d.Phase == inventory.Serving:
			m.Updated++
		default:
			m.Starting++
		}
	}
	if run := p.CurrentRelease(); run.ID != "" {
		m.ReleaseCommandState = string(run.State)
	}
	m.NextGeneration = r.Generation
	if st.Rollouts.Get(p.Name) == r {
		m.NextGeneration = fleet.NextGeneration(now, st, p)
		m.Wait = rolloutWait(st, r)
	}
	m.Evidence = rolloutEvidence(st, p, r, m.Updated)
	if at := b.StallTime(st, p, r); !at.IsZero() && !now.Before(at) {
		m.StallTime = api.Timestamp(at)
	}
	return m
}

// StallTime returns when a rollout counts as stalled, or zero if no deadline applies.
func (b *Builder) StallTime(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) time.Time {
	start, isSuspended := release.DeadlineStart(st, p, r)
	isRunning := release.IsReplacing(p, r)
	if !isRunning || isSuspended || st.AwaitsCommand(p.Name) || st.FatalBootFailure(p) != nil {
		return time.Time{}
	}
	last := timing.Later(start, r.Progressed)
	hashes := b.hashes.of(p)
	isReported := slices.ContainsFunc(condition.ReportedFor(st, p.Name),
		func(c inventory.Condition) bool { return c.Type == catalog.RolloutStalled })
	for _, d := range st.PoolDroplets(p.Name) {
		at := d.Served
		switch {
		case p.Template.Container != nil && d.Phase == inventory.Booting && d.Generation == r.Generation && p.Failures < 2:
			// Its boot deadline explains more than a stall, and by default expires at about the same time.
			at = d.Since.Add(bootVerdictWait)
		case !fleet.RolloutAwaits(r, d, hashes):
		case release.IsStopping(d):
			at = d.StopRequested.Add(release.StopGrace(st, d))
		case d.Phase == inventory.Deleting:
			if !d.Served.IsZero() {
				at = d.Since // the end of its drain
			}
		case st.Leader.Name != "" && !isReported:
			return time.Time{} // only the leader knows the drain's deadline, which restarts with its term
		default:
			at = d.Since.Add(time.Duration(p.Policy.WithDefaults().DrainDeadline))
		}
		last = timing.Later(at, last)
	}
	return last.Add(time.Duration(p.Rollout.WithDefaults().HealthyDeadline))
}

// ActiveRollout returns a pool's rollout in progress, or nil.
func (b *Builder) ActiveRollout(st *inventory.State, p *inventory.Pool) *pb.Rollout {
	r := st.Rollouts.Get(p.Name)
	if !release.IsInProgress(r) {
		return nil
	}
	return b.Rollout(st, p, r, time.Now())
}

// WatchedRollout returns a rollout with its conditions and the droplets that are starting or being removed.
func (b *Builder) WatchedRollout(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, now time.Time) *pb.WatchRolloutResponse {
	m := &pb.WatchRolloutResponse{Rollout: b.Rollout(st, p, r, now)}
	m.Rollout.StartFailure = StartFailure(st, p)
	if release.IsInProgress(r) {
		m.Conditions = api.ConditionsToProto(append(condition.Blockers(st, p), condition.OutageFirst(condition.DelayingRollout(st, r))...))
	}
	m.Conditions = append(m.Conditions, api.ConditionsToProto(release.GroupConditions(st, p, now))...)
	reports, hashes := api.ReportsOf(st, nil), b.hashes.of(p)
	for _, d := range st.PoolDroplets(p.Name) {
		isStarting := d.Phase != inventory.Serving && !r.IsOutdated(d, hashes) || d.Name == p.RunningRelease().Runner
		if (isStarting || d.Phase.Leaving()) && len(m.Moving) < maxMoving {
			m.Moving = append(m.Moving, reports.Droplet(d))
		}
	}
	return m
}
