package server_test

import (
	"errors"
	"io"
	"reflect"
	"testing"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestExportHasBackedUpKinds writes a record of each kind that inventory/kinds.go says is
// backed up. The export has an object for each.
func TestExportHasBackedUpKinds(t *testing.T) {
	c := newCluster(t, 1)
	samples := inventorytest.Samples(keys)
	var txn inventory.Txn
	for _, kind := range inventory.Kinds() {
		if kind.IsBackedUp {
			txn.Ops = append(txn.Ops, samples[kind.Layout])
		}
	}
	c.commit(txn)

	stream := must(pb.NewClusterServiceClient(c.nodes[0].conn).Export(t.Context(), &pb.ExportRequest{}))
	objects := map[reflect.Type]int{}
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		objects[reflect.TypeOf(m.Object)]++
	}
	if len(objects) != len(txn.Ops) || len(objects) == 0 {
		t.Errorf("%d kinds of records are backed up, and the export has %v", len(txn.Ops), objects)
	}
}
