package conflict_test

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
)

func TestUnreachableRegion(t *testing.T) {
	for name, test := range map[string]struct {
		balancers []string
		backend   inventory.Backend
		want      int
	}{
		"elsewhere":             {balancers: []string{"nyc3", "ams3"}, want: 1},
		"one in the region":     {balancers: []string{"nyc3", "fra1"}},
		"one in no known place": {balancers: []string{"nyc3", ""}},
		"none":                  {},
		"peered":                {balancers: []string{"nyc3"}, backend: inventory.Backend{RemoteAddress: inventory.RemotePrivate}},
		"public addresses":      {balancers: []string{"nyc3"}, backend: inventory.Backend{PlaintextOverInternet: true}},
	} {
		st := &inventory.State{}
		for _, region := range test.balancers {
			st.Members.Set("lb-"+region, &inventory.Member{Region: region})
		}
		template := inventory.Template{Region: "fra1", Variants: []inventory.Variant{{Size: "small"}, {Size: "large"}}}
		if got := conflict.FindUnreachable(st, &inventory.PoolSpec{Template: template, Backend: test.backend}); len(got) != test.want {
			t.Errorf("%s: got %v, want %d regions", name, got, test.want)
		}
	}
}
