package release

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// ChangedAccess returns a differing field that decides who is root on a droplet, or which networks and firewalls admit it, or "".
func ChangedAccess(a, b *inventory.Template) string {
	none := new(inventory.Container)
	vpc := func(v inventory.Variant) string { return v.VPC }
	source := func(v inventory.Variant) string { return string(v.UserDataSource) }
	switch {
	case !reflect.DeepEqual(cmp.Or(a.Container, none).HostScripts, cmp.Or(b.Container, none).HostScripts):
		return "template.container.host_scripts"
	case !haveSameItems(a.SSHKeys, b.SSHKeys):
		return "template.ssh_keys"
	case !haveSameItems(a.Tags, b.Tags):
		return "template.tags"
	case !haveSameItems(variantValues(a, vpc), variantValues(b, vpc)):
		return "template.vpc"
	case !haveSameItems(variantValues(a, source), variantValues(b, source)):
		return "template.user_data_source"
	}
	return ""
}

// variantValues returns the distinct values that a template's variants set for a field.
func variantValues(t *inventory.Template, field func(inventory.Variant) string) (values []string) {
	for _, v := range t.Resolve() {
		if value := field(v); value != "" && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}

func haveSameItems(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// WithAdditions returns an earlier template with the current tags and SSH keys, where those lists have only grown.
func WithAdditions(earlier inventory.Template, current *inventory.Template) inventory.Template {
	if isSubset(earlier.Tags, current.Tags) {
		earlier.Tags = current.Tags
	}
	hadOwnKeys := len(earlier.SSHKeys) > 0 // a pool's first key removes the default ones
	if hadOwnKeys && isSubset(earlier.SSHKeys, current.SSHKeys) {
		earlier.SSHKeys = current.SSHKeys
	}
	return earlier
}

func isSubset(part, whole []string) bool {
	return !slices.ContainsFunc(part, func(item string) bool { return !slices.Contains(whole, item) })
}

// HasKeptAdditions reports whether a generation is a rollback with other tags or SSH keys than the one that it restored.
func HasKeptAdditions(st *inventory.State, g *inventory.Generation) bool {
	restored := st.Generation(g.Pool, g.Restored)
	if restored == nil {
		return false
	}
	return !haveSameItems(restored.Template.Tags, g.Template.Tags) || !haveSameItems(restored.Template.SSHKeys, g.Template.SSHKeys)
}

// CarriesAccessChange reports whether the rollout of a pool, or of one that is linked to it, has a change of access that only an admin may
// undo: an admin's removal of a key or script, or any change that it took over from the rollout that it superseded.
func CarriesAccessChange(st *inventory.State, p *inventory.Pool) bool {
	carries := func(member *inventory.Pool) bool { return hasLastingAccessChange(st, member) }
	return carries(p) || slices.ContainsFunc(Linked(st, p.Name), carries)
}

func hasLastingAccessChange(st *inventory.State, p *inventory.Pool) bool {
	stable := stableOf(st, p)
	if stable == nil || ChangedAccess(&stable.Template, &p.Template) == "" {
		return false
	}
	if returnsRemovedAccess(st, p, &stable.Template) {
		return true
	}
	previous := st.Generation(p.Name, CurrentRollout(st, p).Generation-1)
	return previous != nil && ChangedAccess(&stable.Template, &previous.Template) != ""
}
