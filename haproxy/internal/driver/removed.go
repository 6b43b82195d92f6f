package driver

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// A deleted droplet sends no TCP reset, so clients that are still connected to it would hang. Their sessions are cut in every worker.

// drainedGrace replaces Options.RemoveDeadline for a server that was drained first: its sessions have already had the drain deadline.
const drainedGrace = 2 * time.Second

// removedServers has the time at which the sessions of each removed server are cut, by backend/server.
type removedServers map[string]time.Time

// isDue reports whether the sessions of a server are to be cut.
func (r removedServers) isDue(key string, now time.Time) bool {
	at, isRemoved := r[key]
	return isRemoved && !now.Before(at)
}

// hasDroplet reports whether any backend has the server of a key. An old worker may know the droplet under another backend's name.
func hasDroplet(c *config.Config, key string) bool {
	_, name, _ := strings.Cut(key, "/")
	return slices.ContainsFunc(c.Backends, func(b config.Backend) bool {
		_, found := config.FindServer(&b, name)
		return found
	})
}

// scheduleDrainedCuts records the draining servers that the next configuration removes, and forgets servers that it brings back.
func (s *servers) scheduleDrainedCuts(next *config.Config, o Options) {
	maps.DeleteFunc(s.removed, func(key string, _ time.Time) bool { return hasDroplet(next, key) })
	at := o.Now().Add(min(drainedGrace, o.RemoveDeadline))
	for _, key := range s.moving {
		if !hasDroplet(next, key) {
			s.removed[key] = at
		}
	}
}

// scheduleReplacedCuts records the removed servers that still have sessions in old workers, including those that a previous agent removed,
// and schedules a round for each deadline.
func (w *reconciler) scheduleReplacedCuts() {
	if w.desired == nil || w.loaded.state == foreignConfig {
		return
	}
	now, isUsed := w.o.Now(), map[string]bool{}
	for _, worker := range w.replaced.byPID {
		if worker.last == nil {
			continue
		}
		for i := range worker.last.Servers {
			if s := &worker.last.Servers[i]; s.Sessions > 0 && config.IsOwnServer(s.Name) && !hasDroplet(w.desired, s.Key) &&
				!w.loaded.layout.IsForeign(s.Proxy, s.Name) {
				isUsed[s.Key] = true
			}
		}
	}
	for key := range isUsed {
		if _, isKnown := w.servers.removed[key]; !isKnown {
			w.servers.removed[key] = now.Add(w.o.RemoveDeadline)
		}
		if at := w.servers.removed[key]; at.After(w.sampling.last.Complete) {
			w.sampling.completeBy(at)
		}
	}
	maps.DeleteFunc(w.servers.removed, func(key string, at time.Time) bool { return !isUsed[key] && now.Sub(at) > w.o.RemoveDeadline })
}
