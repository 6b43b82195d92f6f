package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

// ChangedAccess returns a differing field that decides who is root on a droplet, or which networks and firewalls admit it, or "".
func ChangedAccess(a, b *inventory.Template) string {
	for _, field := range withdrawn.Fields {
		if field.Differs != nil && field.Differs(a, b) {
			return field.Path
		}
	}
	return ""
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
	hasSameTags := lists.HaveSameItems(restored.Template.Tags, g.Template.Tags)
	hasSameKeys := lists.HaveSameItems(restored.Template.SSHKeys, g.Template.SSHKeys)
	return !hasSameTags || !hasSameKeys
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
