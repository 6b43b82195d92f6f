package treatment

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// Descriptions of these rules are equal, because they hide the tokens.
func TestRulesForOtherTokensHaveTheirOwnCounters(t *testing.T) {
	counterOf := func(token string) string {
		match := &inventory.RequestMatch{Headers: map[string]string{"X-Api-Token": token}}
		return Rule{Rule: &inventory.Rule{Match: match, RateLimit: &inventory.RateLimit{Requests: 1}}}.Counter()
	}
	if a, b := counterOf("one"), counterOf("two"); a == b {
		t.Errorf("got the counter %s for both tokens, want two counters", a)
	}
}
