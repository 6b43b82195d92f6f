package applogservice

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestRequestWithoutPool(t *testing.T) {
	for want, pools := range map[string][]string{
		"pool: there are no pools yet":                                           nil,
		"pool: name one of the pools (api, web), as in `doproxy logs api --app`": {"web", "api"},
	} {
		st := &inventory.State{}
		for _, name := range pools {
			st.Pools.Set(name, &inventory.Pool{})
		}

		_, _, err := new(Service).selectDroplets(st, &pb.GetAppLogRequest{})
		if err == nil || err.Error() != want {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
