package server

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// wantedPool is a pool as somebody requests it.
type wantedPool struct {
	spec    inventory.PoolSpec
	desired *int // nil: as many as now
	// isInitial says that desired does not count for a pool that exists and whose autoscaler
	// changes its size.
	isInitial bool
	prefix    string // stands before the names of its fields in errors
	// etag is the one that the pool must have; empty is any. With orSame, a pool
	// that is as requested already may have another.
	etag   string
	orSame bool
	// atOnce has all nodes get a changed backend at the same time.
	atOnce bool
}

func wantedFrom(m *pb.Pool, prefix string) *wantedPool {
	w := &wantedPool{spec: api.SpecFromProto(m), prefix: prefix}
	if m != nil && m.Desired != nil {
		w.desired = new(int(m.GetDesired()))
	}
	return w
}

// withSecretsOf returns the pool as wanted, with secrets of p, which may be nil, in place of the hashes of those in the request.
func (w *wantedPool) withSecretsOf(meta *inventory.Meta, p *inventory.Pool) (*wantedPool, error) {
	var known inventory.PoolSpec
	if p != nil {
		known = p.PoolSpec
	}
	var v api.Violations
	whole := *w
	whole.spec = withSecretsOf(meta, known, w.spec, w.prefix, &v)
	if x := whole.spec.Template.UserDataViolation(); x != nil { // hashes stood for some of it
		v.Check(false, w.prefix+"template."+x.Field, x.Value, x.Fix)
	}
	return &whole, v.Err()
}

// UpdatePool implements pb.PoolServiceServer.
func (s *Server) UpdatePool(ctx context.Context, req *pb.UpdatePoolRequest) (*pb.Pool, error) {
	name, err := api.ParsePool("pool.name", req.GetPool().GetName())
	if err != nil {
		var v api.Violations
		v.CheckPool(req.GetPool(), "pool.")
		return nil, v.Err()
	}
	m := mutation{target: "update pool " + name, dry: req.GetValidateOnly()}
	var changed *pb.PoolChange
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.Pool], err error) {
		wanted, err := s.mergedPool(st, name, req)
		if err != nil {
			return d, err
		}
		next, err := s.planPool(ctx, st, wanted, &d.txn)
		if err != nil {
			return d, err
		}
		after := claimsOf(st.Pools)
		after.replace(st.Pools, next.PoolSpec)
		var v api.Violations
		checkClaims(&v, after, next.PoolSpec, wanted.prefix)
		if err := v.Err(); err != nil {
			return d, err
		}
		if err := s.room(st, d.txn.Ops); err != nil {
			return d, err
		}
		d.answer = summaryOf(st, next)
		d.answer.Warnings = changeWarnings(st, st.Settings, st.Pools.Get(name), next)
		s.warnOfReroutes([]*pb.Pool{d.answer}, st, next)
		found, err := findConflicts(ctx, st, nil, []*inventory.Pool{next}, func(string) string { return wanted.prefix })
		if err != nil {
			return d, err
		}
		found.warnPool(d.answer)
		changed, d.event = applied(st, st.Pools.Get(name), next)
		if m.dry {
			return d, nil
		}
		return d, s.orderClaims(ctx, st, []*inventory.Pool{next}, &d.txn)
	})
	if err == nil && !m.dry && changesRunningRollout(changed) {
		s.restartDeadlines(ctx, name)
	}
	return out.answer, err
}

// mergedPool is the pool of a request with the fields that its mask leaves as they are.
func (s *Server) mergedPool(st *inventory.State, name string, req *pb.UpdatePoolRequest) (*wantedPool, error) {
	merged := proto.CloneOf(req.GetPool())
	if p := st.Pools.Get(name); p != nil {
		now := api.SpecToProto(p.PoolSpec)
		merged = proto.CloneOf(now)
		api.DropDefaultNames(merged.Template)
		if err := api.Merge(merged, req.GetPool(), req.GetUpdateMask(), "update_mask"); err != nil {
			return nil, err
		}
		if len(req.GetUpdateMask().GetPaths()) == 0 && len(req.GetPool().GetTemplate().GetVariants()) > 0 {
			api.KeepVariantFields(merged.Template, now.Template)
		}
	} else if _, err := s.poolToChange(st, name, ""); err != nil && !(req.GetAllowMissing() && api.HasReason(err, api.ReasonPoolNotFound)) {
		return nil, err
	}
	var v api.Violations
	v.CheckPool(merged, "pool.")
	if err := v.Err(); err != nil {
		return nil, err
	}
	wanted := wantedFrom(merged, "pool.")
	wanted.etag, wanted.atOnce = req.GetPool().GetEtag(), req.GetAtOnce()
	return wanted, nil
}

// applied is what differs between a pool, which is nil if there was none, and the one that
// takes its place, and the event that says so. The event is nil if nothing does.
func applied(st *inventory.State, p, next *inventory.Pool) (*pb.PoolChange, *inventory.Event) {
	c := &pb.PoolChange{Pool: summaryOf(st, next), Created: p == nil, Changes: api.PoolChanges(st.Meta, p, next)}
	if p != nil && reflect.DeepEqual(p, next) {
		return c, nil
	}
	if p != nil && !p.Template.IsEquivalent(&next.Template) {
		c.Generation = inventory.NextGeneration(st, p)
	}
	message := "pool changed: " + summary(c.Changes)
	switch {
	case c.Created:
		message = describeNewPool(next)
	case len(c.Changes) == 0: // a default was written down, or failures were forgotten
		return c, nil
	}
	return c, &inventory.Event{Type: EventPoolApplied, Pool: next.Name, Message: message}
}

