package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// withCheckRun makes the steps of a request wait for a pool's pending checks, if the request sets them, or may repeat one that failed
// them. Any other request only gets a warning of their last failure.
func withCheckRun(steps []change.Step, st *inventory.State, p *inventory.Pool, asked change.Request, res *pb.PoolChange) []change.Step {
	if !release.IsCheckRunPending(p) {
		return steps
	}

	mayRepeat := !asked.HasChanges && !asked.IsOutsideTrial
	if asked.IsDeploy { // it cannot have set a check
		mayRepeat = mayRepeat && release.StaysWithFailedChecks(st, p)
	}
	if isFirstRun := changesField(res, "rollout.checks") && len(p.CheckRun.Untried) > 0; isFirstRun || mayRepeat {
		return markApply(steps, p.Name, func(step *change.Step) { step.AwaitsChecks = true })
	}
	if len(p.CheckRun.Failing) == 0 {
		return steps
	}
	text := fmt.Sprintf("%s: the declared check of %s failed when it last ran, and a new image must pass it", p.Name,
		strings.Join(p.CheckRun.Failing, " and "))
	return append(steps, change.Step{Kind: change.Warning, Pool: p.Name, Subject: text})
}

// changesField reports whether a change has a field whose name begins with prefix.
func changesField(res *pb.PoolChange, prefix string) bool {
	return slices.ContainsFunc(res.GetChanges(), func(c *pb.FieldChange) bool { return strings.HasPrefix(c.GetField(), prefix) })
}

// markApply calls mark for each Apply among a pool's steps.
func markApply(steps []change.Step, pool string, mark func(*change.Step)) []change.Step {
	if len(steps) == 0 { // it repeats a request whose droplets already serve
		steps = []change.Step{{Kind: change.Apply, Pool: pool}}
	}
	for i := range steps {
		if steps[i].Kind == change.Apply {
			mark(&steps[i])
		}
	}
	return steps
}
