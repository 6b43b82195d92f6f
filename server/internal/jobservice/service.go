// Package jobservice implements JobService.
package jobservice

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/job"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Service implements pb.JobServiceServer.
type Service struct {
	pb.UnimplementedJobServiceServer

	Store *txn.Store
}

// ListJobs implements pb.JobServiceServer.
func (s *Service) ListJobs(ctx context.Context, req *pb.ListJobsRequest) (*pb.ListJobsResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	visible := scope.Visible(ctx, st)
	res := new(pb.ListJobsResponse)
	if req.GetPool()+req.GetJob() == "" {
		for _, pool := range slices.Sorted(visible.Pools.Keys()) {
			res.Jobs = append(res.Jobs, declaredJobs(st, st.Pools.Get(pool), false)...)
		}
		return res, nil
	}

	p, err := s.findPool(visible, req.GetPool())
	if err != nil {
		return nil, err
	}
	caller := auth.FromContext(ctx)
	res.Jobs = append(declaredJobs(st, p, caller.Role.Includes(inventory.RoleOperator)), oneOffs(st, p, caller.MayRunCommands())...)
	if req.GetJob() == "" {
		return res, nil
	}
	res.Jobs = slices.DeleteFunc(res.Jobs, func(j *pb.JobStatus) bool { return j.GetName() != req.GetJob() })
	if len(res.GetJobs()) == 0 {
		return nil, checkDeclared(st, p, req.GetJob())
	}
	return res, nil
}

func declaredJobs(st *inventory.State, p *inventory.Pool, showsOutput bool) (all []*pb.JobStatus) {
	declared, _ := job.Serving(st, p)
	for _, j := range declared {
		status := statusOf(st.JobHistory(p.Name, j.Name), showsOutput)
		status.Cron = j.Cron
		status.TimeZone = j.TimeZone
		status.Stopped = j.Cron != "" && st.WorkStoppedBy(p) != nil
		if !status.GetStopped() {
			status.NextTime = api.Timestamp(job.Next(j, time.Now()))
		}
		all = append(all, status)
	}
	return all
}

func statusOf(h *inventory.JobHistory, showsOutput bool) *pb.JobStatus {
	status := &pb.JobStatus{Pool: api.PoolName(h.Pool), Name: h.Job}
	for _, r := range h.Runs {
		if !showsOutput {
			r.Output = nil
		}
		status.Runs = append(status.Runs, &pb.JobRun{
			Id: r.ID, State: string(r.State), Manual: r.IsManual, Droplet: r.Droplet, ExitCode: int32(r.ExitCode), Message: r.Message,
			DueTime: api.Timestamp(r.Due), StartTime: api.Timestamp(r.Started), EndTime: api.Timestamp(r.Ended), Output: r.Output,
			LeftProcesses: r.LeftProcesses,
		})
	}
	return status
}

// RunJob implements pb.JobServiceServer.
func (s *Service) RunJob(ctx context.Context, req *pb.RunJobRequest) (*pb.RunJobResponse, error) {
	if req.GetJob() == "" {
		return nil, api.Invalid("job", "", "is missing: see `doproxy job list`")
	}
	m := txn.Mutation{RequestID: req.GetRequestId(), Target: "jobs run " + api.ID(req.GetPool()) + " " + req.GetJob()}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.RunJobResponse], err error) {
		p, err := s.findPool(st, req.GetPool())
		if err != nil {
			return d, err
		}
		if err := checkDeclared(st, p, req.GetJob()); err != nil {
			return d, err
		}
		h := st.JobHistory(p.Name, req.GetJob())
		if err := checkMayStart(ctx, st, p, "job "+h.Job); err != nil {
			return d, err
		}
		if h.IsActive() {
			return d, blocked(p, "job "+h.Job, "its previous run has not ended; see `doproxy job list "+p.Name+"`")
		}

		d.Result = &pb.RunJobResponse{RunId: rand.Text()}
		d.Operation = txn.Awaiting(change.Step{Kind: change.Job, Pool: p.Name, Subject: h.Job, Names: []string{d.Result.GetRunId()}})
		d.Txn = s.addRun(st, p, h, d.Result.GetRunId())
		return d, nil
	})
	return out.Result, err
}

// addRun returns the transaction that stores a record with a new manual run.
func (s *Service) addRun(st *inventory.State, p *inventory.Pool, h *inventory.JobHistory, id string) (tx inventory.Txn) {
	h.Runs = append(h.Runs, inventory.JobRun{ID: id, IsManual: true, State: inventory.JobPending, Due: time.Now().UTC()})
	h.IsStopped = h.IsStopped || st.WorkStoppedBy(p) != nil // or the leader would skip the run when it notices the stop
	tx.Guards = st.WorkGuards(s.Store.Keys, p)
	tx.Add(inventory.Put(s.Store.Keys, h))
	return tx
}

// checkMayStart returns an error if a pool cannot run anything for the caller. what names the run.
func checkMayStart(ctx context.Context, st *inventory.State, p *inventory.Pool, what string) error {
	caller := auth.FromContext(ctx)
	if stopper := st.WorkStoppedBy(p); stopper != nil {
		if m := stopper.ManualMaintenance; m.By != caller.Name && !caller.IsAdmin() {
			return blocked(p, what, fmt.Sprintf("%s has stopped the work for the maintenance of pool %s; ask %[1]s or an admin to run it",
				m.By, stopper.Name))
		}
		if p.Worker {
			return blocked(p, what, "a maintenance has stopped the pool's workers; use a pool that is not a worker")
		}
	}
	if p.Desired == 0 {
		return blocked(p, what, "the pool has no droplets; add one with `doproxy scale "+p.Name+"=1`")
	}
	return nil
}

func blocked(p *inventory.Pool, what, why string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonJobBlocked, Subject: api.PoolName(p.Name), Claim: api.NothingChanged,
		Message: what + " cannot start: " + why}
}

// findPool returns a pool by its resource name.
func (s *Service) findPool(st *inventory.State, pool string) (*inventory.Pool, error) {
	name, err := api.ParsePool("pool", pool)
	if err != nil {
		return nil, err
	}
	return s.Store.FindPool(st, name, "")
}

// checkDeclared returns an error unless a pool's serving release has a job.
func checkDeclared(st *inventory.State, p *inventory.Pool, jobName string) error {
	var names []string
	declared, _ := job.Serving(st, p)
	for _, j := range declared {
		if j.Name == jobName {
			return nil
		}
		names = append(names, j.Name)
	}
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonJobNotFound, Message: fmt.Sprintf(
		"job %s not found: the serving release of pool %s has %s in template.container.jobs", api.Quote(jobName), p.Name,
		cmp.Or(phrase.ShortList(names), "none"))}
}
