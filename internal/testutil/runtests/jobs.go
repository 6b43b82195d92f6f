package main

import (
	"bufio"
	"context"
	_ "embed"
	"encoding/json"
	"io"
	"iter"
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

// job is one call of `go test`.
type job struct {
	schedule schedule
	packages []string
	// tests select a part of a single package. A job without them runs its packages whole.
	tests []string
}

// planJobs returns the jobs that run each selected test once. Whole packages of one schedule share a job, because each call of the go
// command loads all dependencies again.
func planJobs(all, selected []test) (jobs []job) {
	allNames := namesByPackage(all)
	for _, s := range schedules {
		scheduled := filter(selected, func(t test) bool { return t.schedule == s })
		jobs = append(jobs, planSchedule(s, allNames, scheduled)...)
	}
	return jobs
}

func planSchedule(s schedule, allNames map[string][]string, scheduled []test) (jobs []job) {
	names := namesByPackage(scheduled)
	shared := job{schedule: s}

	for _, pkg := range packagesOf(scheduled) {
		isWhole := len(names[pkg]) == len(allNames[pkg])
		if isWhole && s != alone {
			shared.packages = append(shared.packages, pkg)
		} else {
			jobs = append(jobs, job{schedule: s, packages: []string{pkg}, tests: names[pkg]})
		}
	}

	if len(shared.packages) == 0 {
		return jobs
	}
	return append([]job{shared}, jobs...)
}

func namesByPackage(tests []test) map[string][]string {
	names := map[string][]string{}
	for _, t := range tests {
		names[t.Package] = append(names[t.Package], t.Test)
	}
	return names
}

// packagesOf returns the packages of tests that are in the order of findTests.
func packagesOf(tests []test) (packages []string) {
	for _, t := range tests {
		packages = append(packages, t.Package)
	}
	return slices.Compact(packages)
}

// runStages runs all jobs, even after one has failed. The comments on the schedules give the reasons for this order.
func runStages(ctx context.Context, o options, jobs []job, r *report) {
	runSchedule := func(s schedule, concurrently int) {
		var running sync.WaitGroup
		turns := make(chan struct{}, concurrently)
		for _, j := range filter(jobs, func(j job) bool { return j.schedule == s }) {
			turns <- struct{}{}
			running.Go(func() {
				j.run(ctx, o, r)
				<-turns
			})
		}
		running.Wait()
	}

	var computing, waiting sync.WaitGroup
	computing.Go(func() { runSchedule(background, o.cores) })

	waiting.Go(func() { runSchedule(idle, o.cores) })
	runSchedule(normal, o.cores+1)
	waiting.Wait()

	runSchedule(quiet, 2*o.cores)
	runSchedule(alone, 1)
	computing.Wait()
}

func (j job) command(ctx context.Context, o options) *exec.Cmd {
	parallel := 2 * o.cores // Tests of processes and stores wait most of the time.
	if j.schedule == idle {
		parallel = o.cores
	}
	packages := o.cores
	if j.schedule == quiet {
		packages = 2 * o.cores
	}

	// golangci-lint vets.
	args := []string{"go", "test", "-json", "-vet=off", "-p=" + strconv.Itoa(packages)}
	if !strings.Contains(os.Getenv("GOFLAGS"), "-timeout") {
		args = append(args, "-timeout="+o.tier.timeout().String())
	}
	if o.race {
		args = append(args, "-race", "-short")
		parallel = 1
	}
	args = append(args, "-parallel="+strconv.Itoa(parallel))
	if j.tests != nil {
		args = append(args, "-run=^("+strings.Join(j.tests, "|")+")$")
	}
	args = append(args, j.packages...)

	env := append(os.Environ(), need.TierVariable+"="+string(o.tier), "GOGC=400")
	if j.schedule == background {
		args = append([]string{"sh", "-c", yieldScript, "yield.sh", backgroundNiceness}, args...)
		// A second thread would cost simulated time a sixth more. Rare garbage collections are faster, but need a bound.
		env = append(env, "GOMAXPROCS=1", "GOGC=1000", "GOMEMLIMIT=2GiB")
	}

	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = o.dir
	cmd.Env = env
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it removes its temporary files
	if j.schedule == background {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		// The terminal's signals do not reach the tests in that session.
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	}
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// run passes the job's events to the report. A failure of the go command itself counts against the first package.
func (j job) run(ctx context.Context, o options, r *report) {
	cmd := j.command(ctx, o)
	output, input := io.Pipe()
	cmd.Stdout = input
	cmd.Stderr = input

	ended := make(chan error, 1)
	go func() {
		err := cmd.Run()
		_ = input.Close()
		ended <- err
	}()

	hasReportedFailure := false
	tracker := r.newTracker()
	for e := range readEvents(output) {
		tracker.handle(e)
		hasReportedFailure = hasReportedFailure || e.Action == actionFail
	}
	tracker.endInterruptedTests(j.packages...)

	if err := <-ended; err != nil && !hasReportedFailure {
		r.failPackage(j.packages[0], "go test: "+err.Error())
	}
}

// readEvents yields the lines of `go test -json`. A line that is not JSON, such as an error of the go command, becomes build output.
func readEvents(output io.Reader) iter.Seq[event] {
	return func(yield func(event) bool) {
		lines := bufio.NewReader(output)
		for {
			line, err := lines.ReadBytes('\n')
			if err != nil {
				return
			}

			var e event
			if json.Unmarshal(line, &e) != nil {
				e = event{Action: actionBuildOutput, Output: string(line)}
			}
			if !yield(e) {
				return
			}
		}
	}
}
