package server_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// watchToEnd returns the last message of an operation, and the error that the call ended with.
func watchToEnd(ctx context.Context, n *node, name string) (last *pb.Operation, err error) {
	stream, err := pb.NewOperationServiceClient(n.conn).WatchOperation(ctx, &pb.WatchOperationRequest{Name: name})
	for err == nil {
		var m *pb.Operation
		if m, err = stream.Recv(); err == nil {
			last = m
		}
	}
	return last, err
}

// TestWatchOperation: who knows a name can follow the work at any node, also after its end.
//
//test:race
func TestWatchOperation(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c := newCluster(t, 2)
	c.apply(webPool())
	c.serving(2)
	made := must(must(c.nodes[0].drops.CreateDroplets(ctx, &pb.CreateDropletsRequest{Parent: "pools/web", Count: 2, RequestId: "c.1", NoWait: true})).Recv())
	if made.GetProgress().GetTotal() != 2 {
		t.Fatalf("%v", made)
	}
	list := must(pb.NewOperationServiceClient(c.nodes[0].conn).ListOperations(ctx, &pb.ListOperationsRequest{})).GetOperations()
	if len(list) != 1 || list[0].GetName() != "operations/pools.web.size" || list[0].GetDetails() != nil || list[0].GetTitle() != "Scaling web to 4 droplets" {
		t.Errorf("under way: %v", list)
	}
	c.lead()
	for _, n := range c.nodes {
		for _, test := range []struct{ name, stages string }{
			{"requests.c.1", "requested 2/2, active 2/2, healthy 2/2, serving 2/2 on 2 nodes"},
			{"pools.web.size", ""}, // nothing to wait for any more
		} {
			m, _ := watchToEnd(ctx, n, "operations/"+test.name)
			if m.GetState() != pb.Operation_STATE_SUCCEEDED || m.GetMessage() != test.stages {
				t.Errorf("%s at %s: %v", test.name, n.name, m)
			}
		}
	}
	must(must(c.nodes[0].drops.DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: []string{"web-1"}, RequestId: "d1", NoWait: true})).Recv())
	m, _ := watchToEnd(ctx, c.nodes[1], "operations/requests.d1")
	if m.GetState() != pb.Operation_STATE_SUCCEEDED || len(m.GetProgress().GetDeletedDroplets()) != 1 {
		t.Errorf("the deletion: %v", m)
	}
	if list := must(pb.NewOperationServiceClient(c.nodes[1].conn).ListOperations(ctx, &pb.ListOperationsRequest{})).GetOperations(); len(list) > 0 {
		t.Errorf("still under way: %v", list)
	}
}

// TestWatchOperationFails: the call ends with why the work does not come to its end, and says so about names that mean nothing.
func TestWatchOperationFails(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c := newCluster(t, 1)
	c.members()
	c.entry()
	c.apply(webPool())
	c.assign(inventory.Assignment{Node: "lb1", Verified: time.Unix(7, 0).UTC(), Error: "the droplet is locked"})
	m, err := watchToEnd(ctx, c.nodes[0], "operations/reservedIps.203.0.113.7.to.lb2")
	wantProblem(t, err, codes.Aborted, api.ReasonOverridden)
	if m.GetState() != pb.Operation_STATE_FAILED || !strings.Contains(m.GetError(), "the droplet is locked") {
		t.Errorf("the last message: %v", m)
	}
	_, err = watchToEnd(ctx, c.nodes[0], "operations/nodes.lb1.drain")
	wantProblem(t, err, codes.Aborted, api.ReasonOverridden)
	for _, name := range []string{"", "operations/", "pools/web", "operations/pools.web", "operations/pools.web.nope", "operations/pools.web.rollout.x", "operations/pools.web.size.3",
		"operations/nodes.lb1.size", "operations/reservedIps.203.0.113.7.to.", "operations/reservedIps.x.to.lb1", "operations/requests."} {
		_, err := watchToEnd(ctx, c.nodes[0], name)
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
	_, err = watchToEnd(ctx, c.nodes[0], "operations/pools.nope.size")
	wantProblem(t, err, codes.NotFound, api.ReasonPoolNotFound)
	_, err = watchToEnd(ctx, c.nodes[0], "operations/requests.nope")
	wantProblem(t, err, codes.NotFound, api.ReasonRequestNotFound)
}

// TestOperationsOfARoleForPools: whoever has a role for one pool sees nothing of the work on another, and not what others asked for.
func TestOperationsOfARoleForPools(t *testing.T) {
	_, r, ctx := twoPools(t)
	operations := pb.NewOperationServiceClient(r.tcp)
	all := must(pb.NewOperationServiceClient(r.conn).ListOperations(t.Context(), &pb.ListOperationsRequest{})).GetOperations()
	own := must(operations.ListOperations(ctx, &pb.ListOperationsRequest{})).GetOperations()
	if len(all) != 2 || len(own) != 1 || own[0].GetTarget() != "pools/web" {
		t.Errorf("all: %v\nof web: %v", all, own)
	}
	must(must(r.drops.CreateDroplets(t.Context(), &pb.CreateDropletsRequest{Parent: "pools/web", Count: 1, RequestId: "c1", NoWait: true})).Recv())
	for name, reason := range map[string]string{"pools.shop.size": api.ReasonPoolNotFound, "requests.c1": api.ReasonRequestNotFound} {
		_, err := must(operations.WatchOperation(ctx, &pb.WatchOperationRequest{Name: "operations/" + name})).Recv()
		wantProblem(t, err, codes.NotFound, reason)
	}
}
