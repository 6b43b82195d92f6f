package certcopy

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/internal/keyring/certchain"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// HAProxy prefers an ECDSA wildcard to an RSA certificate for the exact name, and only a crt-list can exclude that name. Templates write
// "crt" before a bind's certificate, so such copies are loaded as "crt DIR/.empty crt-list DIR/.list".

const (
	emptyName = ".empty"
	listName  = ".list"
	// maxFilters keeps a line within the 2048 words and 64 KiB that HAProxy reads.
	maxFilters = 240
)

var (
	listableFile = lazyregexp.New(`^[^\s#\[\]]+$`)
	listableName = lazyregexp.New(`^(\*\.)?[\w.-]{1,253}$`)
)

// BindPath returns what a bind names in order to load the copies.
func (r Result) BindPath() string {
	if r.IsFiltered {
		return filepath.Join(r.Dir, emptyName)
	}
	return r.Dir
}

// DirOf returns the Result.Dir of a BindPath. It returns any other path unchanged.
func DirOf(path string) string {
	if dir := filepath.Dir(path); filepath.Base(path) == emptyName && IsDir(dir) {
		return dir
	}
	return path
}

// BindArguments returns what follows "crt" for a bind's certificate.
func BindArguments(path string) string {
	if dir := DirOf(path); dir != path {
		return path + " crt-list " + filepath.Join(dir, listName)
	}
	return path
}

// updateList writes the crt-list of the copies that remain. Once there is one it is kept current, because HAProxy may still start from it.
func (s Store) updateList(dir string, entries []entry, now time.Time, result *Result) error {
	content, isNeeded := renderList(dir, entries, now)
	file := filepath.Join(dir, listName)
	before, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) && !isNeeded {
		return nil
	}
	if err := os.MkdirAll(filepath.Join(dir, emptyName), 0o700); err != nil {
		return err
	}

	// An agent that may not read the list notices a changed copy by the list's stamp.
	if result.IsChanged || string(before) != content {
		if err := renameio.WriteFile(file, []byte(content), 0o600, renameio.WithTempDir(s.Dir)); err != nil {
			return err
		}
		result.IsChanged = true
	}
	result.IsFiltered = isNeeded
	return nil
}

// renderList returns a crt-list, and whether it serves the copies better than their directory does.
func renderList(dir string, entries []entry, now time.Time) (content string, isNeeded bool) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return e.next == nil })
	validRSA := slices.DeleteFunc(slices.Clone(entries), func(e entry) bool {
		return !IsValid(e.Starts, e.Ends, now) || !e.hasKey(x509.RSA)
	})

	var lines strings.Builder
	isComplete := true
	for _, e := range entries {
		if !listableFile.MatchString(e.name) {
			isComplete = false
			continue
		}
		filters := e.filters(validRSA)
		isNeeded = isNeeded || len(filters) > 0
		lines.WriteString(strings.Join(append([]string{filepath.Join(dir, e.name)}, filters...), " ") + "\n")
	}
	return lines.String(), isNeeded && isComplete
}

func (e entry) hasKey(algorithm x509.PublicKeyAlgorithm) bool {
	chain := certchain.Parse(e.next[""])
	return len(chain) > 0 && chain[0].PublicKeyAlgorithm == algorithm
}

// filters returns the SNI filters with which a certificate hides none of the others, or nil if it needs none.
func (e entry) filters(others []entry) []string {
	isUnlistable := func(name string) bool { return !listableName.MatchString(name) }
	canFilter := len(e.Names) < maxFilters && !slices.ContainsFunc(e.Names, isUnlistable)
	if !canFilter || !e.hasKey(x509.ECDSA) {
		return nil
	}

	var excluded []string
	for _, other := range others {
		for _, host := range other.Names {
			isBelowWildcard := !slices.Contains(e.Names, host) && inventory.CoveringName(e.Names, host) != ""
			if isBelowWildcard && !isUnlistable(host) {
				excluded = append(excluded, "!"+host)
			}
		}
	}
	if len(excluded) == 0 {
		return nil
	}
	all := slices.Concat(e.Names, lists.Set(excluded))
	return all[:min(len(all), maxFilters)]
}
