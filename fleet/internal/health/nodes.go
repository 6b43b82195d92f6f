package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// joinGrace is how long a node that this term has not seen may take to report.
const joinGrace = 5 * time.Second

// UpdateMembers returns the transactions that mark members as unresponsive or responsive, end their restarts, and remove those that have
// left. Nodes create their own member records.
func UpdateMembers(view *observe.View, notes *draft.Notes) (groups []draft.Group) {
	for _, name := range slices.Sorted(view.State.Members.Keys()) {
		m := view.State.Members.Get(name)
		next := *m
		var forget bool
		e := inventory.Event{Time: view.Now, Node: name}
		switch alive := view.State.Nodes.Get(name) != nil; {
		case alive && !m.Silent.IsZero():
			next.Silent = time.Time{}
			e.Type = condition.NodeBack
			e.Message = fmt.Sprintf("responsive again after %s", view.Now.Sub(m.Silent).Round(time.Second))
		case alive && hasRestarted(view, m):
			next.EndRestart()
			groups = append(groups, draft.Group{Writes: []draft.Write{{Member: &next}}})
			continue
		case !alive && m.Silent.IsZero():
			since := view.UnresponsiveSince(m)
			if view.LastSeen(name).IsZero() {
				if notes.WaitUntil(since.Add(joinGrace)) {
					continue
				}
			}
			if forget = !m.Leaving.IsZero(); forget {
				e.Type, e.Message = inventory.EventNodeForgotten, "the node has left"
				break
			}
			next.Silent = since.Round(0).UTC()
			if machines := view.State.Machines; machines != nil && machines.ByName[name].Phase == inventory.MachineDeleting {
				groups = append(groups, draft.Group{Writes: []draft.Write{{Member: &next}}}) // expected, so without an event
				continue
			}
			e.Type = condition.NodeSilent
			e.Message = "the node is unresponsive"
			if seen := view.LastSeen(name); !seen.IsZero() {
				e.Message += " (last seen " + seen.UTC().Format("15:04:05Z") + ")"
			}
			e.Message += "; its HAProxy may still be serving"
		default:
			continue
		}
		// One transaction each, so that a conflict on one member does not block the others.
		groups = append(groups, draft.Group{Writes: []draft.Write{{Member: &next, Delete: forget}}, Events: []inventory.Event{e}})
	}
	return groups
}

// hasRestarted reports whether a responsive node is back from the restart that its record still has.
func hasRestarted(view *observe.View, m *inventory.Member) bool {
	return !m.Restarting.IsZero() && !view.State.Nodes.Get(m.Name).Started.Equal(m.Restarting) && !view.State.IsRestarting(m, view.Now)
}
