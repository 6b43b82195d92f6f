package clusterservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/releaser"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/warning"
)

const (
	// maxApply limits the total size of an Apply to what the inventory can hold.
	maxApply        = inventory.MaxWritten // bytes
	maxApplyObjects = 10_000
	// applyTimeout bounds the transactions after the first, which outlive the caller.
	applyTimeout = time.Minute
)

// applyRequest is the content of an Apply stream.
type applyRequest struct {
	settings *pb.ApplyRequest // nil: none
	pools    []*edit.PoolRequest
	mutation txn.Mutation
	// poolNames lists the pools of the whole request, even in the partition that has only the settings.
	poolNames []string
	// named are the removals of safeguards that the request asks for.
	named        safeguard.Named
	isFromBackup bool
	// resultBytes has the stored size of each pool's response, if the request has an ID.
	resultBytes map[string]int
}

// Apply implements pb.ClusterServiceServer.
func (s *Service) Apply(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse]) error {
	a, err := receiveApply(stream)
	if err != nil {
		return err
	}
	if a.mutation.DryRun {
		return s.previewApply(stream, a)
	}

	run := applyRun{service: s, whole: a, rest: a}
	if err := run.finish(stream.Context()); err != nil {
		_ = sendAll(stream, run.responses) // fails if the caller has disconnected
		return partlyApplied(err, a.objects()-run.rest.objects(), a.objects())
	}
	for _, m := range run.responses { // only now, because the last transaction stores the operation
		m.Operation = run.operation
	}
	_ = sendAll(stream, run.responses)
	return nil
}

// previewApply responds to a dry run.
func (s *Service) previewApply(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse], a applyRequest) error {
	ctx := stream.Context()
	st, err := s.Store.CatchUp(ctx)
	if err != nil {
		return err
	}
	all, _, err := s.validateApply(ctx, st, a)
	if err != nil {
		return err
	}

	foreseen := s.Forecaster.CheckTemplates(ctx, st, all.pools...)
	for i, response := range all.responses[len(all.responses)-len(all.pools):] {
		forecast.AddConditions(response.GetPool().GetForecast(), all.pools[i].Name, foreseen)
	}
	addOrders(all.responses, st, all.pools)
	for _, response := range all.responses {
		response.SupportsAwaitServingOnly = true
	}
	return sendAll(stream, all.responses)
}

// validateApply checks a whole request without changing anything, and returns what it would do.
func (s *Service) validateApply(ctx context.Context, st *inventory.State, a applyRequest) (applyPlan, *warning.Conflicts, error) {
	if err := s.checkPoolCount(st, a.poolNames); err != nil {
		return applyPlan{}, nil, err
	}
	d, err := s.decideApply(ctx, st, a, true)
	all := d.Result
	if err != nil {
		return all, nil, err
	}
	for i, next := range all.pools {
		a.pools[i].After = releaser.MigratingPool(st, next, all.pools)
		if err := a.pools[i].CheckAmong(st, next, all.pools, all.responses); err != nil {
			return all, nil, err
		}
	}

	settings := all.responses[0].GetSettings().GetSettings()
	if err := s.checkLoadBalancers(ctx, st, settings); err != nil {
		return all, nil, err
	}
	found, err := warning.FindConflicts(ctx, st, settings, all.pools, func(pool string) string { return api.PoolName(pool) + "." })
	if err != nil {
		return all, nil, err
	}
	if err := cmp.Or(s.Editor.CheckRisks(ctx, st, a.pools, all.pools), txn.CheckSafeguards(s.Store, st, &d)); err != nil {
		return all, nil, err
	}
	unreported := *found // WarnAll reports some conflicts only once
	found.WarnAll(all.responses)
	return all, &unreported, s.checkProjects(ctx, st, settings, all.pools)
}

// checkPoolCount rejects a request with more pools than a cluster may have, before any of them is planned.
func (s *Service) checkPoolCount(st *inventory.State, pools []string) error {
	if len(pools) <= inventory.MaxPools {
		return nil
	}
	return s.Store.CheckCapacity(st, lists.Map(pools, func(name string) inventory.Op { return inventory.Op{Key: s.Store.Keys.Pool(name)} }))
}

// applyPlan is the result of an applyRequest.
type applyPlan struct {
	responses []*pb.ApplyResponse
	pools     []*inventory.Pool // after the change, in the order of applyRequest.pools
}

