package manifest

import (
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/inventory"
)

type kind int

const (
	null kind = iota
	scalar
	sequence
	mapping
)

// node is a value of a YAML, JSON or TOML file. It records whether a reader took it, so that all others can be listed, including keys
// that a format gains later. A nil node is a missing key.
type node struct {
	kind      kind
	key, path string
	value     string
	children  []*node
	// isComputed means that the value has a reference which the other tool resolves when it deploys.
	isComputed bool
	isUsed     bool
	// defaulted has the references in the value that were replaced with their defaults.
	defaulted []string
}

// at returns the node at a path of keys.
func (n *node) at(keys ...string) *node {
	for _, key := range keys {
		i := slices.IndexFunc(n.members(), func(child *node) bool { return child.key == key })
		if i < 0 {
			return nil
		}
		n = n.children[i]
	}
	return n
}

func (n *node) members() []*node {
	if n == nil {
		return nil
	}
	return n.children
}

// list returns the elements of a sequence. Any other value is a list of one.
func (n *node) list() []*node {
	switch {
	case n == nil, n.kind == null:
		return nil
	case n.kind == sequence:
		return n.children
	}
	return []*node{n}
}

// walk visits n, and then the nodes below it.
func (n *node) walk(visit func(*node)) {
	visit(n)
	for _, child := range n.children {
		child.walk(visit)
	}
}

func (n *node) isMapping() bool { return n != nil && n.kind == mapping }

func (n *node) isEmpty() bool { return n.peek() == "" && len(n.members()) == 0 }

func (n *node) isPartlyUsed() bool {
	return n.isUsed || slices.ContainsFunc(n.children, (*node).isPartlyUsed)
}

func (n *node) contains(value string) bool {
	return slices.ContainsFunc(n.list(), func(element *node) bool { return element.value == value })
}

// ignore marks n as needing no note.
func (n *node) ignore() {
	if n != nil {
		n.isUsed = true
	}
}

func (n *node) ignoreKeys(keys ...string) {
	for _, key := range keys {
		n.at(key).ignore()
	}
}

// peek returns a scalar's text without taking it.
func (n *node) peek() string {
	if n == nil {
		return ""
	}
	return n.value
}

// take returns a scalar's text. Like the other take methods, it returns zero for a value that is of no use, which is then noted.
func (n *node) take() string {
	if n.peek() == "" || n.isComputed {
		return ""
	}
	n.isUsed = true
	return n.value
}

// takeValid takes a text that passes one of inventory.Checks.
func (n *node) takeValid(check string) string {
	if inventory.Checks[check](n.peek()) != "" || hasSecret(n.peek()) {
		return ""
	}
	return n.take()
}

func (n *node) takePort() uint16 {
	if ParsePort(n.peek()) == 0 {
		return 0
	}
	return ParsePort(n.take())
}

func (n *node) takeCount() int {
	count, err := strconv.Atoi(n.peek())
	if err != nil || count < 1 {
		return 0
	}
	n.ignore()
	return count
}
