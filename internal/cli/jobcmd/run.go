package jobcmd

import (
	"errors"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// awaitRun waits until a run has ended, and prints its output and result. args are the pool and the job.
func awaitRun(s *session.Session, req *doproxyv1.RunJobRequest, res *doproxyv1.RunJobResponse, args []string) error {
	run, failure := followRun(s, req, res)
	if run == nil && progress.IsResult(failure) {
		return failure
	}
	if run == nil {
		return s.Fail(failure, "this does not stop the run: see `doproxy job list "+output.QuoteArgs(args)+"`")
	}

	if err := s.Show(run, view.Each(run.GetOutput(), output.LogLine)); err != nil {
		return err
	}
	if failure != nil {
		return failure
	}
	s.Print("Success: job " + req.GetJob() + " " + view.JobRunSummary(run) + ".\n")
	return nil
}

// followRun waits for the operation of a run, and returns its error unless it has succeeded. With an error, the run may be nil.
func followRun(s *session.Session, req *doproxyv1.RunJobRequest, res *doproxyv1.RunJobResponse) (*doproxyv1.JobRun, error) {
	notices := newRunNotices(s, req.GetJob())
	_, failure := progress.Watch(s, progress.Idempotent, res.GetOperation(), func(m *doproxyv1.Operation) {
		if m.GetState() == doproxyv1.Operation_STATE_RUNNING {
			notices.show(m.GetMessage())
		}
	})
	if failure != nil && !progress.IsResult(failure) {
		return nil, failure
	}

	run, err := readEndedRun(s, req, res.GetRunId())
	switch {
	case err != nil && failure != nil:
		return nil, failure
	case err != nil:
		s.Warnf("cannot show the output of the run: %v", clierr.From(err))
		return &doproxyv1.JobRun{Id: res.GetRunId(), State: string(inventory.JobSucceeded), Manual: true}, nil
	case failure != nil:
		return run, clierr.New(clierr.From(failure).ExitCode(), errors.New(view.JobRunSummary(run)))
	}
	return run, nil
}

// readEndedRun returns a run with its output, which an operation leaves out because viewers may watch it.
func readEndedRun(s *session.Session, req *doproxyv1.RunJobRequest, id string) (*doproxyv1.JobRun, error) {
	retry := client.Retry{Repeat: true, Persist: true, Attempt: client.AnswerTime}
	res, err := s.ListJobs(s.Ctx, &doproxyv1.ListJobsRequest{Pool: req.GetPool(), Job: req.GetJob()}, retry)
	if err != nil {
		return nil, err
	}
	run := findRun(res, id)
	if run.GetEndTime() == nil {
		return nil, errors.New("it is not in the job's history")
	}
	return run, nil
}

// findRun returns the sanitized run with an ID, or nil.
func findRun(res *doproxyv1.ListJobsResponse, id string) *doproxyv1.JobRun {
	for _, job := range res.GetJobs() {
		for _, run := range job.GetRuns() {
			if run.GetId() == id {
				return output.Sanitized(run)
			}
		}
	}
	return nil
}

// runNotices prints the states of a run that has not ended, as they change.
type runNotices struct {
	s     *session.Session
	job   string
	shown string
}

func newRunNotices(s *session.Session, job string) *runNotices {
	return &runNotices{s: s, job: job, shown: string(inventory.JobPending)}
}

func (n *runNotices) show(state string) {
	isNews := state != "" && state != n.shown
	if isNews && !n.s.Flags.NoProgress {
		n.s.Noticef("job %s is %s", n.job, state)
		n.shown = state
	}
}
