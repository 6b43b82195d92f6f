package view

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// UndoTarget returns the generation that a rollback restores. to is zero if the request names none.
func UndoTarget(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, to int64) (*inventory.Generation, error) {
	history := st.PoolGenerations(p.Name)
	var present, target *inventory.Generation
	var origin *inventory.Generation // the present one, or the one that it restarted
	for _, g := range history {      // the newest first
		if g.Number <= r.Generation && (origin == nil || origin.Trigger == inventory.TriggerRestart) {
			origin = g
		}
		switch {
		case g.Number == r.Generation:
			present = g
		case g.Number == to:
			target = g
		}
	}
	if to == 0 {
		target = release.LastGood(st, r)
	}
	hasRestart := present != nil && present.Trigger == inventory.TriggerRestart && release.IsInProgress(r)
	wentBack := origin != nil && (origin.Trigger == inventory.TriggerUndo || origin.Trigger == inventory.TriggerRevert)
	switch {
	case to == 0 && wentBack && hasRestart:
		return origin, nil // it has the same template: the restart alone is undone
	case to != 0 && to != r.Generation && target == nil:
		return nil, GenerationNotFound(p.Name, to, history)
	case to == 0 && wentBack:
		if !release.EndedInOutage(r) { // otherwise the template that it removed may be the one that works
			history = withoutUndone(history, origin)
		}
		return nil, nothingToUndo(p, history, fmt.Sprintf("generation %d is already a rollback", origin.Number))
	case target == nil && len(history) < 2:
		return nil, nothingToUndo(p, history, "its template never changed")
	case target == nil && to == 0:
		return nil, nothingToUndo(p, history, "the last fully rolled out generation is no longer in the history")
	case target == nil:
		return nil, nothingToUndo(p, history, fmt.Sprintf("generation %d is the current one", to))
	case target.Template.Equals(&p.Template) && !hasRestart:
		return nil, nothingToUndo(p, history, fmt.Sprintf("it has the template of generation %d", target.Number))
	}
	return target, nil
}

// withoutUndone omits the generations with the template that a rollback removed. history is newest first.
func withoutUndone(history []*inventory.Generation, undo *inventory.Generation) []*inventory.Generation {
	i := slices.IndexFunc(history, func(g *inventory.Generation) bool { return g.Number < undo.Number })
	if i < 0 {
		return history
	}
	undone := &history[i].Template
	return slices.DeleteFunc(slices.Clone(history), func(g *inventory.Generation) bool { return g.Template.Equals(undone) })
}

// UndoGeneration returns the default target of a rollback, or 0 if there is none.
func UndoGeneration(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) int64 {
	target, err := UndoTarget(st, p, r, 0)
	if err != nil || release.LeavesSource(p, target) {
		return 0
	}
	return target.Number
}
