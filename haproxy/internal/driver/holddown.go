package driver

import (
	"context"
	"maps"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// A worker that begins takes every server for up until it has checked it, and clients wait for those that are not. So
// those that were down before are held at weight 0, in the file and at run time, until the first check of the new worker
// has ended. This holds for templates of operators too, and on all versions.

// holdDown begins that. Before a reload HAProxy is asked which servers are down; when another has begun a worker, the last
// sample of the one before it says so. Servers that were not checked yet are not held unless they were already: after a
// start that may be all of them.
func (w *reconciler) holdDown(ctx context.Context) {
	last := maps.Clone(w.sampling.last.Servers)
	maps.Copy(last, w.sampling.last.Moving)
	if w.link.isUp() {
		now := map[string]stats.ServerHealth{}
		add := func(row *runtime.Row) { now[row.Key] = stats.HealthOf(row) }
		if err := w.client.Stats(ctx, new(runtime.StatsReader), add, runtime.StatsOfAll); err == nil {
			last = now
		}
	}
	for key, h := range last {
		backend, name, _ := strings.Cut(key, "/")
		if !strings.HasPrefix(h.Status, "DOWN") || w.servers.desiredWeight(key) == 0 || !w.servers.canRamp(key) {
			continue
		}
		if !w.servers.isHeld(backend, name) {
			w.servers.unchecked[key] = w.o.Now()
			w.servers.compare(key)
		}
	}
}
