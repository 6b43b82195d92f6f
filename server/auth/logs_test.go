package auth

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// A source that is rolled back keeps the log of whichever pool of its group failed.
func TestLogOfALinkedPoolNeedsAccessToIt(t *testing.T) {
	log := []string{"booting", "KeyError"}
	failure := &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Metadata: map[string]string{api.MetadataLog: "booting\nKeyError"}}
	for _, c := range []struct {
		failure, failedPool, pools string
		want                       bool
	}{
		{"a worker crashed", "jobs", "shop", false},
		{"a worker crashed", "jobs", "shop jobs", true},
		{"shop-1 crashed", "shop", "shop", true},
		{"shop-1 crashed", "", "shop", true},
		// These are records of aa59ee90.
		{"in pool jobs, jobs-1 crashed", "", "shop", false},
		{"in pool jobs, jobs-1 crashed", "", "shop jobs", true},
		{"in pool shop, shop-1 crashed", "", "shop", true},
	} {
		st := &inventory.State{}
		g := &inventory.Generation{Pool: "shop", Number: 2, Failure: c.failure, FailedPool: c.failedPool, FailureLog: log}
		st.Generations.Set("shop/2", g)
		caller := Identity{Role: inventory.RoleOperator, Pools: strings.Fields(c.pools)}
		for name, response := range map[string]any{
			"pool":    caller.Limit(st, &pb.Pool{StartFailure: &pb.StartFailure{Log: log}}),
			"history": caller.Limit(st, &pb.Generation{FailureLog: log}),
			"problem": caller.Limit(st, &pb.Problem{Log: log}),
			"error":   status.Convert(caller.LimitError(st, nil, failure)).Details(),
		} {
			if got := strings.Contains(fmt.Sprint(response), "KeyError"); got != c.want {
				t.Errorf("%s, with access to %s: the %s has the log: got %t, want %t", c.failure, c.pools, name, got, c.want)
			}
		}
	}
}
