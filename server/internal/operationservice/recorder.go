package operationservice

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

const (
	// retryDelay is the time until a result that could not be stored is tried again.
	retryDelay = time.Second
	// restFactor keeps RecordResults to a tenth of a core, however many changes are in progress.
	restFactor = 9
	// maxConcluded bounds the work that ConcludeEarlier adds to a call.
	maxConcluded = 4
)

// RecordResults stores the results of changes that no client watches, until ctx ends. The leader follows all of them. Each node also
// follows those that it took, because the leader may be of an older version.
func (s *Service) RecordResults(ctx context.Context) error {
	trackers := map[string]*tracker{}
	err := s.Store.FollowUntil(ctx, func(st *inventory.State) (time.Time, bool, error) {
		s.updateTrackers(st, trackers)
		next, spent := s.recordAll(ctx, st, trackers)
		return next, false, timing.Sleep(ctx, restFactor*spent)
	})
	if errors.Is(err, apierror.ErrShuttingDown) {
		return nil
	}
	return err
}

// updateTrackers leaves one tracker for each change that this node follows. Their deadlines restart after an outage of the store.
func (s *Service) updateTrackers(st *inventory.State, trackers map[string]*tracker) {
	isFollowed := func(o *inventory.Operation) bool {
		if o == nil || st.Err != nil {
			return false
		}
		return st.Leader.Name == s.Store.Node || o.Node == s.Store.Node
	}
	maps.DeleteFunc(trackers, func(id string, _ *tracker) bool { return !isFollowed(st.Operations.Get(id)) })
	for id, o := range st.Operations.All() {
		if trackers[id] == nil && isFollowed(o) {
			trackers[id] = s.newTracker()
		}
	}
}

// recordAll stores the results that a state gives. It returns when to look again, and how long it has computed.
func (s *Service) recordAll(ctx context.Context, st *inventory.State, trackers map[string]*tracker) (next time.Time, spent time.Duration) {
	now := time.Now() // deadlines must not pass during the writes, while the state stays the same
	for _, id := range slices.Sorted(maps.Keys(trackers)) {
		begun := time.Now()
		a, err := trackers[id].evaluate(st, st.Operations.Get(id), now)
		spent += time.Since(begun)
		if err == nil && a.isNew {
			err = s.store(ctx, st, a.record)
		}
		if err != nil {
			s.Store.Logger.Debug("cannot record the result of a change", "id", id, "error", err)
			a.next = time.Now().Add(retryDelay)
		}
		if !a.next.IsZero() {
			next = timing.Sooner(next, a.next)
		}
	}
	return next, spent
}

// ConcludeEarlier stores the results that the latest changes of some pools, or of the cluster, have in a state. It runs before the next
// change is committed, which would otherwise supersede one that had ended a moment before RecordResults looked.
func (s *Service) ConcludeEarlier(ctx context.Context, st *inventory.State, pools []string) {
	var earlier []*inventory.Operation
	for o := range st.Operations.Values() {
		isRelated := len(o.Pools) == 0 || slices.ContainsFunc(o.Pools, func(pool string) bool { return slices.Contains(pools, pool) })
		isOverdue := time.Since(o.Created) >= maxWait // a program that embeds the server may not run RecordResults
		if isRelated || isOverdue {
			earlier = append(earlier, o)
		}
	}
	slices.SortFunc(earlier, func(a, b *inventory.Operation) int { return cmp.Compare(b.Mod, a.Mod) })

	trackers := map[string]*tracker{}
	for _, o := range earlier[:min(len(earlier), maxConcluded)] {
		trackers[o.ID] = s.newTracker()
	}
	s.recordAll(ctx, st, trackers)
}
