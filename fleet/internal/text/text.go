// Package text has the phrases that several planning stages use in their messages.
package text

import (
	"github.com/doproxy/doproxy/internal/model/lostnode"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// Advice for a limit that is reached.
const (
	RaiseLimit  = "raise it with `doproxy apply`"
	RaiseOrFree = RaiseLimit + ", or scale down"
)

// FirstNames joins the first few names and counts the rest.
func FirstNames(names []string) string {
	return prose.List(names, 3)
}

// Plural returns one if n is 1, and otherwise many.
func Plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// UnresponsiveFix is the advice for unresponsive nodes.
func UnresponsiveFix(st *inventory.State, nodes []string) string {
	return "start the agent there; if the node is permanently lost: " + lostnode.Removal(st, nodes[0])
}

// Address formats an IP address, or returns "" for the zero value.
func Address(a interface {
	IsValid() bool
	String() string
}) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}
