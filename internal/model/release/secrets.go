package release

import (
	"cmp"
	"maps"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

// A secret's value only moves forward. It is replaced once its rotation has completed, or as soon as the pool has no droplet. Droplets
// come only from a pool's template and from its stable generation, so this file keeps replaced values out of both.

// secretsInService returns the secrets of the release that a pool relies on. An unfinished rollout has yet to replace those.
func secretsInService(st *inventory.State, p *inventory.Pool) map[string]string {
	t := &p.Template
	r := CurrentRollout(st, p)
	if stable := stableOf(st, p); stable != nil && IsInProgress(r) && !IsRollback(st, r) {
		t = &stable.Template
	}
	return ownSecrets(t)
}

// ownSecrets omits those of a linked pool, which are encrypted for its source.
func ownSecrets(t *inventory.Template) map[string]string {
	if !CanShare(t) {
		return nil
	}
	return t.Container.Secrets
}

// latestValues returns the last value that has served of each secret that a pool has had. p may be nil.
func latestValues(st *inventory.State, p *inventory.Pool) map[string]string {
	values := map[string]string{}
	if p == nil {
		return values
	}

	for _, g := range slices.Backward(st.PoolGenerations(p.Name)) {
		if !g.Completed.IsZero() {
			maps.Copy(values, ownSecrets(&g.Template))
		}
	}
	maps.Copy(values, secretsInService(st, p))
	return values
}

func withSecrets(t inventory.Template, secrets map[string]string) inventory.Template {
	if len(secrets) == 0 {
		secrets = nil // as in a decoded record
	}
	t.Container = new(*t.Container)
	t.Container.Secrets = secrets
	return t
}

// withValues returns a container's template with other values for the secrets that it has.
func withValues(t inventory.Template, values map[string]string) inventory.Template {
	secrets := map[string]string{}
	for name, value := range t.Container.Secrets {
		secrets[name] = cmp.Or(values[name], value)
	}
	return withSecrets(t, secrets)
}

// withLatestSecrets returns an earlier template of a pool without replaced values. It also gets the secrets that were added since, unless
// the pool still has droplets that it could use without them.
func withLatestSecrets(st *inventory.State, p *inventory.Pool, earlier inventory.Template) inventory.Template {
	if earlier.Container == nil {
		return earlier
	}
	if source := earlier.Source(); source != "" {
		return withValues(earlier, latestValues(st, st.Pools.Get(source)))
	}

	t := withValues(earlier, latestValues(st, p))
	if !hasDropletOf(st, p, &t) {
		all := map[string]string{}
		maps.Copy(all, secretsInService(st, p))
		maps.Copy(all, t.Container.Secrets)
		return withSecrets(t, all)
	}
	return t
}

// hasDropletOf reports whether a pool has a droplet of a template that runs, or can be restarted.
func hasDropletOf(st *inventory.State, p *inventory.Pool, t *inventory.Template) bool {
	hashes := t.Hashes()
	return slices.ContainsFunc(slices.Concat(st.PoolDroplets(p.Name), st.PoolKept(p.Name)), func(d *inventory.Droplet) bool {
		return slices.Contains(hashes, d.TemplateHash) && (d.Phase != inventory.Deleting || d.IsRestorable())
	})
}

// OriginalTemplate returns a generation's template with the secrets that it was deployed with.
func OriginalTemplate(g *inventory.Generation) inventory.Template {
	if g.OriginalSecrets == nil {
		return g.Template
	}
	return withSecrets(g.Template, g.OriginalSecrets)
}

// restoreSecrets completes a pool that a rollback has given its target's template.
func restoreSecrets(st *inventory.State, next *inventory.Pool, in Intent) {
	restored := next.Template.Container
	switch {
	case restored == nil:
		return
	case in.WithSecrets:
		next.Template = withSecrets(next.Template, OriginalTemplate(in.Target).Container.Secrets)
	default:
		next.Template = withLatestSecrets(st, in.Pool, next.Template)
	}
	inheritRun(next, restored, next.Template.Container)

	undone := Returning(st, in.Pool, &next.Template).Where(withdrawn.Credential.IsSecret)
	switch {
	case in.WithSecrets:
		next.HeldSecrets = nil
	case in.Kind == Revert:
		next.RevertedSecrets = lists.Set(next.RevertedSecrets, undone.Names())
		if r := CurrentRollout(st, in.Pool); !IsInProgress(r) || IsReopened(st, r) { // the command that added them has succeeded
			next.HeldSecrets = heldSecrets(in.Pool, &next.Template)
		}
	default:
		isReplaced := func(c withdrawn.Credential) bool { return c.IsReplaced }
		next.RevertedSecrets = lists.Set(next.RevertedSecrets, undone.Where(isReplaced).Names())
		next.HeldSecrets = heldSecrets(in.Pool, &next.Template)
	}
}

// heldSecrets returns the secrets of a pool that the template of its rollback lacks, or nil.
func heldSecrets(p *inventory.Pool, restored *inventory.Template) map[string]string {
	held := map[string]string{}
	maps.Copy(held, p.HeldSecrets)
	maps.Copy(held, ownSecrets(&p.Template))
	maps.DeleteFunc(held, func(name, _ string) bool { return restored.Container.Secrets[name] != "" })
	if len(held) == 0 {
		return nil
	}
	return held
}

// inheritRun keeps an earlier release from running its command again only because its secrets have changed. The database may have a
// later schema by now.
func inheritRun(p *inventory.Pool, from, to *inventory.Container) {
	run := p.Release(from.ReleaseID())
	own := p.Release(to.ReleaseID())
	if run.State.IsDone() && !own.State.IsDone() && own.State != inventory.ReleaseRunning {
		p.SetRelease(inventory.Release{ID: own.ID, State: run.State, Since: run.Since, Runner: own.Runner})
	}
}

// IsEmpty reports whether a pool has no droplet that serves or may yet do so.
func IsEmpty(st *inventory.State, p *inventory.Pool) bool {
	return !slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool { return d.Phase != inventory.Deleting })
}

