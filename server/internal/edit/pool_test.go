package edit

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestDescribeNewPool(t *testing.T) {
	for want, variants := range map[string][]inventory.Variant{
		"created pool shop: 3 × small in nyc3":                  nil,
		"created pool shop: 3 × large in nyc3 or small in ams3": {{Size: "large"}, {Region: "ams3"}, {Size: "large", Image: "other"}},
	} {
		template := inventory.Template{Region: "nyc3", Size: "small", Variants: variants}
		if got := describeNewPool(&inventory.Pool{Desired: 3, PoolSpec: inventory.PoolSpec{Name: "shop", Template: template}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
