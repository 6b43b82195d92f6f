// Package withdrawn answers what an older state of a pool would bring back: a replaced secret, or removed access. Files, rollbacks,
// restores and the fixes that recommend a rollback all ask Returning. docs/security.md has what each does with the answer.
package withdrawn

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Credential is something in a pool that grants access.
type Credential struct {
	Kind string
	Name string
	// IsReplaced means that the pool has another value for it. Otherwise the pool lacks it.
	IsReplaced bool
	// IsRecorded means that the pool remembers its withdrawal, and IsBinding is as in that record.
	IsRecorded bool
	IsBinding  bool

	value string
}

// IsEncrypted reports whether the credential is a secret or a registry password. All others are access.
func (c Credential) IsEncrypted() bool { return fieldOf(c.Kind).isEncrypted }

// IsSecret reports whether the credential is one of a container's secrets.
func (c Credential) IsSecret() bool { return c.Kind == Secret }

// NeedsAdmin reports whether the credential is root access that an admin removed. An edited script does not count, because a rollback
// must be able to undo a bad edit.
func (c Credential) NeedsAdmin() bool {
	return fieldOf(c.Kind).isRoot && c.IsBinding && !c.IsReplaced
}

// List has credentials in a stable order.
type List []Credential

// Where returns the credentials that match.
func (l List) Where(matches func(Credential) bool) List {
	return slices.DeleteFunc(slices.Clone(l), func(c Credential) bool { return !matches(c) })
}

// Names returns the names of the credentials.
func (l List) Names() []string { return lists.Map(l, func(c Credential) string { return c.Name }) }

// Hashes has, by name, the hashes of an encrypted credential's plain value under each of the cluster's keys, the current one first.
type Hashes map[string][]string

// Returning returns the credentials that p lacks, and that another specification would give it. If that is known to be older, all of
// them return. In a file, those that are not recorded are new. hashes are those of its secrets, and only a file needs them.
func Returning(st *inventory.State, p *inventory.Pool, other *inventory.PoolSpec, hashes Hashes) List {
	found := difference(st, other, &p.PoolSpec)
	for i, c := range found {
		if record := lists.Find(p.Withdrawn, c.matcher(st, hashes)); record != nil {
			found[i].IsRecorded = true
			found[i].IsBinding = record.IsBinding
		}
	}
	return found
}

// difference returns the credentials of a that b lacks, or has with another value.
func difference(st *inventory.State, a, b *inventory.PoolSpec) (found List) {
	values := map[string][]string{}
	for _, c := range credentialsOf(st, b) {
		id := identify(st, c.Kind, c.Name)
		values[id] = append(values[id], c.value)
	}
	for _, c := range credentialsOf(st, a) {
		others := values[identify(st, c.Kind, c.Name)]
		c.IsReplaced = len(others) > 0
		isImplied := c.Kind == Password && !c.IsReplaced // by its user
		if !isImplied && !slices.Contains(others, c.value) {
			found = append(found, c)
		}
	}
	return found
}

// identify returns the same text for all spellings of a credential's name. An SSH key has a fingerprint and an ID.
func identify(st *inventory.State, kind, name string) string {
	if kind == SSHKey {
		name = strings.ToLower(name)
		if st.Report != nil {
			name = cmp.Or(st.Report.Sizes.SSHKeys[name], name)
		}
	}
	return kind + " " + name
}

func credentialsOf(st *inventory.State, spec *inventory.PoolSpec) (all List) {
	for _, field := range Fields {
		if field.credentials != nil {
			all = append(all, field.credentials(st, spec)...)
		}
	}
	return all
}

// ChangedSecrets returns the sorted names of the secrets in which two containers differ. Either may be nil.
func ChangedSecrets(a, b *inventory.Container) []string {
	none := new(inventory.Container)
	names := lists.Set(secretsOf(a).Names(), secretsOf(b).Names())
	return slices.DeleteFunc(names, func(name string) bool { return cmp.Or(a, none).Secrets[name] == cmp.Or(b, none).Secrets[name] })
}
