package output

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
)

// OrDash stands for a value that is not known yet.
func OrDash(s string) string { return cmp.Or(s, "-") }

func OrNone(s string) string { return cmp.Or(s, "none") }

// PoolID is the last part of "pools/{pool}".
func PoolID(name string) string { return strings.TrimPrefix(name, "pools/") }

func NodeID(name string) string { return strings.TrimPrefix(name, "nodes/") }

// Names are those of messages, without the empty ones.
func Names[T proto.Message](items []T, word func(T) string) (words []string) {
	for _, item := range items {
		if text := word(Sanitized(item)); text != "" {
			words = append(words, text)
		}
	}
	return words
}

func TheseDroplets(n int) string {
	if n == 1 {
		return "this droplet"
	}
	return fmt.Sprintf("these %d droplets", n)
}

// PoolName makes a resource name of a pool's name; both are taken.
func PoolName(pool string) string {
	if pool == "" {
		return ""
	}
	return "pools/" + PoolID(pool)
}

// QuoteArgs are the arguments as an error shows them: quoted where they hold what
// no terminal should be given.
func QuoteArgs(args []string) string {
	shown := slices.Clone(args)
	for i, arg := range shown {
		if Sanitize(arg) != arg {
			shown[i] = strconv.Quote(arg)
		}
	}
	return strings.Join(shown, " ")
}

func JoinColon(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + ": " + b
}

// ShortList lists the first of many hosts.
func ShortList(hosts []string) string {
	const most = 10
	text := strings.Join(hosts[:min(len(hosts), most)], ", ")
	if more := len(hosts) - most; more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	return Sanitize(text)
}

// NodeName makes a resource name of a node's name; both are taken.
func NodeName(node string) string {
	if node == "" {
		return ""
	}
	return "nodes/" + NodeID(node)
}

// If picks the words for what would be done, or for what is done.
func If[T any](is bool, yes, no T) T {
	if is {
		return yes
	}
	return no
}

func DropletID(id int64) string {
	if id == 0 {
		return "-"
	}
	return strconv.FormatInt(id, 10)
}
