package progress

import (
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// fewPools is the most pools of a file that are read one by one, which is cheaper than listing a large cluster.
const fewPools = 5

// poolSurvey reads the state of all pools in one call. It is an optimization: if that fails, each pool is read on its own.
type poolSurvey struct {
	s                  *session.Session
	pools              map[string]*doproxyv1.Pool // by name
	isEnabled, isStale bool
}

func newPoolSurvey(s *session.Session, pools int) *poolSurvey {
	return &poolSurvey{s: s, isEnabled: pools > fewPools, isStale: true}
}

func (v *poolSurvey) refresh() {
	v.pools = map[string]*doproxyv1.Pool{}
	v.isStale = false
	if !v.isEnabled {
		return
	}

	req := &doproxyv1.ListPoolsRequest{Full: true, PageSize: 1000}
	pools, err := session.AllPages(v.s, v.s.ListPools, req, &req.PageToken, (*doproxyv1.ListPoolsResponse).GetPools)
	v.isEnabled = err == nil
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
