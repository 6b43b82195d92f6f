package operationservice

import (
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// killedWorkers adds a warning to the details of a successful operation, for the workers of some pools that were scaled in and killed
// while it was watched. Their records are gone by then.
type killedWorkers struct {
	eager

	pools  []string
	killed map[string][]string // by pool
}

func newKilledWorkers(pools ...string) *killedWorkers {
	return &killedWorkers{pools: pools, killed: map[string][]string{}}
}

func (w *killedWorkers) evaluate(st *inventory.State, prior status, _ time.Time) status {
	var warnings []inventory.Condition
	for _, name := range w.pools {
		p := st.Pools.Get(name)
		if p == nil || !p.Worker {
			continue
		}
		w.killed[name] = lists.Set(w.killed[name], release.KilledByScaleIn(st, p))
		if len(w.killed[name]) > 0 {
			warnings = append(warnings, release.KillCondition(p, w.killed[name]))
		}
	}

	if details := prior.op.GetProgress(); details != nil && prior.op.GetState() == pb.Operation_STATE_SUCCEEDED {
		details.Conditions = append(details.Conditions, api.ConditionsToProto(warnings)...)
	}
	return prior
}
