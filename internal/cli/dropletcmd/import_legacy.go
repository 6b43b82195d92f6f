package dropletcmd

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// importPoll is the polling interval of an import.
const importPoll = 500 * time.Millisecond

// pollOnOlderAgent is follow for an agent that returns no operation.
func (f *importer) pollOnOlderAgent() error {
	if len(f.waiting) == 0 {
		return nil
	}
	f.seen = map[int64]bool{}
	for {
		if err := f.poll(); err != nil || len(f.waiting) == 0 {
			return err
		}
		if timing.Sleep(f.Ctx, importPoll) != nil {
			return context.Cause(f.Ctx)
		}
	}
}

// poll records which pending droplets are now serving or rejected.
func (f *importer) poll() error {
	e := client.Reading
	e.Persist = true
	events, err := f.Events(&doproxyv1.ListEventsRequest{}, e)
	if err != nil {
		return err
	}
	for _, event := range events {
		if f.reported.Add(event.GetId()) {
			f.handleEvent(event)
		}
	}
	droplets, err := f.Droplets("pools/" + f.pool)
	if err != nil {
		return err
	}
	f.handleDroplets(droplets.GetDroplets())
	return nil
}

// handleDroplets records which pending droplets serve, and which have left the pool.
func (f *importer) handleDroplets(droplets []*doproxyv1.Droplet) {
	there := map[int64]bool{}
	for _, d := range droplets {
		isLeaving := d.GetPhase() == doproxyv1.Phase_PHASE_DRAINING || d.GetPhase() == doproxyv1.Phase_PHASE_DELETING
		if id := d.GetId(); id != 0 && !isLeaving {
			there[id] = true
			f.seen[id] = true
			isServing := d.GetPhase() == doproxyv1.Phase_PHASE_SERVING && d.GetNodesServing() >= d.GetNodesLive()
			if isServing {
				f.accept(id)
			}
		}
	}
	for _, id := range slices.Clone(f.waiting) {
		if f.seen[id] && !there[id] {
			f.reject(id, "it was removed before it started serving", clierr.ExitStale)
		}
	}
}

// handleEvent processes an event that occurred after the request.
func (f *importer) handleEvent(e *doproxyv1.Event) {
	if output.PoolID(e.GetPool()) != f.pool {
		return
	}
	id, _ := strconv.ParseInt(e.GetParameters()[condition.ParameterDropletID], 10, 64)
	reason := output.Sanitize(e.GetParameters()[condition.ParameterReason])
	switch inventory.EventType(e.GetType()) {
	case condition.ImportUnconfirmed:
		if f.drop(id) {
			f.unconfirmed = append(f.unconfirmed, rejectedImport{id, reason, clierr.ExitUsage})
		}
	case condition.ImportRefused:
		exit := clierr.ExitRefused
		if e.GetParameters()[condition.ParameterMissing] == "true" {
			exit = clierr.ExitNotFound
		}
		f.reject(id, reason, exit)
	case condition.ImportWaiting:
		f.warnOfDelay(e.GetMessage())
	}
}

func (f *importer) reject(id int64, reason string, exit int) {
	if f.drop(id) {
		f.refused = append(f.refused, rejectedImport{id, reason, exit})
	}
}
