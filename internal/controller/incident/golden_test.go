package incident

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/condition/conditiontest"
	"github.com/doproxy/doproxy/inventory"
)

func TestGoldenAnswers(t *testing.T) {
	conditiontest.Check(t, func(kind inventory.EventType) conditiontest.Answers {
		c := inventory.Condition{Type: kind}
		started := startedEvent(&inventory.Incident{Condition: c}, "", time.Time{})
		return conditiontest.Answers{
			"pages after":  startDelay(c),
			"incident":     strings.TrimPrefix(keyOf(c), string(kind)),
			"needs action": started.Parameters[condition.ParameterNeedsAction],
		}
	})
}
