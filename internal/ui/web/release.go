package web

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const maxReleases = 5

// release is what a pool runs: its latest generations and its jobs.
type release struct {
	Latest   *pb.Generation
	History  view.Table
	Jobs     []*pb.JobStatus
	JobTable view.Table
	Error    string

	Unverified string // why the rollout guard could not verify Latest
}

func loadRelease(ctx context.Context, conn grpc.ClientConnInterface, pool *pb.Pool) (r release) {
	if pool.GetMembers() != nil {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	res, err := pb.NewRolloutServiceClient(conn).ListGenerations(ctx, &pb.ListGenerationsRequest{Parent: pool.GetName()})
	if all := res.GetGenerations(); len(all) > 0 {
		r.Latest = all[0].GetGeneration()
		r.History = view.NewTable(all[:min(len(all), maxReleases)],
			func(g *pb.GenerationTemplate) string { return g.GetGeneration().GetName() }, view.GenerationColumns)
		err = r.markUnverified(ctx, conn, pool)
	}
	if err == nil && pool.GetTemplate().GetContainer() != nil {
		var jobs *pb.ListJobsResponse
		jobs, err = pb.NewJobServiceClient(conn).ListJobs(ctx, &pb.ListJobsRequest{Pool: pool.GetName()})
		r.Jobs = jobs.GetJobs()
		r.JobTable = view.NewTable(r.Jobs, (*pb.JobStatus).GetName, view.JobColumns[1:]) // without the pool
	}
	r.Error = status.Convert(err).Message()
	return r
}

// markUnverified replaces the latest generation's "complete" if the guard did not pass it. Earlier verdicts are not stored.
func (r *release) markUnverified(ctx context.Context, conn grpc.ClientConnInterface, pool *pb.Pool) error {
	rollout, err := pb.NewRolloutServiceClient(conn).GetRollout(ctx, &pb.GetRolloutRequest{Name: api.RolloutName(view.ID(pool.GetName()))})
	guard, cells := rollout.GetGuard(), r.History.Rows[0].Cells
	state := slices.IndexFunc(cells, func(c view.Cell) bool { return c.Tone == view.Good })
	if state >= 0 && guard != nil && guard.GetVerdict() != string(inventory.VerdictPassed) && rollout.GetGeneration() == r.Latest.GetNumber() {
		r.Unverified, cells[state].Text, cells[state].Tone = guard.GetMessage(), "unverified", view.Warn
	}
	return err
}

// RollbackOffers returns the rollback of a failing pool's completed deploy. It names the generation, so that it cannot undo a later one.
func (v poolView) RollbackOffers() []offer {
	g := v.Release.Latest
	if !v.IsFailing() || v.Rollout != nil || g.GetNumber() < 2 || g.GetTrigger() != string(inventory.TriggerTemplate) {
		return nil
	}
	offers := v.offers(v.Name, "undo")
	for i := range offers {
		offers[i].Path += fmt.Sprint("&generation=", g.GetNumber())
	}
	return offers
}

// lastRun returns a job's latest run, or nil.
func lastRun(j *pb.JobStatus) *pb.JobRun {
	if runs := j.GetRuns(); len(runs) > 0 {
		return runs[len(runs)-1]
	}
	return nil
}
