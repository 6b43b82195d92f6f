package incident

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestLimitIsPartOfAnOutageThatHasItsFix(t *testing.T) {
	limited := inventory.Condition{Key: "limited", Type: condition.AutoscalerLimited, Pool: "shop", Fix: "raise max"}
	for fix, want := range map[string]bool{"raise max": true, "raise max. If requests still fail then, roll back": true, "see the log": false} {
		outage := inventory.Condition{Key: "errors", Type: inventory.EventPoolErrors, Pool: "shop", Fix: fix}
		if got := isSameProblem(outage, limited); got != want {
			t.Errorf("with the fix %q: got %t, want %t", fix, got, want)
		}
	}
}
