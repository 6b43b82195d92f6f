package webhook

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// burstInterval is how long routine events are collected after a message that had more than maxSimilar events.
	burstInterval = 5 * time.Second
	// maxLines bounds a message with several events.
	maxLines = 20
	// maxMessage, in bytes, leaves room in a line for the fix. maxPrefix is the room for the cluster's name.
	maxMessage, maxPrefix = 1200, 66
	// maxSimilar is how many routine events of one type and pool keep their own lines when not all events fit into a message.
	maxSimilar = 5
	// maxChatPending replaces maxPending for chats, so that an urgent event is found behind a large burst.
	maxChatPending = 10000
)

// isUrgent reports whether an event needs an operator. Resolutions count too, so that a later start does not overtake one.
func isUrgent(e inventory.Event) bool { return e.Fix != "" || isIncident(&e) }

// digest returns the next chat message for the waiting events, and the ids of those that it covers. A message for several events is an
// event without a type, whose Message has their lines.
func digest(waiting []inventory.Event, maxText int) (_ inventory.Event, ids []string) {
	if len(waiting) == 1 {
		return waiting[0], []string{waiting[0].ID}
	}
	var lines []string
	size := 0
	for _, group := range groupEvents(waiting) {
		e := group[len(group)-1]
		if len(group) > 1 {
			e.Message = fmt.Sprintf("%d events; the latest: %s", len(group), strings.TrimPrefix(e.Droplet+": "+e.Message, ": "))
			e.Droplet, e.Node = "", ""
		}
		line := lineOf(e)
		if size += chatSize(line); len(lines) == maxLines || size > maxText && len(lines) > 0 {
			break
		}
		lines = append(lines, line)
		for i := range group {
			ids = append(ids, group[i].ID)
		}
	}
	// A retry that covers more events has another id, so that a receiver does not discard it as a duplicate.
	return inventory.Event{ID: fmt.Sprintf("%s-%d", slices.Max(ids), len(ids)), Message: strings.Join(lines, "\n")}, ids
}

// groupEvents returns the events of each line, urgent ones first and otherwise in order.
func groupEvents(events []inventory.Event) [][]inventory.Event {
	type key struct {
		kind     inventory.EventType
		pool     string
		isUrgent bool
	}
	keyOf := func(e inventory.Event) key { return key{e.Type, e.Pool, isUrgent(e)} }
	similar := map[key][]inventory.Event{}
	for _, e := range events {
		similar[keyOf(e)] = append(similar[keyOf(e)], e)
	}
	var urgent, routine [][]inventory.Event
	for i, e := range events {
		groups, limit := &routine, maxSimilar
		if isUrgent(e) {
			groups, limit = &urgent, maxLines
		}
		switch group := similar[keyOf(e)]; {
		case len(events) <= maxLines || len(group) <= limit:
			*groups = append(*groups, events[i:i+1])
		case group[0].ID == e.ID:
			*groups = append(*groups, group)
		}
	}
	return append(urgent, routine...)
}

// lineOf returns an event as one line, so that its text cannot pose as another event or start a Markdown block.
func lineOf(e inventory.Event) string {
	text := strings.TrimSpace(fmt.Sprintf("%s %s", subjectType(&e), cmp.Or(e.Droplet, e.Pool, e.Node))) + ": " + clip(e.Message, maxMessage)
	if e.Type == condition.IncidentStarted {
		text = strings.ToUpper(e.Parameters[condition.ParameterSeverity]) + " " + text + ". Since " + prose.Time(startOf(e))
		if e.Fix != "" {
			text += ". Fix: " + e.Fix
		}
	} else if e.Fix != "" {
		text += " (fix: " + e.Fix + ")"
	}
	return strings.Join(strings.Fields(text), " ")
}

// textOf returns the lines of an event, a group or a digest.
func textOf(e inventory.Event) string {
	if e.Type == "" || isIncident(&e) && e.Parameters[parameterKeys] != "" {
		return e.Message
	}
	return lineOf(e)
}

func chatText(cluster string, e inventory.Event) string {
	return cluster + ": " + strings.ReplaceAll(textOf(e), "\n", "\n"+cluster+": ")
}

// chatSize returns the most bytes that lines take in a message.
func chatSize(text string) int {
	return len(escapeMarkup(" "+text)) + maxPrefix*(1+strings.Count(text, "\n"))
}

func escapeMarkup(text string) string {
	return mention.ReplaceAllStringFunc(markup.Replace(text), func(m string) string { return strings.ReplaceAll(m, "@", "@"+zeroWidthSpace) })
}

// zeroWidthSpace breaks Mattermost's mentions and Markdown links, which no option turns off. Slack would display a backslash.
const zeroWidthSpace = "\u200b"

var (
	// markup escapes Slack's control characters, and Markdown's links and images.
	markup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "](", "]"+zeroWidthSpace+"(")
	// mention does not match root@host, so that commands can be copied.
	mention = regexp.MustCompile(`(?i)[^a-z0-9]@+|@(all|channel|everyone|here)\b`)
)
