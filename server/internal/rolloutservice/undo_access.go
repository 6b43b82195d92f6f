package rolloutservice

import (
	"cmp"
	"context"
	"slices"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/releaser"
)

// permittedUndo returns a rollback as the caller may make it. An operator's keeps the tags and keys that an admin has added, if that
// leaves anything to roll back.
func permittedUndo(ctx context.Context, c *rolloutChange, in release.Intent) (release.Intent, error) {
	denial := checkAccess(ctx, c, in, &in.Target.Template)
	if denial == nil {
		return in, nil
	}

	in.KeepsAdditions = true
	next := release.RolledBackPool(c.st, in)
	if next.Template.IsEquivalent(&c.pool.Template) {
		return in, denial
	}
	return in, checkAccess(ctx, c, in, &next.Template)
}

// checkAccess rejects a rollback by which an operator would change who has access, in the pool or in one that is linked to it.
func checkAccess(ctx context.Context, c *rolloutChange, in release.Intent, template *inventory.Template) error {
	target := in.Target
	stable := abandonsTo(c.st, c.pool)
	isAbandoning := stable != nil && stable.Number == target.Number

	identity := auth.FromContext(ctx)
	advice := adviseImageOnly(c.pool, target)
	if field := release.ChangedAccess(&c.pool.Template, template); field != "" && !isAbandoning {
		return identity.CheckAccessRollback(c.pool.Name, field, advice)
	}

	after := release.Begin(c.st, in, c.now).ApplyTo(c.st)
	for _, linked := range release.Linked(after, c.pool.Name) {
		next := cmp.Or(release.Follow(after, linked, c.now).Pool, linked)
		if removed := release.Returning(c.st, linked, &next.Template).Where(withdrawn.Credential.NeedsAdmin); len(removed) > 0 {
			return identity.CheckAccessRollback(linked.Name, removed[0].Field(), advice)
		}
		if field := adminField(c.st, linked, &next.Template); field != "" && !isAbandoning {
			return identity.CheckAccessRollback(linked.Name, field, advice)
		}
	}
	return nil
}

// adminField returns a linked pool's field that only an admin may roll back to its value in a template, or "". A template is also
// allowed if it gives the same access as the one that the pool's unfinished rollout replaces.
func adminField(st *inventory.State, p *inventory.Pool, next *inventory.Template) string {
	if g := abandonsTo(st, p); g != nil && release.ChangedAccess(&g.Template, next) == "" {
		return ""
	}
	return release.ChangedAccess(&p.Template, next)
}

// abandonsTo returns the generation that a pool's unfinished rollout replaces, or nil. Every operator may return to it, as the leader
// would after a failure. Older ones are not excused, because an operator can begin a rollout at any time.
func abandonsTo(st *inventory.State, p *inventory.Pool) *inventory.Generation {
	r := release.CurrentRollout(st, p)
	if !release.IsInProgress(r) || release.CarriesAccessChange(st, p) {
		return nil
	}
	if g := st.Generation(p.Name, r.Generation); g != nil && release.HasKeptAdditions(st, g) {
		return nil
	}
	return release.Predecessor(st, r)
}

// adviseImageOnly says what to do instead of a rejected rollback.
func adviseImageOnly(p *inventory.Pool, target *inventory.Generation) string {
	const askAdmin = "have an admin roll back"
	if !release.CanShare(&p.Template) || !release.CanShare(&target.Template) {
		return askAdmin
	}

	if advice := withdrawn.ImageOnlyAdvice(p, &target.Template); advice != "" {
		return advice + ", or " + askAdmin
	}
	return askAdmin + ", or name an earlier release with --to"
}

// undoWarnings names what a rollback brings back, in its pool and in those that are linked to it.
func undoWarnings(c *rolloutChange, in release.Intent) []*pb.PoolWarning {
	w := release.Begin(c.st, in, c.now)
	found := release.Returning(c.st, c.pool, &w.Pool.Template)
	all := releaser.ReturnWarnings("the rollback", found, withdrawn.ImageOnlyAdvice(c.pool, &w.Pool.Template))
	undoesRotation := slices.ContainsFunc(found, func(x withdrawn.Credential) bool { return x.IsSecret() && x.IsReplaced })
	if undoesRotation && !in.WithSecrets { // it had not finished, and the caller may not know
		all[0].Disruptive = true
	}

	after := w.ApplyTo(c.st)
	isOwn := func(x withdrawn.Credential) bool { return !x.IsEncrypted() }
	for _, linked := range release.Linked(after, c.pool.Name) {
		next := cmp.Or(release.Follow(after, linked, c.now).Pool, linked)
		own := release.Returning(c.st, linked, &next.Template).Where(isOwn)
		all = append(all, releaser.ReturnWarnings("the rollback of linked pool "+linked.Name, own, "")...)
	}
	return all
}
