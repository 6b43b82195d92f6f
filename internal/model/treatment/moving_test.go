package treatment

import (
	"fmt"
	"testing"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// TestMovingOptionsStayValid: nodes reject a backend that has too many rules or headers.
func TestMovingOptionsStayValid(t *testing.T) {
	nearlyFull := func(name string) *inventory.Backend {
		b := &inventory.Backend{RequestHeadersFrom: map[string]string{}}
		for i := range maxRules - 1 {
			b.Rules = append(b.Rules, inventory.Rule{Path: fmt.Sprint("/", name, i), MaxBodyMiB: 1})
			b.RequestHeadersFrom[fmt.Sprint("X-", name, i%maxHeadersFrom)] = "host"
		}
		return b
	}
	b := nearlyFull("declared")
	addOptions(b, nearlyFull("moving"))

	if got := len(b.Rules); got != maxRules {
		t.Errorf("got %d rules, want %d", got, maxRules)
	}
	for _, option := range schema.WithTrait[inventory.Backend]("http") {
		if got := inventory.Checks.FieldViolations(&option, option.In(b)); len(got) > 0 {
			t.Errorf("got violations %v, want none", got)
		}
	}
}
