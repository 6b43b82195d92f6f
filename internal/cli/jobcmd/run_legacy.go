package jobcmd

import (
	"context"
	"errors"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// maxAbsences is how many polls may lack a run, as those of a lagging node do.
const maxAbsences = 30

// pollRunOnOlderAgent is followRun for an agent that returns no operation. It continues through the loss of a node.
func pollRunOnOlderAgent(s *session.Session, req *doproxyv1.RunJobRequest, id string) (run *doproxyv1.JobRun, err error) {
	notices := newRunNotices(s, req.GetJob())
	err = s.Try(s.Ctx, client.Retry{Repeat: true, Persist: true}, func(ctx context.Context, contact func()) error {
		for absences := 0; absences < maxAbsences; absences++ {
			res, err := s.ListJobs(ctx, &doproxyv1.ListJobsRequest{Pool: req.GetPool(), Job: req.GetJob()})
			if err != nil {
				return err
			}
			contact()
			if found := findRun(res, id); found != nil {
				run = found
				absences = 0
			}
			if run.GetEndTime() != nil {
				return nil
			}
			notices.show(view.JobRunSummary(run))
			if timing.Sleep(ctx, time.Second) != nil {
				return context.Cause(ctx)
			}
		}
		return errors.New("the run is no longer recorded")
	})
	if err != nil {
		return nil, err
	}
	return run, failureOf(run)
}

// failureOf returns the error of a run that has ended, or nil if it has succeeded.
func failureOf(run *doproxyv1.JobRun) error {
	if run.GetState() == string(inventory.JobSucceeded) {
		return nil
	}
	return errors.New(view.JobRunSummary(run))
}
