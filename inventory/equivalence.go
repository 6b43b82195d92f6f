package inventory

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// Hash tells templates apart: equal ones hash alike. It is stored with each droplet, and nodes of different versions must agree on it.
func (t *Template) Hash() string {
	hashed := *t
	hashed.Project = ""
	if t.Container != nil {
		hashed.Container = new(*t.Container)
		hashed.Container.Registry, hashed.Container.AppliedImage, hashed.Container.PortDetected = nil, "", false
		hashed.Container.RuntimeVersion = 0
	}
	data, err := json.Marshal(&hashed)
	if err != nil {
		panic(err) // strings and booleans always marshal
	}
	return hexid.ShortSum(data, 6)
}

// Equals says whether both templates have the same Hash. It is faster than comparing these, as it hashes no user data of the
// templates' own.
func (t *Template) Equals(other *Template) bool {
	a, b := *t, *other
	if a.UserData != b.UserData {
		return false
	}
	if a.Container != nil && b.Container != nil && a.Container.Image != b.Container.Image { // as in most releases
		return false
	}
	if reflect.DeepEqual(t, other) {
		return true
	}
	a.UserData, b.UserData = "", ""
	return a.Hash() == b.Hash()
}

// IsEquivalent says whether droplets of both templates are alike, although one may write the same in another way: tags and SSH keys in
// another order, tags in other letter case, or in its variants what those of the other have from their template or by default.
func (t *Template) IsEquivalent(other *Template) bool {
	if t.Equals(other) {
		return true
	}
	if len(t.Variants) != len(other.Variants) {
		return false
	}
	a, b := *t, *other
	for _, one := range []*Template{&a, &b} {
		one.Tags, one.SSHKeys = unordered(one.Tags), unordered(one.SSHKeys)
		if len(one.Variants) == 0 {
			continue
		}
		one.Variants = one.Resolve()
		for i := range one.Variants {
			one.Variants[i].Share = cmp.Or(one.Variants[i].Share, 1)
		}
	}
	return a.Equals(&b)
}

// WithSpellingOf returns the template with tags and SSH keys as another one writes them, where they are the same: then droplets of that
// one have its Hash. keyIDs are the ids of SSH keys by their fingerprints, as far as they are known.
func (t Template) WithSpellingOf(other *Template, keyIDs map[string]string) Template {
	if slices.Equal(unordered(t.Tags), unordered(other.Tags)) {
		t.Tags = other.Tags
	}
	if slices.Equal(unordered(identifyKeys(t.SSHKeys, keyIDs)), unordered(identifyKeys(other.SSHKeys, keyIDs))) {
		t.SSHKeys = other.SSHKeys
	}
	return t
}

// identifyKeys returns SSH keys with their ids in place of the fingerprints that are known.
func identifyKeys(keys []string, ids map[string]string) []string {
	out := make([]string, len(keys))
	for i, key := range keys {
		out[i] = cmp.Or(ids[strings.ToLower(key)], key)
	}
	return out
}

// unordered returns a list whose order, letter case and repetitions mean nothing in the one form that all its spellings have.
func unordered(list []string) []string {
	out := make([]string, len(list))
	for i, one := range list {
		out[i] = strings.ToLower(one)
	}
	return lists.Set(out)
}
