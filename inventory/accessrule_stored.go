package inventory

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/inventory/schema"
)

// Access rules are stored so that a version which does not understand one denies requests instead of admitting them.

// accessFields is an AccessRule without its methods.
type accessFields AccessRule

// storedAccessRule is an AccessRule as the store may have it.
type storedAccessRule struct {
	accessFields
	// SHACrypt is where versions up to aa59ee90 store SHA-crypt hashes. In BasicAuth, these users then have a hash without a password.
	SHACrypt map[string]string `json:"sha_crypt,omitempty"`
}

// IsUnsupported reports whether the rule stands for a stored one that this version does not understand. It then denies every client.
func (r *AccessRule) IsUnsupported() bool { return r.unsupported != "" }

// MarshalJSON implements json.Marshaler. An unsupported rule is written as it was read.
func (r AccessRule) MarshalJSON() ([]byte, error) {
	if original := []byte(r.unsupported); json.Valid(original) { // unless it was redacted
		return original, nil
	}
	return marshal(accessFields(r))
}

// UnmarshalJSON implements json.Unmarshaler. A rule with a member of an unknown name or type is unsupported.
func (r *AccessRule) UnmarshalJSON(data []byte) error {
	var stored storedAccessRule
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&stored)
	*r = AccessRule(stored.accessFields)
	if len(stored.SHACrypt) > 0 && r.BasicAuth == nil {
		r.BasicAuth = map[string]string{}
	}
	maps.Copy(r.BasicAuth, stored.SHACrypt)
	if err != nil {
		r.markUnsupported(data)
	}
	return nil
}

// markUnsupported makes the rule deny everyone its path. No later version may therefore extend a rule beyond that path.
func (r *AccessRule) markUnsupported(stored []byte) {
	if *r = denyAll(r.Path); len(Checks.Violations(r, nil)) > 0 {
		r.Path = ""
	}
	r.unsupported = string(stored)
}

// markInvalidRules marks the stored rules whose values this version rejects as unsupported.
func markInvalidRules(rules []AccessRule) {
	for i := range rules {
		if len(Checks.Violations(&rules[i], nil)) > 0 {
			rules[i].markUnsupported(encode(rules[i]))
		}
	}
}

func denyAll(path string) AccessRule {
	return AccessRule{Path: path, Deny: []string{"0.0.0.0/0", "::/0"}}
}

// protectedField adds the access rules of a quarantined pool record to its last good version, which keeps serving.
type protectedField struct{ savedField }

func (f protectedField) put(d *draft, name string, kv KV) error {
	err := f.savedField.put(d, name, kv)
	if err != nil {
		var record struct{ Backend struct{ Access []AccessRule } }
		_ = json.Unmarshal(kv.Value, &record) // err already reports the record
		markInvalidRules(record.Backend.Access)
		if d.quarantinedRules == nil {
			d.quarantinedRules = map[string][]AccessRule{}
		}
		d.quarantinedRules[name] = record.Backend.Access
		d.addQuarantinedRules(name)
	}
	return err
}

func (f protectedField) keep(d *draft, old *State, name string) {
	f.savedField.keep(d, old, name)
	d.addQuarantinedRules(name)
}

func (d *draft) addQuarantinedRules(pool string) {
	for _, rule := range d.quarantinedRules[pool] {
		p := d.Pools.Get(pool)
		if p == nil || slices.ContainsFunc(p.Backend.Access, func(r AccessRule) bool { return reflect.DeepEqual(r, rule) }) {
			continue
		}
		next := *p
		next.Backend.Access = append(slices.Clip(p.Backend.Access), rule)
		if len(next.Backend.Access) > schema.Declared[Backend, int]("access", "most") {
			next.Backend.Access = []AccessRule{denyAll("")}
		}
		d.Pools.Set(pool, &next)
	}
}
