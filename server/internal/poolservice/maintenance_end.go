package poolservice

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// endMaintenance ends a pool's manual maintenance, or has the leader do so once the declared checks pass. It never changes
// backend.maintenance.enabled.
func (s *Service) endMaintenance(st *inventory.State, p *inventory.Pool, caller *auth.Identity, req *pb.SetMaintenanceRequest,
) (d maintenanceDecision, err error) {
	manual := p.ManualMaintenance
	if manual == nil {
		return s.repeatMaintenanceOff(st, p, req)
	}
	if err := caller.CheckMaintenanceOf(manual); err != nil {
		return d, err
	}

	ended := release.EndMaintenance(p, time.Now())
	next := ended.Pool
	step := change.Step{Kind: change.MaintenanceOff, Pool: p.Name}
	if !req.GetSkipGuard() {
		if err := checkSecretsSettled(st, p); err != nil {
			return d, err
		}
		step.Before = change.UnknownBaseline()
		step.WatchesRequests = isReleasedSince(st, p, manual.Since) && !next.IsInMaintenance()
	}
	if run := release.CheckRunBeforeOpening(st, p); run != nil && !req.GetSkipGuard() {
		next = new(*p)
		next.CheckRun = run
		step.AwaitsChecks = true
	} else {
		next.CheckRun = withoutOpening(p.CheckRun)
		d.Event = &ended.Events[0]
	}
	if step.WatchesRequests {
		next.RequestTrial = release.TrialAfterMaintenance(p, timing.StampNow())
	}

	steps := []change.Step{step}
	if manual.StopsWork {
		steps = append(steps, change.Step{Kind: change.Work, Pool: p.Name})
	}
	s.Store.PutPool(&d.Txn, p, next)
	d.Operation = txn.Awaiting(steps...)
	d.Result = &pb.SetMaintenanceResponse{Pool: view.PoolSummary(st, next), Changed: true}
	d.Result.Notes = slices.Concat(noteUnresponsive(st), noteOtherStop(st, ended.Pool))
	if step.WatchesRequests && !step.AwaitsChecks {
		r := release.CurrentRollout(st, p)
		d.Result.Notes = append(d.Result.Notes, fmt.Sprintf("no probe has tested generation %d, which was deployed during maintenance. "+
			"If it fails, %s", r.Generation, release.UndoAdvice(st, r)))
	}
	return d, nil
}

// withoutOpening returns a CheckRun, which may be nil, that ends no later maintenance.
func withoutOpening(run *inventory.CheckRun) *inventory.CheckRun {
	if run == nil {
		return nil
	}
	next := *run
	next.EndsMaintenance = false
	return &next
}

// repeatMaintenanceOff handles a pool without manual maintenance. The request must not succeed while the pool's checks fail.
func (s *Service) repeatMaintenanceOff(st *inventory.State, p *inventory.Pool, req *pb.SetMaintenanceRequest,
) (d maintenanceDecision, err error) {
	if err := checkHasPage(p); err != nil {
		return d, err
	}

	next := *p
	step := change.Step{Kind: change.MaintenanceOff, Pool: p.Name}
	if !req.GetSkipGuard() {
		step.Before = change.UnknownBaseline()
	}
	if !req.GetSkipGuard() && release.HasOpenChecks(p) {
		next.CheckRun = release.RepeatedCheckRun(st, p)
		step.AwaitsChecks = release.IsCheckRunPending(&next)
	}

	s.Store.PutPool(&d.Txn, p, &next)
	d.Operation = txn.Awaiting(step)
	d.Result = &pb.SetMaintenanceResponse{Pool: view.PoolSummary(st, &next), Notes: slices.Concat(noteUnresponsive(st), noteOtherStop(st, p))}
	return d, nil
}

// checkSecretsSettled returns an error unless the droplets of a pool in manual maintenance have each secret that was set meanwhile.
// Visitors and workers would otherwise use the earlier value, such as the address of the previous database.
func checkSecretsSettled(st *inventory.State, p *inventory.Pool) error {
	for _, member := range release.Group(st, p) {
		if member.Worker && member.Template.Source() != "" { // it may be stopped, and follows its source
			continue
		}

		unfinished, reverted := release.UnsettledSecrets(st, member, p.ManualMaintenance.Since)
		if len(reverted) > 0 && member.Template.Source() == "" { // only a source's secrets can be set again
			return unsettled(p, "a rollback has undone the change of "+phrase.ShortList(reverted),
				"set a value that works with `doproxy secret set "+member.Name+" "+strings.Join(reverted, " ")+"`")
		}
		if len(unfinished) > 0 {
			return unsettled(p, "the change of "+phrase.ShortList(unfinished)+" has not finished rolling out in pool "+member.Name,
				adviseOnRollout(st, member))
		}
	}
	return nil
}

// adviseOnRollout says how a pool's unfinished rollout can end.
func adviseOnRollout(st *inventory.State, p *inventory.Pool) string {
	if release.StateOf(st, p).NeedsOperator() || p.CurrentRelease().State.NeedsOperator() {
		return "that rollout has failed or is paused, so follow the fix in `doproxy rollout status " + p.Name + "`"
	}
	return "wait with `doproxy rollout status " + p.Name + " --follow`"
}

func unsettled(p *inventory.Pool, why, fix string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonSecretsUnsettled, Claim: api.NothingChanged,
		Subject: api.PoolName(p.Name), Metadata: map[string]string{"pool": p.Name},
		Message: fmt.Sprintf("pool %s stays in maintenance, because %s: %s, and repeat this command; to open the site anyway, add "+
			"--skip-guard", p.Name, why, fix)}
}

// isReleasedSince reports whether a pool's current rollout began after a time.
func isReleasedSince(st *inventory.State, p *inventory.Pool, since time.Time) bool {
	r := st.Rollouts.Get(p.Name)
	return r != nil && r.Generation > 1 && !r.Started.Before(since)
}
