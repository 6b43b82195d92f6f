package view

import (
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// withFirstRelease makes the steps of a request wait for the verdict on a pool's first release, if that is pending. An update that cannot
// affect the verdict, such as that of maintenance, does not wait.
func withFirstRelease(steps []change.Step, p *inventory.Pool, asked change.Request, res *pb.PoolChange) []change.Step {
	bringsRelease := res.GetCreated() || res.GetGeneration() > 0
	isUnrelated := asked.IsOutsideTrial && !bringsRelease && !changesField(res, "rollout")
	if !release.IsFirstPending(p) || isUnrelated {
		return steps
	}
	return markApply(steps, p.Name, func(step *change.Step) { step.AwaitsFirstRelease = true })
}
