package releaser

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The rules in this file are for requests that meet an unfinished or failed release.

// warnOfUnfinishedSecrets names the secrets whose rollout a new image interrupts, or that join the rollout of another change. They then
// share that release's fate.
func (res *Result) warnOfUnfinishedSecrets(st *inventory.State, p *inventory.Pool, next *inventory.Container) {
	stored := containerOf(p)
	if p == nil || next == nil {
		return
	}
	stable := release.Fallback(st, p)
	if stable == nil || stable.Template.Container == nil || release.IsEmpty(st, p) { // without droplets, new values apply immediately
		return
	}
	if next.Digest == stored.Digest {
		res.warnOfJoinedSecrets(p, stable, next)
		return
	}

	for _, c := range release.Returning(st, p, &stable.Template).Where(withdrawn.Credential.IsSecret) {
		res.warnf("secrets", "the change of %s has not finished rolling out, so a rollback of this release restores its earlier value", c.Name)
	}
}

// warnOfJoinedSecrets names the secrets that change while the pool's template has yet to replace the stable one.
func (res *Result) warnOfJoinedSecrets(p *inventory.Pool, stable *inventory.Generation, next *inventory.Container) {
	if release.ChangesOnlySecrets(&stable.Template, p.Template) {
		return
	}

	if names := withdrawn.ChangedSecrets(p.Template.Container, next); len(names) > 0 {
		res.warnf("secrets", "the release of %s has not finished rolling out, so its rollback would also undo this change of %s",
			containerOf(p).Image, strings.Join(names, ", "))
	}
}

// withoutFailedImage returns p with the template that still serves and its latest secrets, if a request would retry a failed image
// that it does not name. Otherwise it returns nil.
func withoutFailedImage(st *inventory.State, p *inventory.Pool, askedImage string, resolved *inventory.Template) *inventory.Pool {
	failed := containerOf(p)
	keepsImage := resolved.Container != nil && resolved.Container.Image == failed.Image
	if !keepsImage || askedImage == failed.Image || resolved.IsEquivalent(&p.Template) {
		return nil
	}
	g := release.Survivor(st, p)
	if g == nil || !release.CanShare(&g.Template) || g.Template.Container.Digest == failed.Digest {
		return nil
	}
	serving := *p
	release.AbandonRelease(st, &serving, g)
	serving.Template.Container = new(*serving.Template.Container)
	serving.Template.Container.Secrets = failed.Secrets
	return &serving
}

// repairField matches the fields whose change may be an attempt to make a release work.
var repairField = regexp.MustCompile(`^(template\.|rollout\.|policy\.|backend\.(port|health_|protocol|request_headers))`)

// checkReturn rejects an apply that brings back a rejected release of a pool, unless it is a retry: no other image was deployed since,
// and it changes nothing unrelated. changes are those of the whole apply.
func checkReturn(st *inventory.State, next *inventory.Pool, changes []*pb.ApplyResponse) error {
	stored, c := containerOf(st.Pools.Get(next.Name)), containerOf(next)
	if !release.CanShare(&next.Template) || release.Same(stored, c) {
		return nil
	}
	history := st.PoolGenerations(next.Name)
	i := slices.IndexFunc(history, func(g *inventory.Generation) bool {
		old := g.Template.Container
		return release.Same(old, c) || old != nil && old.Digest == c.Digest && c.Digest != stored.Digest
	})
	if i < 1 || !release.IsRejected(st, history[i]) {
		return nil
	}
	isRetry := cmp.Or(history[i-1].Template.Container, stored).Digest == stored.Digest
	for _, m := range changes {
		hasImage := m.GetPool().GetPool().GetTemplate().GetContainer().GetDigest() == c.Digest
		for _, change := range slices.Concat(m.GetPool().GetChanges(), m.GetSettings().GetChanges()) {
			isRetry = isRetry && hasImage && repairField.MatchString(change.GetField())
		}
	}
	if isRetry {
		return nil
	}
	return api.Invalid(api.PoolName(next.Name)+".template.container", c.Image, fmt.Sprintf(
		"is the release of generation %d, which failed or was rolled back: revert it in the file (the pool has %s), or return to it first "+
			"with %s", history[i].Number, stored.Image, release.RollbackCommand(st, st.Pools.Get(next.Name), history[i])))
}
