package operationservice

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/pending"
)

// firewallWait waits until the cloud firewalls admit a pool's traffic. Its deadline runs while the droplets start.
type firewallWait struct {
	eager

	pool    string
	watcher *pending.Watcher
}

func (w firewallWait) evaluate(st *inventory.State, prior status, now time.Time) status {
	if prior.err != nil {
		return prior
	}
	rules, deadline, err := w.watcher.Progress(st, now)
	if rules.GetState() == pb.Operation_STATE_SUCCEEDED {
		return prior
	}

	m := prior.op
	m.State = pb.Operation_STATE_RUNNING
	if m.GetProgress().GetDone() { // until then the droplets are the more useful progress
		m.Title, m.Message, m.Conditions, m.Stages = "Updating the firewalls of "+w.pool, rules.GetMessage(), rules.GetConditions(), nil
	}
	return status{op: m, next: timing.Sooner(prior.next, deadline), err: err}
}
