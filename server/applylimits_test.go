package server_test

import (
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The pools all claim the same requests, which planning them would report.
func TestPoolCountIsCheckedFirst(t *testing.T) {
	c := newCluster(t, 1)
	var reqs []*pb.ApplyRequest
	for i := range inventory.MaxPools + 1 {
		p := webPool()
		p.Name = fmt.Sprint("pools/p", i)
		p.HostnamePrefix = fmt.Sprint("p", i)
		reqs = append(reqs, &pb.ApplyRequest{Object: &pb.ApplyRequest_Pool{Pool: p}, ValidateOnly: true})
	}
	_, err := c.nodes[0].applyAll(t, reqs...)
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonInventoryFull)
}
