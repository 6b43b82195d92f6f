package audit

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// eventOf returns an entry as an event. The file has more.
func eventOf(e Entry) inventory.Event {
	event := inventory.Event{Time: e.Time, Type: inventory.EventCallMade, Node: e.Node, Parameters: map[string]string{}}
	for name, value := range map[string]string{
		"identity": e.Identity, "role": e.Role, "address": e.Address, "method": e.Method, "target": e.Target, "credential": e.Credential,
		"outcome": e.Outcome, "request_id": e.RequestID, "count": strconv.Itoa(max(e.Count, 1)),
	} {
		if value != "" {
			event.Parameters[name] = value
		}
	}
	if isRefusal(e.Outcome) {
		event.Type = inventory.EventCallRefused
	}
	if parts := strings.Split(e.Target, "/"); len(parts) >= 2 && parts[0] == "pools" { // pools/web/droplets/web-1
		event.Pool = parts[1]
		if len(parts) == 4 {
			event.Droplet = parts[3]
		}
	}
	event.Message = describe(e)
	return event
}

// isRefusal says whether a call with that outcome was refused for who sent it, or for how much that caller sends.
func isRefusal(outcome string) bool {
	return outcome == "UNAUTHENTICATED" || outcome == "PERMISSION_DENIED" || outcome == "RESOURCE_EXHAUSTED"
}

// describe returns an entry as a sentence for people.
func describe(e Entry) string {
	who := e.Identity
	if who == "" {
		who = "an unknown caller"
	}
	if e.Credential != "" {
		who += " with " + e.Credential + ", which is not valid,"
	}
	if e.Address != "" {
		who += " at " + e.Address
	}
	text := fmt.Sprintf("%s called %s", who, e.Method)
	if e.Target != "" {
		text += " for " + e.Target
	}
	if e.Count > 1 {
		text += fmt.Sprintf(", %d times", e.Count)
	}
	if e.Outcome != OutcomeOK {
		return text + ": " + e.Outcome
	}
	var changes []string
	for _, c := range e.Changes {
		if len(changes) == 4 {
			changes = append(changes, fmt.Sprintf("%d more", len(e.Changes)-4))
			break
		}
		if c.Field == "" {
			changes = append(changes, c.After)
			continue
		}
		changes = append(changes, fmt.Sprintf("%s %s → %s", c.Field, orNone(c.Before), orNone(c.After)))
	}
	if len(changes) > 0 {
		text += ": " + strings.Join(changes, ", ")
	}
	return text
}

func orNone(value string) string {
	const most = 60
	if value == "" {
		return "none"
	}
	return prose.Truncate(value, most)
}
