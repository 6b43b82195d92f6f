package edit

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/releaser"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Editor adds pool changes to transactions.
type Editor struct {
	releaser.Releaser

	Logger *slog.Logger
	// Traffic is nil if it is unknown.
	Traffic LocalTraffic
}

// PoolRequest is a requested pool specification.
type PoolRequest struct {
	releaser.Request

	desired *int // nil keeps the current size
	// allowsEmpty lets a new pool start without droplets, and hasMode means that the request names autoscaling.mode.
	allowsEmpty, hasMode bool
	// givenSQLite names the request's secrets that are a SQLite database.
	givenSQLite []string
	// IsInitial ignores desired if the pool exists and autoscales.
	IsInitial bool
	// ETag must match the pool's, unless it is empty. With OrSame, a mismatch is allowed if the request changes nothing.
	ETag   string
	OrSame bool
	// AwaitsServingOnly affects only the steps of the operation.
	AwaitsServingOnly bool
	// AtOnce applies a backend change to all nodes without staging it.
	AtOnce bool
	// Result is set by PlanPool.
	Result releaser.Result

	maintenance *pb.ManualMaintenance // of a backup
	ignored     []*pb.PoolWarning     // of input without effect
	ignoredETag string                // the etag inside the pool of an Apply
	lock        *inventory.PoolLock   // of a backup
	routing     *pb.RoutingBackup     // of a backup
	// HasForcedMove is set by PlanPool if AtOnce moves routes that were waiting for the pool.
	HasForcedMove bool
}

// HasDesired reports whether the request sets the size of the pool.
func (w *PoolRequest) HasDesired() bool { return w.desired != nil }

// NewPoolRequest converts a pool message. prefix precedes field names in errors.
func NewPoolRequest(m *pb.Pool, prefix string) *PoolRequest {
	return newPoolRequest(m, releaser.Request{Spec: api.SpecFromProto(m), Prefix: prefix, Lookups: releaser.Lookups{}})
}

// FromApply validates and converts the pool of an ApplyRequest. All pools of one call share their lookups.
func FromApply(v *api.Violations, req *pb.ApplyRequest, lookups releaser.Lookups) *PoolRequest {
	req, ignored := withoutIgnored(req)
	w := newPoolRequest(req.GetPool(), releaser.FromApply(v, req))
	w.ignored = ignored
	w.ignoredETag = req.GetPool().GetEtag()
	w.maintenance = req.GetRestoredMaintenance()
	checkRestoredMaintenance(v, req)
	w.Lookups = lookups
	w.lock = restoredLock(v, req)
	w.routing = req.GetRestoredRouting()
	checkRestoredRouting(v, req, &w.Spec)
	w.ETag = req.GetEtag()
	w.OrSame = true
	w.IsInitial = true
	w.AtOnce = req.GetAtOnce()
	w.allowsEmpty = req.GetAllowEmpty()
	w.AwaitsServingOnly = req.GetAwaitServingOnly()
	return w
}

func newPoolRequest(m *pb.Pool, request releaser.Request) *PoolRequest {
	w := &PoolRequest{Request: request}
	w.hasMode = m.GetAutoscaling().GetMode() != pb.AutoscalingMode_AUTOSCALING_MODE_UNSPECIFIED
	w.givenSQLite = conflict.SQLiteAmong(m.GetTemplate().GetContainer().GetSecrets())
	if m != nil && m.Desired != nil && request.Deploy == nil {
		w.desired = new(int(m.GetDesired()))
	}
	return w
}

// withSecretsOf replaces the request's hashes with the secrets of p, which may be nil.
func (w *PoolRequest) withSecretsOf(ctx context.Context, meta *inventory.Meta, p *inventory.Pool) (*PoolRequest, error) {
	var known withScriptParts
	if p != nil {
		known.PoolSpec = p.PoolSpec
	}
	var v api.Violations
	identity := auth.FromContext(ctx)
	r := hashResolver{meta: meta, isAdmin: identity.IsAdmin(), prefix: w.Prefix, v: &v}
	whole := *w
	if w.Deploy != nil {
		whole.Deploy = new(withSecretsOf(r, known, *w.Deploy))
		return &whole, v.Err()
	}
	if w.IsRestore() && w.Spec.Template.Source() != "" { // only its source needs the secrets
		whole.Spec = release.Inherit(w.Spec, new(inventory.Container))
	}
	whole.Spec = withSecretsOf(r, known, withScriptParts{whole.Spec}).PoolSpec
	if x := whole.Spec.Template.UserDataViolation(); x != nil { // check again with the secrets in place
		v.Check(false, w.Prefix+"template."+x.Field, x.Value, x.Fix)
	}
	return &whole, v.Err()
}

