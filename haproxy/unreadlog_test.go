package haproxy_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// logFault is what a read of a response log returns in place of the log.
type logFault func(log string) (string, error)

// faultyLogs is a HAProxy on which the reads of response logs have a fault, until it is repaired.
type faultyLogs struct {
	haproxy.Process

	fault      logFault
	isRepaired atomic.Bool
	reads      atomic.Int64
}

func (p *faultyLogs) AskWorker(ctx context.Context, pid int, command string) (string, error) {
	response, err := p.Process.AskWorker(ctx, pid, command)
	if err != nil || p.isRepaired.Load() || !strings.HasPrefix(command, runtime.ShowResponseLog("")) {
		return response, err
	}
	p.reads.Add(1)
	return p.fault(response)
}

// reloadWithLogFault sends requests to a pool with a canary, reloads HAProxy, and waits for several more reads of the logs.
func reloadWithLogFault(t *testing.T, requests int, fault logFault) (*rig, *faultyLogs) {
	t.Helper()
	r, _, _ := newCanaryRig(t)
	r.cfg.Global.Log = "stderr"      // no line is left out
	r.cfg.Backends[0].CheckFall = 50 // a late health check takes no server away
	p := &faultyLogs{Process: must(haproxy.NewManaged(r.managed)), fault: fault}
	r.startWith(p)
	r.apply()
	r.awaitUp("www-1")

	for range requests {
		if _, err := r.get("/x"); err != nil {
			t.Fatal(err)
		}
	}
	r.counted("all requests", func(s inventory.PoolSample) bool { return total(s).Requests == int64(requests) })
	r.reload()

	want := p.reads.Load() + 8
	r.eventually("reads after the reload", func() error {
		if got := p.reads.Load(); got < want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return nil
	})
	return r, p
}

func (r *rig) awaitNoOldWorkers() {
	r.t.Helper()
	r.eventually("the old workers exit", func() error {
		p, err := runtime.NewMaster(r.managed.MasterSocket).Processes(r.t.Context())
		if err == nil && len(p.OldWorkers) > 0 {
			return fmt.Errorf("got %v, want none", p.OldWorkers)
		}
		return err
	})
}

func refusedRead(string) (string, error) { return "", syscall.ECONNREFUSED }

// The faults are those of a master that reloads again.
func TestOldWorkerStaysUntilItsLogIsRead(t *testing.T) {
	t.Parallel()
	const requests = 20
	for name, fault := range map[string]logFault{
		"connection refused": refusedRead,
		"no response":        func(string) (string, error) { return "", nil },
		"part of a line":     func(log string) (string, error) { return log[:min(len(log), 4)], nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, p := reloadWithLogFault(t, requests, fault)

			p.isRepaired.Store(true)
			r.counted("all response times", func(s inventory.PoolSample) bool { return total(s).ResponseTimes.Count() == requests })
			r.awaitNoOldWorkers()
		})
	}
}

func TestOldWorkerWithoutLogExits(t *testing.T) {
	t.Parallel()
	r, _ := reloadWithLogFault(t, 1, func(string) (string, error) { return "No such event sink\n", nil })
	r.awaitNoOldWorkers()
}

func TestOldWorkerWithUnreadLogExitsAfterTheCanary(t *testing.T) {
	t.Parallel()
	r, _ := reloadWithLogFault(t, 1, refusedRead)

	r.cfg.Canaries = nil
	r.apply()
	r.awaitNoOldWorkers()
}
