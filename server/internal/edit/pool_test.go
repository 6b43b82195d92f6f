package edit

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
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

// A client may deploy with a pool that it read before the pool's secrets changed.
func TestDeployIgnoresPlaceholdersInUnreadFields(t *testing.T) {
	stale := "sha256:" + strings.Repeat("0", 64)
	values := map[string]string{"PASSWORD": stale}
	for _, c := range []struct {
		name     string
		template *pb.Template
		isRead   bool
	}{
		{"user_data", &pb.Template{UserData: stale}, false},
		{"env", &pb.Template{Container: &pb.Container{Env: values}}, false},
		{"secrets", &pb.Template{Container: &pb.Container{Secrets: values}}, true},
	} {
		req := &pb.ApplyRequest{Deploy: true, Object: &pb.ApplyRequest_Pool{Pool: &pb.Pool{Name: "pools/shop", Template: c.template}}}
		w := FromApply(new(api.Violations), req, nil)
		if _, err := w.withSecretsOf(t.Context(), new(inventory.Meta), new(inventory.Pool)); (err != nil) != c.isRead {
			t.Errorf("%s: got error %v, want one: %t", c.name, err, c.isRead)
		}
	}
}
