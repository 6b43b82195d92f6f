package server_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestAnswersFit: whatever there is in the inventory, a client with gRPC's own limit
// of 4 MiB gets every answer, and by pages all there is.
//
//test:tier full (slow)
func TestAnswersFit(t *testing.T) {
	if testing.Short() {
		t.Skip("9,000 records take too long under the race detector")
	}
	c := newCluster(t, 1)
	n := c.nodes[0]
	const pools, droplets = 256, 9000
	var txn inventory.Txn
	commit := func() {
		rev := must(c.store.Commit(t.Context(), txn))
		txn = inventory.Txn{}
		c.sync(rev)
	}
	add := func(guard inventory.Guard, op inventory.Op) {
		txn.Add(guard, op)
		if len(txn.Ops) == inventory.MaxOps {
			commit()
		}
	}
	long := strings.Repeat("why ", 1000)
	for i := range pools {
		p := &inventory.Pool{PoolSpec: inventory.PoolSpec{
			Name: fmt.Sprintf("pool-%03d", i), HostnamePrefix: fmt.Sprintf("h%03d", i), Max: 100,
			Template: inventory.Template{Region: "nyc3", Size: "s", Image: "i", UserData: strings.Repeat("x", 50<<10)},
		}, Reason: long}
		for j := range 100 {
			p.Backend.Paths = append(p.Backend.Paths, fmt.Sprintf("/%d/%d/%s", i, j, strings.Repeat("p", 200)))
		}
		add(inventory.Put(keys, p))
	}
	for i := range droplets {
		add(inventory.Put(keys, &inventory.Droplet{
			Pool: fmt.Sprintf("pool-%03d", i%pools), Name: fmt.Sprintf("h%03d-%d", i%pools, i), ID: int64(i + 1), Phase: inventory.Serving,
			Created: time.Unix(int64(i), 0), Reason: strings.Repeat("r", 600), Region: fmt.Sprint("nyc", i/pools%3),
		}))
	}
	for i := range 300 {
		add(inventory.Guard{Key: keys.Prefix() + fmt.Sprint("other/", i)}, inventory.Op{Key: keys.Prefix() + fmt.Sprint("other/", i), Value: []byte("x")})
	}
	commit()

	st := must(n.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{Events: 200}))
	if len(st.Pools) != pools || st.Pools[0].Name != "pools/pool-000" || st.Pools[0].Max != 100 || len(st.Omitted) == 0 {
		t.Errorf("the status has %d pools, without %q", len(st.Pools), st.Omitted)
	}
	var names []string
	for token, first := "", true; first || token != ""; first = false {
		r := must(n.pools.ListPools(t.Context(), &pb.ListPoolsRequest{PageToken: token}))
		for _, p := range r.Pools {
			if names = append(names, p.Name); !secret.IsHash(p.Template.UserData) || len(p.Backend.Paths) != 100 || p.Etag == "" {
				t.Fatalf("%s: %d bytes of user data, %d paths", p.Name, len(p.Template.UserData), len(p.Backend.Paths))
			}
		}
		token = r.NextPageToken
	}
	if len(names) != pools || !slices.IsSorted(names) || len(slices.Compact(names)) != pools {
		t.Errorf("the pages have %d pools: %v", len(names), names)
	}
	if p := must(n.pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: names[7], Secrets: true})); len(p.Template.UserData) != 50<<10 {
		t.Errorf("%s has %d bytes of user data", p.Name, len(p.Template.UserData))
	}
	listed := map[string]bool{}
	for token, first := "", true; first || token != ""; first = false {
		r := must(n.drops.ListDroplets(t.Context(), &pb.ListDropletsRequest{PageSize: 10_000, PageToken: token}))
		for _, d := range r.Droplets {
			listed[d.Name] = true
		}
		token = r.NextPageToken
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch := must(n.drops.WatchDroplets(ctx, &pb.WatchDropletsRequest{}))
	watched := map[string]bool{}
	for len(watched) < droplets {
		for _, d := range must(watch.Recv()).Droplets {
			watched[d.Name] = true
		}
	}
	if len(listed) != droplets || len(watched) != droplets {
		t.Errorf("%d droplets are listed and %d watched, of %d", len(listed), len(watched), droplets)
	}
	cancel()
	const nodes = 200 // each with the regions of all pools
	for i := range nodes {
		add(inventory.Put(keys, &inventory.Node{Name: fmt.Sprintf("node-%03d", i), HAProxy: "running", Applied: 1 << 40}))
	}
	commit()
	if st := must(n.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})); len(st.Nodes) != nodes+1 || len(st.Pools) != pools {
		t.Errorf("the status has %d nodes and %d pools", len(st.Nodes), len(st.Pools))
	}
}

// TestInventoryIsFull: there is an end to what operators, or strangers at an API that
// asks for nothing, can have every node keep in memory. What is there can be changed.
func TestInventoryIsFull(t *testing.T) {
	if testing.Short() {
		t.Skip("megabytes of user data take too long under the race detector")
	}
	c := newCluster(t, 1)
	n := c.nodes[0]
	fill := func(from, to, userData int) {
		t.Helper()
		for i := from; i < to; {
			var txn inventory.Txn
			for size := 0; i < to && len(txn.Ops) < inventory.MaxOps && size < 1<<20; i++ {
				name := fmt.Sprintf("p%d", i)
				_, op := inventory.Put(keys, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, HostnamePrefix: name, Max: 1,
					Template: inventory.Template{UserData: strings.Repeat("x", userData)}, Backend: inventory.Backend{Hosts: []string{name + ".example"}}}})
				txn.Ops = append(txn.Ops, op)
				size += userData
			}
			c.sync(must(c.store.Commit(t.Context(), txn)))
		}
	}
	refused := func(p *pb.Pool) {
		t.Helper()
		for _, dry := range []bool{true, false} {
			req := replacing(p)
			req.ValidateOnly = dry
			_, err := n.pools.UpdatePool(t.Context(), req)
			wantProblem(t, err, codes.FailedPrecondition, api.ReasonInventoryFull)
		}
	}
	fill(0, 250, 64<<10)
	large := webPool()
	large.Template.UserData = strings.Repeat("x", 64<<10)
	for i := range 10 { // not all of these fit
		large.Name, large.HostnamePrefix, large.Backend = fmt.Sprint("pools/large", i), fmt.Sprint("large", i), &pb.Backend{Hosts: []string{fmt.Sprint("large", i)}}
		if _, err := n.pools.UpdatePool(t.Context(), replacing(large)); err != nil {
			break
		}
	}
	refused(large)
	fill(0, 250, 0) // they have written less
	c.apply(large)
	fill(250, 250+inventory.MaxPools-n.mirror.State().Pools.Len(), 0)
	one := webPool()
	one.Backend = &pb.Backend{Hosts: []string{"one"}}
	refused(one)
	large.Max = 20
	c.apply(large)
}
