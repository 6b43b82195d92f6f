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

// maintenanceStep waits until every running HAProxy has begun or ended a pool's manual maintenance. It waits neither for droplets nor
// for a staged backend, because the page depends on neither.
func (s *Service) maintenanceStep(step change.Step) operation {
	const fix = "see `doproxy status`"
	begins := step.Kind == change.MaintenanceOn
	title := "Ending the maintenance of " + step.Pool
	if begins {
		title = "Beginning the maintenance of " + step.Pool
	}

	var checksStart, end time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		p, err := s.Store.FindPool(st, step.Pool, "")
		if err != nil {
			return nil, time.Time{}, err
		}
		m := inProgress(api.PoolName(p.Name), title)
		isOn := p.ManualMaintenance != nil
		if isOn && step.AwaitsChecks {
			checksStart = cmp.Or(checksStart, now)
			return awaitOpening(p, checksStart, now)
		}
		if isOn != begins {
			return m, time.Time{}, api.WithOutcome(change.Failed("a later request has reversed this one", fix), api.OutcomeSuperseded)
		}

		end = cmp.Or(end, now.Add(loadTimeout))
		isLate := !now.Before(end)
		behind := view.LaggingNodes(st, p)
		isRunning := slices.ContainsFunc(st.SortedNodes(), func(n *inventory.Node) bool { return n.HAProxy == "running" })
		switch {
		case !isRunning && isLate:
			return m, end, api.OperationStalled("the change is stored, but no load balancer reports a running HAProxy", fix)
		case !isRunning, len(behind) > 0:
			m.Message = "the change has not reached every HAProxy yet"
			return m, end, api.ChangeRefused(api.PoolName(p.Name), behind, &pb.Progress{Done: true}, isLate)
		}
		end = time.Time{} // the leader may write the pool again, which gets a timeout of its own
		m.State = pb.Operation_STATE_SUCCEEDED
		return m, time.Time{}, nil
	}
}

// awaitOpening returns the operation of a request to end maintenance while that is still on. It has waited for the checks since start.
func awaitOpening(p *inventory.Pool, start, now time.Time) (*pb.Operation, time.Time, error) {
	if p.IsEndingMaintenance() {
		return describeCheckWait(p, start, now)
	}

	m := inProgress(api.PoolName(p.Name), "Running the checks of "+p.Name)
	off := "`doproxy maintenance off " + p.Name + "`"
	run := p.CheckRun
	if run == nil || run.Result == nil || run.Result.Verdict == inventory.VerdictPassed {
		why := "pool " + p.Name + " stays in maintenance, because a later request has interrupted or replaced its checks"
		fix := "see `doproxy status`, then repeat " + off + ", with a new request ID if you gave one"
		return m, time.Time{}, api.WithOutcome(change.Failed(why, fix), api.OutcomeSuperseded)
	}

	m.Evidence = []*pb.Evidence{view.GuardEvidence(p.Name, run.Result)}
	why := "pool " + p.Name + " stays in maintenance, because its declared checks did not pass: " + run.Result.Message
	fix := "see `doproxy logs --app --pool " + p.Name + "`, fix the cause, and repeat " + off + "; to open the site anyway, add --skip-guard"
	return m, time.Time{}, api.WithOutcome(api.OperationStopped(api.PoolName(p.Name), why, fix), api.OutcomeFailing)
}

// withReleaseWatch judges the first requests after maintenance, if a release was deployed during it, when nothing could test that.
func (s *Service) withReleaseWatch(step change.Step, inner operation) operation {
	if !step.WatchesRequests {
		return inner
	}
	return s.withRequestWatch(step.Pool, "Ending the maintenance of "+step.Pool, inner)
}