// forwardStable returns the stable generation of a pool without droplets with the pool's latest values, and a copy of the pool that can
// wake with it. Both are nil if no value was replaced. stable may be nil.
func forwardStable(st *inventory.State, p *inventory.Pool, stable *inventory.Generation) (*inventory.Generation, *inventory.Pool) {
	if stable == nil || stable.Template.Container == nil || stable.Template.Source() != p.Template.Source() {
		return nil, nil
	}
	if !IsEmpty(st, p) {
		return nil, nil
	}

	values := ownSecrets(&p.Template)
	if source := p.Template.Source(); source != "" {
		values = latestValues(st, st.Pools.Get(source))
	}
	g := *stable
	g.Template = withValues(g.Template, values)
	if maps.Equal(g.Template.Container.Secrets, stable.Template.Container.Secrets) {
		return nil, nil
	}
	g.OriginalSecrets = OriginalTemplate(stable).Container.Secrets

	next := *p
	next.ShareEndpoint(&stable.Template, &g.Template)
	if g.Template.Container.ReleaseID() != p.Template.Container.ReleaseID() { // otherwise a new secret runs the command, as always
		inheritRun(&next, stable.Template.Container, g.Template.Container)
	}
	return &g, &next
}

// forwardWhileEmpty is forwardStable for a pool that has lost its last droplet during a rotation, or whose source has completed one.
func forwardWhileEmpty(st *inventory.State, p *inventory.Pool) Writes {
	if !slices.Contains([]State{Untried, Held, AwaitingStart}, StateOf(st, p)) {
		return Writes{}
	}
	stable, next := forwardStable(st, p, stableOf(st, p))
	return Writes{Pool: next, Stable: stable}
}

// UndoesOnlySecrets reports whether a generation, which may be nil, differs from a pool's template in its secrets and nothing else. Only
// a rollback with Intent.WithSecrets returns to it.
func UndoesOnlySecrets(p *inventory.Pool, g *inventory.Generation) bool {
	if g == nil {
		return false
	}
	original := OriginalTemplate(g)
	return ChangesOnlySecrets(&original, p.Template) && !original.IsEquivalent(&p.Template)
}
