package web

import (
	"slices"
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestGuidesNameKnownTypesAndActions(t *testing.T) {
	for _, g := range guides {
		for _, name := range g.types {
			if !slices.ContainsFunc(condition.Types(), func(known string) bool { return inventory.EventType(known).IsAmong([]string{name}) }) {
				t.Errorf("got the type %q, want one of docs/events.md", name)
			}
		}
		for _, id := range g.offers {
			if actions[id].method == "" {
				t.Errorf("%s: got the action %q, want a key of actions", g.types, id)
			}
		}
	}
}
