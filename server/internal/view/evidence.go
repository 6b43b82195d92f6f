package view

import (
	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// GuardEvidence returns a stored result in the form of an operation's, or nil for nil.
func GuardEvidence(pool string, g *inventory.GuardResult) *pb.Evidence {
	if g == nil {
		return nil
	}
	return &pb.Evidence{Pool: pool, Verdict: string(g.Verdict), Basis: string(g.Basis), Message: g.Message}
}

// rolloutEvidence returns what the result of a rollout rests on, or nil if it has none. updated is how many of its droplets serve.
func rolloutEvidence(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, updated int32) *pb.Evidence {
	passed := func(basis inventory.Basis, message string) *pb.Evidence {
		return &pb.Evidence{Pool: p.Name, Verdict: string(inventory.VerdictPassed), Basis: string(basis), Message: message}
	}
	switch {
	case r.Phase != inventory.RolloutComplete:
		return nil
	case r.Guard != nil:
		return GuardEvidence(p.Name, r.Guard)
	case updated == 0:
		return nil
	case p.Worker && p.Template.Container != nil && len(p.Template.Container.HealthCommand) > 0:
		return GuardEvidence(p.Name, release.HealthCommandResult(st.PoolDroplets(p.Name)))
	case p.Worker:
		const message = "the workers run, which does not show that they do their work: set template.container.health_command"
		return passed(inventory.BasisRunning, message)
	case p.Rollout.WithDefaults().Guard == inventory.ActionNone:
		return passed(inventory.BasisHealthChecks, "requests were not judged, because rollout.guard is none")
	}
	return nil
}

// rolloutWait returns what a rollout waits for, or nil.
func rolloutWait(st *inventory.State, r *inventory.Rollout) *pb.Wait {
	return WaitToProto(release.WaitOf(st, r))
}

// WaitToProto returns a reported wait in the form of an operation's, or nil for nil.
func WaitToProto(w *inventory.Wait) *pb.Wait {
	if w == nil {
		return nil
	}
	return &pb.Wait{Reason: string(w.Reason), Message: w.Message, EndTime: api.Timestamp(w.Until)}
}
