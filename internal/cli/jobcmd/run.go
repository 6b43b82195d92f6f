package jobcmd

import (
	"cmp"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// requestedRun is a run that the API has accepted.
type requestedRun struct{ pool, job, id, operation string }

// runner is one use of `job run`.
type runner struct {
	requestID string
	timeout   *durationpb.Duration // nil for the default
	waits     func() bool
}

func runCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "run POOL [JOB] [-- COMMAND ...]", Short: "Run a declared job or a one-off command, and wait for its result",
		Long: `Run a declared job or a one-off command in a new container, and print the end of
its output. The exit code is 1 unless it succeeds. It continues if you
disconnect, or if --timeout ends the wait.

A one-off command needs the admin role or --allow-apply, but no SSH access. It
gets no input, and no shell interprets its arguments.`,
		Example:           "  doproxy job run shop cleanup\n  doproxy job run shop -- bin/rails db:seed",
		ValidArgsFunction: command.CompletePools(c, 1), Args: checkRunArguments,
	}
	r := runner{waits: command.WaitFlags(cmd)}
	var timeout time.Duration
	command.RequestIDFlag(cmd, &r.requestID)
	command.DurationFlag(cmd.Flags(), &timeout, "run-timeout", "kill a one-off command after this time, at most 24h (default 1h)")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		r.requestID = cmp.Or(r.requestID, session.NewRequestID())
		if cmd.ArgsLenAtDash() < 0 {
			return r.runJob(s, args[0], args[1])
		}
		if cmd.Flags().Changed("run-timeout") {
			r.timeout = durationpb.New(timeout)
		}
		return r.runOneOff(s, args[0], args[1:])
	})
	return cmd
}

func checkRunArguments(cmd *cobra.Command, args []string) error {
	dash := cmd.ArgsLenAtDash()
	isJob := dash < 0 && len(args) == 2
	isOneOff := dash == output.If(cmd.Flags().Changed("pool"), 0, 1) && len(args) >= 2
	switch {
	case !isJob && !isOneOff:
		return clierr.ArgumentError("job run: specify POOL JOB, or POOL -- COMMAND, as in `doproxy job run web -- ls -l`")
	case isJob && cmd.Flags().Changed("run-timeout"):
		return clierr.ArgumentError("job run: --run-timeout is for one-off commands; a declared job has its own timeout")
	case !utf8.ValidString(strings.Join(args, " ")):
		return clierr.ArgumentError("job run: the arguments must be valid UTF-8")
	}
	return nil
}

func (r runner) runJob(s *session.Session, pool, job string) error {
	res, err := s.RunJob(s.Ctx, &doproxyv1.RunJobRequest{Pool: output.PoolName(pool), Job: job, RequestId: r.requestID})
	if err != nil {
		return s.FailRequest(r.requestID, err)
	}
	if !r.waits() {
		return s.Showf(res, "Requested: run job %s of pool %s.\n", job, pool)
	}
	return awaitRun(s, requestedRun{pool: pool, job: job, id: res.GetRunId(), operation: res.GetOperation()})
}

func (r runner) runOneOff(s *session.Session, pool string, words []string) error {
	req := &doproxyv1.RunCommandRequest{Pool: output.PoolName(pool), Command: words, Timeout: r.timeout, RequestId: r.requestID}
	res, err := s.RunCommand(s.Ctx, req)
	if err != nil {
		return s.FailRequest(r.requestID, err)
	}
	job := output.Sanitize(res.GetJob())
	if !r.waits() {
		return s.Showf(res, "Requested: run job %s of pool %s.\n", job, pool)
	}
	s.Noticef("the command continues if you disconnect. To stop it, run `doproxy job stop %s %s`", pool, job)
	return awaitRun(s, requestedRun{pool: pool, job: job, id: job, operation: res.GetOperation()})
}

// awaitRun waits until a run has ended, and prints its output and result.
func awaitRun(s *session.Session, req requestedRun) error {
	run, failure := followRun(s, req)
	if run == nil && progress.IsResult(failure) {
		return failure
	}
	if run == nil {
		return s.Fail(failure, "this does not stop the run: see `doproxy job list "+output.QuoteArgs([]string{req.pool, req.job})+"`")
	}

	if err := s.Show(run, view.Each(run.GetOutput(), output.LogLine)); err != nil {
		return err
	}
	if failure != nil {
		return failure
	}
	s.Print("Success: job " + req.job + " " + view.JobRunSummary(run) + ".\n")
	return nil
}

// followRun waits for the operation of a run, and returns its error unless it has succeeded. With an error, the run may be nil.
func followRun(s *session.Session, req requestedRun) (*doproxyv1.JobRun, error) {
	notices := newRunNotices(s, req.job)
	_, failure := progress.Watch(s, progress.Idempotent, req.operation, func(m *doproxyv1.Operation) {
		if m.GetState() == doproxyv1.Operation_STATE_RUNNING {
			notices.show(m.GetMessage())
		}
	})
	if failure != nil && !progress.IsResult(failure) {
		return nil, failure
	}

	run, err := readEndedRun(s, req)
	switch {
	case err != nil && failure != nil:
		return nil, failure
	case err != nil:
		s.Warnf("cannot show the output of the run: %v", clierr.From(err))
		return &doproxyv1.JobRun{Id: req.id, State: string(inventory.JobSucceeded), Manual: true}, nil
	case failure != nil:
		return run, clierr.New(clierr.From(failure).ExitCode(), errors.New(view.JobRunSummary(run)))
	}
	return run, nil
}

// readEndedRun returns a run with its output, which an operation leaves out because viewers may watch it.
func readEndedRun(s *session.Session, req requestedRun) (*doproxyv1.JobRun, error) {
	retry := client.Retry{Repeat: true, Persist: true, Attempt: client.AnswerTime}
	res, err := s.ListJobs(s.Ctx, &doproxyv1.ListJobsRequest{Pool: output.PoolName(req.pool), Job: req.job}, retry)
	if err != nil {
		return nil, err
	}
	run := findRun(res, req.id)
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
