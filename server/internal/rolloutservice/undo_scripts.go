package rolloutservice

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// checkScripts rejects a rollback that changes host scripts which the caller may not change, in the pool or in one that is linked to it.
func checkScripts(ctx context.Context, c *rolloutChange, target *inventory.Generation) error {
	if g := abandonsTo(c.st, c.pool); g != nil && g.Number == target.Number {
		return nil
	}

	identity := auth.FromContext(ctx)
	advice := adviseImageOnly(c.pool, target)
	if needsAdmin(c.st, c.pool, &target.Template) {
		return identity.CheckScriptRollback(c.pool.Name, advice)
	}

	after := release.Begin(c.st, release.Intent{Kind: release.Undo, Pool: c.pool, Target: target}, c.now).ApplyTo(c.st)
	for _, linked := range release.Linked(after, c.pool.Name) {
		next := cmp.Or(release.Follow(after, linked, c.now).Pool, linked)
		if needsAdmin(c.st, linked, &next.Template) {
			return identity.CheckScriptRollback(linked.Name, advice)
		}
	}
	return nil
}

// needsAdmin reports whether a template has neither the host scripts of a pool, nor those that its unfinished rollout replaces.
func needsAdmin(st *inventory.State, p *inventory.Pool, next *inventory.Template) bool {
	if g := abandonsTo(st, p); g != nil && haveSameScripts(&g.Template, next) {
		return false
	}
	return !haveSameScripts(&p.Template, next)
}

func haveSameScripts(a, b *inventory.Template) bool {
	none := new(inventory.Container)
	return reflect.DeepEqual(cmp.Or(a.Container, none).HostScripts, cmp.Or(b.Container, none).HostScripts)
}

// abandonsTo returns the generation that a pool's unfinished rollout replaces, or nil. Every operator may return to it, as the leader
// would after a failure. Older ones are not excused, because an operator can begin a rollout at any time.
func abandonsTo(st *inventory.State, p *inventory.Pool) *inventory.Generation {
	r := release.CurrentRollout(st, p)
	if !release.IsInProgress(r) {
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
		return askAdmin
	}
	image := c.Image
	if c.Digest != "" && !strings.Contains(image, "@") {
		image += "@" + c.Digest
	}
	return fmt.Sprintf("run `doproxy deploy %s %s` to restore only the image, or %s", p.Name, image, askAdmin)
}
