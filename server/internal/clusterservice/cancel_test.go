package clusterservice

import (
	"context"
	"errors"
	"testing"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/edit"
)

// The service has no editor, so planning a pool would fail otherwise.
func TestCanceledDryRunPlansNoPool(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	st := &inventory.State{Settings: new(inventory.Settings)}
	_, err := new(Service).decideApply(ctx, st, applyRequest{pools: []*edit.PoolRequest{{}}}, true)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
