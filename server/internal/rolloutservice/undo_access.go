package rolloutservice

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// permittedUndo returns the rollback to a generation that the caller may make, and the pool after it. An operator's rollback keeps the
// tags and keys that an admin has added, if that leaves anything to roll back.
func permittedUndo(ctx context.Context, c *rolloutChange, target *inventory.Generation) (release.Intent, inventory.Pool, error) {
	in := release.Intent{Kind: release.Undo, Pool: c.pool, Target: target}
	next := *c.pool
	next.RestoreTemplate(target)
	denial := checkAccess(ctx, c, in, &target.Template)
	if denial == nil {
		return in, next, nil
	}

	in.KeepsAdditions = true
	next.Template = release.WithAdditions(next.Template, &c.pool.Template)
	if next.Template.IsEquivalent(&c.pool.Template) {
		return in, next, denial
	}
	return in, next, checkAccess(ctx, c, in, &next.Template)
}

// checkAccess rejects a rollback by which an operator would change who has access, in the pool or in one that is linked to it.
func checkAccess(ctx context.Context, c *rolloutChange, in release.Intent, template *inventory.Template) error {
	target := in.Target
	if g := abandonsTo(c.st, c.pool); g != nil && g.Number == target.Number {
		return nil
	}

	identity := auth.FromContext(ctx)
	advice := adviseImageOnly(c.pool, target)
	if field := release.ChangedAccess(&c.pool.Template, template); field != "" {
		return identity.CheckAccessRollback(c.pool.Name, field, advice)
	}

	after := release.Begin(c.st, in, c.now).ApplyTo(c.st)
	for _, linked := range release.Linked(after, c.pool.Name) {
		next := cmp.Or(release.Follow(after, linked, c.now).Pool, linked)
		if field := adminField(c.st, linked, &next.Template); field != "" {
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
	return release.LastGood(st, r)
}

// adviseImageOnly says what to do instead of a rejected rollback. It names the image by its digest, because the tag may have moved.
func adviseImageOnly(p *inventory.Pool, target *inventory.Generation) string {
	const askAdmin = "have an admin roll back"
	if !release.CanShare(&p.Template) || !release.CanShare(&target.Template) {
		return askAdmin
	}

	c := target.Template.Container
	if c.PinnedImage() == p.Template.Container.PinnedImage() {
		return askAdmin + ", or name an earlier release with --to"
	}
	image := c.Image
	if c.Digest != "" && !strings.Contains(image, "@") {
		image += "@" + c.Digest
	}
	return fmt.Sprintf("run `doproxy deploy %s %s` to restore only the image, or %s", p.Name, image, askAdmin)
}
