package clusterservice

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// operationOf returns the operation of an Apply's next transaction. The last one stores the steps of all, in the order of the request.
func (r *applyRun) operationOf(st *inventory.State, d txn.Decision[applyPlan]) (*txn.Operation, error) {
	o := &txn.Operation{Name: r.operation, IsIncomplete: len(r.parts) > 1}
	if o.IsIncomplete {
		return o, nil
	}
	after, err := r.service.Store.After(st, d.Txn)
	if err != nil {
		return nil, err
	}

	responses := map[string]*pb.ApplyResponse{}
	hasChanges := false
	for _, m := range slices.Concat(r.responses, d.Result.responses) {
		responses[poolOf(m)] = m
		if change.IsChanged(m.GetPool()) || len(m.GetSettings().GetChanges()) > 0 {
			hasChanges = true
		}
	}
	asked := map[string]change.Request{}
	for _, w := range r.whole.pools {
		asked[w.Spec.Name] = change.Request{
			HasChanges: hasChanges, HasDesired: w.HasDesired(), IsDeploy: w.Deploy != nil, SkipsGuard: w.SkipsGuard,
			IsRestore: w.IsRestore() || w.AwaitsServingOnly, AwaitsServingOnly: w.AwaitsServingOnly, HasImage: w.IsFileWithImage(),
			HasForcedMove: w.HasForcedMove,
		}
	}

	steps := map[string][]change.Step{}
	for _, pool := range r.whole.poolNames {
		steps[pool] = r.service.Views.PoolSteps(after, asked[pool], responses[pool].GetPool())
	}
	for i, pool := range r.whole.poolNames {
		if len(steps[pool]) > 0 {
			o.Steps = append(o.Steps, movesFrom(after, pool, r.whole.poolNames[i+1:], steps)...)
			o.Steps = append(o.Steps, steps[pool]...)
		}
	}
	o.Steps = append(o.Steps, change.ForSettings(r.whole.settings.GetSettings(), api.SettingsToProto(after.Meta, after.Settings, false))...)
	return o, nil
}

// movesFrom returns the steps by which a pool waits until later pools of its request have taken its routes, so that it does not report
// success ahead of a blocked move. Pools that have more to do first, such as a boot or a rollout, are left to their own steps.
func movesFrom(st *inventory.State, pool string, later []string, steps map[string][]change.Step) (moves []change.Step) {
	isKept := func(r inventory.PendingRoute) bool { return r.From == pool }
	for _, name := range later {
		taker := st.Pools.Get(name)
		if taker == nil || !slices.ContainsFunc(taker.PendingRoutes, isKept) || serving.AreRoutesStarting(st, taker) {
			continue
		}
		if own := steps[name]; len(own) > 0 && own[0].Kind == change.Apply && !own[0].IsOutsideTrial {
			moves = append(moves, change.ForOperation(pool, "pools", name, api.OperationApply))
		}
	}
	return moves
}

// requestedSections returns settings that have the sections which an update sets or clears.
func requestedSections(req *pb.UpdateSettingsRequest) *pb.Settings {
	paths := req.GetUpdateMask().GetPaths()
	if len(paths) == 0 || slices.Contains(paths, "*") {
		return req.GetSettings()
	}
	sections := new(pb.Settings)
	for _, path := range paths {
		switch section, _, _ := strings.Cut(path, "."); section {
		case "ingress":
			sections.Ingress = new(pb.Ingress)
		case "load_balancers":
			sections.LoadBalancers = new(pb.LoadBalancers)
		case "firewalls":
			sections.Firewalls = req.GetSettings().GetFirewalls()
		}
	}
	return sections
}

// awaitAdoption returns the operation of a rebuild. A rebuild cannot be repeated, so it does not fail if this record cannot be stored: it
// then names the same wait without a lasting result.
func (s *Service) awaitAdoption(ctx context.Context, res *pb.RebuildResponse) string {
	until := "serving"
	if res.GetUnknownUid() { // pools recreated from tags have no backend settings
		until = "adopted"
	}
	step := change.ForOperation("", "droplets", fmt.Sprint(res.GetDroplets()), until)
	out, err := txn.Run(ctx, s.Store, txn.Mutation{Target: "rebuild"}, func(*inventory.State) (txn.Decision[bool], error) {
		return txn.Decision[bool]{Operation: txn.Awaiting(step)}, nil
	})
	if err != nil {
		s.Logger.Warn("cannot store the operation of a rebuild", "error", err)
		return api.OperationName(step.Subject)
	}
	return out.Operation
}

// reencryptionSteps waits for the rollouts of a key's rotation. That of a source includes its linked pools.
func reencryptionSteps(st *inventory.State, res *pb.RotateSecretKeyResponse) []change.Step {
	var rollouts, skipped []change.Step
	for _, one := range res.GetPools() {
		switch p := st.Pools.Get(api.ID(one.GetPool())); {
		case p == nil:
		case one.GetSkipReason() != "":
			why := "pool " + p.Name + " still uses an earlier key: " + one.GetSkipReason()
			skipped = append(skipped, change.Step{Kind: change.Failure, Pool: p.Name, Subject: why})
		case p.Template.Source() == "":
			generation := release.CurrentRollout(st, p).Generation
			rollouts = append(rollouts, change.Step{Kind: change.Release, Pool: p.Name, Subject: p.Name, Generation: generation})
		}
	}
	return append(rollouts, skipped...)
}
