package traffic

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// The pools with traffic share nodeLines log lines per second, which the buffer holds for one period. Each gets between minPoolLines
	// and maxPoolLines.
	nodeLines, minPoolLines, maxPoolLines = 400, 10, 200
	// canaryOneIn limits sampling during a canary, whose few droplets need enough response times.
	canaryOneIn = 8
	// followFor is how long sampling stays off after a request to follow the log.
	followFor = 10 * time.Second
)

// sampler keeps the number of log lines, and so HAProxy's cost of formatting them, independent of the load.
type sampler struct {
	haproxy HAProxy

	mu       sync.Mutex
	workers  accesslog.Cursor     // as of the last adjustment
	oneIn    map[string]int       // what HAProxy has, by pool; missing if unknown
	forLoad  map[string]int       // what the recent load needs, by pool; missing if it needs no sampling
	followed map[string]time.Time // until when, by pool
}

// adjust sets the sampling of each pool for its traffic in a period. Sampling rises immediately and falls by at most half, so that it
// is still on when the next burst begins. A new worker has lost the previous settings.
func (s *sampler) adjust(ctx context.Context, p *Period, state *inventory.State, workers accesslog.Cursor) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for pid := range workers {
		if _, isKnown := s.workers[pid]; !isKnown {
			clear(s.oneIn)
		}
	}
	s.workers = workers
	maps.DeleteFunc(s.followed, func(_ string, until time.Time) bool { return time.Now().After(until) })
	lines := float64(min(max(nodeLines/max(1, len(p.Pools)), minPoolLines), maxPoolLines))
	isAnalyzed := analyzedPools(state)

	previous := s.forLoad
	s.forLoad = map[string]int{}
	changes := map[string]int{}
	for pool := range state.Pools.All() {
		counts, hasTraffic := p.Pools[pool]
		needed := int(math.Ceil(float64(counts.Requests) / p.Seconds / lines))
		n := max(1, needed, (previous[pool]+1)/2)
		if n > 1 {
			s.forLoad[pool] = n
		}

		if _, isFollowed := s.followed[pool]; isFollowed || isAnalyzed[pool] {
			n = 1
		} else if release.AwaitsCanary(state.Rollouts.Get(pool)) {
			n = min(n, canaryOneIn)
		}

		isActive := hasTraffic || previous[pool] > 1
		if current, isKnown := s.oneIn[pool]; n != current && (isKnown || isActive) {
			changes[pool] = n
		}
	}
	return s.apply(ctx, changes)
}

// analyzedPools returns the pools in a shift of single routes. It counts log lines, and sampling would inflate the share of errors.
func analyzedPools(state *inventory.State) map[string]bool {
	isAnalyzed := map[string]bool{}
	for owner := range state.Pools.Values() {
		if owner.Shift.IsActive() && owner.Backend.HasRouteSplit() {
			for _, pool := range owner.SplitPools() {
				isAnalyzed[pool] = true
			}
		}
	}
	return isAnalyzed
}

// needsAdjustment reports whether the sampling of any pool has yet to fall, even if there is no traffic.
func (s *sampler) needsAdjustment() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.forLoad) > 0
}

// selectPools reports whether any of the pools is sampled. With follow, it then suspends their sampling.
func (s *sampler) selectPools(ctx context.Context, pools []string, follow bool) (isSampled bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changes := map[string]int{}
	for _, pool := range pools {
		isSampled = isSampled || s.oneIn[pool] > 1
		if !follow {
			continue
		}
		s.followed[pool] = time.Now().Add(followFor)
		if s.oneIn[pool] != 1 {
			changes[pool] = 1
		}
	}
	return isSampled, s.apply(ctx, changes)
}

// apply sends changes to HAProxy. s.mu is held.
func (s *sampler) apply(ctx context.Context, changes map[string]int) error {
	if len(changes) == 0 {
		return nil
	}
	unsampled, err := s.haproxy.SampleLog(ctx, changes)
	if err != nil {
		clear(s.oneIn)
		return err
	}
	maps.Copy(s.oneIn, changes)
	for _, pool := range unsampled {
		s.oneIn[pool] = 1
	}
	return nil
}
