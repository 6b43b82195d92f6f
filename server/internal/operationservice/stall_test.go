package operationservice

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestRolloutOutlastsDrainAndExplainsStall(t *testing.T) {
	const healthy = 25 * time.Second
	pool := inventory.Pool{Desired: 1}
	pool.Rollout = new(inventory.RolloutPolicy)
	pool.Rollout.HealthyDeadline, pool.Policy.DrainDeadline = inventory.Duration(healthy), inventory.Duration(time.Minute)
	st := stateOfPool(pool, inventory.Serving, inventory.Draining)
	st.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: moment})
	d := st.Droplets.Get("web-1")
	d.Since, d.Served, d.ReasonType = moment, moment, inventory.ReasonOutdated
	s := newService()
	rollout, scale := waits{s.newRolloutWait("web", 2, untilSize)}.progress, s.parsePoolOperation("web", api.OperationSize).progress
	drained := moment.Add(time.Minute)
	for _, op := range []operation{rollout, scale} {
		for _, now := range []time.Time{moment, drained} {
			if _, _, err := op(st, now); err != nil {
				t.Fatalf("while draining: %v", err)
			}
		}
	}

	d.Phase, d.Since = inventory.Deleting, drained
	stalled := drained.Add(healthy)
	if _, next, err := rollout(st, drained); err != nil || !next.Equal(stalled) {
		t.Fatalf("after the drain: next check at %v, error %v", next, err)
	}
	_, next, err := rollout(st, stalled)
	if err != nil {
		t.Fatalf("before the leader's report: %v", err)
	}
	if _, _, err := rollout(st, next); !api.HasReason(err, api.ReasonOperationStalled) {
		t.Errorf("without a report: %v", err)
	}
	const cause = "DigitalOcean has not deleted web-1 yet"
	st.Report = &inventory.Report{Conditions: []inventory.Condition{
		{Type: condition.RolloutStalled, Pool: "web", Since: stalled, Message: cause},
	}}
	if _, _, err := rollout(st, stalled); err == nil || !strings.Contains(err.Error(), cause) {
		t.Errorf("with a report: %v", err)
	}
}
