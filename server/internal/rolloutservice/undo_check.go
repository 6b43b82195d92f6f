package rolloutservice

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/view"
)

// checkUndo returns an error, keyed by the target's generation, if an undo needs new droplets of a template that the cloud would
// reject. It calls the cloud, so it runs before the transaction, which reports every other error. An unreachable cloud blocks no undo.
func (s *Service) checkUndo(ctx context.Context, req *pb.UndoRolloutRequest) map[int64]error {
	st := s.Store.Mirror.State()
	name, _ := api.ParseRollout("name", req.GetName())
	p := st.Pools.Get(name)
	if p == nil {
		return nil
	}
	target, err := view.UndoTarget(st, p, release.CurrentRollout(st, p), req.GetToGeneration())
	if err != nil || target.Template.IsEquivalent(&p.Template) {
		return nil
	}
	next := release.RolledBackPool(st, release.Intent{Kind: release.Undo, Pool: p, Target: target, WithSecrets: req.GetWithSecrets()})
	next.ClearFailures()
	missing, hashes := max(1, next.Desired), next.Template.Hashes()
	for _, d := range append(st.PoolDroplets(name), st.PoolKept(name)...) {
		if (d.Phase == inventory.Serving || d.IsRestorable()) && slices.Contains(hashes, d.TemplateHash) {
			missing--
		}
	}
	if missing <= 0 {
		return nil
	}
	for _, c := range s.Forecaster.CheckTemplates(ctx, st, next) {
		// A temporary fault has no fix, and other variants take the place of a rejected one.
		if c.Type == condition.TemplateUnusable && c.Fix != "" && !strings.Contains(c.Parameters[condition.ParameterField], "variants[") {
			return map[int64]error{target.Number: apierror.RolloutPrecondition(api.ReasonNothingToUndo, name, fmt.Sprintf(
				"cannot roll back to generation %d: %s; choose another generation with --to, or apply a working template", target.Number, c.Message))}
		}
	}
	return nil
}
