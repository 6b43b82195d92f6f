package agenttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// restartDelay is RestartSec of doproxy.service.
const restartDelay = 200 * time.Millisecond

// Binary models a release of doproxy. Every release runs the code under test.
type Binary struct {
	Version string
	// MissingFeatures is how many of the latest features its agent reports not to know.
	MissingFeatures int
	// IsBroken makes its agent fail to start.
	IsBroken bool
}

// supervisor is the state of a node's systemd. Any goroutine may use it.
type supervisor struct {
	mu                 sync.Mutex
	installed, running Binary
	store              *inventorytest.Memory
	stop               context.CancelFunc // of the running agent
	delays             StartDelays
}

// StartDelays model a busy machine.
type StartDelays struct {
	// Agent is how much later the supervisor restarts an agent, and HAProxy how long an agent then takes to connect to HAProxy.
	Agent, HAProxy time.Duration
}

// SetStartDelays slows down the next starts of the agent. Any goroutine may call it.
func (n *Node) SetStartDelays(d StartDelays) {
	n.supervisor.mu.Lock()
	defer n.supervisor.mu.Unlock()
	n.supervisor.delays = d
}

func (n *Node) startDelays() StartDelays {
	n.supervisor.mu.Lock()
	defer n.supervisor.mu.Unlock()
	return n.supervisor.delays
}

// Install replaces the binary from which the agent starts next.
func (n *Node) Install(b Binary) {
	n.supervisor.mu.Lock()
	defer n.supervisor.mu.Unlock()
	n.supervisor.installed = b
}

// Binaries returns the installed binary and the running one, which is zero while the agent is down.
func (n *Node) Binaries() (installed, running Binary) {
	n.supervisor.mu.Lock()
	defer n.supervisor.mu.Unlock()
	return n.supervisor.installed, n.supervisor.running
}

// TryRestart is `systemctl try-restart --no-block doproxy`. Any goroutine may call it.
func (n *Node) TryRestart() {
	n.supervisor.mu.Lock()
	defer n.supervisor.mu.Unlock()
	if n.supervisor.stop != nil {
		n.supervisor.stop()
	}
}

// supervise runs the installed binary until ctx ends. It calls started once the first agent listens, or has failed to start.
func (n *Node) supervise(ctx context.Context, store *inventorytest.Memory, started func()) {
	defer started()
	s := &n.supervisor
	set := func(b Binary, stop context.CancelFunc) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.running, s.stop, s.store = b, stop, store
	}
	for ctx.Err() == nil {
		if b, _ := n.Binaries(); !b.IsBroken {
			agentCtx, stop := context.WithCancel(ctx)
			set(b, stop)
			if err := n.runAgent(agentCtx, b, store, started); agentCtx.Err() == nil && !errors.Is(err, agent.ErrRestart) {
				n.cluster.t.Errorf("the agent of %s exited: %v", n.Name, err)
				<-ctx.Done()
			}
			set(Binary{}, nil)
			stop()
		}
		started()
		select {
		case <-ctx.Done():
		case <-time.After(restartDelay + n.startDelays().Agent):
		}
	}
}

// olderConnection makes an agent's reports look like those of a version that knows fewer features.
type olderConnection struct {
	agent.Store
	missing int
}

func (c olderConnection) Commit(ctx context.Context, txn inventory.Txn) (inventory.Revision, error) {
	member := func(missing int) []byte { return fmt.Appendf(nil, `"features":%d,`, inventory.KnownFeatures()-missing) }
	txn.Ops = slices.Clone(txn.Ops)
	for i, op := range txn.Ops {
		txn.Ops[i].Value = bytes.Replace(op.Value, member(0), member(c.missing), 1)
	}
	return c.Store.Commit(ctx, txn)
}
