package config

import (
	"cmp"
	"slices"

	"go.yaml.in/yaml/v4"
)

// merger replaces the key << with the pairs that it stands for, before anything reads a document. A mapping's own keys replace the
// merged ones whole, and so do those of an earlier mapping in a list. See https://yaml.org/type/merge.html.
type merger struct {
	// budget is how many more nodes may be copied. A chain of merges could otherwise grow with the square of the file's size.
	budget int
}

// flatten resolves the merges in and below a node, and reports whether they fit the budget. An anchor precedes its aliases, so their
// mappings are already flat. A << that merges something else stays, for the decoder to report.
func (m *merger) flatten(n *yaml.Node) bool {
	for _, child := range n.Content {
		if !m.flatten(child) {
			return false
		}
	}
	if n.Kind != yaml.MappingNode || !slices.ContainsFunc(n.Content, isMerge) {
		return true
	}

	var own, sources []*yaml.Node
	pairs(n, func(key, value *yaml.Node) {
		if merged, isValid := mergedMappings(value); isMerge(key) && isValid {
			sources = append(merged, sources...)
			return
		}
		own = append(own, key, value)
	})

	for _, source := range sources {
		m.budget -= len(source.Content) + len(own)
		if m.budget < 0 {
			return false
		}
		own = append(pairsMissingFrom(own, source), own...)
	}
	n.Content = own
	return true
}

// mergedMappings returns the mappings that the value of << names, and false unless it is one or a list of them.
func mergedMappings(value *yaml.Node) (all []*yaml.Node, isValid bool) {
	items := []*yaml.Node{value}
	if list := cmp.Or(value.Alias, value); list.Kind == yaml.SequenceNode {
		items = list.Content
	}
	for _, item := range items {
		mapping := cmp.Or(item.Alias, item)
		if mapping.Kind != yaml.MappingNode {
			return nil, false
		}
		all = append(all, mapping)
	}
	return all, true
}

// pairsMissingFrom returns the keys and values of a mapping whose keys are not among those of some pairs.
func pairsMissingFrom(present []*yaml.Node, mapping *yaml.Node) (missing []*yaml.Node) {
	isPresent := map[string]bool{}
	pairs(&yaml.Node{Content: present}, func(key, _ *yaml.Node) {
		name, _ := keyOf(key)
		isPresent[name] = true
	})
	pairs(mapping, func(key, value *yaml.Node) {
		if name, _ := keyOf(key); !isPresent[name] {
			missing = append(missing, key, value)
		}
	})
	return missing
}
