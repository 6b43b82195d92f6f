package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/timing"
)

// yieldInterval is how often a node compares itself with the others, and so renews a yield.
const yieldInterval = time.Second

// YieldingHAProxy can make /serving fail for a few seconds; *haproxy.Sync is one.
type YieldingHAProxy interface {
	Yield(ctx context.Context) error
}

// Yielder makes /serving fail for as long as this node would lose a reserved IP, so that keepalived moves its own address. Without the
// agent or the store nothing is compared, and /serving succeeds again.
type Yielder struct {
	Node    string
	Mirror  Mirror
	HAProxy YieldingHAProxy
	Logger  *slog.Logger

	tracker *eligibility.Tracker // nil while the store is unreachable
	reason  string               // why it yields, or empty
}

// Run compares the nodes until ctx ends. A nil Yielder does nothing.
func (y *Yielder) Run(ctx context.Context) error {
	if y == nil {
		<-ctx.Done()
		return nil
	}
	for timing.Sleep(ctx, yieldInterval) == nil {
		reason := y.compare(time.Now())
		isNew := reason != y.reason
		y.reason = reason
		if reason == "" {
			continue
		}

		call, cancel := context.WithTimeout(ctx, yieldInterval)
		err := y.HAProxy.Yield(call)
		cancel()
		if isNew {
			y.Logger.Warn("another node serves clients better, so /serving returns 503", "reason", reason, "error", err)
		}
	}
	return nil
}

// compare returns why this node should give up its traffic, or "".
func (y *Yielder) compare(now time.Time) string {
	state := y.Mirror.State()
	if !state.Listed || state.Err != nil || state.Settings == nil {
		y.tracker = nil
		return ""
	}
	if y.tracker == nil {
		y.tracker = eligibility.NewTracker(now)
	}
	y.tracker.Observe(state, now)

	// A report that is missing or late says nothing about HAProxy, which responds for itself if it runs.
	own := state.Nodes.Get(y.Node)
	standings := y.tracker.Standings(now)
	if own == nil || own.HAProxy != "running" || !standings.MustYield(y.Node) {
		return ""
	}
	return standings[y.Node].Reason
}
