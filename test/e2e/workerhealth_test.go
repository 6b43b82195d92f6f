package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

const (
	debian12 = "debian-12-x64" // podman 4.3
	debian13 = "debian-13-x64"
)

// TestWorkerHealthCommand runs health commands with podman, for workers that take jobs from Redis. Each subtest has its own pool and queue
// in one cluster. They mostly wait for the command's next run, so all run concurrently, whatever the limit for parallel tests is.
//
//test:tier release
//test:part workers
//test:schedule alone (its machines would starve the clusters of other tests)
func TestWorkerHealthCommand(t *testing.T) {
	program(t, "examples/servers")
	s := newContainerSite(t)
	s.write("registry.token", registryPassword)
	good, stalled := s.push("v1"), s.push("stalled")
	s.must("launch", "--yes", "--nodes", "1", "--region", "nyc3", s.write("cluster.yml", simulatorAddress))

	cases := map[string]func(*workerPool){
		"stalled":   func(p *workerPool) { p.checkStalledRelease(stalled) },
		"outage":    (*workerPool).checkOutage,
		"wedged":    (*workerPool).checkWedgedWorker,
		"hang12":    func(p *workerPool) { p.checkHangingCommand(debian12) },
		"hang13":    func(p *workerPool) { p.checkHangingCommand(debian13) },
		"missing12": func(p *workerPool) { p.checkMissingProgram(debian12) },
		"missing13": func(p *workerPool) { p.checkMissingProgram(debian13) },
	}
	var subtests sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(cases)) {
		subtests.Go(func() {
			t.Run(name, func(t *testing.T) {
				own := *s.laptop
				own.t = t
				cases[name](&workerPool{laptop: &own, site: s, name: name, image: good, port: strconv.Itoa(6379 + i)})
			})
		})
	}
	subtests.Wait()
}

// checkStalledRelease deploys a worker that connects to the queue, but takes no jobs.
func (p *workerPool) checkStalledRelease(image string) {
	good := p.create(debian13, "desired: 1")

	p.withJobs(func() {
		out := p.mustFailRelease("deploy", p.name, image)
		wantText(p.t, out, "code 3", "checking redis://:***@db.example.com", "the worker has sent no heartbeat")
		for _, text := range []string{out, p.json("status"), p.json("events", p.name)} {
			if strings.Contains(text, queuePassword) {
				rerun.Forbid(p.t, rerun.ViolatedInvariant)
				p.t.Errorf("the secret is not masked in:\n%s", text)
			}
		}
		p.await("the new droplet is deleted", func() error {
			if got := dropletIDs(p.droplets()); len(got) > 1 {
				return fmt.Errorf("got the droplets %v, want one", got)
			}
			return nil
		})
	})

	if len(p.redis("GET", "stalled")) == 0 {
		p.t.Error("the new worker has not reached the queue")
	}
	p.wantDroplets(good)
	p.wantEvents(good[0], "started")
	p.awaitJobs()
}

