package operationservice

import (
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// withKilledWorkers adds a warning to the details of a successful operation, for the workers of some pools that were scaled in and
// killed while it was watched. Their records are gone by then.
func withKilledWorkers(o operation, pools ...string) operation {
	killed := map[string][]string{} // by pool
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		var warnings []inventory.Condition
		for _, name := range pools {
			p := st.Pools.Get(name)
			if p == nil || !p.Worker {
				continue
			}
			killed[name] = lists.Set(killed[name], release.KilledByScaleIn(st, p))
			if len(killed[name]) > 0 {
				warnings = append(warnings, release.KillCondition(p, killed[name]))
			}
		}

		m, next, err := o(st, now)
		if details := m.GetProgress(); details != nil && m.GetState() == pb.Operation_STATE_SUCCEEDED {
			details.Conditions = append(details.Conditions, api.ConditionsToProto(warnings)...)
		}
		return m, next, err
	}
}
