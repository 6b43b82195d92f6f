package releaser

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

const fromField = "template.container.from"

// ErrLinked rejects a release of a linked pool alone.
func ErrLinked(p *inventory.Pool) error {
	return api.Invalid("pool", p.Name, fmt.Sprintf("takes its release from pool %s: run this command on %[1]s", p.Template.Source()))
}

// containerOf returns the container of a pool, or an empty one. p may be nil.
func containerOf(p *inventory.Pool) *inventory.Container {
	return cmp.Or(cmp.Or(p, new(inventory.Pool)).Template.Container, new(inventory.Container))
}

// resolveLink is Resolve for a pool that takes its release from another.
func (r *Releaser) resolveLink(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request) (res Result, err error) {
	given, stored, identity := w.Spec.Template.Container, containerOf(p), auth.FromContext(ctx)
	if err := identity.CheckLink(stored.From, given.From); err != nil { // before any error describes the source
		return res, err
	}
	source := st.Pools.Get(given.From)
	if i := slices.IndexFunc(w.Planned, func(p *inventory.Pool) bool { return p.Name == given.From }); i >= 0 {
		source = w.Planned[i]
	}
	shared := containerOf(source)
	isCopy := w.IsRestore() || release.Same(given, shared) || stored.From != "" && release.Same(given, stored) // as in an exported pool
	switch {
	case source == nil || source.Name == w.Spec.Name || !release.CanShare(&source.Template):
		return res, api.Invalid(w.Prefix+fromField, given.From, "must name another pool that has a container with its own image")
	case !isCopy && (given.Image != "" || len(given.Env)+len(secrets.Values(given))+len(w.UnsetSecrets) > 0):
		return res, api.Invalid(w.Prefix+fromField, given.From, "supplies image, env, secrets and registry: set them only in that pool")
	case !w.Spec.Worker && cmp.Or(given.Port, shared.Port) == 0:
		return res, api.Invalid(w.Prefix+"template.container.port", nil, "is missing: set it, or `worker: true` if the pool takes no requests")
	case !release.Same(stored, shared):
		res.after = source.Name
	}
	if err := r.completeContainer(ctx, st, p, w, shared); err != nil {
		return res, err
	}
	r.warnOfContainer(ctx, st, w, &res)
	return res, r.checkSpec(ctx, st, w.Spec, w.Prefix)
}

// checkLinks rejects a change that the pools linked to p could not follow, or that the caller may not make to them.
func (r *Releaser) checkLinks(ctx context.Context, st *inventory.State, p, next *inventory.Pool) error {
	identity := auth.FromContext(ctx)
	for _, linked := range release.Linked(st, p.Name) {
		if !release.CanShare(&next.Template) {
			return api.Invalid("pool", p.Name, "must keep its own image, which pool "+linked.Name+" uses: unlink or delete that pool first")
		}
		if !release.IsBehind(linked, next) {
			continue
		}
		spec := release.Inherit(linked.PoolSpec, next.Template.Container)
		if err := cmp.Or(identity.CheckRelease(linked.Name), r.checkSpec(ctx, st, spec, api.PoolName(linked.Name)+".")); err != nil {
			return err
		}
	}
	return identity.CheckLink(p.Template.Source(), next.Template.Source())
}

// MigratingPool returns the pool that an unlinked worker must wait for, or "": one that gets the same image in the same apply, and has
// yet to run its release command.
func MigratingPool(st *inventory.State, worker *inventory.Pool, applied []*inventory.Pool) string {
	c := containerOf(worker)
	if worker.Worker && c.ReleaseID() == "" && c.Digest != containerOf(st.Pools.Get(worker.Name)).Digest {
		for _, p := range applied {
			if containerOf(p).Digest == c.Digest && !p.CurrentRelease().State.IsDone() {
				return p.Name
			}
		}
	}
	return ""
}
