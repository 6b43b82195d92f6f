package releaser

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// sealSecrets merges the secrets of w.Spec with those of p, which is nil for a new pool, validates them and encrypts the new ones.
func (r *Releaser) sealSecrets(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, tx *inventory.Txn) (err error) {
	if w.Spec.Template.Container == nil {
		return nil
	}
	stored := containerOf(p)
	c := new(*w.Spec.Template.Container)
	c.Secrets = w.mergedSecrets(stored)
	w.Spec.Template.Container = c
	before, after := secrets.Values(stored), secrets.Values(c)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if after[name] == before[name] {
			continue
		}
		switch _, err := r.Secrets.Decrypt(ctx, st, w.Spec.Name, name, after[name]); {
		case errors.Is(err, inventory.ErrSecretLost) && w.IsRestore(): // a restore is previewed before the cluster has the backup's key
		case err != nil:
			return undecryptable(w.Prefix, name, err)
		}
	}
	if err := r.checkSpec(ctx, st, w.Spec, w.Prefix); err != nil {
		return err
	}
	w.Spec.Template.Container, err = r.Secrets.Seal(ctx, st, w.Spec.Name, c, tx)
	return err
}

// checkSpec validates a container pool with all its secrets, which must fit into user data.
func (r *Releaser) checkSpec(ctx context.Context, st *inventory.State, spec inventory.PoolSpec, prefix string) error {
	var v api.Violations
	v.CheckPool(api.SpecToProto(spec), prefix)
	if plain, err := r.Secrets.Open(ctx, st, spec.Name, spec.Template.Container); err == nil && len(v) == 0 { // lost secrets block nothing
		if x := container.SizeViolation(plain); x != nil {
			v.Check(false, prefix+x.Field, x.Value, x.Fix)
		}
		checkScriptSecrets(&v, plain, prefix)
	}
	return v.Err()
}

// checkScriptSecrets rejects host scripts that name a secret which the container lacks.
func checkScriptSecrets(v *api.Violations, c *inventory.Container, prefix string) {
	if c.HostScripts == nil {
		return
	}
	for _, name := range c.HostScripts.Secrets {
		_, exists := c.Secrets[name]
		v.Check(exists, prefix+"template.container.host_scripts.secrets", name,
			"must be one of the pool's secrets: set it with `doproxy secret set` or secrets_file, or remove it from this list")
	}
}

// mergedSecrets returns the secrets after the request. Files cannot be expected to repeat them, so omitted ones are kept.
func (w *Request) mergedSecrets(stored *inventory.Container) map[string]string {
	merged := map[string]string{}
	if !w.IsRestore() && !w.ReplacesSecrets {
		maps.Copy(merged, stored.Secrets)
	}
	maps.Copy(merged, w.Spec.Template.Container.Secrets)
	for _, name := range w.UnsetSecrets {
		delete(merged, name)
	}
	if len(merged) == 0 {
		return nil // as in a decoded record
	}
	return merged
}

// returnHeldSecrets gives a resolved request that begins a release the secrets that a rollback has left out. They stay held until they
// are changed or deleted, because that release may fail too.
func (r *Releaser) returnHeldSecrets(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, res *Result) error {
	t := &w.Spec.Template
	if len(p.HeldSecrets) == 0 || w.ReplacesSecrets || !release.CanShare(t) {
		return nil
	}
	res.held = maps.Clone(p.HeldSecrets)
	maps.DeleteFunc(res.held, func(name, value string) bool {
		_, isVariable := t.Container.Env[name]
		return isVariable || slices.Contains(w.UnsetSecrets, name) || cmp.Or(t.Container.Secrets[name], value) != value
	})
	if len(res.held) == 0 || t.IsEquivalent(&p.Template) {
		return nil
	}

	all := maps.Clone(res.held)
	maps.Copy(all, t.Container.Secrets)
	t.Container = new(*t.Container)
	t.Container.Secrets = all
	return r.checkSpec(ctx, st, w.Spec, w.Prefix)
}

// undecryptable converts a permanent error of Keeper.Decrypt to one that names the field. It returns other errors and nil unchanged.
func undecryptable(prefix, name string, err error) error {
	if name != secrets.RegistryPassword {
		name = "secrets." + name
	}
	switch field := prefix + "template.container." + name; {
	case errors.Is(err, secrets.ErrMisplaced):
		return api.Invalid(field, nil, "was encrypted for another pool or name: specify the secret itself")
	case errors.Is(err, inventory.ErrSecretLost):
		return api.Invalid(field, nil, "is encrypted with a key that this cluster does not have: specify the secret itself, or run "+
			"`doproxy restore` with a backup made with --secrets")
	}
	return err
}
