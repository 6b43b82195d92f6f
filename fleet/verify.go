package fleet

import (
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// explainFor is how long a verification waits to learn why the cloud's list is empty.
const explainFor = 5 * time.Second

// verify completes a pending verification once a list is newer than its request. It returns the request's ID, or "".
func verify(view *observe.View, notes *draft.Notes, isInvestigating bool) (id string, differences []inventory.Difference) {
	if !view.IsVerifyPending() || view.List == nil || view.List.Sent.Before(view.Verification.Seen) {
		return "", nil
	}
	if due := view.List.Sent.Add(explainFor); isInvestigating && view.Now.Before(due) {
		notes.WakeAt(due)
		return "", nil
	}
	return view.Verification.ID, observe.Differences(view)
}

// Differences compares the inventory with the latest list, and sorts the result by kind and subject. It ignores changes in progress and
// droplets too new to be listed, and returns nil before the first list. It is pure.
func Differences(in Input) []inventory.Difference { return observe.Differences(in.view()) }
