package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

const queuePassword = "password-of-the-queue"

// workerPool is one of several pools in a cluster. Its workers take jobs from a Redis server of their own.
type workerPool struct {
	*laptop

	site     *containerSite
	name     string
	image    string
	port     string // of Redis
	server   *exec.Cmd
	enqueued []string
}

// poolFile returns a file with only this pool. settings are further keys of the pool.
func (p *workerPool) poolFile(dropletImage, healthCommand, settings string) string {
	p.write(p.name+".env", "PASSWORD="+queuePassword+"\n")
	return p.write(p.name+".yml", fmt.Sprintf(`pools:
  - name: %[1]s
    worker: true
    template:
      region: nyc3
      image: %[2]s
      container:
        image: %[3]q
        registry: {username: %[4]s, password_file: registry.token}
        env: {REDIS: "db.example.com:%[5]s"}
        secrets_file: %[1]s.env
        command: [/app, dequeue]
        health_command: %[6]s
    %[7]s
`, p.name, dropletImage, p.image, registryUser, p.port, healthCommand, strings.ReplaceAll(settings, "\n", "\n    ")))
}

// create starts the queue, and returns the pool's droplets once they are healthy.
func (p *workerPool) create(dropletImage, settings string) []dosim.DropletView {
	p.t.Helper()
	p.startQueue()
	p.must("apply", "-f", p.poolFile(dropletImage, "[/app, check]", settings))
	return p.droplets()
}

// startQueue starts Redis with the data that it had at stopQueue.
func (p *workerPool) startQueue() {
	p.t.Helper()
	server := p.hub.Command(p.t.Context(), program(p.t, "examples/servers/bin/redis-server"), "--bind", machine.HubAddress.String(),
		"--port", p.port, "--requirepass", queuePassword, "--dir", p.home, "--dbfilename", p.name+".rdb")
	if err := server.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = server.Wait() })
	p.server = server

	eventually(p.t, "Redis responds", func() error {
		_, err := capture(p.redisCommand("PING"))
		return err
	})
}

func (p *workerPool) stopQueue() {
	p.t.Helper()
	p.redis("SHUTDOWN", "SAVE")
	if err := p.server.Wait(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *workerPool) redisCommand(args ...string) *exec.Cmd {
	options := []string{"-e", "-h", machine.HubAddress.String(), "-p", p.port, "--no-auth-warning", "--pass", queuePassword}
	return p.hub.Command(p.t.Context(), program(p.t, "examples/servers/bin/redis-cli"), append(options, args...)...)
}

// redis runs a command, and returns the words of its reply.
func (p *workerPool) redis(args ...string) []string {
	p.t.Helper()
	out, err := capture(p.redisCommand(args...))
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.Fields(out)
}

// enqueue adds a number of short jobs.
func (p *workerPool) enqueue(count int) error {
	jobs := make([]string, count)
	for i := range jobs {
		jobs[i] = strconv.Itoa(len(p.enqueued) + i)
	}
	p.enqueued = append(p.enqueued, jobs...)

	_, err := capture(p.redisCommand(append([]string{"RPUSH", "jobs"}, jobs...)...))
	return err
}

func (p *workerPool) mustEnqueue(count int) {
	p.t.Helper()
	if err := p.enqueue(count); err != nil {
		p.t.Fatal(err)
	}
}

// enqueueLong adds a job that lasts until the key "finish" exists. Its worker sends no heartbeat meanwhile.
func (p *workerPool) enqueueLong() {
	p.t.Helper()
	p.redis("RPUSH", "jobs", "long")
	p.enqueued = append(p.enqueued, "long")
}

// withJobs adds a job every two seconds during a change.
func (p *workerPool) withJobs(change func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var producer sync.WaitGroup
	defer producer.Wait()
	defer cancel()

	producer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
			if err := p.enqueue(1); err != nil {
				p.t.Error(err)
			}
		}
	})
	change()
}

// awaitJobs adds more jobs, and waits until each job so far is done exactly once.
func (p *workerPool) awaitJobs() {
	p.t.Helper()
	p.mustEnqueue(5)
	want := slices.Sorted(slices.Values(p.enqueued))
	eventually(p.t, "every job is done once", func() error {
		got := slices.Sorted(slices.Values(p.redis("LRANGE", "done", "0", "-1")))
		if diff := cmp.Diff(want, got); diff != "" {
			return fmt.Errorf("(-want +got):\n%s", diff)
		}
		return nil
	})
	p.t.Logf("%d jobs are done", len(want))
}

