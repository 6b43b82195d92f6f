package withdrawn

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Binding records and others are counted apart, and so are secrets and access. A pipeline's changes therefore never push out access
// that an admin removed.
const (
	maxPerName = 20
	maxPerPool = 1000
)

// HashLength is how many hex digits of a hash are stored.
const HashLength = 16

// hashes returns the hashes under which a credential may be recorded. New records get the first.
func (c Credential) hashes(st *inventory.State, ofSecrets Hashes) []string {
	switch {
	case c.IsEncrypted():
		return ofSecrets[c.Name]
	case c.value == "":
		return []string{""}
	}
	return []string{strings.TrimPrefix(st.Meta.HashSecret(c.value), "sha256:")[:HashLength]}
}

// matcher returns a function that recognizes a credential's records.
func (c Credential) matcher(st *inventory.State, ofSecrets Hashes) func(inventory.Withdrawal) bool {
	id := identify(st, c.Kind, c.Name)
	hashes := c.hashes(st, ofSecrets)
	return func(w inventory.Withdrawal) bool {
		return slices.Contains(hashes, w.Hash) && identify(st, w.Kind, w.Name) == id
	}
}

// RecordAccess returns the records of next, with the access that it removes from p.
func RecordAccess(st *inventory.State, p, next *inventory.Pool, isByAdmin bool) []inventory.Withdrawal {
	records := slices.Clone(next.Withdrawn)
	for _, c := range difference(st, &p.PoolSpec, &next.PoolSpec) {
		if c.IsEncrypted() {
			continue
		}
		records = slices.DeleteFunc(records, c.matcher(st, nil))
		records = append(records, inventory.Withdrawal{Kind: c.Kind, Name: c.Name, Hash: c.hashes(st, nil)[0], IsBinding: isByAdmin})
	}
	return bounded(records)
}

// RecordSecrets returns the records with more replaced values. A record that is binding stays so, as when a rollback has brought its
// value back, and a file then replaces it.
func RecordSecrets(records []inventory.Withdrawal, replaced Hashes, isByCommand bool) []inventory.Withdrawal {
	next := ForgetSecrets(records, replaced)
	for i, w := range next {
		isEarlierValue := Credential{Kind: w.Kind}.IsEncrypted() && replaced[w.Name] != nil
		if isByCommand && isEarlierValue { // any older file would undo the command
			next[i].IsBinding = true
		}
	}

	for name, hashes := range lists.ByKey(replaced) {
		wasBinding := slices.ContainsFunc(records, func(w inventory.Withdrawal) bool { return w.IsBinding && slices.Contains(hashes, w.Hash) })
		record := inventory.Withdrawal{Kind: Secret, Name: name, Hash: hashes[0], IsBinding: isByCommand || wasBinding}
		if name == RegistryPassword {
			record.Kind = Registry
		}
		next = append(next, record)
	}
	return bounded(next)
}

// ForgetSecrets returns the records without those of some values.
func ForgetSecrets(records []inventory.Withdrawal, values Hashes) []inventory.Withdrawal {
	return slices.DeleteFunc(slices.Clone(records), func(w inventory.Withdrawal) bool { return slices.Contains(values[w.Name], w.Hash) })
}

// Merge returns a pool's records together with those of a backup, which count as older.
func Merge(records, ofBackup []inventory.Withdrawal) []inventory.Withdrawal {
	missing := slices.DeleteFunc(slices.Clone(ofBackup), func(old inventory.Withdrawal) bool {
		return slices.ContainsFunc(records, func(w inventory.Withdrawal) bool {
			w.IsBinding = old.IsBinding
			return w == old
		})
	})
	return bounded(append(missing, records...))
}

// bounded returns the newest records within the limits, or nil if there are none.
func bounded(records []inventory.Withdrawal) (kept []inventory.Withdrawal) {
	type class struct{ isEncrypted, isBinding bool }
	perClass := map[class]int{}
	perName := map[inventory.Withdrawal]int{}
	for _, w := range slices.Backward(records) {
		of := class{Credential{Kind: w.Kind}.IsEncrypted(), w.IsBinding}
		name := inventory.Withdrawal{Kind: w.Kind, Name: w.Name, IsBinding: w.IsBinding}
		if perName[name] < maxPerName && perClass[of] < maxPerPool {
			perName[name]++
			perClass[of]++
			kept = append(kept, w)
		}
	}
	slices.Reverse(kept)
	return kept
}
