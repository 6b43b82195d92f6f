package driver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// capacity is the state of the newest worker's connection limit.
type capacity struct {
	// nextLimit is the maxconn that the worker is to get; 0 if it has it.
	nextLimit int
	fullAt    time.Time // when it was last seen at its limit
}

// overloadSamples is how many intervals of samples must pass below the limit before an overload ends.
const overloadSamples = 15

// observeCapacity notices overload, and works out the limit of the newest worker.
func (w *reconciler) observeCapacity(a *roundResult) {
	oldClients := 0
	for pid, worker := range w.replaced.byPID {
		if reading := cmp.Or(a.workers[pid], worker.last); reading != nil {
			oldClients += reading.Clients(w.loaded.layout)
		}
	}
	if l := w.loaded.layout; l != nil && l.ConnectionLimit > 0 {
		if limit := min(remainingLimit(l.ConnectionLimit, oldClients), a.info.HardMaxConn); limit != a.info.MaxConn {
			w.capacity.nextLimit = limit
		}
	}

	isWorkerFull := a.info.MaxConn > 0 && a.info.Connections >= a.info.MaxConn
	blocksClients := func(row runtime.Row) bool { return row.IsFull && w.loaded.layout.ServesClients(row.Proxy) }
	if isWorkerFull || slices.ContainsFunc(a.workers[a.worker].Proxies, blocksClients) {
		w.capacity.fullAt = w.o.Now()
	}
}

// remainingLimit returns the newest worker's part of a limit. HAProxy applies maxconn to each worker, so every reload would add as much
// again. All together may exceed the limit by a quarter, because clients move between samples, and the newest always gets a twentieth.
func remainingLimit(limit, oldClients int) int {
	return min(max(limit+limit/4-oldClients, limit/20), limit)
}

// limitConnections gives the newest worker its limit. Further connections wait in the kernel's queue.
func (w *reconciler) limitConnections(ctx context.Context) {
	if limit := w.capacity.nextLimit; limit > 0 {
		w.capacity.nextLimit = 0
		_, _ = w.client.Ask(ctx, "set maxconn global "+strconv.Itoa(limit)) // the next sample shows whether it took effect
	}
}

func (w *reconciler) oldWorkerLimit() int {
	return cmp.Or(w.o.MaxReplaced, config.OldWorkerLimit(w.desired))
}

// coalesceTime is the least time between two reloads while old workers are at their cap.
func (o Options) coalesceTime() time.Duration { return o.FinishTime / 6 }

// notBeforeReload returns a time, or the earliest one after it at which HAProxy may reload.
func (w *reconciler) notBeforeReload(t time.Time) time.Time {
	pause, excess := w.o.coalesceTime(), len(w.replaced.byPID)-w.oldWorkerLimit()
	if excess > 1 { // wait for one to exit, but a hung worker must not block changes forever
		pause *= 5
	}
	if at := w.byReload.last.Add(pause); at.After(t) && w.link.isUp() && excess >= 0 {
		return at
	}
	return t
}

// errCoalesced means that a checked change waits for the next reload, together with those that follow it.
var errCoalesced = errors.New("the reload is delayed")

// coalesce returns errCoalesced, and schedules the next attempt, if it is too early to reload for a draft.
func (w *reconciler) coalesce(d *draft) error {
	now := w.o.Now()
	at := w.notBeforeReload(now)
	if !at.After(now) {
		return nil
	}
	at = now.Add(min(at.Sub(now), w.o.coalesceTime()))
	w.o.Logger.Info("delaying a reload because old haproxy workers are at their cap", "workers", len(w.replaced.byPID), "delay", at.Sub(now))
	w.loading.err, w.loading.config, w.loading.retryAt = d.rejection, w.desired, at
	if !w.mustLoad() {
		w.loading.reason = "its template has changed"
	}
	return errCoalesced
}
