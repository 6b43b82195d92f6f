package condition

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/inventory"
)

// OfRename returns the condition of a pool whose droplets reject its new name, or nil.
func OfRename(st *inventory.State, p *inventory.Pool) *inventory.Condition {
	r := rename.Of(p)
	if r == nil || !rename.IsRejected(st, p) {
		return nil
	}
	found := func(kind inventory.EventType, message, fix string) *inventory.Condition {
		return new(condition.Cap(st, ofPool(kind, p.Name, time.Time{}, message, fix)))
	}
	rejection := fmt.Sprintf("the application rejects the host name %s", r.To)
	outage := fmt.Sprintf("clients of %s get errors. The application rejects that host name", r.To)
	wait := fmt.Sprintf("%s keeps serving, and is not redirected yet", r.From)
	fix := fmt.Sprintf("allow %s in the application, as in Django's ALLOWED_HOSTS, or put %s first in backend.hosts again", r.To, r.From)

	switch {
	case !rename.IsHeld(st.Pools, p):
		return found(condition.HostRejected, outage, fix)
	case isReplacingRejection(st, p):
		return found(condition.RedirectPending, fmt.Sprintf("%s: the previous release rejects %s", wait, r.To), "")
	case r.IsSwap:
		return found(condition.RedirectBlocked, wait+": "+rejection, fix)
	}
	return found(condition.HostRejected, outage+", so "+wait, fix)
}

// isReplacingRejection reports whether a rollout that has not failed brings a release that may accept a pool's new name.
func isReplacingRejection(st *inventory.State, p *inventory.Pool) bool {
	isRolling := release.IsInProgress(st.Rollouts.Get(p.Name)) && release.StateOf(st, p) != release.Failed
	return isRolling && !rename.RejectsIn(p.Rename, &p.Template)
}

// OfHeldRedirect returns OfRename if no client gets an error. Otherwise OfTraffic has it.
func OfHeldRedirect(st *inventory.State, p *inventory.Pool) []inventory.Condition {
	if c := OfRename(st, p); c != nil && c.Type != condition.HostRejected {
		return []inventory.Condition{*c}
	}
	return nil
}
