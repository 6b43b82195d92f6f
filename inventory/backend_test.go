package inventory

import (
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory/schema"
)

// TestBackendTraits fails for an option whose traits are undecided, or have no effect on a value of its type.
func TestBackendTraits(t *testing.T) {
	traits := regexp.MustCompile(
		`^(staged|immediate|endpoint) (admin|deployer) (public|secret) (http|tcp|worker) (servers|backend|frontend) (moves|stays)$`)
	for _, f := range schema.Of(reflect.TypeFor[Backend]()) {
		if !traits.MatchString(f.Tag.Get("traits")) {
			t.Errorf("backend.%s needs a traits tag that matches %s: see the comment of Backend", f.Name, traits)
			continue
		}
		var b Backend
		values := []string{`true`, `"7s"`, `7`, `["a"]`, `[{"basic_auth": {"ann": "hunter2"}}]`, `{"password": "hunter2"}`}
		for _, value := range slices.Backward(values) {
			if v := reflect.New(f.In(&b).Type()); json.Unmarshal([]byte(value), v.Interface()) == nil && (!f.IsStruct() || value != `["a"]`) {
				f.In(&b).Set(v.Elem())
			}
		}
		for i := range b.Rules {
			b.Rules[i].RequestHeaders = map[string]string{"Authorization": "hunter2"}
		}
		for i := range b.Routes {
			b.Routes[i].Match = &RequestMatch{Headers: map[string]string{"Authorization": "hunter2"}}
		}
		var tcp violations
		tcp.checkTCPOptions(&b, "")
		hidden := PoolSpec{Backend: b}.WithSecrets(func(_, _ string) string { return "hidden" })
		for trait, actual := range map[string]bool{
			"immediate": IsSameBackend(b, Backend{}),
			"endpoint":  !isSameEndpoint(b, Backend{}),
			"secret":    strings.Contains(string(encode(hidden.Backend)), "hidden"),
			"http":      slices.ContainsFunc(tcp, func(v Violation) bool { return v.Field == "backend."+f.Name }),
		} {
			if actual != f.HasTrait(trait) {
				t.Errorf("backend.%s: %s is declared %t, but is %t: see Endpoint and PoolSpec.WithSecrets", f.Name, trait, !actual, actual)
			}
		}
	}
}
