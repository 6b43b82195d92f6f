// Package manual reads the pages that the package and install.sh put beside the program, for `doproxy help docs/PAGE.md#heading`.
package manual

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const (
	folder = "docs"
	index  = "README.md"
)

// IsReference reports whether a word names the manual or one of its pages, as messages and the pages' own links do.
func IsReference(word string) bool {
	page, _, _ := strings.Cut(word, "#")
	return page == folder || strings.HasPrefix(page, folder+"/") || strings.HasSuffix(page, ".md")
}

// Beside returns the manual of the program at a path. That program is installed, or is in the bin folder of a checkout.
func Beside(program string) (fs.FS, error) {
	program, err := filepath.EvalSymlinks(program)
	if err != nil {
		return nil, fmt.Errorf("find the manual: %w", err)
	}

	prefix := filepath.Dir(filepath.Dir(program))
	installed := filepath.Join(prefix, "share", "doproxy", folder)
	for _, dir := range []string{installed, filepath.Join(prefix, folder)} {
		if _, err := os.Stat(filepath.Join(dir, index)); err == nil {
			return os.DirFS(dir), nil
		}
	}
	return nil, fmt.Errorf("the manual is not in %s: run this where doproxy was installed from its package or with install.sh, "+
		"or open the docs folder of its source", installed)
}

// Read returns the page or section that a reference names. If the page has no such heading, which happens when an agent of another
// version wrote the reference, Read returns the whole page.
func Read(pages fs.FS, reference string) (string, error) {
	page, anchor, _ := strings.Cut(reference, "#")
	page = strings.TrimPrefix(page, folder+"/")
	if page == folder || page == "" {
		page = index
	}

	text, err := fs.ReadFile(pages, strings.TrimSuffix(page, ".md")+".md")
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) {
		return "", fmt.Errorf("the manual has no page %q: `doproxy help docs` lists the pages", page)
	}
	if err != nil {
		return "", fmt.Errorf("read the manual: %w", err)
	}
	if section := Section(string(text), anchor); section != "" {
		return section, nil
	}
	return string(text), nil
}

var (
	// A code block is matched too, so that its comments are not taken for headings.
	headingOrCode = regexp.MustCompile("(?s:```.*?```)|(?m:^#+ .+$)")
	notInAnchor   = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// Section returns a section of a page with its subsections, or "" if no heading has the anchor.
func Section(page, anchor string) string {
	all := headingsOf(page)
	for i, first := range all {
		if first.anchor != anchor {
			continue
		}
		for _, next := range all[i+1:] {
			if next.level <= first.level {
				return page[first.offset:next.offset]
			}
		}
		return page[first.offset:]
	}
	return ""
}

type heading struct {
	offset int
	level  int
	anchor string // as GitHub derives it
}

func headingsOf(page string) (all []heading) {
	for _, span := range headingOrCode.FindAllStringIndex(page, -1) {
		marks, title, _ := strings.Cut(page[span[0]:span[1]], " ")
		if !strings.HasPrefix(marks, "#") {
			continue
		}
		title = notInAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(title)), "")
		all = append(all, heading{offset: span[0], level: len(marks), anchor: strings.ReplaceAll(title, " ", "-")})
	}
	return all
}
