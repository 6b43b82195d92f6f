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

// List writes names for people, the first ones if there are many.
func List(names []string) string {
	const most = 50
	if over := len(names) - most; over > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), over)
	}
	return strings.Join(names, ", ")
}

func NodeOrAny(to string) string {
	if to == inventory.AnyNode {
		return "another node"
	}
	return to
}

// Truncate is s with at most n bytes, and a sign that there was more. It ends
// between two characters.
func Truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + "…"
}

// Paused says for people what is paused, since when and why. pool is empty if
// everything is.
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

func Because(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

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

// maxShortList is how many resource names the target of an entry has.
const maxShortList = 5

func ShortList(names []string) string {
	if over := len(names) - maxShortList; over > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxShortList], ", "), over)
	}
	return strings.Join(names, ", ")
}
