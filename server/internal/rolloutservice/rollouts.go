package rolloutservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// GetRollout implements pb.RolloutServiceServer.
func (s *Service) GetRollout(_ context.Context, req *pb.GetRolloutRequest) (*pb.Rollout, error) {
	name, err := api.ParseRollout("name", req.GetName())
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	p, err := s.Store.FindManagedPool(st, name, "")
	if err != nil {
		return nil, err
	}
	return s.Views.Rollout(st, p, release.CurrentRollout(st, p), time.Now()), nil
}

// WatchRollout implements pb.RolloutServiceServer.
func (s *Service) WatchRollout(req *pb.WatchRolloutRequest, stream grpc.ServerStreamingServer[pb.WatchRolloutResponse]) error {
	name, err := api.ParseRollout("name", req.GetName())
	if err != nil {
		return err
	}
	return s.WatchRelease(stream.Context(), name, req.GetGeneration(), stream.Send)
}

// ListGenerations implements pb.RolloutServiceServer.
func (s *Service) ListGenerations(ctx context.Context, req *pb.ListGenerationsRequest) (*pb.ListGenerationsResponse, error) {
	name, err := api.ParsePool("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	if err := scope.CheckSecrets(ctx, req.GetSecrets()); err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	p, err := s.Store.FindManagedPool(st, name, "")
	if err != nil {
		return nil, err
	}
	history := st.PoolGenerations(name)
	if len(history) == 0 {
		history = []*inventory.Generation{release.FirstGeneration(p)}
	}
	resp, r := &pb.ListGenerationsResponse{}, release.CurrentRollout(st, p)
	droplets := countByGeneration(st.PoolDroplets(name), history, r)
	for i, g := range history {
		template := release.OriginalTemplate(g)
		m := &pb.GenerationTemplate{
			Generation: api.GenerationToProto(g), Template: api.TemplateToProto(st.Meta, template, req.GetSecrets()),
			RollbackCandidate: release.IsWorthOffering(st, p, g),
		}
		if g.Number == r.Generation && release.StateOf(st, p) == release.Complete && g.Completed.IsZero() {
			m.Generation.CompleteTime = api.Timestamp(r.Since) // stored only when the next generation begins
		}
		outcome, reason := release.OutcomeOf(st, p, g)
		m.Generation.Outcome = string(outcome)
		m.Generation.OutcomeReason = reason
		m.Generation.FailureLog = release.FailureLog(st, p, g)
		m.Generation.Droplets = droplets[g.Number]
		m.Generation.SameAs = cmp.Or(g.Restored, sameTemplate(history[i+1:], g))
		if i+1 < len(history) {
			m.Changes = api.TemplateChanges(st.Meta, release.OriginalTemplate(history[i+1]), template)
			if a := history[i+1].Analysis; g.Trigger == inventory.TriggerRevert && (a == nil || a.Verdict != inventory.VerdictFailed) {
				m.Generation.RevertReason = history[i+1].Failure
			}
		}
		resp.Generations = append(resp.Generations, m)
	}
	return resp, nil
}

// sameTemplate returns the first of the earlier generations with g's template, or 0.
func sameTemplate(earlier []*inventory.Generation, g *inventory.Generation) int64 {
	for _, other := range earlier {
		if other.Template.Equals(&g.Template) {
			return other.Number
		}
	}
	return 0
}

// countByGeneration counts each droplet toward the newest generation that has its template and did not replace it. After a rollback,
// that differs from the one that created it. history is newest first.
func countByGeneration(droplets []*inventory.Droplet, history []*inventory.Generation, r *inventory.Rollout) map[int64]int32 {
	hashes := make([][]string, len(history))
	for i, g := range history {
		hashes[i] = g.Template.Hashes()
	}
	counts := map[int64]int32{}
	for _, d := range droplets {
		number := max(d.Generation, 1)
		for i, g := range history {
			if g.Number <= number {
				break
			}
			isPresent := g.Number == r.Generation
			isFormer := !isPresent && g.Trigger != inventory.TriggerRestart && slices.Contains(hashes[i], d.TemplateHash)
			if isFormer || isPresent && !r.IsOutdated(d, hashes[i]) {
				number = g.Number
				break
			}
		}
		counts[number]++
	}
	return counts
}

// rolloutRequest has the fields that all rollout changes share.
type rolloutRequest interface {
	proto.Message
	GetName() string
	GetGeneration() int64
	GetValidateOnly() bool
}

// rolloutChange holds the input and output of a rollout change.
type rolloutChange struct {
	st      *inventory.State
	pool    *inventory.Pool
	rollout *inventory.Rollout
	now     time.Time

	txn       inventory.Txn
	event     *inventory.Event
	operation *txn.Operation
}

// await makes the change's operation wait for the rollout of a generation.
func (c *rolloutChange) await(generation int64) {
	c.operation = txn.Awaiting(change.ForRollout(c.pool.Name, generation)...)
}

func (c *rolloutChange) state() release.State { return release.StateWith(c.st, c.pool, c.rollout) }

// put adds the rollout that a command has returned to the transaction. It reports false for nil, which changes nothing.
func (c *rolloutChange) put(s *Service, next *inventory.Rollout) bool {
	if next == nil {
		return false
	}
	c.rollout = next
	c.txn.Add(inventory.Put(s.Store.Keys, next))
	return true
}

// changeRollout runs a transaction on a pool's rollout. target describes the change, to detect a reused request ID.
func changeRollout[M any](ctx context.Context, s *Service, req rolloutRequest, target string, decide func(*rolloutChange) (*M, error),
) (*M, error) {
	name, err := api.ParseRollout("name", req.GetName())
	if err != nil {
		return nil, err
	}
	if req.GetGeneration() != 0 {
		target += fmt.Sprintf(" generation=%d", req.GetGeneration())
	}
	m := txn.For(req, "rollout "+name+": "+target)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*M], err error) {
		p, err := s.Store.FindManagedPool(st, name, "")
		if err != nil {
			return d, err
		}
		c := &rolloutChange{st: st, pool: p, rollout: release.CurrentRollout(st, p), now: timing.StampNow()}
		if want := req.GetGeneration(); want != 0 && want != c.rollout.Generation {
			return d, rolloutChanged(c.rollout, want)
		}
		if why, bad := st.Unreadable[s.Store.Keys.Rollout(name)]; bad {
			return d, apierror.Unreadable(s.Store.Keys.Rollout(name), why)
		}
		d.Result, err = decide(c)
		if err != nil {
			return d, err
		}
		d.Txn, d.Event = c.txn, c.event
		d.Operation = c.operation
		d.IsRolloutControl = true
		return d, s.Store.CheckCapacity(st, d.Txn.Ops)
	})
	return out.Result, err
}

