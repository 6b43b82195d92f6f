package agenttest

import (
	"context"
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// SetStoreDelay has each call to the store, and each answer, take so much longer, until the agent starts again.
func (n *Node) SetStoreDelay(d time.Duration) {
	// In these proportions no few calls of one node take just as long as some of another.
	d += n.cluster.options.StoreLatency * time.Duration(101+7*n.index) / 101
	n.Store.SetLatency(func() time.Duration { return d })
}

// HoldCommits has the agent's commits stay on the network until release is called. The agent gives up on them, and the store gets them
// afterwards all the same. release returns those that it took.
func (n *Node) HoldCommits() (release func() []inventory.Txn) {
	n.held.mu.Lock()
	defer n.held.mu.Unlock()
	n.held.isHolding = true
	return func() (taken []inventory.Txn) {
		n.held.mu.Lock()
		all := n.held.all
		n.held.isHolding, n.held.all = false, nil
		n.held.mu.Unlock()
		for _, txn := range all {
			if _, err := n.cluster.Store.Commit(n.cluster.ctx, txn); err == nil {
				taken = append(taken, txn)
			}
		}
		return taken
	}
}

// heldCommits are those of a node that are on their way to the store.
type heldCommits struct {
	mu        sync.Mutex
	isHolding bool
	all       []inventory.Txn
}

// hold says whether it has kept a commit.
func (h *heldCommits) hold(txn inventory.Txn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isHolding {
		h.all = append(h.all, txn)
	}
	return h.isHolding
}

// connection is an agent's way to the store.
type connection struct {
	*inventorytest.Memory
	held      *heldCommits
	isOrdered bool
}

func (c connection) Commit(ctx context.Context, txn inventory.Txn) (inventory.Revision, error) {
	if c.isOrdered && len(txn.Ops) > 0 { // concurrent commits of one agent arrive in the same order in every run
		kind, _, _ := strings.Cut(strings.TrimPrefix(txn.Ops[0].Key, keys.Prefix()), "/")
		time.Sleep(time.Duration(crc32.ChecksumIEEE([]byte(kind))) % time.Microsecond)
	}
	if !c.held.hold(txn) {
		return c.Memory.Commit(ctx, txn)
	}
	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-time.After(inventorytest.CallTimeout):
		return 0, fmt.Errorf("no answer: %w", inventory.ErrUnavailable)
	}
}
