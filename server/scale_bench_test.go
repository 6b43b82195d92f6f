package server_test

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// BenchmarkLargeClusters is what a node's API takes by the size of the cluster: processor time, since others may use the machine, of both
// the node and its client, and the size of the answer.
func BenchmarkLargeClusters(b *testing.B) {
	for _, size := range []inventorytest.Size{
		{Pools: 20, Droplets: 1000, Nodes: 10}, {Pools: 200, Droplets: 10_000, Nodes: 10}, {Pools: 200, Droplets: 10_000, Nodes: 100},
	} {
		c := newCluster(b, 1)
		before := heapSize()
		stored := c.load(size)
		n := c.nodes[0]
		report := func() { // of one node
			c.report(&inventory.Node{Name: "lb-1", HAProxy: "running", Applied: 1 << 40, Started: time.Now()})
		}
		run := func(name string, call func() proto.Message) {
			b.Run(fmt.Sprintf("%d-droplets-%d-nodes/%s", size.Droplets, size.Nodes, name), func(b *testing.B) {
				answer := call()
				began := processTime()
				for b.Loop() {
					call()
				}
				b.ReportMetric((processTime()-began).Seconds()*1000/float64(b.N), "cpu-ms/op")
				b.ReportMetric(float64(proto.Size(answer))/1000, "answer-kB")
				b.ReportMetric(0, "ns/op")
			})
		}
		all := grpc.MaxCallRecvMsgSize(64 << 20)
		run("status", func() proto.Message { return must(n.cluster.GetStatus(b.Context(), &pb.GetStatusRequest{}, all)) })
		first := must(n.pools.ListPools(b.Context(), &pb.ListPoolsRequest{PageSize: 1})).GetPools()[0].GetName()
		run("pool", func() proto.Message { return must(n.pools.GetPool(b.Context(), &pb.GetPoolRequest{Name: first})) })
		run("operations", func() proto.Message {
			return must(pb.NewOperationServiceClient(n.conn).ListOperations(b.Context(), &pb.ListOperationsRequest{}, all))
		})
		run("droplets-after-a-report", func() proto.Message {
			report()
			return must(n.drops.ListDroplets(b.Context(), &pb.ListDropletsRequest{PageSize: 100}, all))
		})
		b.Logf("%+v: %.1f MB on record, %.1f MB in memory with the store's own copy", size, float64(stored)/1e6, float64(heapSize()-before)/1e6)
		n.stop()
	}
}

// load puts a large cluster on record, and returns how many bytes that takes.
func (c *cluster) load(size inventorytest.Size) (stored int) {
	for _, txn := range inventorytest.Transactions(inventorytest.Large(keys, size)) {
		c.commit(txn)
		for _, op := range txn.Ops {
			stored += len(op.Key) + len(op.Value)
		}
	}
	return stored
}

func heapSize() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func processTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
