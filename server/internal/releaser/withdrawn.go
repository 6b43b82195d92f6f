package releaser

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// withHashedRecords returns a copy of p in which the values that an earlier version has recorded are among Withdrawn.
func (r *Releaser) withHashedRecords(ctx context.Context, st *inventory.State, p *inventory.Pool) (*inventory.Pool, error) {
	replaced, err := r.Secrets.Hashes(ctx, st, p.Name, p.ReplacedSecrets)
	next := *p
	next.Withdrawn = withdrawn.RecordSecrets(p.Withdrawn, replaced, true)
	return &next, err
}

// hashChanged returns the hashes of the values of a that b lacks, or has with another plain text. Either may be nil.
func (r *Releaser) hashChanged(ctx context.Context, st *inventory.State, pool string, a, b *inventory.Container) (withdrawn.Hashes, error) {
	values := secrets.Values(a)
	others := secrets.Values(b)
	maps.DeleteFunc(values, func(name, text string) bool { return text != "" && text == others[name] })
	changed, err := r.Secrets.Hashes(ctx, st, pool, values)
	if err != nil || len(changed) == 0 {
		return nil, err
	}

	ofOthers, err := r.Secrets.Hashes(ctx, st, pool, others)
	maps.DeleteFunc(changed, func(name string, hashes []string) bool { return slices.Equal(hashes, ofOthers[name]) })
	return changed, err
}

// screenFile removes the secrets from a file that a command has replaced since, so that the stored ones stay. It warns of those, and of
// everything else that the file brings back.
func (r *Releaser) screenFile(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, res *Result) error {
	if !w.IsFile || len(p.Withdrawn) == 0 {
		return nil
	}
	hashes, err := r.hashChanged(ctx, st, p.Name, w.Spec.Template.Container, p.Template.Container)
	if err != nil {
		return err
	}

	var returning withdrawn.List
	for _, c := range withdrawn.Returning(st, p, &w.Spec, hashes) {
		switch {
		case c.IsEncrypted() && c.IsBinding:
			res.ignore(w, c)
		case c.IsRecorded:
			returning = append(returning, c)
		}
	}
	res.Warnings = append(res.Warnings, ReturnWarnings("this change", returning, "")...)
	return nil
}

// FindWithdrawnSecrets returns the sorted names of the secrets in another pool's file whose values p has replaced or deleted. c may be nil.
func (r *Releaser) FindWithdrawnSecrets(ctx context.Context, st *inventory.State, p *inventory.Pool, c *inventory.Container) (
	[]string, error,
) {
	if source := st.Pools.Get(p.Template.Source()); source != nil { // it has the records of a linked pool's secrets
		p = source
	}
	p, err := r.withHashedRecords(ctx, st, p)
	if err != nil {
		return nil, err
	}
	hashes, err := r.hashChanged(ctx, st, p.Name, c, p.Template.Container)
	if err != nil {
		return nil, err
	}

	spec := inventory.PoolSpec{Template: inventory.Template{Container: c}}
	isWithdrawn := func(c withdrawn.Credential) bool { return c.IsSecret() && c.IsRecorded }
	return withdrawn.Returning(st, p, &spec, hashes).Where(isWithdrawn).Names(), nil
}

// ignore removes a secret or the registry's credentials from a request.
func (res *Result) ignore(w *Request, stale withdrawn.Credential) {
	c := new(*w.Spec.Template.Container)
	w.Spec.Template.Container = c
	if stale.Kind == withdrawn.Registry {
		c.Registry = nil
		res.warnf(stale.Name, "ignoring the file's password, which `doproxy deploy` has replaced. Update the file")
		return
	}

	c.Secrets = maps.Clone(c.Secrets)
	delete(c.Secrets, stale.Name)
	res.warnf("secrets", "ignoring the file's %s, which was changed or unset later. To return to it, run `doproxy secret set %s %[1]s`",
		stale.Name, w.Spec.Name)
}

// warnOfRestore names what a resolved backup brings back. A pool that was rebuilt from tags has nothing to compare it with.
func (res *Result) warnOfRestore(st *inventory.State, p *inventory.Pool, w *Request) {
	if p.AwaitsSpec() {
		return
	}
	found := withdrawn.Returning(st, p, &w.Spec, nil)
	for _, warning := range ReturnWarnings("the backup", found, withdrawn.ImageOnlyAdvice(p, &w.Spec.Template)) {
		warning.Disruptive = true
		res.Warnings = append(res.Warnings, warning)
	}
}

// warnOfCommand names the replaced values that a command sets again, because it may have read them from an older file.
func (res *Result) warnOfCommand(st *inventory.State, p *inventory.Pool, w *Request, given withdrawn.Hashes) {
	found := withdrawn.Returning(st, p, &w.Spec, given).Where(func(c withdrawn.Credential) bool { return c.IsRecorded })
	res.Warnings = append(res.Warnings, ReturnWarnings("this change", found, "if your copy was outdated, set the newer value again")...)
}

// ReturnWarnings names every credential that something brings back, in one warning for each field. advice may be empty.
func ReturnWarnings(subject string, found withdrawn.List, advice string) (all []*pb.PoolWarning) {
	var last *pb.PoolWarning
	for _, c := range found {
		if last.GetField() == c.Field() {
			last.Message += ", " + c.String()
			continue
		}
		last = &pb.PoolWarning{Field: c.Field(), Message: subject + " brings back " + c.String()}
		all = append(all, last)
	}
	if last != nil {
		last.Message = strings.TrimSuffix(last.GetMessage()+"; "+advice, "; ")
	}
	return all
}

// recordSecrets remembers the values that a resolved request replaces, and forgets those that a command sets again.
func (r *Releaser) recordSecrets(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, res *Result) error {
	replaced, err := r.hashChanged(ctx, st, p.Name, p.Template.Container, w.Spec.Template.Container)
	if err != nil {
		return err
	}
	var named withdrawn.Hashes
	if w.Deploy != nil {
		given := &inventory.Container{Secrets: w.Deploy.Secrets, Registry: w.Deploy.Registry}
		if named, err = r.Secrets.Hashes(ctx, st, p.Name, secrets.Values(given)); err != nil {
			return err
		}
		res.warnOfCommand(st, p, w, named)
	}
	res.withdrawn = withdrawn.RecordSecrets(withdrawn.ForgetSecrets(p.Withdrawn, named), replaced, w.Deploy != nil)

	// A file that repeats the current value may be the outdated one, so it confirms nothing.
	changed := withdrawn.ChangedSecrets(p.Template.Container, w.Spec.Template.Container)
	for _, name := range p.RevertedSecrets {
		if named[name] == nil && !slices.Contains(changed, name) {
			res.reverted = append(res.reverted, name)
		}
	}
	return nil
}

// guardAccess rejects a change by which anyone but an admin brings back root access that an admin removed. Otherwise it records the
// access that next removes.
func guardAccess(ctx context.Context, st *inventory.State, p, next *inventory.Pool) error {
	identity := auth.FromContext(ctx)
	if found := withdrawn.Returning(st, p, &next.PoolSpec, nil).Where(withdrawn.Credential.NeedsAdmin); len(found) > 0 {
		if err := identity.CheckAccessReturn(p.Name, found[0].Field(), found.String()); err != nil {
			return err
		}
	}
	next.Withdrawn = withdrawn.RecordAccess(st, p, next, identity.IsAdmin())
	return nil
}
