package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// maxNodes bounds the expansion of aliases, which may form a cycle.
const maxNodes = 100_000

var errorLine = lazyregexp.New(`\b(?:line |L)(\d+)`)

// syntaxError keeps only the line of a parser's error, whose text may quote a secret.
func syntaxError(language string, err error) error {
	if m := errorLine.FindStringSubmatch(err.Error()); m != nil {
		return fmt.Errorf("is not valid %s (line %s)", language, m[1])
	}
	return errors.New("is not valid " + language)
}

func parseYAML(text string) (*node, error) {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return nil, syntaxError("YAML", err)
	}
	return newTree(&document)
}

func parseTOML(text string) (*node, error) {
	var table map[string]any
	if err := toml.Unmarshal([]byte(text), &table); err != nil {
		return nil, syntaxError("TOML", err)
	}
	var document yaml.Node
	if err := document.Encode(table); err != nil {
		return nil, syntaxError("TOML", err)
	}
	return newTree(&document)
}

func newTree(document *yaml.Node) (*node, error) {
	var b treeBuilder
	root := b.build(document)
	if b.nodes > maxNodes {
		return nil, errors.New("is nested too deeply")
	}
	if !root.isMapping() || root.isEmpty() {
		return nil, errors.New("has no settings")
	}
	root.walk(nameChildren)
	return root, nil
}

// nameChildren sets the paths by which notes refer to the children of n.
func nameChildren(n *node) {
	for i, child := range n.children {
		switch name := cmp.Or(child.key, child.at("name").peek()); {
		case name != "":
			child.path = strings.TrimPrefix(n.path+"."+name, ".")
		case len(n.children) == 1:
			child.path = n.path
		default:
			child.path = fmt.Sprintf("%s[%d]", n.path, i)
		}
	}
}

// treeBuilder resolves aliases and merge keys. Scalars keep their spelling, so that version 1.10 does not become 1.1.
type treeBuilder struct{ nodes int }

func (b *treeBuilder) build(source *yaml.Node) *node {
	b.nodes++
	switch {
	case b.nodes > maxNodes, source.IsZero(), source.Tag == "!!null":
		return &node{}
	case source.Kind == yaml.DocumentNode:
		return b.build(source.Content[0])
	case source.Kind == yaml.AliasNode:
		return b.build(source.Alias)
	case source.Kind == yaml.MappingNode:
		return b.buildMapping(source)
	case source.Kind == yaml.ScalarNode:
		return &node{kind: scalar, value: source.Value}
	}

	n := &node{kind: sequence}
	for _, element := range source.Content {
		n.children = append(n.children, b.build(element))
	}
	return n
}

func (b *treeBuilder) buildMapping(source *yaml.Node) *node {
	n := &node{kind: mapping}
	var merged []*node
	for pair := range slices.Chunk(source.Content, 2) {
		child := b.build(pair[1])
		child.key = pair[0].Value
		if child.key == "<<" {
			merged = append(merged, child.list()...)
		} else {
			n.children = append(n.children, child)
		}
	}

	for _, defaults := range merged {
		for _, child := range defaults.children {
			if n.at(child.key) == nil {
				n.children = append(n.children, child)
			}
		}
	}
	return n
}
