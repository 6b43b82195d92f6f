package condition

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestTemplateThatPassesProxyHeadersIsAProblem(t *testing.T) {
	for choice, want := range map[*bool]bool{nil: true, new(false): false} {
		st := inventory.NewState()
		st.Err = nil
		st.Settings = &inventory.Settings{Ingress: inventory.Ingress{StripProxyHeaders: choice}}
		st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", PassesProxyHeaders: true})

		all := OfHealth(st, time.Now())
		if got := slices.ContainsFunc(all, func(c inventory.Condition) bool { return c.Type == condition.HAProxySpoofable }); got != want {
			t.Errorf("got %+v, want %s: %t", all, condition.HAProxySpoofable, want)
		}
	}
}
