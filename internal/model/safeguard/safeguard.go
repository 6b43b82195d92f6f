// Package safeguard decides which safeguards a change removes, and whether its request has named them.
//
// A change removes a safeguard if it turns it off, or makes a protected path or port public. Keys that keep their value or default to on
// when they are omitted, such as firewalls.managed, are not listed here: only their off value removes them, and that names the removal.
package safeguard

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/access"
	"github.com/doproxy/doproxy/inventory"
)

// Removal is a safeguard that a change removes.
type Removal struct {
	Pool  string // empty for the settings
	Field string // as in a file
	// Subject and Consequence form a sentence.
	Subject, Consequence string
	// IsOff means that Field is empty afterwards, so a request that sets it explicitly names this removal.
	IsOff bool
	// Off is that value as a file writes it, or "" if a file cannot.
	Off string
}

// Line returns the line of a file that names the removal, or "".
func (r *Removal) Line() string {
	if r.Off == "" {
		return ""
	}
	return r.Field[strings.LastIndex(r.Field, ".")+1:] + ": " + r.Off
}

// Named are the removals that a request asks for. The zero value names none.
type Named struct {
	All bool
	// Written has the fields that the request sets explicitly, by pool. The key of the settings is empty.
	Written map[string][]string
}

// Unnamed returns the removals that the request has not asked for.
func (n Named) Unnamed(all []Removal) []Removal {
	if n.All {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(all), func(r Removal) bool {
		return r.IsOff && slices.Contains(n.Written[r.Pool], r.Field)
	})
}

// Removals returns what is removed when one state replaces another. It reads only Pools and Settings.
func Removals(before, after *inventory.State) []Removal {
	var all []Removal
	if before.Settings != nil && after.Settings != nil {
		all = turnedOff(settingsKeys, "", before.Settings, after.Settings)
	}

	exposed := exposures(before, after)
	all = append(all, exposed...)
	changed := slices.Sorted(before.Pools.Changed(after.Pools))
	added := addedRules(before, after, changed)
	for _, name := range changed {
		for _, r := range removedFromPool(before.Pools.Get(name), after.Pools.Get(name), added) {
			isReported := slices.ContainsFunc(exposed, func(e Removal) bool { return e.Pool == r.Pool && e.Field == r.Field })
			if !isReported {
				all = append(all, r)
			}
		}
	}
	return all
}

// addedRules returns the access rules that the changed pools did not have before.
func addedRules(before, after *inventory.State, changed []string) (added []inventory.AccessRule) {
	none := new(inventory.Pool)
	for _, name := range changed {
		for _, r := range cmp.Or(after.Pools.Get(name), none).Backend.Access {
			if !hasRule(cmp.Or(before.Pools.Get(name), none).Backend.Access, r) {
				added = append(added, r)
			}
		}
	}
	return added
}

func hasRule(rules []inventory.AccessRule, r inventory.AccessRule) bool {
	return slices.ContainsFunc(rules, func(other inventory.AccessRule) bool { return reflect.DeepEqual(other, r) })
}

// removedFromPool returns what a pool turns off. An access rule that the same change adds to another pool has moved there, and whether it
// still protects its requests is left to exposures.
func removedFromPool(was, is *inventory.Pool, added []inventory.AccessRule) []Removal {
	if was == nil || is == nil {
		return nil
	}
	old := was.Backend
	old.Access = slices.DeleteFunc(slices.Clone(old.Access), func(r inventory.AccessRule) bool { return hasRule(added, r) })
	return append(turnedOff(poolKeys, is.Name, &old, &is.Backend), lostRules(old.Access, was, is)...)
}

// exposures returns the paths and ports that become public. An empty list of rules in the pool that gets them says that they are meant to.
func exposures(before, after *inventory.State) (all []Removal) {
	for _, e := range access.Exposures(before, after) {
		r := Removal{Pool: e.To, Field: e.Field(), Subject: e.Subject(), Consequence: e.Consequence()}
		if to := after.Pools.Get(e.To); to != nil && slices.Contains(OffInPool(&to.Backend), r.Field) {
			r.IsOff = true
			r.Off = emptyList
		}
		all = append(all, r)
	}
	return all
}

// lostRules returns the logins and the whole rules that are missing in a pool that still has access rules. A rule was edited, and not
// removed, if a new one covers its path.
func lostRules(rules []inventory.AccessRule, was, is *inventory.Pool) (all []Removal) {
	if len(is.Backend.Access) == 0 {
		return nil
	}
	added := slices.DeleteFunc(slices.Clone(is.Backend.Access), func(r inventory.AccessRule) bool { return hasRule(was.Backend.Access, r) })
	for _, old := range rules {
		path := cmp.Or(inventory.CanonicalPath(old.Path), "/")
		switch {
		case old.HasCredentials() && !access.HasLogin(is.Backend.Access, path):
			all = append(all, Removal{Pool: is.Name, Field: accessField, Subject: "the login for " + path, Consequence: "is removed"})
		case !hasRule(is.Backend.Access, old) && !access.Covers(added, path):
			all = append(all, Removal{Pool: is.Name, Field: accessField, Subject: "an access rule for " + path, Consequence: "is removed"})
		}
	}
	return all
}
