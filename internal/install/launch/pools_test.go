package launch

import (
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestPoolDelayNamesItsCondition(t *testing.T) {
	const why = "new droplet web-0 fails its health check: connection refused on port 80"
	p := &pb.Pool{Name: "pools/web"}
	if got := poolDelay(p, []*pb.Condition{{Pool: "pools/api", Message: "other"}, {Pool: "pools/web", Detail: why}}); got != why {
		t.Errorf("got %q, want %q", got, why)
	}
}

func TestPoolDelayHasTheFix(t *testing.T) {
	got := poolDelay(&pb.Pool{Name: "pools/web"}, []*pb.Condition{{Pool: "pools/web", Detail: "it fails", Fix: "set a port"}})
	if want := "it fails; set a port"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
