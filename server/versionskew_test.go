package server_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestVersionSkew: what a node of an older version would ignore is refused, in a dry run too. The status names it when such a node
// comes later.
func TestVersionSkew(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.apply(webPool())
	older := &inventory.Node{Name: "lb2", HAProxy: "running", Version: "0.9", Applied: 7, ServersApplied: 7}
	c.report(older)
	eventually(t, "the mirror has lb2", func() bool { return n.mirror.State().Nodes.Get("lb2") != nil })
	next := webPool()
	next.Backend = &pb.Backend{SlowStart: durationpb.New(time.Second)}
	for _, isDry := range []bool{true, false} {
		reqs := wants(next)
		reqs[0].ValidateOnly = isDry
		_, err := n.applyAll(t, reqs...)
		wantProblem(t, err, codes.FailedPrecondition, api.ReasonVersionSkew)
		if !strings.Contains(err.Error(), "backend.slow_start of pool web, runs on lb2 (0.9)") {
			t.Errorf("applying it fails with %v", err)
		}
	}

	older.Features = inventory.KnownFeatures()
	c.report(older)
	eventually(t, "the change is accepted", func() bool { _, err := n.applyAll(t, wants(next)...); return err == nil })
	older.Features = 0
	c.report(older)
	eventually(t, "the option is reported", func() bool {
		s := must(n.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{}))
		return len(s.GetConditions()) == 1 && strings.Contains(s.Conditions[0].Message, "backend.slow_start of pool web")
	})
}
