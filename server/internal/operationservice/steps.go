package operationservice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/readiness"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// stallGrace is how long a step ignores a stall that it finds. A call restarts the rollout's deadline only after its change is stored.
const stallGrace = 5 * time.Second

// rolloutTolerance excuses the pause that a step accepts and a stall within stallGrace, and marks a partial release as deferred.
type rolloutTolerance struct {
	eager

	step     change.Step
	graceEnd time.Time
}

func (w *rolloutTolerance) evaluate(_ *inventory.State, prior status, now time.Time) status {
	w.graceEnd = cmp.Or(w.graceEnd, now.Add(stallGrace))
	switch m := prior.op; {
	case prior.err != nil && w.step.AcceptsPause(m):
		m.State = pb.Operation_STATE_SUCCEEDED
		m.Outcome = api.OutcomeDeferred
		return status{op: m}
	case api.HasReason(prior.err, api.ReasonOperationStalled) && now.Before(w.graceEnd):
		return status{op: m, next: w.graceEnd}
	case w.step.Kind == change.PartialRelease && m.GetState() == pb.Operation_STATE_SUCCEEDED:
		m.Outcome = api.OutcomeDeferred
	}
	return prior
}

// lastVerdict succeeds immediately, with the outcome of a pool's last release.
type lastVerdict struct {
	views *view.Builder
	pool  string
}

func (w lastVerdict) evaluate(st *inventory.State, _ status, _ time.Time) status {
	m := &pb.Operation{Target: api.PoolName(w.pool), State: pb.Operation_STATE_SUCCEEDED}
	if p := st.Pools.Get(w.pool); p != nil {
		m.Outcome = w.views.ReleaseOutcome(st, p)
		if e := view.GuardEvidence(w.pool, release.CurrentRollout(st, p).Guard); e != nil {
			m.Evidence = []*pb.Evidence{e}
		}
	}
	return status{op: m}
}

// shiftWait waits until a traffic shift is complete on every HAProxy.
type shiftWait struct{ step change.Step }

func (w shiftWait) evaluate(st *inventory.State, _ status, _ time.Time) status {
	p := st.Pools.Get(w.step.Pool)
	fix := "see `doproxy traffic " + p.Name + "` and `doproxy events`"
	m := inProgress(api.PoolName(p.Name), "Shifting the traffic of "+p.Name)
	m.Message = shiftMessage(st, p)
	m.Wait = view.WaitToProto(serving.ShiftWait(st, p))

	var err error
	switch shift := cmp.Or(p.Shift, new(inventory.Shift)); {
	case !shift.Started.Equal(w.step.Time):
		err = api.WithOutcome(change.Failed("another change replaced this shift", fix), api.OutcomeSuperseded)
	case shift.IsRollbackBlocked():
		err = change.Failed("the shift failed, and was not rolled back: "+shift.RollbackReason, fix)
	case shift.RollbackReason != w.step.Subject:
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
	return status{op: m, err: err}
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

// jobWait follows a run. It leaves out the output, which viewers may not read.
type jobWait struct{ step change.Step }

func (w jobWait) evaluate(st *inventory.State, _ status, _ time.Time) status {
	fix := "see `doproxy job list " + w.step.Pool + " " + w.step.Subject + "`"
	m := inProgress(api.PoolName(w.step.Pool), "Running job "+w.step.Subject+" of "+w.step.Pool)
	runs := st.JobHistory(w.step.Pool, w.step.Subject).Runs
	i := slices.IndexFunc(runs, func(r inventory.JobRun) bool { return slices.Contains(w.step.Names, r.ID) })
	if i < 0 {
		return status{op: m, err: change.Failed("the run is no longer recorded", fix)}
	}

	m.Message = runMessage(runs[i])
	switch run := runs[i]; {
	case run.State == inventory.JobSucceeded:
		m.State = pb.Operation_STATE_SUCCEEDED
	case !run.IsActive():
		return status{op: m, err: change.Failed("job "+w.step.Subject+" did not succeed: "+cmp.Or(run.Message, string(run.State)), fix)}
	}
	return status{op: m}
}

// jobStopWait waits until a one-off command has ended. It fails if the command's droplet never confirmed that.
type jobStopWait struct{ step change.Step }

func (w jobStopWait) evaluate(st *inventory.State, _ status, _ time.Time) status {
	m := inProgress(api.PoolName(w.step.Pool), "Stopping job "+w.step.Subject+" of "+w.step.Pool)
	for _, run := range st.JobHistory(w.step.Pool, w.step.Subject).Runs {
		m.Message = runMessage(run)
		if run.State == inventory.JobUnknown {
			return status{op: m, err: change.Failed("job "+w.step.Subject+" may still run: "+run.Message, "see `doproxy droplet list`")}
		}
		if run.IsActive() {
			return status{op: m}
		}
	}
	m.State = pb.Operation_STATE_SUCCEEDED
	return status{op: m}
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

// nodesGone fails if a replaced node still exists.
type nodesGone struct{ old []string }

func (w nodesGone) evaluate(st *inventory.State, prior status, _ time.Time) status {
	for _, node := range api.NodeIDs(st) {
		if slices.Contains(w.old, api.NodeName(node)) {
			why := node + " still exists: its replacement was cancelled, or its droplet could not be deleted"
			return status{op: prior.op, err: change.Failed(why, "see `doproxy status`")}
		}
	}
	return prior
}

// agentReturnTime is how long a single agent may take to restart.
const agentReturnTime = 2 * time.Minute

// agentWait waits until a node's agent is back from a restart.
type agentWait struct {
	step change.Step
	end  time.Time
}

func (w *agentWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	w.end = cmp.Or(w.end, now.Add(agentReturnTime))
	m := inProgress(api.NodeName(w.step.Subject), "Restarting the agent of "+w.step.Subject)
	switch n := st.Nodes.Get(w.step.Subject); {
	case readiness.IsRunning(n) && !n.Started.Equal(w.step.Time):
		m.State = pb.Operation_STATE_SUCCEEDED
	case !now.Before(w.end):
		why := fmt.Sprintf("%s did not return within %v of its restart", w.step.Subject, agentReturnTime)
		return status{op: m, next: w.end, err: change.Failed(why, "see `doproxy status`")}
	}
	return status{op: m, next: w.end}
}
