package web

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/ui/view"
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

	Rollback []offer // to the last good release
}

func (c cluster) loadRelease(ctx context.Context, conn grpc.ClientConnInterface, pool *pb.Pool) (r release) {
	if pool.GetMembers() != nil {
		return r
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	res, err := pb.NewRolloutServiceClient(conn).ListGenerations(ctx, &pb.ListGenerationsRequest{Parent: pool.GetName()})
	if all := res.GetGenerations(); len(all) > 0 {
		var rollout *pb.Rollout
		rollout, err = getRollout(ctx, conn, pool.GetName())
		r.Latest = all[0].GetGeneration()
		r.History = c.releaseTable(pool.GetName(), all)
		r.Rollback = c.lastGoodRollback(pool.GetName(), rollout)
	}
	if err == nil && pool.GetTemplate().GetContainer() != nil {
		var jobs *pb.ListJobsResponse
		jobs, err = pb.NewJobServiceClient(conn).ListJobs(ctx, &pb.ListJobsRequest{Pool: pool.GetName()})
		r.Jobs = slices.DeleteFunc(jobs.GetJobs(), view.IsOneOff)
		r.JobTable = view.NewTable(r.Jobs, (*pb.JobStatus).GetName, view.JobColumns[1:]) // without the pool
	}
	r.Error = status.Convert(err).Message()
	return r
}

func getRollout(ctx context.Context, conn grpc.ClientConnInterface, pool string) (*pb.Rollout, error) {
	return pb.NewRolloutServiceClient(conn).GetRollout(ctx, &pb.GetRolloutRequest{Name: api.RolloutName(view.ID(pool))})
}

// releaseTable lists the latest generations, with a button beside each one that the caller can roll back to. history is newest first.
func (c cluster) releaseTable(pool string, history []*pb.GenerationTemplate) view.Table {
	button := view.Column[*pb.GenerationTemplate]{Head: actionHead, Spare: true, Cell: func(g *pb.GenerationTemplate) view.Cell {
		if !g.GetRollbackCandidate() || !c.may("undo", pool) {
			return view.Cell{}
		}
		current := history[0].GetGeneration().GetNumber()
		return view.Cell{Text: "Roll back to this", Name: rollbackPath(pool, current, g.GetGeneration().GetNumber())}
	}}
	name := func(g *pb.GenerationTemplate) string { return g.GetGeneration().GetName() }
	return view.NewTable(history[:min(len(history), maxReleases)], name, append(slices.Clone(view.GenerationColumns), button))
}

// rollbackPath names the current generation too, so that a stale page cannot undo a later deploy.
func rollbackPath(pool string, current, target int64) string {
	return fmt.Sprintf("change/undo?name=%s&generation=%d&to=%d", pool, current, target)
}

// lastGoodRollback offers what `doproxy rollback` would do, if that is possible and the caller may do it.
func (c cluster) lastGoodRollback(pool string, r *pb.Rollout) []offer {
	if r.GetUndoGeneration() == 0 || !c.may("undo", pool) {
		return nil
	}
	target := r.GetUndoGeneration()
	return []offer{{rollbackPath(pool, r.GetGeneration(), target), fmt.Sprint("Roll back to generation ", target)}}
}

// lastRun returns a job's latest run, or nil.
func lastRun(j *pb.JobStatus) *pb.JobRun {
	if runs := j.GetRuns(); len(runs) > 0 {
		return runs[len(runs)-1]
	}
	return nil
}
