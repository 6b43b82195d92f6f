package server_test

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// usage is what a cluster has on record, and the test in memory.
type usage struct {
	records    map[string]int // by kind
	bytes      int
	heap       uint64
	goroutines int
}

func (c *cluster) usage() usage {
	u := usage{records: map[string]int{}}
	for _, kv := range must(c.store.List(context.Background(), keys.Prefix())).KVs {
		kind, _ := inventory.ParseKey(kv.Key)
		u.records[kind.Layout]++
		u.bytes += len(kv.Key) + len(kv.Value)
	}
	c.store.Compact(must(c.store.List(context.Background(), keys.Meta())).Revision) // as stores do by themselves
	c.trail.take()                                                                  // the test's own
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	u.heap, u.goroutines = m.HeapAlloc, runtime.NumGoroutine()
	return u
}

// TestTwoYears: people scale a pool every day, make one for each branch of their code, and a token for each job; every month they roll out,
// issue certificates and replace a node. After two years there is no more on record, or in memory, than after one.
//
//test:tier full (slow)
func TestTwoYears(t *testing.T) {
	if testing.Short() {
		t.Skip("it makes thousands of changes")
	}
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.apply(webPool())
		c.putOrdinals(1000) // of years before
		n := c.nodes[0]
		access := pb.NewAccessServiceClient(n.conn)
		var years []usage
		for day := range 2 * 365 {
			scale := desired(int32(2 + day%3))
			scale.RequestId = fmt.Sprint("day-", day)
			must(n.pools.ScalePool(t.Context(), scale))
			branch := fmt.Sprint("branch-", day)
			c.apply(&pb.Pool{Name: "pools/" + branch, HostnamePrefix: branch, Desired: new(int32), Max: 3, Template: webPool().Template,
				Backend: &pb.Backend{Hosts: []string{branch + ".example.com"}}})
			must(n.pools.DeletePool(t.Context(), &pb.DeletePoolRequest{Name: "pools/" + branch}))
			must(access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: fmt.Sprint("tokens/job-", day),
				Role: pb.Role_ROLE_VIEWER, ExpireTime: timestamppb.New(time.Now().Add(time.Hour))}}))
			if day%30 == 0 {
				c.month(t, access, day/30)
			}
			time.Sleep(24 * time.Hour)
			if day%365 == 364 {
				years = append(years, c.usage())
			}
		}
		first, second := years[0], years[1]
		if !maps.Equal(first.records, second.records) || second.bytes > first.bytes*11/10 {
			t.Errorf("records after a year: %d bytes, %v\nafter two: %d bytes, %v", first.bytes, first.records, second.bytes, second.records)
		}
		if second.heap > first.heap*3/2 || second.goroutines > first.goroutines {
			t.Errorf("in memory after a year: %d bytes, %d goroutines; after two: %d bytes, %d goroutines", first.heap, first.goroutines,
				second.heap, second.goroutines)
		}
		t.Logf("%d bytes on record: %v; %d bytes in memory", second.bytes, second.records, second.heap)
	})
}

// month is what happens once in a month.
func (c *cluster) month(t *testing.T, access pb.AccessServiceClient, number int) {
	pool := webPool()
	pool.Template.Image = fmt.Sprint("debian-", number)
	c.apply(pool)
	_, request := newKey()
	must(access.IssueCertificate(t.Context(), &pb.IssueCertificateRequest{
		Certificate: &pb.Certificate{Subject: "alice", Role: pb.Role_ROLE_VIEWER}, Request: request}))
	name := fmt.Sprint("lb-", number)
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, &inventory.Member{Name: name}, 0)}})
	must(c.nodes[0].control.DeleteNode(t.Context(), &pb.DeleteNodeRequest{Name: "nodes/" + name}))
}
