package agent

import (
	"context"
	"reflect"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
)

// voterCheckInterval is the time between two checks of the integrated store's voters, and the limit of one.
const voterCheckInterval = 5 * time.Second

// watchVoters reports the integrated store's dead voters while this node leads. After an error the previous result stays.
func (a *agent) watchVoters(ctx context.Context) error {
	if a.cfg.Store != config.StoreRaft {
		return nil
	}
	for timing.Sleep(ctx, voterCheckInterval) == nil {
		conditions, err := a.findDeadVoters(ctx)
		if err == nil && !reflect.DeepEqual(conditions, a.reporter.Conditions(node.SourceVoters)) {
			a.reporter.SetConditions(node.SourceVoters, conditions...)
		}
	}
	return nil
}

func (a *agent) findDeadVoters(ctx context.Context) (all []inventory.Condition, err error) {
	st := a.mirror.State()
	if st.Leader.Name != a.cfg.Node {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, voterCheckInterval)
	defer cancel()
	membership, err := a.o.Membership.Members(ctx)

	for _, m := range membership.Members {
		isDead := m.Voter && !m.Healthy
		if !isDead || st.Members.Get(m.Node) != nil { // a known node is reported as unresponsive
			continue
		}
		all = append(all, inventory.Condition{
			Key: string(condition.StoreVoterDown) + " " + m.Node, Type: condition.StoreVoterDown, Since: timing.Stamp(m.Since),
			Message: m.Node + " is down but still a voter of the store, which therefore tolerates fewer failures",
			Fix:     "start its agent; if the node is permanently lost: `doproxy cluster member delete " + m.Node + "`",
		})
	}
	return all, err
}
