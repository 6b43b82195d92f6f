// Package certcopy keeps the last good copy of each certificate in haproxy.certificate. HAProxy loads the copies, so it can start while
// an original is missing or half written. The package runs in the process that may read the keys, and its results contain none.
package certcopy

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/internal/keyring/certchain"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Handover is how long before it expires a certificate gives way to a valid one. The switch takes a reload.
const Handover = 5 * time.Second

// Store is a directory of copies.
type Store struct {
	Dir string
	// Check returns why HAProxy rejects a certificate file. It may write to the file's directory.
	Check func(file string) error
}

// Request asks for current copies of a file, or of the files in a directory.
type Request struct {
	Source string    `json:"source"`
	Now    time.Time `json:"now"`
	// Covered are the names for which HAProxy has a certificate of ingress.https.
	Covered []string `json:"covered,omitempty"`
}

// Result describes the copies of a source.
type Result struct {
	// Dir is the directory with the copies; empty if the source has never had a usable certificate.
	Dir string `json:"dir,omitempty"`
	// Files describe the copies, in the order in which HAProxy loads them. There are none if all are superseded.
	Files     []inventory.CertificateFile `json:"files,omitempty"`
	IsChanged bool                        `json:"is_changed,omitempty"`
	// IsFiltered means that HAProxy must load the copies through their crt-list. See BindPath.
	IsFiltered bool `json:"is_filtered,omitempty"`
	// Problems say why originals were not copied.
	Problems []string `json:"problems,omitempty"`
}

// IsValid reports whether a certificate is valid now and stays so during a handover.
func IsValid(starts, ends, now time.Time) bool {
	return !now.Before(starts) && now.Add(Handover).Before(ends)
}

// entry is one certificate of a source.
type entry struct {
	inventory.CertificateFile

	name       string
	kept, next bundle // the copy as it is and as it should be; nil is none
}

// Update copies the usable originals, and removes the copies of those that were deleted or are superseded.
func (s Store) Update(r Request) (result Result) {
	sum := sha256.Sum256([]byte(r.Source))
	dir := filepath.Join(s.Dir, fmt.Sprintf("%s%x", prefix, sum[:8]))
	entries, problems := s.choose(r, dir)
	covered := slices.Clone(r.Covered)
	for _, e := range entries {
		if IsValid(e.Starts, e.Ends, r.Now) {
			covered = append(covered, e.Names...)
		}
	}
	for i, e := range entries {
		// HAProxy selects by name and ignores dates, so an expired certificate hides a valid one for as long as it is loaded.
		if !IsValid(e.Starts, e.Ends, r.Now) && overlap(e.Names, covered) {
			entries[i].next, result.Dir = nil, dir
		}
	}
	problems = append(problems, s.writeAll(dir, entries, r.Now, &result)...)
	for _, e := range entries {
		if e.next != nil {
			result.Dir, result.Files = dir, append(result.Files, e.next.describe(e.Path))
		}
	}
	for _, err := range problems {
		result.Problems = append(result.Problems, err.Error())
	}
	return result
}

// writeAll changes the copies in an order in which their list never names a missing file. An entry that fails keeps its copy.
func (s Store) writeAll(dir string, entries []entry, now time.Time, result *Result) (problems []error) {
	write := func(e *entry) {
		if maps.Equal(e.next, e.kept) {
			return
		}
		if err := s.write(filepath.Join(dir, e.name), e.next); err != nil {
			problems = append(problems, fmt.Errorf("copy %s: %w", e.Path, err))
			e.next = e.kept
			return
		}
		result.IsChanged = true
	}

	var removed []*entry
	for i := range entries {
		if e := &entries[i]; e.next == nil {
			removed = append(removed, e)
		} else {
			write(e)
		}
	}
	if err := s.updateList(dir, entries, now, result); err != nil {
		return append(problems, fmt.Errorf("list the copies in %s: %w", dir, err))
	}
	for _, e := range removed {
		write(e)
	}
	return problems
}