// receiveApply reads and checks the requests one by one.
func receiveApply(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse]) (applyRequest, error) {
	a := applyRequest{mutation: txn.Mutation{Target: "apply"}, named: safeguard.Named{Written: map[string][]string{}}}
	var v api.Violations
	seen, size, lookups := map[string]bool{}, 0, releaser.Lookups{}
	for n := 0; ; n++ {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return a, err
		}
		if size += proto.Size(req); size > maxApply || n >= maxApplyObjects {
			return a, api.Invalid("object", n, fmt.Sprintf("is too large for one Apply: at most %d objects and %d MiB in total", maxApplyObjects,
				maxApply>>20))
		}
		a.addToMutation(&v, req)
		name := api.SettingsName
		switch object := req.GetObject().(type) {
		case *pb.ApplyRequest_Pool:
			name = object.Pool.GetName()
			w := edit.FromApply(&v, req, lookups)
			a.pools, a.poolNames = append(a.pools, w), append(a.poolNames, w.Spec.Name)
		case *pb.ApplyRequest_Settings:
			v.CheckSettings(object.Settings, "settings.")
			v.Check(!releaser.NamesImage(req), "image", req.GetImage()+req.GetImageFrom(), "applies only to a pool: remove it")
			a.settings = req
		default:
			v.Check(false, "object", n, "is neither a pool nor settings")
			continue
		}
		v.Check(!seen[name], "object", name, "is a duplicate: remove one")
		seen[name] = true
	}
	v.Check(len(seen) > 0 || len(v) > 0, "object", "", "is missing: send a pool or settings")
	// Sources precede the pools that are linked to them.
	slices.SortStableFunc(a.pools, func(x, y *edit.PoolRequest) int {
		return cmp.Compare(x.Spec.Template.Source(), y.Spec.Template.Source())
	})
	return a, v.Err()
}

// addToMutation adds what a request says about the whole stream.
func (a *applyRequest) addToMutation(v *api.Violations, req *pb.ApplyRequest) {
	m, id := &a.mutation, req.GetRequestId()
	m.DryRun = m.DryRun || req.GetValidateOnly()
	m.RequestID = cmp.Or(m.RequestID, id)
	m.AddContent(req)
	v.Check(id == "" || id == m.RequestID, "request_id", id, "differs from that of an earlier object: use one ID for the whole call")

	a.isFromBackup = a.isFromBackup || req.GetFromBackup()
	a.named.All = a.named.All || req.GetRemoveSafeguards()
	a.named.Written[api.ID(req.GetPool().GetName())] = req.GetTurnedOff()
}

// namedRemovals returns the safeguards that the request may remove. A recovery is never rejected, and only gets their warnings. That is a
// request that completes a rebuilt pool, or a restore into a cluster that is new or has lost its settings.
func (a *applyRequest) namedRemovals(st *inventory.State) safeguard.Named {
	completesRebuild := slices.ContainsFunc(a.pools, func(w *edit.PoolRequest) bool {
		p := st.Pools.Get(w.Spec.Name)
		return w.Deploy == nil && p != nil && p.AwaitsSpec()
	})
	isEmpty := st.Pools.Len() == 0 || st.Settings.Mod == 0
	if completesRebuild || a.isFromBackup && isEmpty {
		return safeguard.Named{All: true}
	}
	return a.named
}

func sendAll(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse], answers []*pb.ApplyResponse) error {
	for _, answer := range answers {
		if err := stream.Send(answer); err != nil {
			return err
		}
	}
	return nil
}

