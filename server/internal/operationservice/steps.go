package operationservice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/readiness"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// stallGrace is how long a step ignores a stall that it finds. A call restarts the rollout's deadline only after its change is stored.
const stallGrace = 5 * time.Second

// stepOperation returns the wait of a step, whose record has the revision begun. That of a newer version's step never ends, which leaves
// it to the nodes that know it.
func (s *Service) stepOperation(step change.Step, begun inventory.Revision) operation {
	switch step.Kind {
	case change.Note, change.Warning, change.Linked:
		m := &pb.Operation{State: pb.Operation_STATE_SUCCEEDED}
		if step.Defers {
			m.Outcome = api.OutcomeDeferred
		}
		return constant(m, nil)
	case change.Rollout, change.Release, change.PartialRelease, change.Outage:
		return s.rolloutStep(step)
	case change.Size:
		return s.awaitSize(step.Pool)
	case change.Apply:
		return withCheckRun(step, withFirstRelease(step, s.applyStep(step)))
	case change.Backend, change.Healthy:
		return s.poolStep(step)
	case change.MaintenanceOn, change.MaintenanceOff:
		return withCheckRun(step, s.withReleaseWatch(step, s.maintenanceStep(step)))
	case change.Work:
		return s.workStep(step.Pool)
	case change.Failure:
		return constant(nil, change.Failed(step.Subject, "see `doproxy status`"))
	case change.Verdict:
		return s.verdictStep(step.Subject)
	case change.Settings:
		return s.namedStep(api.SettingsName + "." + step.Subject)
	case change.Named:
		return s.namedStep(step.Subject)
	case change.Create, change.Delete:
		return s.dropletsStep(step)
	case change.Import:
		return s.importStep(step, begun)
	case change.Shift:
		return s.shiftStep(step)
	case change.Job:
		return jobStep(step)
	case change.JobStop:
		return jobStopStep(step)
	case change.Replace:
		return s.replaceStep(step.Names)
	case change.Restart:
		return restartStep(step)
	}
	return constant(nil, nil)
}

func constant(m *pb.Operation, err error) operation {
	return func(*inventory.State, time.Time) (*pb.Operation, time.Time, error) { return m, time.Time{}, err }
}

func inProgress(target, title string) *pb.Operation {
	return &pb.Operation{Target: target, Title: title, State: pb.Operation_STATE_RUNNING}
}

func (s *Service) namedStep(id string) operation {
	if host, ok := strings.CutPrefix(id, "siteCertificates."); ok {
		return certificateOperation(host, hostcert.New)
	}
	if o := s.parseOperation(id); o != nil {
		return o
	}
	return constant(nil, nil)
}

func (s *Service) rolloutStep(step change.Step) operation {
	rollout := s.releaseOperation(step.Subject, step.Generation, s.awaitSize)
	var graceEnd time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		graceEnd = cmp.Or(graceEnd, now.Add(stallGrace))
		m, next, err := rollout(st, now)
		switch {
		case err != nil && step.AcceptsPause(m):
			m.State = pb.Operation_STATE_SUCCEEDED
			m.Outcome = api.OutcomeDeferred
			return m, next, nil
		case api.HasReason(err, api.ReasonOperationStalled) && now.Before(graceEnd):
			return m, graceEnd, nil
		case step.Kind == change.PartialRelease && m.GetState() == pb.Operation_STATE_SUCCEEDED:
			m.Outcome = api.OutcomeDeferred
		}
		return m, next, err
	}
}

func (s *Service) poolStep(step change.Step) operation {
	wait := change.PoolWait{Kind: step.Kind}
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		p, err := cluster{s, st}.Pool(step.Pool)
		if err != nil {
			return nil, time.Time{}, err
		}
		m, err := wait.Progress(p, now)
		return m, wait.Deadline, err
	}
}

func (s *Service) verdictStep(pool string) operation {
	return func(st *inventory.State, _ time.Time) (*pb.Operation, time.Time, error) {
		m := &pb.Operation{Target: api.PoolName(pool), State: pb.Operation_STATE_SUCCEEDED}
		if p := st.Pools.Get(pool); p != nil {
			m.Outcome = s.Views.ReleaseOutcome(st, p)
			if e := view.GuardEvidence(pool, release.CurrentRollout(st, p).Guard); e != nil {
				m.Evidence = []*pb.Evidence{e}
			}
		}
		return m, time.Time{}, nil
	}
}

func (s *Service) shiftStep(step change.Step) operation {
	fix := "see `doproxy traffic " + step.Pool + "` and `doproxy events`"
	return func(st *inventory.State, _ time.Time) (m *pb.Operation, next time.Time, err error) {
		p, err := s.Store.FindPool(st, step.Pool, "")
		if err != nil {
			return nil, next, err
		}
		m = inProgress(api.PoolName(p.Name), "Shifting the traffic of "+p.Name)
		m.Message = shiftMessage(st, p)
		m.Wait = view.WaitToProto(serving.ShiftWait(st, p))
		switch shift := cmp.Or(p.Shift, new(inventory.Shift)); {
		case !shift.Started.Equal(step.Time):
			err = api.WithOutcome(change.Failed("another change replaced this shift", fix), api.OutcomeSuperseded)
		case shift.IsRollbackBlocked():
			err = change.Failed("the shift failed, and was not rolled back: "+shift.RollbackReason, fix)
		case shift.RollbackReason != step.Subject:
			err = api.WithOutcome(change.Failed("the shift was rolled back: "+shift.RollbackReason, fix), api.OutcomeRolledBack)
		case len(shift.Steps) == 0 && len(view.LaggingNodes(st, p)) == 0:
			m.State = pb.Operation_STATE_SUCCEEDED
			if shift.IsUnverified {
				m.Outcome = api.OutcomeUnverified
			}
			if shift.Result != nil {
				m.Evidence = []*pb.Evidence{view.GuardEvidence(shift.Candidate, shift.Result)}
			}
		}
		return m, next, err
	}
}

