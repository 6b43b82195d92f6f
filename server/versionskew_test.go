package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// besideEarlierBuild returns a cluster whose pool has two generations, and the report of a node below the minimum level.
func besideEarlierBuild(t *testing.T) (*cluster, *inventory.Node) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serveTemplate(2)
	c.change("debian-13-x64", nil)

	earlier := &inventory.Node{Name: "lb2", HAProxy: "running", Version: "0.9", Features: inventory.MinLevel - 1}
	c.report(earlier)
	return c, earlier
}

// TestEarlierBuildRejectsChanges: pools and settings do not change beside an earlier build, and the error says how to upgrade it.
func TestEarlierBuildRejectsChanges(t *testing.T) {
	c, earlier := besideEarlierBuild(t)
	n := c.nodes[0]
	next := webPool()
	next.Backend = &pb.Backend{SlowStart: durationpb.New(time.Second)}
	apply := func(p *pb.Pool, isDry bool) error {
		reqs := wants(p)
		reqs[0].ValidateOnly = isDry
		_, err := n.applyAll(t, reqs...)
		return err
	}
	_, errSettings := n.cluster.UpdateSettings(t.Context(), &pb.UpdateSettingsRequest{Settings: &pb.Settings{Ingress: &pb.Ingress{MaxHeaderKib: 32}}})

	for name, err := range map[string]error{
		"a pool": apply(next, false), "a dry run": apply(next, true), "a new pool": apply(routed("api", 1, "api.test"), false), "settings": errSettings,
	} {
		wantProblem(t, err, codes.FailedPrecondition, api.ReasonVersionSkew)
		if want := "runs on lb2 (0.9)"; !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
		if got, want := fmt.Sprint(status.Convert(err).Proto()), "docs/upgrading.md#earlier-builds"; !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", name, got, want)
		}
	}
	conditions := must(n.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})).GetConditions()
	if !slices.ContainsFunc(conditions, func(c *pb.Condition) bool { return c.GetFix() == inventory.EarlierBuildFix }) {
		t.Errorf("got the conditions %v, want one about the earlier build", conditions)
	}

	earlier.Features = inventory.MinLevel
	c.report(earlier)
	if err := apply(next, false); err != nil {
		t.Errorf("beside aa59ee90: got %v, want no error", err)
	}
}

func TestEarlierBuildBlocksNoRecovery(t *testing.T) {
	c, _ := besideEarlierBuild(t)
	n := c.nodes[0]
	if _, err := n.rollout.UndoRollout(t.Context(), &pb.UndoRolloutRequest{Name: webRollout}); err != nil {
		t.Errorf("a rollback: got %v, want no error", err)
	}
	if _, err := n.rollout.RestartRollout(t.Context(), &pb.RestartRolloutRequest{Name: webRollout}); err != nil {
		t.Errorf("a restart: got %v, want no error", err)
	}
	if _, err := n.pools.ScalePool(t.Context(), &pb.ScalePoolRequest{Name: "pools/web", Target: &pb.ScalePoolRequest_Desired{Desired: 3}}); err != nil {
		t.Errorf("scaling: got %v, want no error", err)
	}
}

func TestStoppedEarlierBuildBlocksNothing(t *testing.T) {
	c, earlier := besideEarlierBuild(t)
	member := inventory.Overwrite(keys, &inventory.Member{Name: earlier.Name}, 0)
	c.commit(inventory.Txn{Ops: []inventory.Op{member, {Key: keys.Node(earlier.Name), Delete: true}}})

	if _, err := c.nodes[0].applyAll(t, wants(routed("api", 1, "api.test"))...); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}

// TestNoLockBesideAVersionThatIgnoresIt: such a node would accept the releases of other callers.
func TestNoLockBesideAVersionThatIgnoresIt(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.report(&inventory.Node{Name: "lb2", HAProxy: "running", Version: "0.9", Features: inventory.MinLevel})

	_, err := c.nodes[0].rollout.PauseRollout(t.Context(), &pb.PauseRolloutRequest{Name: webRollout})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonVersionSkew)
}
