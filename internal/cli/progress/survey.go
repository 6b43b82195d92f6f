package progress

import (
	"slices"

	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// fewPools is the most pools of a file that are read one by one, which is cheaper than listing a large cluster.
const fewPools = 5

// poolSurvey reads the state of all pools in two calls, so that only those which are still changing need calls of their own. It is an
// optimization: if the calls fail, or an older node ignores them, it knows no pool.
type poolSurvey struct {
	s *session.Session
	// pools are by name. applied names those whose apply operation had succeeded before they were read.
	pools              map[string]*doproxyv1.Pool
	applied            []string
	isEnabled, isStale bool
}

func newPoolSurvey(s *session.Session, pools int) *poolSurvey {
	return &poolSurvey{s: s, isEnabled: pools > fewPools, isStale: true}
}

func (v *poolSurvey) refresh() {
	v.pools, v.applied, v.isStale = map[string]*doproxyv1.Pool{}, nil, false
	if !v.isEnabled {
		return
	}
	operations, err := v.s.ListOperations(v.s.Ctx, &doproxyv1.ListOperationsRequest{AppliedPools: true})
	req := &doproxyv1.ListPoolsRequest{Full: true, PageSize: 1000}
	pools, listErr := session.AllPages(v.s, v.s.ListPools, req, &req.PageToken, func(page *doproxyv1.ListPoolsResponse) []*doproxyv1.Pool {
		v.isEnabled = v.isEnabled && page.GetFull()
		return page.GetPools()
	})
	if v.isEnabled = v.isEnabled && err == nil && listErr == nil; !v.isEnabled {
		return
	}
	v.applied = operations.GetAppliedPools()
	for _, p := range pools {
		v.pools[p.GetName()] = p
	}
}

// pool returns a pool as it is since the last wait.
func (v *poolSurvey) pool(name string) (*doproxyv1.Pool, error) {
	if v.isStale {
		v.refresh()
	}
	if v.pools[name] == nil {
		p, err := v.s.Pool(name, false)
		if err != nil {
			return nil, WaitError(v.s, err, StatusHint)
		}
		v.pools[name] = p
	}
	return v.pools[name], nil
}

// isApplied reports whether a pool is known to need no waiting.
func (v *poolSurvey) isApplied(name string) bool {
	return !v.isStale && slices.Contains(v.applied, name)
}