// PauseRollout implements pb.RolloutServiceServer. It locks an idle pool. An existing pause or lock is unchanged.
func (s *Service) PauseRollout(ctx context.Context, req *pb.PauseRolloutRequest) (*pb.Rollout, error) {
	if err := apierror.CheckReason(req.GetReason()); err != nil {
		return nil, err
	}
	return changeRollout(ctx, s, req, "pause", func(c *rolloutChange) (*pb.Rollout, error) {
		switch isIdle := c.state().HasEnded(); {
		case isIdle && req.GetGeneration() != 0: // as from a button that was pressed too late
			return nil, noRollout(c.rollout)
		case isIdle:
			return s.lock(ctx, c, req.GetReason()), nil
		}
		if c.put(s, release.Pause(c.rollout, req.GetReason(), c.now)) {
			c.event = &inventory.Event{Type: condition.RolloutPaused, Pool: c.pool.Name,
				Message: fmt.Sprintf("the rollout of generation %d is paused, by request%s", c.rollout.Generation, phrase.Because(req.GetReason()))}
		}
		return s.Views.Rollout(c.st, c.pool, c.rollout, c.now), nil
	})
}

// ResumeRollout implements pb.RolloutServiceServer. It ends a lock only if nothing is paused, so that the lock's owner can retry a
// release without letting other callers in.
func (s *Service) ResumeRollout(ctx context.Context, req *pb.ResumeRolloutRequest) (*pb.Rollout, error) {
	return changeRollout(ctx, s, req, strings.TrimSpace("resume "+req.GetReleaseCommand()), func(c *rolloutChange) (*pb.Rollout, error) {
		pool, decided, err := resolveRelease(c, req.GetReleaseCommand())
		isPaused := c.state().NeedsOperator() || decided != "" || release.AreReplacementsStopped(c.rollout)
		switch {
		case err != nil:
			return nil, err
		case !isPaused && c.pool.Lock != nil:
			return s.unlock(ctx, c)
		case !isPaused:
			return nil, rolloutNotPaused(c.rollout)
		case decided != "" || pool.BootFailure != nil:
			pool.ClearFailures()
			s.Store.PutPool(&c.txn, c.pool, pool)
		}
		c.put(s, release.Resume(c.st, c.pool, c.now))
		c.await(c.rollout.Generation)
		c.event = &inventory.Event{Type: condition.RolloutResumed, Pool: c.pool.Name,
			Message: fmt.Sprintf("the rollout of generation %d was resumed, by request%s", c.rollout.Generation, decided)}
		return s.Views.Rollout(c.st, pool, c.rollout, c.now), nil
	})
}

