package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const (
	// firstLimit is how many droplets may exist when a history begins.
	firstLimit = 12
	// callLife is how long a call that began before a limit was lowered may take to have an effect.
	callLife = time.Minute
)

// limits are requests that have to do with how many droplets may exist.
var limits = []kind{
	{4, func(w *world) (string, func()) {
		n := 2 + w.random.IntN(firstLimit)
		return fmt.Sprintf("apply limits.droplets %d", n), func() { w.setLimit(n) }
	}},
	{3, func(w *world) (string, func()) {
		n := w.limit.droplets + 1 + w.random.IntN(6)
		return fmt.Sprintf("scale %s=%d, beyond the limit", w.target.name, n), func() { w.scale(w.target, n) }
	}},
}

// dropletLimit is how many droplets may exist.
type dropletLimit struct {
	droplets int // by the last request
	// allowed is at least as many. After the limit was lowered it follows the droplets that there are.
	allowed int
	since   time.Time
}

// setLimit asks for another limit. If that fails, it may be on record all the same.
func (w *world) setLimit(droplets int) {
	w.mu.Lock()
	before := w.limit.droplets
	w.limit.droplets = max(before, droplets)
	w.limit.allowed = max(w.limit.allowed, droplets)
	w.mu.Unlock()
	if w.try("apply", "--no-wait", "-f", w.file(fmt.Sprintf("limits:\n  droplets: %d\n", droplets))) {
		w.mu.Lock()
		w.limit.droplets, w.limit.since = droplets, time.Now()
		w.mu.Unlock()
	}
}

// countLimited counts the droplets that the limit covers. Nothing links one to the cluster that has lost both its record and the
// cluster's tag, so its place may be taken. w.mu is held.
func (w *world) countLimited(state *inventory.State) (n int) {
	isClusterTag := func(tag string) bool { return strings.HasPrefix(tag, clusterTag) }
	for _, d := range w.existing {
		switch {
		case slices.Contains(w.disowned, d.ID):
		case state.Droplets.Get(d.Name) == nil && !slices.ContainsFunc(d.Tags, isClusterTag):
			w.disowned = append(w.disowned, d.ID)
		default:
			n++
		}
	}
	return n
}

// checkLimit: never more droplets than allowed, and none is added while there are more than the limit. w.mu is held.
func (w *world) checkLimit(exist int) {
	l := &w.limit
	if time.Since(l.since) > callLife {
		l.allowed = max(l.droplets, min(l.allowed, exist))
	}
	if exist > l.allowed {
		w.failf("%d droplets exist, and %d are allowed", exist, l.allowed)
		l.allowed = exist
	}
}