// decideApply changes settings and pools together, and validates the pools against the resulting state.
func (s *Service) decideApply(ctx context.Context, st *inventory.State, a applyRequest, dryRun bool) (
	d txn.Decision[applyPlan], err error,
) {
	d.Named = a.namedRemovals(st)
	plan, settings := &d.Result, st.Settings
	if a.settings != nil {
		response, event, err := s.planSettings(st, a.settings, &d.Txn)
		if err != nil {
			return d, err
		}
		m := response.GetSettings().GetSettings()
		m.Warnings = append(m.Warnings, warning.ForWebhooks(st, m, a.poolNames)...)
		plan.responses, d.Events = append(plan.responses, response), append(d.Events, event)
		settings = new(api.SettingsFromProto(response.GetSettings().GetSettings()))
	}
	after := edit.ClaimsOf(st.Pools)
	hosts := map[string][]string{}
	for _, w := range a.pools {
		if w.Deploy == nil {
			hosts[w.Spec.Name] = w.Spec.Backend.ClientHosts()
		}
	}
	for _, w := range a.pools {
		w.Planned = plan.pools
		w.Settings = settings
		w.RequestedHosts = hosts
		next, err := s.planPool(ctx, st, w, &d.Txn)
		if err != nil {
			return d, err
		}
		plan.pools = append(plan.pools, next)
		after.Replace(st.Pools, next.PoolSpec)
	}
	var v api.Violations
	for i, w := range a.pools {
		edit.CheckClaims(&v, after, plan.pools[i].PoolSpec, w.Prefix)
	}
	if err := v.Err(); err != nil {
		return d, err
	}
	if !dryRun {
		if err := s.Editor.SerializeClaims(ctx, st, a.pools, plan.pools, &d.Txn); err != nil {
			return d, err
		}
	}
	var changed []*pb.Pool
	var forecasts []*pb.Forecast
	if dryRun {
		forecasts = s.Forecaster.PerPool(st, &d.Txn, plan.pools)
	}
	planned := plannedState{plan.pools, conflict.StateAfter(st, settings, plan.pools)}
	for i, next := range plan.pools {
		p := st.Pools.Get(next.Name)
		response, event := edit.DescribeChange(st, p, next)
		response.Pool.Warnings = append(warning.ForPoolChange(st, settings, p, next), a.pools[i].Result.Warnings...)
		if err := s.warnOfFile(ctx, st, a.pools[i], next, planned, response); err != nil {
			return d, err
		}
		response.Notes = append(response.Notes, warning.NoteKeptMaintenance(next)...)
		response.Notes = slices.Concat(response.Notes, warning.NoteChangedLimit(st, p, next), warning.NoteFasterRollback(st, p, next))
		response.Pool.Warnings = append(response.Pool.Warnings, warning.ForRecovery(st, p, next, a.pools[i].IsRestore())...)
		if !dryRun && a.pools[i].Deploy == nil { // a restore is previewed before the cluster has the backup's key
			response.Pool.Warnings = append(response.Pool.Warnings, warning.ForLostUnitToken(st, next)...)
		}
		for _, linked := range release.Linked(scope.Visible(ctx, st), next.Name) {
			response.LinkedPools = append(response.LinkedPools, api.PoolName(linked.Name))
		}
		m := &pb.ApplyResponse{PreviousEtag: api.NoPool, Object: &pb.ApplyResponse_Pool{Pool: response}}
		if p != nil {
			m.PreviousEtag = s.Views.ETag(st, p)
		}
		if dryRun {
			response.Forecast = forecasts[i]
		}
		plan.responses, d.Events, changed = append(plan.responses, m), append(d.Events, event), append(changed, response.Pool)
	}
	s.Editor.WarnOfReroutes(changed, st, a.pools, plan.pools)
	if err := s.Store.CheckCapacity(st, d.Txn.Ops); err != nil {
		return d, err
	}
	return d, s.Store.Check(st, d.Txn)
}

// planPool adds a pool to a transaction, if the caller may make that change. Only admins create pools.
func (s *Service) planPool(ctx context.Context, st *inventory.State, w *edit.PoolRequest, tx *inventory.Txn) (*inventory.Pool, error) {
	if err := ctx.Err(); err != nil { // an Apply that has begun has a context of its own
		return nil, err
	}
	identity, before := auth.FromContext(ctx), st.Pools.Get(w.Spec.Name)
	if before == nil && identity.AllowApply {
		return nil, apierror.PoolNotFound(w.Spec.Name)
	}
	next, err := s.Editor.PlanPool(ctx, st, w, tx)
	if err == nil && before != nil {
		// A default that is written out is not the caller's change.
		err = identity.CheckPoolChange(new(before.WithDefaultErrorRate()), new(next.WithDefaultErrorRate()))
	}
	return next, err
}

// planSettings adds the settings that a request asks for to a transaction.
func (s *Service) planSettings(st *inventory.State, req *pb.ApplyRequest, tx *inventory.Txn) (*pb.ApplyResponse, *inventory.Event, error) {
	before := api.SettingsToProto(st.Meta, st.Settings, true)
	wanted := proto.Clone(req.GetSettings()).(*pb.Settings)
	if wanted.GetLimits() == nil {
		wanted.Limits = before.Limits
	}
	if wanted.GetIngress() == nil {
		wanted.Ingress = before.Ingress
	}
	if wanted.GetNotifications() == nil {
		wanted.Notifications = before.Notifications
	}
	next := requestedSettings(st, wanted, nil)
	next.Defaults = next.Defaults.Or(st.Settings.Defaults)
	response, event, err := s.putSettings(st, next, tx)
	if err != nil {
		return nil, nil, err
	}
	if req.GetDeleteDnsRecords() {
		s.withdrawNames(st, next.Ingress.DNS, response.GetSettings(), tx)
	}
	if req.GetEtag() != "" && req.GetEtag() != before.Etag && event != nil {
		return nil, nil, settingsChanged(req.GetEtag(), before.Etag)
	}
	if ignored := req.GetSettings().GetEtag(); ignored != "" && ignored != before.Etag {
		response.Settings.Warnings = append(response.Settings.Warnings, &pb.SettingsWarning{Field: "etag", Message: edit.IgnoredETag})
	}
	return &pb.ApplyResponse{PreviousEtag: before.Etag, Object: &pb.ApplyResponse_Settings{Settings: response}}, event, nil
}