// describeNewPool returns the event message for a pool that was just created.
func describeNewPool(p *inventory.Pool) string {
	var kinds []string
	for _, v := range p.Template.Resolve() {
		if kind := v.Size + " in " + v.Region; !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return fmt.Sprintf("created pool %s: %d × %s", p.Name, p.Desired, strings.Join(kinds, " or "))
}

// planPool adds a pool to a transaction and returns its record. It leaves the
// other pools out of account.
func (s *Server) planPool(ctx context.Context, st *inventory.State, w *wantedPool, txn *inventory.Txn) (*inventory.Pool, error) {
	p := st.Pools.Get(w.spec.Name)
	w, err := w.withSecretsOf(st.Meta, p)
	if err != nil {
		return nil, err
	}
	if p == nil {
		if why, bad := st.Unreadable[s.keys.Pool(w.spec.Name)]; bad {
			return nil, unreadable(s.keys.Pool(w.spec.Name), why)
		}
		if w.etag != "" && w.etag != api.NoPool {
			return nil, poolChanged(w.spec.Name, w.etag, "")
		}
		return s.newPool(ctx, st, w, txn)
	}
	next, err := changedPool(st, p, w)
	if err != nil {
		return nil, err
	}
	if have := api.PoolETag(st.Meta, p); w.etag != "" && w.etag != have {
		if !w.orSame || api.PoolETag(st.Meta, next) != have {
			return nil, poolChanged(p.Name, w.etag, have)
		}
		next = p
	}
	now := time.Now().UTC().Truncate(time.Millisecond)
	inventory.KeepEndpoints(st, next, now)
	inventory.KeepSizing(st, next)
	s.putPool(txn, p, next)
	s.stageBackend(txn, st, next, w.atOnce, now)
	if start := inventory.BeginRollout(st, next, inventory.TriggerTemplate, causeOf(ctx), now); start != nil {
		start.AddTo(txn, s.keys)
	}
	return next, nil
}

func changedPool(st *inventory.State, p *inventory.Pool, w *wantedPool) (*inventory.Pool, error) {
	spec := w.spec
	spec.HostnamePrefix = cmp.Or(spec.HostnamePrefix, p.HostnamePrefix)
	if spec.HostnamePrefix != p.HostnamePrefix {
		return nil, api.Invalid(w.prefix+"hostname_prefix", spec.HostnamePrefix,
			fmt.Sprintf("differs from %q and cannot be changed after the pool is created: keep it, or create another pool", p.HostnamePrefix))
	}
	var keyIDs map[string]string
	if st.Report != nil {
		keyIDs = st.Report.Sizes.SSHKeys
	}
	spec.Template = spec.Template.WithSpellingOf(&p.Template, keyIDs)
	next := *p
	next.PoolSpec = spec
	desired := w.desired
	if p.Autoscaling.ChangesSize() && spec.Autoscaling.ChangesSize() {
		if !w.isInitial && desired != nil && *desired != p.Desired {
			return nil, api.Invalid(w.prefix+"desired", *desired, fmt.Sprintf("is set to %d by the pool's autoscaler: override it with "+
				"ScalePool, or omit desired", p.Desired))
		}
		desired = nil // that of a file is for a new pool
	}
	if !spec.Autoscaling.ChangesSize() {
		next.Overrides = nil
	}
	size := next.Desired
	if desired != nil {
		size = *desired
	}
	setDesired(&next, min(max(size, spec.Min), spec.Max))
	if next.Desired != p.Desired || !reflect.DeepEqual(spec, p.PoolSpec) {
		// What failed was something else: this is tried at once. The same again is
		// not, or what applies a file over and over would undo every stop.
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

// newPool goes on with the ordinals of an earlier pool of its prefix. The
// ordinals' record is written too: two pools made at once cannot both get the prefix.
func (s *Server) newPool(ctx context.Context, st *inventory.State, w *wantedPool, txn *inventory.Txn) (*inventory.Pool, error) {
	spec := w.spec
	spec.HostnamePrefix = cmp.Or(spec.HostnamePrefix, spec.Name)
	next := &inventory.Pool{PoolSpec: spec, Desired: spec.Min, Created: time.Now().UTC().Truncate(time.Millisecond)}
	if w.desired != nil {
		next.Desired = max(*w.desired, spec.Min)
	}
	guard, taken, err := s.ordinals(ctx, spec.HostnamePrefix)
	if err != nil {
		return nil, err
	}
	if taken.Pool != "" && taken.Pool != spec.Name {
		// The state may be older than that record.
		if kv, err := s.get(ctx, s.keys.Pool(taken.Pool)); err != nil {
			return nil, err
		} else if kv.Mod != 0 {
			return nil, api.Invalid(w.prefix+"hostname_prefix", spec.HostnamePrefix,
				fmt.Sprintf("is already used by pool %s: choose another", taken.Pool))
		}
	}
	next.NextOrdinal = taken.Next
	for name := range st.Droplets.Keys() {
		if n, ok := inventory.Ordinal(spec.HostnamePrefix, name); ok && n >= next.NextOrdinal {
			next.NextOrdinal = n + 1
		}
	}
	txn.Add(inventory.Put(s.keys, next))
	s.deleteRollout(st, spec.Name, txn) // of a pool whose record somebody deleted by hand
	txn.Add(guard, ordinals{Pool: spec.Name, Next: next.NextOrdinal}.op(guard.Key))
	return next, nil
}
