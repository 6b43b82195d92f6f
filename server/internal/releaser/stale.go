package releaser

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The rules in this file keep a request from bringing back a replaced secret or a failed release as a side effect.

// maxReplacedSecrets bounds Pool.ReplacedSecrets, at twice the secrets that a pool may have.
const maxReplacedSecrets = 400

// dropReplacedSecrets removes the values from a file that a deploy has replaced since, so that the stored ones stay.
func (r *Releaser) dropReplacedSecrets(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, res *Result) error {
	res.replaced = map[string]string{}
	maps.Copy(res.replaced, cmp.Or(p, new(inventory.Pool)).ReplacedSecrets)
	if !w.IsFile || w.Spec.Template.Container == nil {
		return nil
	}
	c := *w.Spec.Template.Container
	w.Spec.Template.Container, c.Secrets = &c, maps.Clone(c.Secrets)
	given, stored := secrets.Values(&c), secrets.Values(containerOf(p))
	for _, name := range slices.Sorted(maps.Keys(given)) {
		old := res.replaced[name]
		if old == "" || given[name] == stored[name] { // an exported pool says nothing about the file
			continue
		}
		switch plain, err := r.Secrets.Decrypt(ctx, st, p.Name, name, old); {
		case err != nil && !errors.Is(err, inventory.ErrSecretLost):
			return err
		case old == stored[name], given[name] != plain && given[name] != old:
			delete(res.replaced, name)
		case name == secrets.RegistryPassword:
			c.Registry = nil
			res.warnf(name, "ignoring the file's password, which `doproxy deploy` has replaced. Update the file")
		default:
			delete(c.Secrets, name)
			res.warnf("secrets", "ignoring the file's %s, which was changed or unset later. To return to it, run `doproxy secret set %s %[1]s`",
				name, p.Name)
		}
	}
	return nil
}

// addReplacedSecrets remembers the values that a deploy is the first to change.
func (res *Result) addReplacedSecrets(before, after *inventory.Container) {
	next := secrets.Values(after)
	for name, text := range secrets.Values(before) {
		if text != next[name] && res.replaced[name] == "" && len(res.replaced) < maxReplacedSecrets {
			res.replaced[name] = text
		}
	}
}

// warnOfUnfinishedSecrets names the secrets whose rollout a new image interrupts, or that join the rollout of another change. They then
// share that release's fate.
func (res *Result) warnOfUnfinishedSecrets(st *inventory.State, p *inventory.Pool, next *inventory.Container) {
	stored := containerOf(p)
	if p == nil || next == nil {
		return
	}
	stable := release.Fallback(st, p)
	if stable == nil || stable.Template.Container == nil {
		return
	}
	if next.Digest == stored.Digest {
		res.warnOfJoinedSecrets(p, stable, next)
		return
	}

	before, latest := secrets.Values(stable.Template.Container), secrets.Values(stored)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if name != secrets.RegistryPassword && before[name] != latest[name] {
			res.warnf("secrets", "the change of %s has not finished rolling out, so a rollback of this release restores its earlier value", name)
		}
	}
}

// warnOfJoinedSecrets names the secrets that change while the pool's template has yet to replace the stable one.
func (res *Result) warnOfJoinedSecrets(p *inventory.Pool, stable *inventory.Generation, next *inventory.Container) {
	unfinished := p.Template
	unfinished.Container = new(*containerOf(p))
	unfinished.Container.Secrets = stable.Template.Container.Secrets
	if unfinished.IsEquivalent(&stable.Template) { // only secrets are being rolled out
		return
	}

	if names := ChangedSecrets(p.Template.Container, next); len(names) > 0 {
		res.warnf("secrets", "the release of %s has not finished rolling out, so its rollback would also undo this change of %s",
			unfinished.Container.Image, strings.Join(names, ", "))
	}
}

// ChangedSecrets returns the sorted names of the secrets in which two containers differ. Either may be nil.
func ChangedSecrets(a, b *inventory.Container) []string {
	before := secrets.Values(a)
	after := secrets.Values(b)
	all := maps.Clone(before)
	maps.Copy(all, after)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return name == secrets.RegistryPassword || before[name] == after[name]
	})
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

// CheckReturn rejects an apply that brings back a rejected release of a pool, unless it is a retry: no other image was deployed since,
// and it changes nothing unrelated. changes are those of the whole apply.
func CheckReturn(st *inventory.State, next *inventory.Pool, changes []*pb.ApplyResponse) error {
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
			"with `doproxy rollback %s --to %[1]d`", history[i].Number, stored.Image, next.Name))
}
