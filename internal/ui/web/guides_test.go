package web

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/condition/conditiontest"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestGuidesNameKnownLinksAndActions(t *testing.T) {
	for _, e := range condition.All() {
		for _, link := range e.Guide.Links {
			if linkTargets[link].Path == "" {
				t.Errorf("%s: got the link %d, want a key of linkTargets", e.Type, link)
			}
		}
		for _, id := range e.Guide.Actions {
			if actions[string(id)].method == "" {
				t.Errorf("%s: got the action %q, want a key of actions", e.Type, id)
			}
		}
	}
}

func TestGoldenAnswers(t *testing.T) {
	conditiontest.Check(t, func(kind inventory.EventType) conditiontest.Answers {
		guide := guideOf(view.Finding{Type: string(kind)})
		var links []string
		for _, link := range guide.Links {
			links = append(links, linkTargets[link].Label+" at "+linkTargets[link].Path)
		}
		tone := view.EventTone(string(kind))
		if tone == view.Busy { // the default
			tone = ""
		}
		return conditiontest.Answers{
			"links":              conditiontest.List(links),
			"actions":            conditiontest.List(guide.Actions),
			"guide replaces fix": guide.ReplacesFix,
			"tone":               tone,
			"intermediate step":  len(latest([]*pb.Event{{Type: string(kind)}}).Rows) == 0,
		}
	})
}
