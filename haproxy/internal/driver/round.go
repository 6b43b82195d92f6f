package driver

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// round asks the workers of HAProxy what they serve and have counted, once. It runs in a goroutine and on a connection of its
// own: what HAProxy has to say of a thousand servers must not hold up a change.
type round struct {
	timeout time.Duration
	worker  int             // the pid of the newest
	client  *runtime.Client // of the newest
	process process.Process
	now     func() time.Time

	reader    *runtime.StatsReader // of the newest
	oldReader *runtime.StatsReader // of the others, whose health checks are out of date

	queries    []string // to the newest worker
	isComplete bool     // they are about all servers
	servers    int      // about how many those are
	// oldWorkerQuery is what workers that reloads have replaced are asked; empty: nothing.
	oldWorkerQuery string
	counts         bool                // the figures of pools are to be renewed
	responses      *stats.ResponseLogs // nil: the logs of response times are not read
	aborts         *stats.Aborts
	staleTabs      *stats.StaleTabs
	sessionCleanup sessionCleanup
	streams        streamShares
	firstChecks    *firstChecks // nil: none are pending
}

// roundResult is what a round brought.
type roundResult struct {
	*round
	info     runtime.Info
	err      error                  // the newest worker did not answer
	workers  map[int]*stats.Reading // by pid; nil: it did not answer
	replaced []int                  // the workers of former reloads that are left; nil: nobody knows
	// isLogRead is true for each worker, by pid, whose response log was read to its end or does not exist.
	isLogRead map[int]bool
}

func (q *round) run(ctx context.Context) roundResult {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	a := roundResult{round: q, workers: map[int]*stats.Reading{}}
	if a.info, a.err = q.client.Info(ctx); a.err == nil && a.info.PID != q.worker {
		q.client.Close() // that was a worker from before a reload
		a.info, a.err = q.client.Info(ctx)
	}
	if a.err != nil {
		return a
	}
	var newest *stats.Reading
	if newest, a.err = q.readNewest(ctx); a.err != nil {
		return a
	}
	newest.At = q.now()
	a.workers[q.worker] = newest
	q.queryOldWorkers(ctx, &a)
	readLog := func(pid int) (string, bool) { return q.readWholeLines(ctx, pid) }
	q.aborts.Correct(a.workers, readLog)
	q.staleTabs.Count(a.workers, readLog)
	if q.isComplete {
		q.sessionCleanup.slow, q.sessionCleanup.nextSlow = q.sessionCleanup.slow.after(newest, q.sessionCleanup.timeouts)
		q.sessionCleanup.run(ctx, q.client, newest.Servers, a.replaced)
	}
	q.readResponseLogs(ctx, &a)
	q.closeStreams(ctx)
	return a
}

// readResponseLogs collects the response times of the workers that responded in this round.
func (q *round) readResponseLogs(ctx context.Context, a *roundResult) {
	if q.responses == nil {
		return
	}
	a.isLogRead = map[int]bool{}
	for pid, worker := range a.workers {
		if worker == nil {
			continue
		}
		log, isRead := q.readWholeLines(ctx, pid)
		q.responses.Read(pid, log)
		a.isLogRead[pid] = isRead
	}
}

// readWholeLines returns a worker's response log. isRead means that it was read to its end, or does not exist.
func (q *round) readWholeLines(ctx context.Context, pid int) (log string, isRead bool) {
	log, err := readLog(ctx, q.process.AskWorker, pid)
	if err != nil {
		return "", errors.Is(err, errNoRing)
	}

	// A master that reloads closes the connection without an error, even within a line. A whole response ends with an empty line.
	return log[:strings.LastIndexByte(log, '\n')+1], log == "\n" || strings.HasSuffix(log, "\n\n")
}

// replacedTimeout bounds the questions to replaced workers of one round.
const replacedTimeout = time.Second

// queryOldWorkers asks the master which workers are left, and each of those but the newest what it serves.
func (q *round) queryOldWorkers(ctx context.Context, a *roundResult) {
	if q.oldWorkerQuery == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, replacedTimeout)
	defer cancel()
	processes, err := q.process.Processes(ctx)
	if err != nil {
		return
	}
	a.replaced = append([]int{}, processes.OldWorkers...)
	for _, pid := range processes.OldWorkers {
		a.workers[pid] = nil
		answer, err := q.process.AskWorker(ctx, pid, q.oldWorkerQuery)
		worker := &stats.Reading{At: q.now(), HasAllServers: q.oldWorkerQuery == runtime.StatsOfAll}
		if err == nil && q.oldReader.Read([]byte(answer), worker.Add) == nil {
			a.workers[pid] = worker
		}
	}
}
