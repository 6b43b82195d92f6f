package cli

import (
	"context"
	"testing"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (f *fake) ListOperations(_ context.Context, req *doproxyv1.ListOperationsRequest) (*doproxyv1.ListOperationsResponse, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	res := &doproxyv1.ListOperationsResponse{}
	for _, p := range f.pools {
		if op, _ := f.size(output.PoolID(p.GetName())); op.GetState() != doproxyv1.Operation_STATE_SUCCEEDED {
			op.Name, op.Details = api.OperationName("pools", output.PoolID(p.GetName()), api.OperationSize), nil
			res.Operations = append(res.Operations, op)
		}
	}
	return res, nil
}

// What one terminal began, another one lists and follows.
func TestOperations(t *testing.T) {
	b := newBench(t)
	b.want(0, "No operations are in progress.\n", "", "operations")
	b.want(0, "No operations are in progress.\n", "", "follow")
	b.fake.idle = true
	b.want(0, "web: wanted 2 → 3\n", "", "scale", "web=3", "--no-wait")
	b.want(0, "pools.web.size  running  requested 3/3, active 2/3, healthy 2/3, serving 2/3 on 3 nodes\n", "", "operations")
	b.fake.work([]string{"auto-nginx-2"})
	b.fake.work([]string{"auto-nginx-2"})
	b.want(0, "Success: pools.web.size is done.\n", "", "follow", "pools.web.size")
}
