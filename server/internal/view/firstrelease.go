package view

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// withFirstRelease makes the steps of a request wait for the verdict on a pool's first release, if that is pending. An update that cannot
// affect the verdict, such as that of maintenance, does not wait.
func withFirstRelease(steps []change.Step, p *inventory.Pool, asked change.Request, res *pb.PoolChange) []change.Step {
	changesRollout := slices.ContainsFunc(res.GetChanges(), func(c *pb.FieldChange) bool { return strings.HasPrefix(c.GetField(), "rollout") })
	affectsVerdict := !asked.IsOutsideTrial || res.GetCreated() || res.GetGeneration() > 0 || changesRollout
	if !release.IsFirstPending(p) || !affectsVerdict {
		return steps
	}

	if len(steps) == 0 { // it repeats a request whose droplets already serve
		steps = []change.Step{{Kind: change.Apply, Pool: p.Name}}
	}
	for i := range steps {
		steps[i].AwaitsFirstRelease = steps[i].Kind == change.Apply
	}
	return steps
}
