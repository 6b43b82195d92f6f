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

// LastStartFailure is StartFailure, or else the StoredLog of the last requested release.
func LastStartFailure(st *inventory.State, p *inventory.Pool) *pb.StartFailure {
	if f := StartFailure(st, p); f != nil {
		return f
	}
	g := st.Generation(p.Name, release.CurrentRollout(st, p).Generation)
	if g != nil && (g.Trigger == inventory.TriggerUndo || g.Trigger == inventory.TriggerRevert) {
		g = st.Generation(p.Name, g.Number-1)
	}
	if g == nil {
		return nil
	}
	return StoredLog(st, p, g)
}

// StoredLog returns what is stored of the log of a release that failed or was rolled back, or nil. Viewers must not get it.
func StoredLog(st *inventory.State, p *inventory.Pool, g *inventory.Generation) *pb.StartFailure {
	if log := release.FailureLog(st, p, g); len(log) > 0 {
		why := cmp.Or(g.Failure, "it did not start")
		return &pb.StartFailure{Message: fmt.Sprintf("generation %d failed: %s", g.Number, why), Log: log}
	}

	outcome, why := release.OutcomeOf(st, p, g)
	switch {
	case len(g.LastLines) == 0:
		return nil
	case outcome == release.RolledBack:
		return &pb.StartFailure{Message: fmt.Sprintf("release %d was rolled back: %s", g.Number, why), Log: g.LastLines}
	case outcome == release.Failing, outcome == release.Outcome(release.Failed):
		return &pb.StartFailure{Message: fmt.Sprintf("release %d failed: %s", g.Number, why), Log: g.LastLines}
	}
	return nil // it was resumed
}

// LogFix names the command that shows a release's log, even after its droplets are gone. It is empty if g is nil or has no container.
func LogFix(g *inventory.Generation) string {
	if g == nil || g.Template.Container == nil {
		return ""
	}
	return fmt.Sprintf("see `doproxy logs %s --app --release %d`", g.Pool, g.Number)
}

// WithLogFix adds LogFix to the fixes of an API error, which may be nil.
func WithLogFix(err error, g *inventory.Generation) error {
	e, ok := errors.AsType[*api.Error](err)
	if !ok || LogFix(g) == "" {
		return err
	}
	next := *e
	next.Metadata = maps.Collect(maps.All(e.Metadata))
	next.Metadata["fix"] = strings.TrimSpace(e.Metadata["fix"] + "\n" + LogFix(g))
	return &next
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
