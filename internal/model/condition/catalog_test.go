package condition_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestSeverityOf(t *testing.T) {
	for kind, want := range map[inventory.EventType]condition.Severity{
		inventory.EventPoolDown: condition.Critical, condition.LoadBalancerStuck: condition.Warning, condition.LoadBalancerChanging: condition.Info, "future.type": condition.Warning,
	} {
		if got := condition.SeverityOf(kind); got != want {
			t.Errorf("%s is %s, want %s", kind, got, want)
		}
	}
}

func TestEntriesAreComplete(t *testing.T) {
	for _, e := range condition.All() {
		if e.Kind == 0 || e.Meaning == "" {
			t.Errorf("%s: got kind %d and meaning %q, want both", e.Type, e.Kind, e.Meaning)
		}
		if e.IsCondition() {
			if e.Severity == 0 || e.Fix == "" {
				t.Errorf("%s: got severity %q and fix %q, want both", e.Type, e.Severity, e.Fix)
			}
			continue
		}
		want := condition.Entry{Type: e.Type, Kind: e.Kind, Meaning: e.Meaning, Parameters: e.Parameters, Traits: e.Traits, Tone: e.Tone}
		if diff := cmp.Diff(want, e); diff != "" {
			t.Errorf("%s has fields that are only for conditions (-want +got):\n%s", e.Type, diff)
		}
	}
}

func TestCausesAreConditions(t *testing.T) {
	for _, e := range condition.All() {
		for _, cause := range e.SymptomOf {
			if !slices.ContainsFunc(condition.All(), func(other condition.Entry) bool {
				return other.IsCondition() && other.Type.IsAmong([]string{string(cause)})
			}) {
				t.Errorf("%s: got the cause %q, want a declared condition", e.Type, cause)
			}
		}
	}
}

// Conditions that explained each other would all be hidden, and nobody would be paged.
func TestCausesHaveNoCycle(t *testing.T) {
	var follow func(e condition.Entry, path []inventory.EventType)
	follow = func(e condition.Entry, path []inventory.EventType) {
		if slices.Contains(path, e.Type) {
			t.Fatalf("got the causes %v and then %s again, want no cycle", path, e.Type)
		}
		for _, cause := range condition.All() {
			if e.IsSymptomOf(cause.Type) {
				follow(cause, append(path, e.Type))
			}
		}
	}
	for _, e := range condition.All() {
		follow(e, nil)
	}
}

func TestCauseOf(t *testing.T) {
	active := []inventory.Condition{
		{Type: condition.LimitMax, Pool: "web"},
		{Type: condition.DropletCrashLoop, Pool: "web"},
		{Type: condition.LimitDroplets, Pool: "api"},
		{Type: condition.LimitAccount},
		{Type: inventory.EventNodeDrained, Node: "lb-1"},
		{Type: condition.TokenRejected},
	}
	for name, test := range map[string]struct {
		symptom inventory.Condition
		want    inventory.EventType
	}{
		"most specific":    {inventory.Condition{Type: inventory.EventPoolDown, Pool: "web"}, condition.DropletCrashLoop},
		"by prefix":        {inventory.Condition{Type: inventory.EventPoolDown, Pool: "api"}, condition.LimitDroplets},
		"another pool":     {inventory.Condition{Type: inventory.EventPoolDown, Pool: "blog"}, ""},
		"same node":        {inventory.Condition{Type: condition.NodeSilent, Node: "lb-1"}, inventory.EventNodeDrained},
		"another node":     {inventory.Condition{Type: condition.NodeSilent, Node: "lb-2"}, ""},
		"cluster":          {inventory.Condition{Type: inventory.EventCloudUnavailable}, condition.TokenRejected},
		"node and cluster": {inventory.Condition{Type: inventory.EventCloudUnavailable, Node: "lb-1"}, ""},
	} {
		if got, _ := condition.CauseOf(test.symptom, active); got.Type != test.want {
			t.Errorf("%s: got the cause %q, want %q", name, got.Type, test.want)
		}
	}
}
