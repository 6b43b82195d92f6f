package incident

import (
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// resolution returns the event that ends an incident whose condition is absent, and whether it is due.
func resolution(v control.View, i *inventory.Incident, s *sighting) (e inventory.Event, isDue bool) {
	e, absence := resolvedEvent(i, ulid.Make().String(), v.Now.Add(v.WallAhead)), s.absence(v.Now)
	if outageOf(i.Condition) != condition.PoolOutage {
		return e, absence >= resolveDelay
	}
	switch p := v.State.Pools.Get(i.Condition.Pool); {
	case p != nil && p.Worker && p.Desired > 0: // it gets no requests, although it is in use
	case serving.IsUnused(v.State, p):
		e.Message += " (the pool is no longer in use)"
	case p.Worker, s.requests == verdict.Good:
	case !hadErrors(i) && s.requests == verdict.Unknown && serving.IsHealthy(v.State, p.Name):
		e.Message += " (health checks pass again, but no request has confirmed the recovery)"
	default:
		e.Message = fmt.Sprintf("expired, because there was no traffic to show a recovery for %d hours: %s",
			verdict.Expiry/time.Hour, i.Condition.Message)
		return e, absence >= verdict.Expiry
	}
	return e, absence >= min(max(minPoolDelay, 2*s.longestPause), maxPoolDelay)
}

// isUnresolved reports whether an incident's condition is active, or may be hidden by a critical one of the same subject.
func isUnresolved(c inventory.Condition, conditions []inventory.Condition) bool {
	subject, isCritical := subjectOf(c), condition.SeverityOf(c.Type) == condition.Critical
	return slices.ContainsFunc(conditions, func(o inventory.Condition) bool {
		return keyOf(o) == c.Key || !isCritical && subject != "" && subjectOf(o) == subject && condition.SeverityOf(o.Type) == condition.Critical
	})
}

// hadErrors reports whether a pool failed requests while its health checks passed, so that they cannot show its recovery.
func hadErrors(i *inventory.Incident) bool {
	return i.HadErrors || i.Condition.Type == inventory.EventPoolErrors
}
