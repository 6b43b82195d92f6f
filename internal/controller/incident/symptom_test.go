package incident

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestLimitIsPartOfAnOutageThatHasItsFix(t *testing.T) {
	limited := inventory.Condition{Key: "limited", Type: condition.AutoscalerLimited, Pool: "shop", Fix: "raise max", FixKey: "limit"}
	for _, test := range []struct {
		fix, key string
		want     bool
	}{
		{"allow more droplets", "limit", true},
		{"see the log, and do not raise max", "log", false},
		{"raise max", "", false}, // an incident of an older version hides no page
	} {
		outage := inventory.Condition{Key: "errors", Type: inventory.EventPoolErrors, Pool: "shop", Fix: test.fix, FixKey: test.key}
		if got := isSameProblem(outage, limited); got != test.want {
			t.Errorf("with the fix %q and the key %q: got %t, want %t", test.fix, test.key, got, test.want)
		}
	}
}
