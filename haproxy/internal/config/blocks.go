package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"text/template/parse"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// blockNames are the empty blocks of the built-in template, which an operator can define.
var blockNames = []string{"global", "defaults", "frontend", "tcp_frontend", "backend", "sections"}

// notComment finds a line that is neither blank nor a comment.
var notComment = lazyregexp.New(`(?m)^\s*[^#\s]`)

func parseText(text string) (*template.Template, error) {
	functions := template.FuncMap{"ms": duration, "networks": networkLines}
	return template.New("haproxy.cfg").Option("missingkey=error").Funcs(functions).Parse(text)
}

// hasOnlyBlocks reports whether a template consists of definitions and comments.
func hasOnlyBlocks(t *template.Template) bool {
	return len(t.Templates()) > 1 && !notComment.MatchString(t.Root.String())
}

// extendBuiltin returns the built-in template with the definitions of blocks, which was parsed from text.
func extendBuiltin(blocks *template.Template, text string) (*template.Template, error) {
	t, err := parseText(defaultTemplate)
	if err != nil {
		return nil, err
	}
	for _, block := range blocks.Templates() {
		name := block.Name()
		if name == blocks.Name() {
			continue
		}
		if !slices.Contains(blockNames, name) && !strings.Contains(text, "template "+strconv.Quote(name)) {
			return nil, fmt.Errorf("line %d: unknown block %q: use one of %s", 1+strings.Count(text[:block.Root.Pos], "\n"), name,
				strings.Join(blockNames, ", "))
		}
		if _, err := t.AddParseTree(name, block.Tree); err != nil {
			return nil, err
		}
	}
	markers := []string{builtinMarker}
	if blocks.Lookup("frontend") == nil && blocks.Lookup("backend") == nil { // these must see every request, with all of its variables
		markers = append(markers, fastPathMarker)
	}
	if !slices.ContainsFunc(blocks.Templates(), hasActions) && blocks.Lookup("backend") == nil {
		markers = append(markers, stockMarker)
	}
	return t, mark(t, markers...)
}

// Markers are empty associated templates that say what is known of a template. They save finding it out by trial renderings, each of which
// takes as long as the real one.
const (
	// builtinMarker means that the template has all rules of the built-in one, and so ignores no option.
	builtinMarker = "doproxy.builtin"
	// stockMarker means that it adds only constant text outside backends, and so reads routes and writes servers as the built-in one does.
	stockMarker = "doproxy.stock"
)

func mark(t *template.Template, markers ...string) error {
	for _, marker := range markers {
		if _, err := t.New(marker).Parse(""); err != nil {
			return err
		}
	}
	return nil
}

func isStock(t *template.Template) bool { return t == nil || t.Lookup(stockMarker) != nil }

func hasActions(t *template.Template) bool {
	return slices.ContainsFunc(t.Root.Nodes, func(n parse.Node) bool { return n.Type() != parse.NodeText })
}
