package simulation

import (
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// noticeTime is how long the leader may take to learn that all requests fail.
const noticeTime = 30 * time.Second

// resolutions checks that "resolved" is followed by good responses. w.mu guards its fields.
type resolutions struct {
	w *world
	// failingSince has each pool's first failure after its last success, while all nodes could report it.
	failingSince map[string]time.Time
	// doubted has the resolutions, by pool, that came although the last requests had failed. The next request must succeed.
	doubted map[string]string
	seen    map[string]bool // event IDs
}

func (r *resolutions) observe(pool string, err error) {
	switch {
	case err == nil || !r.w.areNodesWell() || !agenttest.ReachedPool(err):
		delete(r.failingSince, pool)
	case r.doubted[pool] != "":
		r.w.failf("the pager got %q, and the requests to pool %s still fail: %v", r.doubted[pool], pool, err)
	case r.failingSince[pool].IsZero():
		r.failingSince[pool] = time.Now()
	}
	delete(r.doubted, pool)
}

func (r *resolutions) check(state *inventory.State) {
	for i := range state.Events {
		e := &state.Events[i]
		if e.Type != condition.IncidentResolved || e.Parameters[condition.ParameterKey] != "outage/pool/"+e.Pool || r.seen[e.ID] {
			continue
		}
		r.seen[e.ID] = true
		isQualified := strings.HasPrefix(e.Message, "expired") || strings.HasSuffix(e.Message, ")") // it claims no recovery
		if since := r.failingSince[e.Pool]; !isQualified && !since.IsZero() && time.Since(since) > noticeTime {
			r.doubted[e.Pool] = e.Message
		}
	}
}
