package rolloutservice

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/releaser"
	"github.com/doproxy/doproxy/server/internal/view"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// UndoRollout implements pb.RolloutServiceServer.
func (s *Service) UndoRollout(ctx context.Context, req *pb.UndoRolloutRequest) (*pb.UndoRolloutResponse, error) {
	target := "undo"
	if req.GetToGeneration() != 0 {
		target += fmt.Sprintf(" to=%d", req.GetToGeneration())
	}
	if req.GetWithSecrets() {
		target += " with-secrets"
	}

	rejected := s.checkUndo(ctx, req)
	return changeRollout(ctx, s, req, target, func(c *rolloutChange) (*pb.UndoRolloutResponse, error) {
		if g := joinedRollback(c, req); g != nil {
			c.await(g.Number)
			return &pb.UndoRolloutResponse{RestoredGeneration: g.Restored, Rollout: s.Views.Rollout(c.st, c.pool, c.rollout, c.now)}, nil
		}
		intent, err := undoIntent(ctx, c, req)
		if err != nil {
			return nil, err
		}
		if err := rejected[intent.Target.Number]; err != nil {
			return nil, err
		}

		m := describeUndo(c, intent)
		if m.Rollout, m.Forecast, err = s.beginRollout(ctx, c, intent); err != nil {
			return nil, err
		}
		c.event = &inventory.Event{Type: condition.RolloutUndone, Pool: c.pool.Name, Message: fmt.Sprintf(
			"generation %d rolls back to the template of generation %d, by request", m.GetRollout().GetGeneration(), intent.Target.Number)}
		if !req.GetValidateOnly() {
			m.Forecast = nil
		}
		return m, nil
	})
}

// joinedRollback returns the generation of the rollback in progress, if that does what a request asks for. Otherwise it returns nil.
func joinedRollback(c *rolloutChange, req *pb.UndoRolloutRequest) *inventory.Generation {
	g := release.RollbackInProgress(c.st, c.pool, req.GetToGeneration())
	if g == nil || req.GetWithSecrets() && release.UndoesOnlySecrets(c.pool, c.st.Generation(g.Pool, g.Restored)) {
		return nil
	}
	return g
}

// undoIntent returns the rollback that a request asks for, if there is one and the caller may make it.
func undoIntent(ctx context.Context, c *rolloutChange, req *pb.UndoRolloutRequest) (release.Intent, error) {
	target, err := view.UndoTarget(c.st, c.pool, c.rollout, req.GetToGeneration())
	switch {
	case err != nil:
		return release.Intent{}, err
	case release.LeavesSource(c.pool, target):
		return release.Intent{}, releaser.ErrLinked(c.pool)
	case release.UndoesOnlySecrets(c.pool, target) && !req.GetWithSecrets():
		return release.Intent{}, view.OnlySecretsError(c.st, c.pool, target, req.GetToGeneration())
	}
	return permittedUndo(ctx, c, release.Intent{Kind: release.Undo, Pool: c.pool, Target: target, WithSecrets: req.GetWithSecrets()})
}

// describeUndo returns what a rollback changes, keeps and risks.
func describeUndo(c *rolloutChange, in release.Intent) *pb.UndoRolloutResponse {
	next := release.RolledBackPool(c.st, in)
	m := &pb.UndoRolloutResponse{
		RestoredGeneration: in.Target.Number,
		Changes:            api.TemplateChanges(c.st.Meta, c.pool.Template, next.Template),
		Notes:              slices.Concat(noteSecrets(c.pool, next, in.Target), warning.NoteKeptMaintenance(c.pool)),
		Warnings:           slices.Concat(warnOfFailure(c, in.Target), undoWarnings(c, in), warning.ForRollbackOfRename(c.st, c.pool, in.Target)),
	}
	for _, other := range api.PoolChanges(c.st.Meta, c.pool, next) {
		if !strings.HasPrefix(other.GetField(), "template.") {
			m.Changes = append(m.Changes, other)
		}
	}
	return m
}

// noteSecrets names the secrets that a rollback does not restore, and those that its droplets do without.
func noteSecrets(p, next *inventory.Pool, target *inventory.Generation) (notes []string) {
	original := release.OriginalTemplate(target).Container
	isAdded := func(name string) bool { return original.Secrets[name] == "" }
	if kept := slices.DeleteFunc(withdrawn.ChangedSecrets(original, next.Template.Container), isAdded); len(kept) > 0 {
		notes = append(notes, "the rollback keeps the current value of "+phrase.ShortList(kept)+"; --with-secrets restores the earlier one")
	}
	if !maps.Equal(p.HeldSecrets, next.HeldSecrets) && len(next.HeldSecrets) > 0 {
		held := slices.Sorted(maps.Keys(next.HeldSecrets))
		notes = append(notes, "the restored droplets run without "+phrase.ShortList(held)+", which the next release gets again")
	}
	return notes
}

// warnOfFailure warns of a rollback to a release that is known to fail.
func warnOfFailure(c *rolloutChange, target *inventory.Generation) []*pb.PoolWarning {
	failure := release.KnownFailure(c.st, target)
	if failure == "" {
		return nil
	}

	message := fmt.Sprintf("generation %d failed when it was deployed: %s", target.Number, failure)
	if good := view.DefaultUndoTarget(c.st, c.pool, c.rollout); good != nil && good.Number != target.Number {
		message += "; the last release that worked returns with " + release.UndoCommand(c.st, c.pool)
	}
	return []*pb.PoolWarning{{Field: "template", Message: message, Disruptive: true}}
}
