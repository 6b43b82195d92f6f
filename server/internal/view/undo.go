package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// UndoTarget returns the generation that a rollback restores. to is zero if the request names none.
func UndoTarget(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, to int64) (*inventory.Generation, error) {
	history := st.PoolGenerations(p.Name)
	present := st.Generation(p.Name, r.Generation)
	hasRestart := present != nil && present.Trigger == inventory.TriggerRestart && release.IsInProgress(r)
	if undo := lastRollback(history, r); to == 0 && undo != nil {
		if hasRestart {
			return undo, nil // it has the same template: the restart alone is undone
		}
		if !release.EndedInOutage(r) { // otherwise the template that it removed may be the one that works
			history = withoutUndone(history, undo)
		}
		return nil, nothingToUndo(st, p, history, fmt.Sprintf("generation %d is already a rollback", undo.Number))
	}

	target := st.Generation(p.Name, to)
	if to == 0 {
		target = release.LastGood(st, r)
	}
	skipsCanary := to != 0 && release.AwaitsCanary(r)
	switch {
	case to != 0 && to != r.Generation && target == nil:
		return nil, GenerationNotFound(p.Name, to, history)
	case target == nil, to == r.Generation:
		return nil, nothingToUndo(st, p, history, whyNoTarget(st, r, to))
	case hasRestart, skipsCanary, release.UndoesOnlySecrets(p, target): // it has an effect even with the same template
	case target.Template.Equals(&p.Template):
		return nil, nothingToUndo(st, p, history, fmt.Sprintf("it has the template of generation %d", target.Number))
	}
	return target, nil
}

// lastRollback returns a rollout's generation, or the one that it restarted, if that is a rollback. history is newest first.
func lastRollback(history []*inventory.Generation, r *inventory.Rollout) *inventory.Generation {
	for _, g := range history {
		switch {
		case g.Number > r.Generation, g.Trigger == inventory.TriggerRestart:
		case g.Trigger == inventory.TriggerUndo, g.Trigger == inventory.TriggerRevert:
			return g
		default:
			return nil
		}
	}
	return nil
}

func whyNoTarget(st *inventory.State, r *inventory.Rollout, to int64) string {
	switch previous := release.Predecessor(st, r); {
	case len(st.PoolGenerations(r.Pool)) < 2:
		return "its template never changed"
	case to != 0:
		return fmt.Sprintf("generation %d is the current one", to)
	case previous != nil:
		return fmt.Sprintf("generation %d failed (%s), and no earlier one is a safe default", previous.Number, release.KnownFailure(st, previous))
	}
	return "the last fully rolled out generation is no longer in the history"
}

// OnlySecretsError rejects a rollback that would change nothing but secrets, and does not ask for that. to is as for UndoTarget.
func OnlySecretsError(st *inventory.State, p *inventory.Pool, target *inventory.Generation, to int64) error {
	command := release.UndoCommand(st, p)
	if to != 0 {
		command = release.RollbackCommand(st, p, target)
	}
	why := fmt.Sprintf("generation %d differs only in its secrets, which a rollback keeps; to restore them, run %s", target.Number, command)
	return nothingToUndo(st, p, st.PoolGenerations(p.Name), why)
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

// DefaultUndoTarget returns the generation that a rollback of the pool itself restores unless it names one, or nil.
func DefaultUndoTarget(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) *inventory.Generation {
	target, err := UndoTarget(st, p, r, 0)
	if err != nil || release.LeavesSource(p, target) {
		return nil
	}
	return target
}

// describeUndo adds to a rollout what its rollback would do.
func describeUndo(m *pb.Rollout, st *inventory.State, p *inventory.Pool, r *inventory.Rollout) {
	target := DefaultUndoTarget(st, p, r)
	if target == nil {
		return
	}

	m.UndoCaveat = strings.TrimSpace(release.RollbackCaveat(st, p, target))
	m.UndoNeedsSecrets = release.UndoesOnlySecrets(p, target)
	if !m.GetUndoNeedsSecrets() {
		m.UndoGeneration = target.Number
	}
}