// choose decides between each original and its copy.
func (s Store) choose(r Request, dir string) (entries []entry, problems []error) {
	originals, err := list(r.Source)
	if err != nil {
		problems = append(problems, err)
	}
	for name, file := range lists.ByKey(originals) {
		e := entry{name: name}
		e.kept, _ = read(filepath.Join(dir, name)) // a damaged copy is as good as none
		if e.next, err = read(file); err == nil && !maps.Equal(e.next, e.kept) {
			err = s.validate(file, e, r.Now)
		}
		if err != nil {
			e.next, problems = e.kept, append(problems, err)
		}
		e.CertificateFile = e.next.describe(file)
		entries = append(entries, e)
	}
	hasAny := slices.ContainsFunc(entries, func(e entry) bool { return e.next != nil })
	copies, _ := list(dir) // there are none at first
	for name, copied := range lists.ByKey(copies) {
		if originals[name] != "" {
			continue
		}
		e := entry{name: name}
		if e.kept, _ = read(copied); !hasAny {
			e.next = e.kept
		}
		e.CertificateFile = e.next.describe(r.Source)
		entries = append(entries, e)
	}
	return entries, problems
}

// validate returns why a changed original must not replace its copy.
func (s Store) validate(file string, e entry, now time.Time) error {
	if was, is := e.kept.describe(file), e.next.describe(file); IsValid(was.Starts, was.Ends, now) && !is.Ends.IsZero() {
		switch {
		case !now.Before(is.Ends):
			return fmt.Errorf("the certificate in %s expired on %s: replace it with a valid one", file, is.Ends.Format(time.DateOnly))
		case now.Before(is.Starts):
			return fmt.Errorf("the certificate in %s is not valid before %s UTC", file, is.Starts.Format(time.DateTime))
		}
		if err := checkChain(file, certchain.Parse(e.next[""]), certchain.Parse(e.kept[""])[0], now); err != nil {
			return err
		}
	}
	trial := filepath.Join(s.Dir, "trial", "certificate.pem")
	defer os.RemoveAll(filepath.Dir(trial))
	if err := s.write(trial, e.next); err != nil {
		return fmt.Errorf("copy %s: %w", file, err)
	}
	if err := s.Check(trial); err != nil {
		return fmt.Errorf("the certificate in %s cannot be used: %w", file, cmp.Or(checkPair([]byte(e.next[""])), err))
	}
	return nil
}

// checkChain returns why a chain must not replace a valid certificate.
func checkChain(file string, chain []*x509.Certificate, previous *x509.Certificate, now time.Time) error {
	if certchain.AllowsServerAuth(previous) && !certchain.AllowsServerAuth(chain[0]) {
		return fmt.Errorf("the certificate in %s is not valid for servers: get one with the extended key usage serverAuth", file)
	}
	if issuer := certchain.FutureIssuer(chain, now); issuer != nil {
		return fmt.Errorf("the intermediate in %s is not valid before %s UTC", file, issuer.NotBefore.UTC().Format(time.DateTime))
	}
	// The driver rejects every configuration while a changed file has an expired member, even one that clients would skip.
	for i, member := range chain {
		if !now.Before(member.NotAfter) {
			return fmt.Errorf("certificate %d (%s) in %s expired on %s: download the current chain from your CA",
				i+1, member.Subject, file, member.NotAfter.Format(time.DateOnly))
		}
	}
	return nil
}

// checkPair says why a PEM file is not a chain with its key, more precisely than HAProxy does.
func checkPair(content []byte) error {
	_, cause := tls.X509KeyPair(content, content)
	for block, rest := pem.Decode(content); cause != nil && block != nil; block, rest = pem.Decode(rest) {
		if _, err := tls.X509KeyPair(rest, content); err == nil {
			return errors.New("the chain is in the wrong order: put the site's certificate first, then its issuers")
		}
	}
	return cause
}

// write replaces the files of a bundle, each atomically. A nil bundle removes them.
func (s Store) write(file string, b bundle) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	for _, suffix := range append([]string{""}, extras...) {
		if content, ok := b[suffix]; ok {
			if err := renameio.WriteFile(file+suffix, []byte(content), 0o600, renameio.WithTempDir(s.Dir)); err != nil {
				return err
			}
		} else if err := os.Remove(file + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// prefix begins the name of each Result.Dir.
const prefix = "last-good-"

// IsDir reports whether a path has the form of a Result.Dir.
func IsDir(path string) bool {
	ok, _ := filepath.Match(prefix+"????????????????", filepath.Base(path))
	return ok
}

// Remove deletes a Result.Dir of this store. It ignores any other path.
func (s Store) Remove(dir string) error {
	if !IsDir(dir) || dir != filepath.Join(s.Dir, filepath.Base(dir)) {
		return nil
	}
	return os.RemoveAll(dir)
}

// overlap reports whether some host matches a name in each list.
func overlap(names, others []string) bool {
	return slices.ContainsFunc(names, func(a string) bool {
		return slices.ContainsFunc(others, func(b string) bool { return inventory.CoversHost(a, b) || inventory.CoversHost(b, a) })
	})
}