func (p *workerPool) droplets() []dosim.DropletView {
	return slices.DeleteFunc(p.cloud.Droplets(), func(d dosim.DropletView) bool { return !strings.HasPrefix(d.Name, p.name+"-") })
}

func dropletIDs(droplets []dosim.DropletView) []int {
	ids := make([]int, len(droplets))
	for i, d := range droplets {
		ids[i] = d.ID
	}
	slices.Sort(ids)
	return ids
}

// wantDroplets fails unless the pool has exactly these droplets in the cloud.
func (p *workerPool) wantDroplets(want []dosim.DropletView) {
	p.t.Helper()
	if got := dropletIDs(p.droplets()); !slices.Equal(got, dropletIDs(want)) {
		rerun.Forbid(p.t, rerun.ViolatedInvariant)
		p.t.Fatalf("got the droplets %v, want %v\n%s", got, dropletIDs(want), p.must("events", p.name))
	}
}

// eventsOf returns what the containers of a droplet have reported, oldest first.
func (p *workerPool) eventsOf(d dosim.DropletView) []string {
	prefix := " app-" + d.Name + " "
	events := p.site.reported(prefix)
	for i, report := range events {
		_, events[i], _ = strings.Cut(report, prefix)
	}
	return events
}

func (p *workerPool) compareEvents(d dosim.DropletView, want ...string) error {
	if got := p.eventsOf(d); !slices.Equal(got, want) {
		return fmt.Errorf("the worker on %s reported %q, want %q", d.Name, got, want)
	}
	return nil
}

func (p *workerPool) wantEvents(d dosim.DropletView, want ...string) {
	p.t.Helper()
	if err := p.compareEvents(d, want...); err != nil {
		rerun.Forbid(p.t, rerun.ViolatedInvariant)
		p.t.Error(err)
	}
}

// json returns a command's output in that format, without logging it.
func (p *workerPool) json(args ...string) (out string) {
	p.t.Helper()
	eventually(p.t, "doproxy "+args[0], func() (err error) {
		out, err = capture(p.command(p.t.Context(), append(args, "-o", "json")...))
		return err
	})
	return out
}

type workerProblem struct{ Pool, Type, Severity, Message string }

// problems returns the warnings and critical problems that `doproxy status` lists for the pool, one for each cause.
func (p *workerPool) problems() []workerProblem {
	p.t.Helper()
	var status struct {
		Health struct {
			Diagnosis struct {
				Problems []struct{ Condition workerProblem }
			}
		}
	}
	if err := json.Unmarshal([]byte(p.json("status")), &status); err != nil {
		p.t.Fatal(err)
	}

	var problems []workerProblem
	for _, problem := range status.Health.Diagnosis.Problems {
		if c := problem.Condition; path.Base(c.Pool) == p.name && c.Severity != "info" {
			problems = append(problems, c)
		}
	}
	return problems
}

// awaitProblems waits until the pool has a number of problems.
func (p *workerPool) awaitProblems(want int) (got []workerProblem) {
	p.t.Helper()
	p.await("the pool's problems", func() error {
		if got = p.problems(); len(got) != want {
			return fmt.Errorf("got %+v, want %d", got, want)
		}
		return nil
	})
	p.t.Logf("the pool has the problems %+v", got)
	return got
}

// await is eventually for what takes new machines, or several runs of the health command.
func (p *workerPool) await(what string, check func() error) {
	p.t.Helper()
	deadline := time.Now().Add(longPatience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			p.must("events", p.name)
			p.t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(3 * time.Second)
	}
}

// mustFailRelease runs a command that must exit with code 4, and returns its output.
func (p *workerPool) mustFailRelease(args ...string) string {
	p.t.Helper()
	out, _, err := p.until("", 0, args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 4 {
		p.t.Fatalf("doproxy %s: got %v, want exit code 4", args[0], err)
	}
	return out
}

// processes returns the ID and arguments of each process on a droplet whose arguments match a pattern.
func (p *workerPool) processes(d dosim.DropletView, pattern string) []string {
	p.t.Helper()
	out, err := capture(p.cloud.Machine(d.ID).Command(p.t.Context(), "ps", "-eww", "-o", "pid=,args="))
	if err != nil {
		p.t.Fatal(err)
	}
	wanted := regexp.MustCompile(pattern)
	return slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool { return !wanted.MatchString(line) })
}

func wantText(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			t.Errorf("%q is missing from:\n%s", text, got)
		}
	}
}
