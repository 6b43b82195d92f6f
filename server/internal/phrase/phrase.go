package phrase

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// List joins up to 50 names and counts the rest.
func List(names []string) string {
	const most = 50
	if over := len(names) - most; over > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), over)
	}
	return strings.Join(names, ", ")
}

// NodeOrAny names the target of a failover.
func NodeOrAny(to string) string {
	if to == inventory.AnyNode {
		return "another node"
	}
	return to
}

// Truncate cuts s to at most n bytes, at a character boundary, and marks the cut with an ellipsis.
func Truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + "…"
}

// Paused describes the pause of a pool, or of the cluster if pool is empty.
func Paused(p *inventory.Pause, pool string) string {
	text := "all cloud changes are paused"
	if pool != "" {
		text = "cloud changes for pool " + pool + " are paused"
	}
	if !p.Since.IsZero() {
		text += " since " + p.Since.UTC().Format(time.RFC3339)
	}
	if p.Reason != "" {
		text += " (" + p.Reason + ")"
	}
	return text
}

// Because returns a colon and the reason, or "" if there is none.
func Because(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// Changes summarizes the first field changes on one line.
func Changes(changes []*pb.FieldChange) string {
	text := ""
	for i, c := range changes {
		if i == 8 {
			return fmt.Sprintf("%s and %d more", text, len(changes)-i)
		}
		if i > 0 {
			text += ", "
		}
		text += fmt.Sprintf("%s %s → %s", c.Field, Truncate(cmp.Or(c.Before, "-"), 100), Truncate(cmp.Or(c.After, "-"), 100))
	}
	return text
}

// maxShortList is how many names ShortList shows.
const maxShortList = 5

// ShortList joins a few names and counts the rest.
func ShortList(names []string) string {
	if over := len(names) - maxShortList; over > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxShortList], ", "), over)
	}
	return strings.Join(names, ", ")
}
