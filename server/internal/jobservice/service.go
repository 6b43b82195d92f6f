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
	st = scope.Visible(ctx, st)
	pools, showsOutput := slices.Sorted(st.Pools.Keys()), false
	if req.GetPool()+req.GetJob() != "" {
		p, err := s.findPool(st, req.GetPool(), req.GetJob())
		if err != nil {
			return nil, err
		}
		pools, showsOutput = []string{p.Name}, auth.FromContext(ctx).Role.Includes(inventory.RoleOperator)
	}
	res := new(pb.ListJobsResponse)
	for _, pool := range pools {
		declared, _ := job.Serving(st, st.Pools.Get(pool))
		for _, j := range declared {
			if req.GetJob() == "" || req.GetJob() == j.Name {
				res.Jobs = append(res.Jobs, statusOf(j, st.JobHistory(pool, j.Name), showsOutput))
			}
		}
	}
	return res, nil
}

func statusOf(j inventory.Job, h *inventory.JobHistory, showsOutput bool) *pb.JobStatus {
	status := &pb.JobStatus{
		Pool: api.PoolName(h.Pool), Name: j.Name, Cron: j.Cron, TimeZone: j.TimeZone, NextTime: api.Timestamp(job.Next(j, time.Now())),
	}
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
		p, err := s.findPool(st, req.GetPool(), req.GetJob())
		if err != nil {
			return d, err
		}
		h := st.JobHistory(p.Name, req.GetJob())
		switch {
		case p.Desired == 0:
			return d, blocked(h, "the pool has no droplets; add one with `doproxy scale "+p.Name+"=1`")
		case slices.ContainsFunc(h.Runs, inventory.JobRun.IsActive):
			return d, blocked(h, "its previous run has not ended; see `doproxy job list "+p.Name+"`")
		}
		d.Result = &pb.RunJobResponse{RunId: rand.Text()}
		d.Operation = txn.Awaiting(change.Step{Kind: change.Job, Pool: p.Name, Subject: h.Job, Names: []string{d.Result.GetRunId()}})
		h.Runs = append(h.Runs, inventory.JobRun{ID: d.Result.GetRunId(), IsManual: true, State: inventory.JobPending, Due: time.Now().UTC()})
		d.Txn.Guards = []inventory.Guard{{Key: s.Store.Keys.Pool(p.Name), Mod: p.Mod}}
		d.Txn.Add(inventory.Put(s.Store.Keys, h))
		return d, nil
	})
	return out.Result, err
}

func blocked(h *inventory.JobHistory, why string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonJobBlocked, Subject: api.PoolName(h.Pool), Claim: api.NothingChanged,
		Message: "job " + h.Job + " cannot start: " + why}
}

// findPool returns a pool by its resource name. Unless jobName is empty, its serving release must have that job.
func (s *Service) findPool(st *inventory.State, pool, jobName string) (*inventory.Pool, error) {
	name, err := api.ParsePool("pool", pool)
	if err != nil {
		return nil, err
	}
	p, err := s.Store.FindPool(st, name, "")
	if err != nil || jobName == "" {
		return p, err
	}
	var names []string
	declared, _ := job.Serving(st, p)
	for _, j := range declared {
		if j.Name == jobName {
			return p, nil
		}
		names = append(names, j.Name)
	}
	return nil, &api.Error{Code: codes.NotFound, Reason: api.ReasonJobNotFound, Message: fmt.Sprintf(
		"job %s not found: the serving release of pool %s has %s in template.container.jobs", api.Quote(jobName), name,
		cmp.Or(phrase.ShortList(names), "none"))}
}
