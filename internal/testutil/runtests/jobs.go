package main

import (
	"bufio"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// backgroundNiceness gives a background job a tenth of the weight of another.
const backgroundNiceness = "10"

//go:embed yield.sh
var yieldScript string

// job is one process of a package's test binary.
type job struct {
	schedule schedule
	pkg      string
	dir      string
	tests    []string
	// overlapsMore is set if any of the tests has that trait.
	overlapsMore bool
}

// planJobs returns a job for each package and schedule. The largest come first, so that no stage ends with one long job.
func planJobs(tests []test) (jobs []job) {
	for _, t := range tests {
		i := slices.IndexFunc(jobs, func(j job) bool { return j.pkg == t.Package && j.schedule == t.schedule })
		if i < 0 {
			i = len(jobs)
			jobs = append(jobs, job{schedule: t.schedule, pkg: t.Package, dir: t.dir})
		}
		jobs[i].tests = append(jobs[i].tests, t.Test)
		jobs[i].overlapsMore = jobs[i].overlapsMore || t.overlapsMore
	}
	slices.SortStableFunc(jobs, func(a, b job) int { return len(b.tests) - len(a.tests) })
	return jobs
}

// runner runs compiled tests.
type runner struct {
	options

	converter string            // the path of Go's test2json
	binaries  map[string]string // by package
}

// runStages runs all jobs, even after one has failed. The comments on the schedules give the reasons for this order.
func (rn *runner) runStages(ctx context.Context, jobs []job, r *report) {
	stopReminding := r.remindEvery(reminderInterval)
	defer stopReminding()

	runSchedule := func(s schedule, concurrently int) {
		var running sync.WaitGroup
		turns := make(chan struct{}, concurrently)
		for _, j := range filter(jobs, func(j job) bool { return j.schedule == s }) {
			turns <- struct{}{}
			running.Go(func() {
				rn.runJob(ctx, j, r)
				<-turns
			})
		}
		running.Wait()
	}

	var computing, waiting sync.WaitGroup
	computing.Go(func() { runSchedule(background, rn.cores) })
	runSchedule(compiling, rn.cores)

	waiting.Go(func() { runSchedule(idle, rn.parallelism()) })
	runSchedule(normal, rn.cores+1)
	waiting.Wait()

	runSchedule(quiet, rn.parallelism())
	computing.Wait()

	runSchedule(alone, 1)
}

// parallelism returns how many tests may overlap. Those of processes and stores wait most of the time, except under the race detector.
func (o options) parallelism() int {
	if o.race {
		return o.cores
	}
	return 2 * o.cores
}

// parallelismOf returns how many tests of a job may overlap.
func (o options) parallelismOf(j job) int {
	switch {
	case j.schedule == idle:
		return o.cores + 1
	case j.overlapsMore && !o.race:
		return 3 * o.cores
	default:
		return o.parallelism()
	}
}

func (rn *runner) command(ctx context.Context, j job) *exec.Cmd {
	args := append([]string{
		rn.binaries[j.pkg], "-test.v=test2json", "-test.paniconexit0",
		"-test.timeout=" + rn.tier().timeout().String(),
		"-test.parallel=" + strconv.Itoa(rn.parallelismOf(j)),
		"-test.short=" + strconv.FormatBool(rn.race),
		"-test.run=^(" + strings.Join(j.tests, "|") + ")$",
	}, rn.testFlags...)

	env := []string{need.TierVariable + "=" + string(rn.tier()), "GOGC=400", need.MatricesVariable + "=sample"}
	if rn.isRelease {
		env = append(env, need.MatricesVariable+"=all")
	}
	if j.schedule == background {
		args = append([]string{"sh", "-c", yieldScript, "yield.sh", backgroundNiceness}, args...)
		// A second thread would cost simulated time a sixth more. Rare garbage collections are faster, but need a bound.
		env = append(env, "GOMAXPROCS=1", "GOGC=1000", "GOMEMLIMIT=2GiB")
	}

	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = j.dir
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if j.schedule == background {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		// The terminal's signals do not reach the tests in that session.
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	}
	cmd.WaitDelay = 15 * time.Second
	return cmd
}

// runJob passes the job's events to the report.
func (rn *runner) runJob(ctx context.Context, j job, r *report) {
	if ctx.Err() != nil {
		return
	}
	t := r.newTracker(j.pkg)
	t.endJob(rn.convertOutput(rn.command(ctx, j), t.handle))
}

// convertOutput runs a test binary, and turns its output into events.
func (rn *runner) convertOutput(tests *exec.Cmd, handle func(event)) error {
	text, textInput := io.Pipe()
	tests.Stdout = textInput
	tests.Stderr = textInput

	converter := exec.Command(rn.converter, "-t")
	converter.Stdin = text
	converter.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // It outlasts Ctrl-C, and ends with its input.
	events, err := converter.StdoutPipe()
	if err != nil {
		return err
	}
	if err := converter.Start(); err != nil {
		return err
	}

	ended := make(chan error, 1)
	go func() {
		ended <- tests.Run()
		_ = textInput.Close()
	}()

	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			break
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: actionOutput, Output: string(line)}
		}
		handle(e)
	}
	_ = text.Close() // If the converter was killed, the tests must not wait for it.

	if err := converter.Wait(); err != nil {
		return errors.Join(err, <-ended)
	}
	return <-ended
}
