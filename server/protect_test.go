package server_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestProtection(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serving(3)
	drops := c.nodes[0].drops
	protect := func(on bool, names ...string) (*pb.SetDropletProtectionResponse, error) {
		return drops.SetDropletProtection(ctx, &pb.SetDropletProtectionRequest{Names: names, Protected: on})
	}
	remove := func(names ...string) error {
		stream := must(drops.DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: names, NoWait: true}))
		_, err := stream.Recv()
		return err
	}

	if resp := must(protect(true, "web-0", "101")); len(resp.Droplets) != 2 || !resp.Droplets[0].Protected || !resp.Droplets[1].Protected {
		t.Errorf("protect answered %v", resp)
	}
	if got := must(c.nodes[0].pools.GetPool(ctx, &pb.GetPoolRequest{Name: "pools/web"})).Protected; got != 2 {
		t.Errorf("%d are protected", got)
	}
	err := remove("web-0", "web-2")
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonDropletProtected)
	if !strings.Contains(err.Error(), "doproxy droplet unprotect web-0)") || len(c.pool("web").Remove) != 0 {
		t.Errorf("%v; asked away: %v", err, c.pool("web").Remove)
	}
	_, err = protect(true, "web-9")
	wantProblem(t, err, codes.NotFound, api.ReasonDropletNotFound)

	_, err = c.nodes[0].pools.DeletePool(ctx, &pb.DeletePoolRequest{Name: "pools/web"})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonPoolNotEmpty)
	if !strings.HasSuffix(err.Error(), "doproxy droplet unprotect web-0 web-1") {
		t.Error(err)
	}

	must(protect(false, "web-0"))
	if err := remove("web-0"); err != nil {
		t.Errorf("delete of one that is not protected any more: %v", err)
	}
	_, err = protect(true, "web-0")
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonDropletLeaving)
}

func TestImportTerms(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	drops := c.nodes[0].drops
	must(drops.ImportDroplets(ctx, &pb.ImportDropletsRequest{Ids: []int64{501}}))
	must(drops.ImportDroplets(ctx, &pb.ImportDropletsRequest{Ids: []int64{502}, Untagged: true, Unprotected: true}))
	if p := c.pool("web"); fmt.Sprint(p.Import, p.ImportUntagged, p.ImportProtected) != "[501 502] [502] [501]" {
		t.Errorf("to import %v, without tag %v, to protect %v", p.Import, p.ImportUntagged, p.ImportProtected)
	}
	guard, op := inventory.Put(keys, &inventory.Member{Name: "lb-9", Droplet: 503})
	c.commit(inventory.Txn{Guards: []inventory.Guard{guard}, Ops: []inventory.Op{op}})
	_, err := drops.ImportDroplets(ctx, &pb.ImportDropletsRequest{Ids: []int64{503}})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	if err == nil || !strings.Contains(err.Error(), "ids[0]: 503 is load balancer lb-9") {
		t.Error(err)
	}
}
