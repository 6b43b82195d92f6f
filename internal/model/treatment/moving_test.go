package treatment

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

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

// TestMovingOptionsFollowTraits gives each option to another pool. The old pool keeps exactly those whose trait says that they move.
func TestMovingOptionsFollowTraits(t *testing.T) {
	for _, option := range schema.Of(reflect.TypeFor[inventory.Backend]()) {
		declared := backendWith(t, &option)
		var want, got inventory.Backend
		if option.HasTrait("moves") {
			want = declared
		}

		moving := MovingOptions(&declared, new(inventory.Backend), &declared)
		addOptions(&got, &moving)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("backend.%s in the old pool (-want +got):\n%s", option.Name, diff)
		}
	}
}

// TestMovingOptionsShareHeaders: three options set request headers, and any of them takes a header over from another.
func TestMovingOptionsShareHeaders(t *testing.T) {
	backends := []inventory.Backend{
		{RequestID: "X-Id"},
		{RequestHeaders: map[string]string{"x-id": "1"}},
		{RequestHeadersFrom: map[string]string{"X-ID": "host"}},
	}
	for _, before := range backends {
		for i, taker := range backends {
			if diff := cmp.Diff(before, MovingOptions(&before, new(inventory.Backend), &taker)); diff != "" {
				t.Errorf("options that move to backend %d (-want +got):\n%s", i, diff)
			}
		}
	}
}

// backendWith returns a backend that sets only one option.
func backendWith(t *testing.T, option *schema.Field) inventory.Backend {
	t.Helper()
	samples := []string{`true`, `"7s"`, `7`, `{"X-Name": "a"}`, `[{"max_body_mib": 7}]`, `["a"]`}
	for _, sample := range samples {
		var b inventory.Backend
		if json.Unmarshal([]byte(sample), option.In(&b).Addr().Interface()) == nil {
			return b
		}
	}
	t.Fatalf("backend.%s: got no value from %v, want a sample of its type", option.Name, samples)
	return inventory.Backend{}
}
