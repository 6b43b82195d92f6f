package server

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// maxMoving bounds the droplets in one message of WatchRollout.
const maxMoving = 20

// templateHashes remembers the hashes of pools' templates, whose user data may be long.
type templateHashes struct {
	mu    sync.Mutex
	known map[string]knownHash // by pool
}

type knownHash struct {
	pool   *inventory.Pool // as it was; it never changes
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

// isOutdated says whether a rollout is to replace the droplet, or would be if one began.
func (h *templateHashes) isOutdated(st *inventory.State, d *inventory.Droplet) bool {
	p, r := st.Pools.Get(d.Pool), cmp.Or(st.Rollouts.Get(d.Pool), new(inventory.Rollout))
	return p != nil && !d.Phase.Leaving() && r.IsOutdated(d, h.of(p))
}

// rolloutOf is a pool's rollout with what follows from the droplets. Neither need be that of the state.
func (s *Server) rolloutOf(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, now time.Time) *pb.Rollout {
	m := api.RolloutToProto(r, st.Generation(p.Name, r.Generation))
	hashes := s.hashes.of(p)
	m.Desired, m.UndoGeneration = int32(p.Desired), undoGeneration(st, p, r)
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
	m.NextGeneration = r.Generation
	if st.Rollouts.Get(p.Name) == r {
		m.NextGeneration = fleet.NextGeneration(now, st, p)
	}
	if at := s.stallTime(st, p, r); !at.IsZero() && !now.Before(at) {
		m.StallTime = api.Timestamp(at)
	}
	return m
}

// stallTime returns when a rollout has gone without progress for too long; zero if it need not make any now.
func (s *Server) stallTime(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) time.Time {
	if r.Phase != inventory.RolloutProgressing || r.Paused != nil {
		return time.Time{}
	}
	last := slices.MaxFunc([]time.Time{r.Since, r.Progressed}, time.Time.Compare)
	hashes := s.hashes.of(p)
	isReported := slices.ContainsFunc(reportedOf(st, p.Name), func(c inventory.Condition) bool { return c.Type == fleet.EventRolloutStalled })
	for _, d := range st.PoolDroplets(p.Name) {
		at := d.Served
		switch {
		case !fleet.RolloutAwaits(r, d, hashes):
		case d.Phase == inventory.Deleting:
			if !d.Served.IsZero() {
				at = d.Since // the end of its drain
			}
		case st.Leader.Name != "" && !isReported:
			return time.Time{} // only the leader knows the drain's deadline, which restarts with its term
		default:
			at = d.Since.Add(time.Duration(p.Policy.WithDefaults().DrainDeadline))
		}
		if at.After(last) {
			last = at
		}
	}
	return last.Add(time.Duration(p.Rollout.WithDefaults().HealthyDeadline))
}

// activeRollout is a pool's rollout, or nil if none is under way.
func (s *Server) activeRollout(st *inventory.State, p *inventory.Pool) *pb.Rollout {
	r := st.Rollouts.Get(p.Name)
	if r == nil || r.Phase == inventory.RolloutComplete {
		return nil
	}
	return s.rolloutOf(st, p, r, time.Now())
}

func (s *Server) watchedRollout(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, now time.Time) *pb.WatchRolloutResponse {
	m := &pb.WatchRolloutResponse{Rollout: s.rolloutOf(st, p, r, now)}
	if r.Phase != inventory.RolloutComplete {
		m.Conditions = api.ConditionsToProto(append(blockers(st, p), delayersOf(st, p.Name)...))
	}
	reports, hashes := api.ReportsOf(st, nil), s.hashes.of(p)
	for _, d := range st.PoolDroplets(p.Name) {
		isStarting := d.Phase != inventory.Serving && !r.IsOutdated(d, hashes)
		if (isStarting || d.Phase.Leaving()) && len(m.Moving) < maxMoving {
			m.Moving = append(m.Moving, reports.Droplet(d))
		}
	}
	return m
}

// rolloutFollower tells how far a pool's rollout has come.
type rolloutFollower struct {
	server     *Server
	pool       string
	generation int64 // zero until one was seen, and the present one counts
}

// progress returns how the rollout stands, and when it has stalled if nothing changes. It is nil on a node that lags behind the one that
// took the request. The error says why it does not go on.
func (f *rolloutFollower) progress(st *inventory.State, now time.Time) (m *pb.WatchRolloutResponse, next time.Time, err error) {
	p, err := f.server.poolToChange(st, f.pool, "")
	if err != nil {
		return nil, next, err
	}
	r := inventory.CurrentRollout(st, p)
	switch {
	case f.generation == 0:
		f.generation = r.Generation
	case r.Generation < f.generation:
		return nil, next, nil
	case r.Generation > f.generation:
		return nil, next, superseded(st, p, r, f.generation)
	}
	m = f.server.watchedRollout(st, p, r, now)
	if m.Rollout.Outdated > 0 && r.Paused == nil {
		pool := api.PoolSummary(st.Meta, p, nil, "")
		pool.ActiveRollout = m.Rollout
		if b := pool.GetCreateBackoff(); b.GetGeneration() == r.Generation {
			b.Generation = 0 // for this rollout that is all
		}
		if err := api.CreatesBlocked(pool); err != nil {
			return m, next, err
		}
	}
	if at := f.server.stallTime(st, p, r); at.After(now) {
		next = at
	}
	return m, next, nil
}

// isOver says whether a rollout does not go on by itself.
func (*rolloutFollower) isOver(r *pb.Rollout) bool {
	return r.GetPhase() == string(inventory.RolloutComplete) || r.GetPause() != nil
}

// rolloutForecast is what a rollout that begins with next would do, and of which variants the new droplets would be.
func rolloutForecast(st *inventory.State, next *inventory.Pool, start *inventory.RolloutStart) (
	*pb.RolloutForecast, []fleet.PlacedVariant,
) {
	r, policy := start.Rollout, next.Rollout.WithDefaults()
	m := &pb.RolloutForecast{Generation: r.Generation}
	if r.Phase == inventory.RolloutComplete {
		return m, nil
	}
	var before inventory.MicroDollars
	var staying []*inventory.Droplet
	hashes := next.Template.Hashes()
	for _, d := range st.PoolDroplets(next.Name) {
		switch {
		case d.Phase.Leaving():
		case r.IsOutdated(d, hashes) && d.Protected:
			m.Protected++
			staying = append(staying, d)
		case r.IsOutdated(d, hashes):
			m.Replaces++
			before += d.PriceHourly
		default:
			staying = append(staying, d)
		}
	}
	if most := int32(next.Desired); m.Replaces > most { // the others leave as surplus
		before = before / inventory.MicroDollars(m.Replaces) * inventory.MicroDollars(most)
		m.Replaces = most
	}
	surge := min(m.Replaces, int32(policy.MaxSurge.Of(next.Desired)))
	m.AtOnce = min(m.Replaces, surge+int32(policy.MaxUnavailable.Of(next.Desired)))
	if r.Phase == inventory.RolloutCanary {
		m.Canaries = int32(policy.Canary.Size(next.Desired))
		surge = max(surge, m.Canaries)
	}
	if r.Paused != nil {
		m.PauseReason = string(r.Paused.Reason)
	}
	placed := fleet.PredictPlacement(time.Now(), st, next, staying, int(m.Replaces))
	if after, dearest := priceOf(placed); dearest > 0 {
		m.CostHourlySurgeMicros = int64(surge) * int64(dearest)
		m.CostHourlyChangeMicros = int64(after) - int64(before)
	}
	return m, placed
}

// priceOf returns what new droplets cost an hour together, and the dearest of them; zero if the price of one is not known.
func priceOf(placed []fleet.PlacedVariant) (all, dearest inventory.MicroDollars) {
	for i := range placed {
		p := &placed[i]
		if p.Droplets > 0 && p.Price == 0 {
			return 0, 0
		}
		if p.Droplets > 0 {
			all, dearest = all+p.Price*inventory.MicroDollars(p.Droplets), max(dearest, p.Price)
		}
	}
	return all, dearest
}

// superseded is for a rollout that is followed and whose place another one took.
func superseded(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, followed int64) error {
	history := st.PoolGenerations(p.Name)
	slices.Reverse(history)
	for _, g := range history {
		if g.Number > followed {
			return overtaken(p.Name, followed, g, st.Generation(p.Name, followed))
		}
	}
	return overtaken(p.Name, followed, &inventory.Generation{Number: r.Generation}, nil)
}
