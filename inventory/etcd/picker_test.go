package etcd

import (
	"testing"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type fakeMember struct{ balancer.SubConn }

type roundRobin struct {
	members [3]fakeMember
	picks   int
}

func (r *roundRobin) Pick(balancer.PickInfo) (balancer.PickResult, error) {
	r.picks++
	return balancer.PickResult{SubConn: &r.members[r.picks%len(r.members)]}, nil
}

// gRPC reports the end of a renewal's stream in the background, so working members often have calls that are still open.
//
//test:race
func TestBusyMembersArePreferredToOneThatTimedOut(t *testing.T) {
	p := newPicker(new(roundRobin))
	pick := func() balancer.PickResult {
		result, err := p.Pick(balancer.PickInfo{})
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	hung := pick()
	hung.Done(balancer.DoneInfo{Err: status.Error(codes.DeadlineExceeded, "no response")})

	for call := range 12 {
		if pick().SubConn == hung.SubConn {
			t.Fatalf("call %d got the member that timed out, want one of the others", call)
		}
	}
}