// PromoteRollout implements pb.RolloutServiceServer.
func (s *Service) PromoteRollout(ctx context.Context, req *pb.PromoteRolloutRequest) (*pb.Rollout, error) {
	return changeRollout(ctx, s, req, "promote", func(c *rolloutChange) (*pb.Rollout, error) {
		if !c.put(s, release.Promote(c.rollout, c.now)) {
			return nil, noCanary(c.rollout, c.state())
		}
		if g := release.PromotedGeneration(c.st, c.rollout, c.now); g != nil {
			c.txn.Add(inventory.Put(s.Store.Keys, g))
		}
		c.await(c.rollout.Generation)
		c.event = &inventory.Event{Type: condition.RolloutPromoted, Pool: c.pool.Name,
			Message: fmt.Sprintf("the canary of generation %d was promoted by request: replacing all droplets", c.rollout.Generation)}
		return s.Views.Rollout(c.st, c.pool, c.rollout, c.now), nil
	})
}

// RestartRollout implements pb.RolloutServiceServer.
func (s *Service) RestartRollout(ctx context.Context, req *pb.RestartRolloutRequest) (*pb.RestartRolloutResponse, error) {
	return changeRollout(ctx, s, req, "restart", func(c *rolloutChange) (_ *pb.RestartRolloutResponse, err error) {
		if r := c.rollout; release.AwaitsCanary(r) || c.state().NeedsOperator() {
			return nil, rolloutPending(c.st, r, c.state(), view.DefaultUndoTarget(c.st, c.pool, r) != nil)
		}
		m := new(pb.RestartRolloutResponse)
		if m.Rollout, m.Forecast, err = s.beginRollout(ctx, c, release.Intent{Kind: release.Restart, Pool: c.pool}); err != nil {
			return nil, err
		}
		c.event = &inventory.Event{Type: condition.RolloutRestarted, Pool: c.pool.Name,
			Message: fmt.Sprintf("replacing all droplets with generation %d, by request", m.Rollout.Generation)}
		if !req.GetValidateOnly() {
			m.Forecast = nil
		}
		return m, nil
	})
}

// beginRollout adds the writes of a rollback or a restart to the transaction.
func (s *Service) beginRollout(ctx context.Context, c *rolloutChange, in release.Intent) (*pb.Rollout, *pb.RolloutForecast, error) {
	w, err := s.Editor.Begin(ctx, c.st, in, c.now, &c.txn)
	if err != nil {
		return nil, nil, err
	}
	s.Editor.StageBackend(&c.txn, c.st, w.Pool, false, c.now)
	c.await(w.Rollout.Generation)

	m := s.Views.Rollout(w.ApplyTo(c.st), w.Pool, w.Rollout, c.now)
	m.NextGeneration = w.Rollout.Generation
	m.UndoGeneration = 0
	m.UndoCaveat = ""
	m.UndoNeedsSecrets = false
	if in.Kind == release.Restart && release.IsInProgress(w.Rollout) {
		m.UndoGeneration = w.Rollout.Stable
	}
	f, _ := forecast.Rollout(c.st, w.Pool, w.Rollout)
	return m, f, nil
}
