package condition_test

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/condition/conditiontest"
	"github.com/doproxy/doproxy/inventory"
)

// Paging, progress and guides have tests of the same name in the packages that act on them.
func TestGoldenAnswers(t *testing.T) {
	conditiontest.Check(t, func(kind inventory.EventType) conditiontest.Answers {
		e := condition.Of(kind)
		var hiddenBy, quotes []inventory.EventType
		if e.Has(condition.ClientImpact) {
			quotes = e.SymptomOf
		} else {
			hiddenBy = e.SymptomOf
		}
		return conditiontest.Answers{
			"severity":            e.Severity,
			"never pages":         e.Paging.Never,
			"hidden by":           conditiontest.List(hiddenBy),
			"quotes":              conditiontest.List(quotes),
			"family":              e.Family,
			"prolonged by":        conditiontest.List(e.ProlongedBy),
			"state note":          e.StateNote,
			"visible to all":      e.Has(condition.VisibleToAll),
			"fails verify":        e.Has(condition.FailsVerify),
			"API rate limit":      e.Has(condition.APIRateLimit),
			"temporary limit":     e.Has(condition.TemporaryLimit),
			"size limit":          e.Has(condition.SizeLimit),
			"in forecast":         e.Has(condition.InForecast),
			"warns after rollout": e.Has(condition.WarnsAfterRollout),
			"warns after restore": e.Has(condition.WarnsAfterRestore),
			"removal step":        e.Has(condition.RemovalStep),
		}
	})
}
