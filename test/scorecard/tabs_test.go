package scorecard

import (
	"io"
	"testing"
)

func TestOpenTabsDoNotUndoARelease(t *testing.T) {
	for _, limit := range []string{"", "max_error_rate: 5%"} {
		for _, tabs := range []int{20, 60} {
			situation := openTabs()
			situation.Rollout = limit
			situation.Tabs = tabs
			got := Simulate(t, Run{Situation: situation, Kind: Deploy, Seed: 1}, io.Discard)
			if got.Exit != 0 || got.HasOld || got.Pages > 0 {
				t.Errorf("%d tabs, rollout {%s}: got %+v, want the new release, exit code 0 and no page", tabs, limit, got)
			}
		}
	}
}

func TestOpenTabsShowABrokenAction(t *testing.T) {
	for _, tabs := range []int{60, 200} {
		situation := brokenAction()
		situation.Tabs = tabs

		if got := Simulate(t, Run{Situation: situation, Kind: Deploy, Seed: 1}, io.Discard); got.Exit == 0 || got.HasNew {
			t.Errorf("%d tabs: got %+v, want a rollback", tabs, got)
		}
	}
}
