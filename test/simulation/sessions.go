package simulation

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	// longRequest is how long the application takes for some answers, and longEvery as many requests between two of these.
	longRequest = 30 * time.Second
	longEvery   = 60
)

// requestLong has a client wait for an answer. It gets one, unless the droplet dies: doproxy deletes none that still has a client,
// but at the end of its drain.
func (w *world) requestLong(entry *agenttest.Node, p *poolModel, turn int) {
	// At a fixed distance, round robin can send all long requests to a canary, which then looks slower than the other droplets.
	if release.IsAnalyzed(w.LastState().Rollouts.Get(p.name)) {
		turns := numberedStream(w.seed, turn).IntN(longEvery)
		time.Sleep(time.Duration(turns) * requestEvery)
	}

	member := w.LastState().Members.Get(entry.Name)
	isDrained := member != nil && !member.Drained.IsZero() // its new clients go elsewhere, so that its sessions end
	if isDrained || w.canServe(entry, p) == 0 {
		return
	}
	began := time.Now()
	_, err := entry.HAProxy.Get(w.Context(), p.name, fmt.Sprintf("/slow?ms=%d", longRequest.Milliseconds()))
	if err == nil || isReleaseError(err) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	droplet, _, _ := strings.Cut(err.Error(), ":")
	if deleted, isDeleted := w.deleted[droplet]; isDeleted && deleted.After(began) && !w.isGivenUp(entry) {
		w.failf("%s was deleted while a client of %s waited for its answer since %s", droplet, entry.Name, time.Since(began))
	}
}
