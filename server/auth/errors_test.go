package auth

import (
	"strings"
	"testing"

	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestOnlyADeniedWriteSaysThatNothingChanged(t *testing.T) {
	viewer := &Identity{Name: "token:a", Role: inventory.RoleViewer, Pools: []string{"web"}}
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"write":   {viewer.CheckMethod(pb.AccessService_CreateToken_FullMethodName), true},
		"read":    {viewer.CheckMethod(pb.AccessService_ListTokens_FullMethodName), false},
		"metrics": {viewer.CheckRole("reading the metrics", inventory.RoleViewer), false},
	} {
		if got := status.Convert(c.err).Message(); c.err == nil || strings.Contains(got, api.NothingChanged) != c.want {
			t.Errorf("%s: got %q, want a denial that has the claim: %t", name, got, c.want)
		}
	}
}
