package view

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// StartFailure explains why the containers of a pool's last requested template do not start. It is nil if no failure is known.
func StartFailure(st *inventory.State, p *inventory.Pool) *pb.StartFailure {
	if run := p.CurrentRelease(); run.State.NeedsOperator() {
		return &pb.StartFailure{Message: run.Message, Log: run.Log}
	}
	var failed *inventory.Generation
	if r := st.Rollouts.Get(p.Name); r != nil {
		switch g := st.Generation(p.Name, r.Generation); {
		case release.StateOf(st, p) == release.Failed:
			failed = g
		case g != nil && g.Trigger == inventory.TriggerRevert && p.BootFailure == nil:
			failed = st.Generation(p.Name, r.Generation-1)
		}
	}
	if failed != nil && len(failed.FailureLog) > 0 {
		return &pb.StartFailure{Message: fmt.Sprintf("generation %d failed: %s", failed.Number, failed.Failure), Log: failed.FailureLog}
	}
	return condition.BootFailure(st, p)
}

// LastStartFailure is StartFailure, or else the failure of the generation that an operator has rolled back.
func LastStartFailure(st *inventory.State, p *inventory.Pool) *pb.StartFailure {
	if f := StartFailure(st, p); f != nil {
		return f
	}
	number := release.CurrentRollout(st, p).Generation
	current, undone := st.Generation(p.Name, number), st.Generation(p.Name, number-1)
	if current == nil || undone == nil || current.Trigger != inventory.TriggerUndo {
		return nil
	}
	log := release.FailureLog(st, p, undone)
	if len(log) == 0 {
		return nil
	}
	why := cmp.Or(undone.Failure, "it did not start")
	return &pb.StartFailure{Message: fmt.Sprintf("generation %d failed: %s", undone.Number, why), Log: log}
}

// ReleaseError returns an error if a pool's release command, or a release that it awaits, needs an operator.
func ReleaseError(st *inventory.State, p *inventory.Pool) error {
	if hold := release.HoldOf(st, p); hold.NeedsOperator() {
		err := api.OperationStopped(api.PoolName(p.Name), hold.Message(), hold.Fix())
		if hold.Reason == release.SourceCommandFailed {
			return api.WithOutcome(err, api.OutcomeMigrationFailed)
		}
		return err
	}
	run := p.CurrentRelease()
	if !run.State.NeedsOperator() {
		return nil
	}
	for _, other := range st.SortedPools() {
		if other.IsAwaiting() && other.Awaits.Pool == p.Name {
			run.Message += "; pool " + other.Name + " has not started this release"
		}
	}
	fixes := []string{api.ReleaseFix(p.Name, string(run.State))}
	if rollback := problem.RollbackAlternative(st, p); rollback != "" {
		fixes = append(fixes, rollback)
	}
	return WithLog(api.WithOutcome(api.OperationStopped(api.PoolName(p.Name), run.Message, fixes...), api.OutcomeMigrationFailed), run.Log)
}

// StartError returns an error if a pool cannot grow, because its containers do not start and it has no earlier template to use.
func StartError(st *inventory.State, p *inventory.Pool) error {
	if p.Template.Container == nil || release.Fallback(st, p) != nil {
		return nil
	}
	f := st.FatalBootFailure(p)
	if err := ReleaseError(st, p); err != nil || f == nil {
		return err
	}
	return WithLog(api.OperationStopped(api.PoolName(p.Name), f.Message, condition.StartFix(p.Name)), f.Log)
}

// WithLog adds log lines to an API error, which may be nil.
func WithLog(err error, log []string) error {
	e, ok := errors.AsType[*api.Error](err)
	if !ok || len(log) == 0 {
		return err
	}
	next := *e
	next.Metadata = map[string]string{api.MetadataLog: strings.Join(log, "\n")}
	maps.Copy(next.Metadata, e.Metadata)
	return &next
}