// shiftMessage describes a pool's shift. It changes with the progress in the pool's Split, so that a client knows when to read that.
func shiftMessage(st *inventory.State, p *inventory.Pool) string {
	parts := []string{p.SplitWeights().String()}
	for _, pool := range p.SplitPools() {
		isVisible := st.Pools.Get(pool) != nil
		if isVisible && !serving.IsHealthy(st, pool) {
			parts = append(parts, pool+" has no healthy droplet")
		}
	}
	if p.Shift.IsActive() {
		parts = append(parts, fmt.Sprintf("steps left: %d", len(p.Shift.Steps)))
		if serving.IsShiftPaused(st, p) {
			parts = append(parts, "paused")
		}
	}
	for _, n := range view.LaggingNodes(st, p) {
		parts = append(parts, "waiting for "+api.ID(n.GetNode()))
	}
	return strings.Join(parts, "; ")
}

// jobStep follows a run. It leaves out the output, which viewers may not read.
func jobStep(step change.Step) operation {
	fix := "see `doproxy job list " + step.Pool + " " + step.Subject + "`"
	return func(st *inventory.State, _ time.Time) (m *pb.Operation, next time.Time, err error) {
		m = inProgress(api.PoolName(step.Pool), "Running job "+step.Subject+" of "+step.Pool)
		runs := st.JobHistory(step.Pool, step.Subject).Runs
		i := slices.IndexFunc(runs, func(r inventory.JobRun) bool { return slices.Contains(step.Names, r.ID) })
		if i < 0 {
			return m, next, change.Failed("the run is no longer recorded", fix)
		}

		m.Message = runMessage(runs[i])
		switch run := runs[i]; {
		case run.State == inventory.JobSucceeded:
			m.State = pb.Operation_STATE_SUCCEEDED
		case !run.IsActive():
			err = change.Failed("job "+step.Subject+" did not succeed: "+cmp.Or(run.Message, string(run.State)), fix)
		}
		return m, next, err
	}
}

// jobStopStep waits until a one-off command has ended. It fails if the command's droplet never confirmed that.
func jobStopStep(step change.Step) operation {
	return func(st *inventory.State, _ time.Time) (m *pb.Operation, next time.Time, err error) {
		m = inProgress(api.PoolName(step.Pool), "Stopping job "+step.Subject+" of "+step.Pool)
		for _, run := range st.JobHistory(step.Pool, step.Subject).Runs {
			m.Message = runMessage(run)
			if run.State == inventory.JobUnknown {
				return m, next, change.Failed("job "+step.Subject+" may still run: "+run.Message, "see `doproxy droplet list`")
			}
			if run.IsActive() {
				return m, next, nil
			}
		}
		m.State = pb.Operation_STATE_SUCCEEDED
		return m, next, nil
	}
}

// runMessage describes a run, as in "running on shop-0" or "pending: no droplet of the serving release is ready".
func runMessage(run inventory.JobRun) string {
	text := string(run.State)
	if run.Droplet != "" {
		text += " on " + run.Droplet
	}
	if run.Message != "" {
		text += ": " + run.Message
	}
	return text
}

// replaceStep waits until the leader has nothing left to do for the load balancers, and fails unless the old nodes are gone by then.
func (s *Service) replaceStep(old []string) operation {
	settings := s.namedStep(api.SettingsName + ".load_balancers")
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := settings(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
			return m, next, err
		}
		for _, node := range api.NodeIDs(st) {
			if slices.Contains(old, api.NodeName(node)) {
				why := node + " still exists: its replacement was cancelled, or its droplet could not be deleted"
				return m, next, change.Failed(why, "see `doproxy status`")
			}
		}
		return m, next, nil
	}
}

// agentReturnTime is how long a single agent may take to restart.
const agentReturnTime = 2 * time.Minute

func restartStep(step change.Step) operation {
	var end time.Time
	return func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error) {
		end = cmp.Or(end, now.Add(agentReturnTime))
		m = inProgress(api.NodeName(step.Subject), "Restarting the agent of "+step.Subject)
		switch n := st.Nodes.Get(step.Subject); {
		case readiness.IsRunning(n) && !n.Started.Equal(step.Time):
			m.State = pb.Operation_STATE_SUCCEEDED
		case !now.Before(end):
			err = change.Failed(fmt.Sprintf("%s did not return within %v of its restart", step.Subject, agentReturnTime), "see `doproxy status`")
		}
		return m, end, err
	}
}
