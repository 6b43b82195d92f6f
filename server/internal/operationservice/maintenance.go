package operationservice

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// maintenanceWait waits until every running HAProxy has begun or ended a pool's manual maintenance. It waits neither for droplets nor
// for a staged backend, because the page depends on neither.
type maintenanceWait struct {
	step        change.Step
	checksStart time.Time
	end         time.Time // when every HAProxy must have loaded the change
}

func (w *maintenanceWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	const fix = "see `doproxy status`"
	p := st.Pools.Get(w.step.Pool)
	begins := w.step.Kind == change.MaintenanceOn
	m := inProgress(api.PoolName(p.Name), "Ending the maintenance of "+p.Name)
	if begins {
		m.Title = "Beginning the maintenance of " + p.Name
	}

	isOn := p.ManualMaintenance != nil
	if isOn && w.step.AwaitsChecks {
		w.checksStart = cmp.Or(w.checksStart, now)
		return awaitOpening(p, w.checksStart, now)
	}
	if isOn != begins {
		return status{op: m, err: api.WithOutcome(change.Failed("a later request has reversed this one", fix), api.OutcomeSuperseded)}
	}

	w.end = cmp.Or(w.end, now.Add(loadTimeout))
	isLate := !now.Before(w.end)
	behind := view.LaggingNodes(st, p)
	isRunning := slices.ContainsFunc(st.SortedNodes(), func(n *inventory.Node) bool { return n.HAProxy == "running" })
	switch {
	case !isRunning && isLate:
		return status{op: m, next: w.end, err: api.OperationStalled("the change is stored, but no load balancer reports a running HAProxy", fix)}
	case !isRunning, len(behind) > 0:
		m.Message = "the change has not reached every HAProxy yet"
		return status{op: m, next: w.end, err: api.ChangeRefused(api.PoolName(p.Name), behind, &pb.Progress{Done: true}, isLate)}
	}
	w.end = time.Time{} // the leader may write the pool again, which gets a timeout of its own
	m.State = pb.Operation_STATE_SUCCEEDED
	return status{op: m}
}

// awaitOpening returns the operation of a request to end maintenance while that is still on. It has waited for the checks since start.
func awaitOpening(p *inventory.Pool, start, now time.Time) status {
	if p.IsEndingMaintenance() {
		return describeCheckWait(p, start, now)
	}

	m := inProgress(api.PoolName(p.Name), "Running the checks of "+p.Name)
	off := "`doproxy maintenance off " + p.Name + "`"
	run := p.CheckRun
	if run == nil || run.Result == nil || run.Result.Verdict == inventory.VerdictPassed {
		why := "pool " + p.Name + " stays in maintenance, because a later request has interrupted or replaced its checks"
		fix := "see `doproxy status`, then repeat " + off + ", with a new request ID if you gave one"
		return status{op: m, err: api.WithOutcome(change.Failed(why, fix), api.OutcomeSuperseded)}
	}

	m.Evidence = []*pb.Evidence{view.GuardEvidence(p.Name, run.Result)}
	why := "pool " + p.Name + " stays in maintenance, because its declared checks did not pass: " + run.Result.Message
	fix := "see `doproxy logs --app --pool " + p.Name + "`, fix the cause, and repeat " + off + "; to open the site anyway, add --skip-guard"
	return status{op: m, err: api.WithOutcome(api.OperationStopped(api.PoolName(p.Name), why, fix), api.OutcomeFailing)}
}