// DescribeChange returns the difference between p, which is nil for a new pool, and next. The event is nil if nothing changes.
func DescribeChange(st *inventory.State, p, next *inventory.Pool) (*pb.PoolChange, *inventory.Event) {
	c := &pb.PoolChange{Pool: view.PoolSummary(st, next), Created: p == nil}
	if p != nil && reflect.DeepEqual(p, next) {
		return c, nil
	}
	c.Changes = api.PoolChanges(st.Meta, p, next)
	if p != nil && !p.Template.IsEquivalent(&next.Template) {
		c.Generation = inventory.NextGeneration(st, p)
	}
	if p != nil && cmp.Or(p.Shift, next.Shift) != nil && !maps.Equal(p.SplitWeights(), next.SplitWeights()) {
		c.Changes = append(c.Changes, &pb.FieldChange{
			Field: "backend.split", Before: p.SplitWeights().String(), After: next.SplitWeights().String(),
		})
	}
	message := "pool changed: " + phrase.Changes(c.Changes)
	switch {
	case c.Created:
		message = describeNewPool(next)
	case len(c.Changes) == 0: // a default became explicit, or failures were cleared
		return c, nil
	}
	return c, &inventory.Event{Type: condition.PoolApplied, Pool: next.Name, Message: message}
}

// describeNewPool returns the event message for a pool that was just created.
func describeNewPool(p *inventory.Pool) string {
	if p.Members != nil {
		return "created pool " + p.Name + " of existing servers"
	}
	var kinds []string
	for _, v := range p.Template.Resolve() {
		if kind := v.Size + " in " + v.Region; !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return fmt.Sprintf("created pool %s: %d × %s", p.Name, p.Desired, strings.Join(kinds, " or "))
}

// PlanPool adds a pool to a transaction and returns its record. It does not check claims.
func (e *Editor) PlanPool(ctx context.Context, st *inventory.State, asked *PoolRequest, tx *inventory.Txn) (*inventory.Pool, error) {
	p := st.Pools.Get(asked.Spec.Name)
	w, err := asked.withSecretsOf(ctx, st.Meta, p)
	if err != nil {
		return nil, err
	}
	if w.Deploy == nil {
		if err := w.checkKind(st, p); err != nil {
			return nil, err
		}
	}
	if w.Result, err = e.Resolve(ctx, st, p, &w.Request, tx); err != nil {
		return nil, err
	}
	if w.Deploy == nil {
		w.Spec = st.WithMaxErrorRate(w.Spec)
	}
	w.Result.Warnings = append(w.Result.Warnings, w.warnings(st.Meta, p)...)
	asked.Result = w.Result
	if p == nil {
		if why, bad := st.Unreadable[e.Store.Keys.Pool(w.Spec.Name)]; bad {
			return nil, apierror.Unreadable(e.Store.Keys.Pool(w.Spec.Name), why)
		}
		if w.ETag != "" && w.ETag != api.NoPool {
			return nil, apierror.PoolChanged(w.Spec.Name, w.ETag, "")
		}
		return e.newPool(ctx, st, w, tx)
	}
	next, err := e.updatePool(ctx, st, p, w, tx)
	asked.HasForcedMove = err == nil && len(next.PendingRoutes) < len(p.PendingRoutes)
	return next, err
}

// updatePool is PlanPool for a resolved request whose pool p exists.
func (e *Editor) updatePool(ctx context.Context, st *inventory.State, p *inventory.Pool, w *PoolRequest, tx *inventory.Txn) (
	*inventory.Pool, error,
) {
	if err := w.checkRoutingAccess(ctx); err != nil {
		return nil, err
	}
	next, err := changedPool(st, p.WithoutStop(), w)
	if err != nil {
		return nil, err
	}
	if w.AtOnce {
		unblockRoutes(st, next)
	}
	if w.ETag != "" && w.ETag != api.PoolETag(st.Meta, p) {
		have := api.PoolETag(st.Meta, p)
		if !w.OrSame || api.PoolETag(st.Meta, next) != have {
			return nil, apierror.PoolChanged(p.Name, w.ETag, have)
		}
		next = p
	}
	if next, err = w.withRestoredMaintenance(ctx, next); err != nil {
		return nil, err
	}
	if next, err = w.withRestoredLock(ctx, next); err != nil {
		return nil, err
	}
	now := timing.StampNow()
	next = e.withRequestTrial(st, p, next, w, now)
	intent := release.Intent{Kind: w.Kind, Pool: next, SkipsGuard: w.SkipsGuard, IsRetry: w.IsFile || w.Deploy != nil}
	writes, err := e.Begin(ctx, st, intent, now, tx)
	if err != nil {
		return nil, err
	}
	if writes.Generation == nil {
		e.retryLinked(st, w, now, tx)
	}
	e.StageBackend(tx, st, writes.Pool, w.AtOnce || p.AwaitsSpec(), now)
	return writes.Pool, nil
}

// retryLinked makes a repeated deploy without the guard retry the linked pools, which may have failed after their source had completed.
func (e *Editor) retryLinked(st *inventory.State, w *PoolRequest, now time.Time, tx *inventory.Txn) {
	isDeploy := w.Deploy != nil || w.IsFileWithImage()
	if !isDeploy || !w.SkipsGuard {
		return
	}
	for _, linked := range release.Linked(st, w.Spec.Name) {
		if _, hasOwnRequest := w.RequestedHosts[linked.Name]; !hasOwnRequest {
			release.RetryUnguarded(st, linked, now).AddTo(tx, e.Store.Keys)
		}
	}
}

func changedPool(st *inventory.State, p *inventory.Pool, w *PoolRequest) (*inventory.Pool, error) {
	spec := w.Spec
	spec.HostnamePrefix = cmp.Or(spec.HostnamePrefix, p.HostnamePrefix)
	if spec.HostnamePrefix != p.HostnamePrefix {
		return nil, api.Invalid(w.Prefix+"hostname_prefix", spec.HostnamePrefix,
			fmt.Sprintf("differs from %q and cannot be changed after the pool is created: keep it, or create another pool", p.HostnamePrefix))
	}
	var keyIDs map[string]string
	if st.Report != nil {
		keyIDs = st.Report.Sizes.SSHKeys
	}
	spec.Template = spec.Template.WithSpellingOf(&p.Template, keyIDs).WithRuntimeVersion(p)
	next := *p
	next.PoolSpec, next.Shift = spec, p.ShiftAfter(&spec)
	if w.IsRestore() && (next.Shift.IsActive() || !maps.Equal(next.SplitWeights(), inventory.WeightsOf(p.Name, spec.Backend.Split))) {
		next.Shift = nil
	}
	if obstacle := holdWeights(st, p, &next); obstacle != nil && !w.IsRestore() { // a restore is previewed, with a warning
		return nil, trafficWouldFail(&next, obstacle)
	}
	w.restoreShift(&next, p.Shift, timing.StampNow())
	w.Result.AddTo(&next)
	desired := w.desired
	if p.Autoscaling.ChangesSize() && spec.Autoscaling.ChangesSize() {
		if !w.IsInitial && desired != nil && *desired != p.Desired {
			return nil, api.Invalid(w.Prefix+"desired", *desired, fmt.Sprintf("is set to %d by the pool's autoscaler: override it with "+
				"ScalePool, or omit desired", p.Desired))
		}
		desired = nil // a file's size applies only to a new pool
	}
	if !spec.Autoscaling.ChangesSize() {
		next.Overrides = nil
	}
	size := next.Desired
	if desired != nil {
		size = *desired
	}
	setDesired(&next, min(max(size, spec.Min), spec.Max))
	if next.Desired != p.Desired || !reflect.DeepEqual(next.PoolSpec, p.PoolSpec) {
		// Retry immediately only after a change. Otherwise, applying a file periodically would defeat the backoff.
		next.ClearFailures()
	}
	if desired != nil {
		scalein.AcceptRestore(&next)
	}
	if desired != nil || next.Desired != p.Desired {
		scalein.Allow(&next, st.PoolDroplets(next.Name))
	}
	return &next, nil
}

// newPool continues the ordinals of an earlier pool with the same prefix. Writing their record keeps concurrent creates from sharing
// the prefix.
func (e *Editor) newPool(ctx context.Context, st *inventory.State, w *PoolRequest, tx *inventory.Txn) (*inventory.Pool, error) {
	spec := w.Spec
	spec.HostnamePrefix = cmp.Or(spec.HostnamePrefix, spec.Name)
	spec.Template = spec.Template.WithRuntimeVersion(nil)
	next := &inventory.Pool{PoolSpec: spec, Desired: spec.Min, Created: timing.StampNow()}
	if w.desired != nil {
		next.Desired = max(*w.desired, spec.Min)
	}
	if w.IsRestore() {
		release.DistrustRestored(nil, next, next.Created)
		w.restoreShift(next, nil, next.Created)
		w.restoreRename(next)
	}
	next.FirstRelease = release.BeginFirst(release.Intent{Kind: w.Kind, Pool: next, SkipsGuard: w.SkipsGuard})
	next.SetBy = releaser.SetByAfter(ctx, nil, next)
	w.Result.AddTo(next)
	next, err := w.withRestoredMaintenance(ctx, w.withWorkStop(st, next))
	if err != nil {
		return nil, err
	}
	if next, err = w.withRestoredLock(ctx, next); err != nil {
		return nil, err
	}
	guard, taken, err := e.ReadOrdinals(ctx, spec.HostnamePrefix)
	if err != nil {
		return nil, err
	}
	if taken.Pool != "" && taken.Pool != spec.Name {
		// The state may be older than that record.
		if kv, err := e.Store.Get(ctx, e.Store.Keys.Pool(taken.Pool)); err != nil {
			return nil, err
		} else if kv.Mod != 0 {
			return nil, api.Invalid(w.Prefix+"hostname_prefix", spec.HostnamePrefix,
				fmt.Sprintf("is already used by pool %s: choose another", taken.Pool))
		}
	}
	next.NextOrdinal = taken.Next
	for name := range st.Droplets.Keys() {
		if n, ok := inventory.Ordinal(spec.HostnamePrefix, name); ok && n >= next.NextOrdinal {
			next.NextOrdinal = n + 1
		}
	}
	tx.Add(inventory.Put(e.Store.Keys, next))
	e.DeleteRollout(st, spec.Name, tx) // left over if the pool's record was deleted manually
	tx.Add(guard, Ordinals{Pool: spec.Name, Next: next.NextOrdinal}.Op(guard.Key))
	return next, nil
}

// StageBackend stages a backend change on one node first. With atOnce, all nodes get it immediately, including a change in progress.
func (e *Editor) StageBackend(tx *inventory.Txn, st *inventory.State, next *inventory.Pool, atOnce bool, now time.Time) {
	known := st.StagedBackends.Get(next.Name)
	var staged *inventory.StagedBackend
	if !atOnce || st.AwaitsFirewall(next) {
		staged = inventory.StageBackend(st, next, now)
	}
	switch {
	case staged == known:
	case staged == nil:
		tx.Add(inventory.Delete(e.Store.Keys, known))
	default:
		tx.Add(inventory.Put(e.Store.Keys, staged))
	}
}

// DeleteRollout deletes the rollout of a pool, its generations, and its staged backend.
func (e *Editor) DeleteRollout(st *inventory.State, pool string, tx *inventory.Txn) {
	if r := st.Rollouts.Get(pool); r != nil {
		tx.Add(inventory.Delete(e.Store.Keys, r))
	}
	for _, g := range st.PoolGenerations(pool) {
		tx.Add(inventory.Delete(e.Store.Keys, g))
	}
	if staged := st.StagedBackends.Get(pool); staged != nil {
		tx.Add(inventory.Delete(e.Store.Keys, staged))
	}
}

// WithProtection adds a protected droplet to a pool's ImportProtected, so that it is protected again when it is adopted without its record.
func WithProtection(ids []int64, d *inventory.Droplet) []int64 {
	if d == nil || !d.Protected || d.ID == 0 || slices.Contains(ids, d.ID) {
		return ids
	}
	return slices.Sorted(slices.Values(append(slices.Clone(ids), d.ID)))
}