// checkOutage stops the queue with jobs in it, until both workers have been restarted and could have been restarted again.
func (p *workerPool) checkOutage() {
	const (
		drainDeadline = 20 * time.Second
		threeRuns     = 90 * time.Second
	)
	restarted := []string{"started", "was signaled", "stopped", "started"}
	workers := p.create(debian13, fmt.Sprintf("desired: 2\nhealing: {unhealthy_after: 10s}\npolicy: {drain_deadline: %s}", drainDeadline))
	checkRestraint := func() {
		p.wantDroplets(workers)
		if got := p.problems(); len(got) > 1 {
			p.t.Fatalf("got the problems %+v, want at most one", got)
		}
	}

	p.awaitJobs()
	p.enqueueLong() // so that a worker holds a job throughout the outage
	p.mustEnqueue(20)
	p.stopQueue()
	p.await("both workers are restarted", func() error {
		checkRestraint()
		return errors.Join(p.compareEvents(workers[0], restarted...), p.compareEvents(workers[1], restarted...))
	})
	for end := time.Now().Add(threeRuns + drainDeadline); time.Now().Before(end); time.Sleep(5 * time.Second) {
		checkRestraint()
	}
	if got := p.problems(); len(got) != 1 {
		p.t.Errorf("got the problems %+v, want one", got)
	}
	p.must("status", p.name)

	p.startQueue()
	p.redis("SET", "finish", "yes")
	p.await("the problem ends", func() error {
		checkRestraint()
		if got := p.problems(); len(got) > 0 {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	})
	p.awaitJobs()
	p.wantDroplets(workers)
	for _, d := range workers {
		p.wantEvents(d, restarted...)
	}
}

// checkWedgedWorker gives one of two workers a job that stops its heartbeat. The job ends only after the worker has got its stop signal.
func (p *workerPool) checkWedgedWorker() {
	workers := p.create(debian12, "desired: 2\nhealing: {unhealthy_after: 10s}")
	p.enqueueLong()

	var wedged, other dosim.DropletView
	eventually(p.t, "a worker takes the long job", func() error {
		for i, d := range workers {
			if slices.Contains(p.redis("LRANGE", "taken:app-"+d.Name, "0", "-1"), "long") {
				wedged, other = d, workers[1-i]
				return nil
			}
		}
		return errors.New("none has it")
	})

	p.withJobs(func() {
		p.await("the wedged worker is drained", func() error { return p.compareEvents(wedged, "started", "was signaled") })
		time.Sleep(15 * time.Second) // more than podman waits by default before it kills a container
		p.redis("SET", "finish", "yes")
		p.await("the wedged worker is replaced", func() error {
			if got := dropletIDs(p.droplets()); len(got) != 2 || slices.Contains(got, wedged.ID) {
				return fmt.Errorf("got the droplets %v, want two without %d", got, wedged.ID)
			}
			return nil
		})
	})

	p.awaitJobs()
	p.wantEvents(wedged, "started", "was signaled", "stopped")
	p.wantEvents(other, "started")
	p.awaitProblems(0)
}

// checkHangingCommand makes the command hang until the worker is unhealthy. The worker has a daemon like the command's own, and a console
// starts while the command hangs.
func (p *workerPool) checkHangingCommand(dropletImage string) {
	const (
		ofWorker = `/app (dequeue|sleep of-worker)$`
		ofCheck  = `/app (check|sleep of-check)$|\[app\] <defunct>|podman exec|conmon .*--exec`
	)
	workers := p.create(dropletImage, "desired: 1")
	worker := workers[0]
	before := p.processes(worker, ofWorker)
	p.t.Logf("the worker's processes: %q", before)

	p.redis("SET", "hang", "yes")
	p.await("the command hangs with a child and a daemon", func() error {
		if got := p.processes(worker, `sleep of-check$`); len(got) < 2 {
			return fmt.Errorf("got %q, want two processes", got)
		}
		return nil
	})
	closeConsole := p.openConsole()
	wantText(p.t, p.awaitProblems(1)[0].Message, "the health command did not finish")

	p.redis("DEL", "hang")
	p.awaitProblems(0)
	closeConsole()
	eventually(p.t, "the command has left no process", func() error {
		if got := p.processes(worker, ofCheck); len(got) > 0 {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
	if diff := cmp.Diff(before, p.processes(worker, ofWorker)); diff != "" {
		p.t.Errorf("the worker's processes have changed (-before +after):\n%s", diff)
	}
	p.wantDroplets(workers)
	p.awaitJobs()
}

// openConsole starts a console with `doproxy exec`. The function that it returns closes the console, and fails if it has ended otherwise.
func (p *workerPool) openConsole() func() {
	p.t.Helper()
	cmd := p.command(p.t.Context(), "exec", p.name, "--", "/app", "console")
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	cmd.Stderr = p.t.Output()
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = cmd.Wait() })
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		p.t.Fatalf("the console did not start: %v", err)
	}

	return func() {
		_ = stdin.Close()
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 7 {
			p.t.Errorf("the console ended with %v, want its own exit code 7", err)
		}
	}
}

// checkMissingProgram creates a pool whose image lacks the command's program.
func (p *workerPool) checkMissingProgram(dropletImage string) {
	p.startQueue()
	out := p.mustFailRelease("apply", "-f", p.poolFile(dropletImage, "[curl, --fail, localhost/healthz]", "desired: 1"))
	wantText(p.t, out, "code 127", `the image lacks "curl"`)
	p.must("scale", p.name+"=0", "--no-wait") // its retries would slow down the other pools
}
