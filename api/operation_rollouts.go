package api

import (
	"cmp"
	"fmt"
	"strings"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// RolloutOperation is how a changed template reaches a pool's droplets.
func RolloutOperation(m *pb.WatchRolloutResponse) *pb.Operation {
	r := m.GetRollout()
	pool := strings.TrimSuffix(r.GetName(), "/rollout")
	verb := "Rolling out"
	if r.GetPhase() == "canary" {
		verb = "Analyzing the canary of"
	}
	op := &pb.Operation{Target: pool, Title: fmt.Sprintf("%s generation %d of %s", verb, r.GetGeneration(), ID(pool)), Message: RolloutText(r),
		State: stateOf(r.GetPhase() == "complete"), Stages: []*pb.OperationStage{{Name: "updated", Count: r.GetUpdated(), Total: &r.Desired}},
		Conditions: m.GetConditions(), StartTime: r.GetStartTime(), Details: &pb.Operation_Rollout{Rollout: m}}
	op.Message += bootText(m.GetMoving())
	op.Wait = r.GetWait()
	if e := r.GetEvidence(); e != nil {
		op.Evidence = []*pb.Evidence{e}
	}
	if r.GetPause() != nil {
		op.State = pb.Operation_STATE_WAITING
	}
	for _, s := range []*pb.OperationStage{{Name: "starting", Count: r.GetStarting()}, {Name: "leaving", Count: r.GetLeaving()}} {
		if s.Count > 0 {
			op.Stages = append(op.Stages, s)
		}
	}
	for _, d := range m.GetMoving() {
		addItem(op, dropletItem(d, 0))
	}
	return op
}

// RolloutText is where a rollout stands, in one line.
func RolloutText(r *pb.Rollout) string {
	parts := []string{fmt.Sprintf("generation %d %s, updated %d/%d", r.GetGeneration(), r.GetPhase(), r.GetUpdated(), r.GetDesired())}
	for _, part := range []struct {
		name  string
		count int32
	}{{"starting", r.GetStarting()}, {"outdated", r.GetOutdated()}, {"leaving", r.GetLeaving()}} {
		if part.count > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", part.name, part.count))
		}
	}
	text := strings.Join(parts, ", ")
	if r.GetPause() != nil {
		text += ", paused: " + RolloutPauseText(r.GetPause())
	}
	if next := r.GetNextGeneration(); next > 0 && next != r.GetGeneration() && (r.GetPause() != nil || r.GetStallTime() != nil) {
		text += fmt.Sprintf("; other new droplets use generation %d", next)
	}
	return text
}

// RolloutPauseText says why a rollout does not go on.
func RolloutPauseText(p *pb.RolloutPause) string {
	text := cmp.Or(map[string]string{
		"request":      "it was paused manually",
		"manual-start": "rollouts of this pool are started manually",
		"failed":       "the release failed",
		"inconclusive": "the canary analysis timed out without a verdict",
	}[p.GetReason()], p.GetReason())
	if p.GetMessage() != "" {
		text += " (" + p.GetMessage() + ")"
	}
	return text
}

// RolloutPauseFix says how to continue a paused rollout. Resuming an inconclusive canary only repeats its analysis.
func RolloutPauseFix(pool string, p *pb.RolloutPause) string {
	resume := "`doproxy rollout resume " + pool + "`"
	if p.GetReason() == "inconclusive" {
		return "continue with `doproxy rollout promote " + pool + "`, or try the analysis again with " + resume
	}
	return "continue with " + resume
}

// RolloutStopped returns why a rollout does not go on by itself, and what can be done; nil if it does.
func RolloutStopped(m *pb.WatchRolloutResponse) error {
	r, name := m.GetRollout(), m.GetRollout().GetName()
	pool := ID(strings.TrimSuffix(name, "/rollout"))
	var undo []string
	if canRollBack(r) {
		undo = []string{"or roll back with " + rollbackCommand(pool, r)}
	}
	switch pause := r.GetPause(); {
	case pause != nil:
		fixes := []string{RolloutPauseFix(pool, pause)}
		if pause.GetReason() == "failed" {
			fixes = []string{"apply a fixed template, or retry this one with `doproxy rollout resume " + pool + "`"}
		}
		if r.GetPhase() == "canary" && pause.GetReason() == "request" {
			fixes = append(fixes, "or replace all droplets with `doproxy rollout promote "+pool+"`")
		}
		why := fmt.Sprintf("the rollout of generation %d is waiting: %s", r.GetGeneration(), RolloutPauseText(pause))
		return OperationStopped(name, why, append(fixes, undo...)...)
	case r.GetStallTime() != nil:
		why := "the rollout is stalled: " + RolloutText(r)
		for i, c := range m.GetConditions() {
			if i == 0 {
				why += ": " + ConditionText(c)
			} else if strings.HasPrefix(c.GetType(), "limit.") || strings.HasPrefix(c.GetType(), "rollout.") {
				why += "; " + ConditionText(c)
			}
		}
		for _, d := range m.GetMoving() {
			if check := failedCheck(d); check != "" && !isLeaving(d) && !strings.Contains(why, check) {
				why += "; " + d.GetHostname() + " fails its health check: " + check
			}
		}
		return OperationStalled(why, append([]string{"see `doproxy help docs/troubleshooting.md#a-rollout-is-stuck`"}, undo...)...)
	}
	return nil
}

func canRollBack(r *pb.Rollout) bool { return r.GetUndoGeneration() > 0 || r.GetUndoNeedsSecrets() }

// rollbackCommand returns the command that undoes a rollout, with what that would bring back.
func rollbackCommand(pool string, r *pb.Rollout) string {
	command := "doproxy rollback " + pool
	if r.GetUndoNeedsSecrets() {
		command += " --with-secrets"
	}
	return strings.TrimSpace("`" + command + "` " + r.GetUndoCaveat())
}
