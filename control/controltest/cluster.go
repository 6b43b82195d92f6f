// Package controltest has what tests of controllers need: a Cluster in which
// control.Run runs them in the simulated time of a synctest bubble, and a World that
// makes their passes one by one, for property tests.
package controltest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/election"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// UID is that of the cluster that tests have.
const UID = "u1"

// Cluster is a store in memory and a node's mirror of it, with leaders as tests want
// them. Use it within a synctest bubble.
type Cluster struct {
	// Options are those of leaders that begin from now on.
	control.Options
	Store *inventorytest.Memory

	t       *testing.T
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	mirror  *mirror.Mirror

	mu     sync.Mutex
	events []inventory.Event
}

// NewCluster returns a cluster with its meta record; defer Stop. What controllers log is
// shown with DOPROXY_TEST_LOG set.
func NewCluster(t *testing.T) *Cluster {
	rerun.Forbid(t, rerun.SimulatedTime)

	c := &Cluster{t: t, Store: inventorytest.NewMemory()}
	out := io.Discard
	if os.Getenv("DOPROXY_TEST_LOG") != "" {
		out = os.Stderr
	}
	c.Options = control.Options{Node: "lb-1", Keys: inventory.KeysOf("test"), Journal: c, Logger: slog.New(slog.NewTextHandler(out, nil))}
	c.Put(c.Keys.Meta(), inventory.Meta{UID: UID, Schema: 1})
	c.mirror = mirror.New(c.Store, c.Keys, c.Logger)
	c.Mirror = c.mirror
	c.ctx, c.cancel = context.WithCancel(t.Context())
	c.Go(func(ctx context.Context) { _ = c.mirror.Run(ctx) })
	return c
}

// Go calls f with a context that ends with Stop, which waits for it.
func (c *Cluster) Go(f func(ctx context.Context)) { c.running.Go(func() { f(c.ctx) }) }

// Stop ends all that the cluster runs, its leaders first.
func (c *Cluster) Stop() {
	c.cancel()
	c.running.Wait()
}

// State is the inventory as the mirror has it.
func (c *Cluster) State() *inventory.State { return c.mirror.State() }

// Report is the leader's; an empty one if there is none yet.
func (c *Cluster) Report() inventory.Report {
	if r := c.State().Report; r != nil {
		return *r
	}
	return inventory.Report{}
}

// Put writes a record, whatever is there.
func (c *Cluster) Put(key string, record any) {
	c.t.Helper()
	value, err := json.Marshal(record)
	if err != nil {
		c.t.Fatal(err)
	}
	c.write(inventory.Op{Key: key, Value: value})
}

// Delete takes a record away.
func (c *Cluster) Delete(key string) {
	c.t.Helper()
	c.write(inventory.Op{Key: key, Delete: true})
}

func (c *Cluster) write(op inventory.Op) {
	c.t.Helper()
	if _, err := c.Store.Commit(c.t.Context(), inventory.Txn{Ops: []inventory.Op{op}}); err != nil {
		c.t.Fatal(err)
	}
}

// Update commits what change makes of the present state, and again if the inventory
// has changed meanwhile.
func (c *Cluster) Update(change func(*inventory.State) (inventory.Guard, inventory.Op)) {
	c.t.Helper()
	for {
		var txn inventory.Txn
		txn.Add(change(c.State()))
		_, err := c.Store.Commit(c.t.Context(), txn)
		if err == nil {
			return
		}
		if !errors.Is(err, inventory.ErrConflict) {
			c.t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// Lead has a node campaign through a connection to the store, and run a new
// controller in each term that it wins. It resigns when the returned function is called.
func (c *Cluster) Lead(node string, store *inventorytest.Memory, controller func() (control.Controller, error)) (resign func()) {
	c.t.Helper()
	options := c.Options
	elector, err := election.New(election.Options{Store: store, Leaser: store, Keys: c.Keys, ID: node, Logger: c.Logger})
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(c.ctx)
	resigned := make(chan struct{})
	c.running.Go(func() {
		defer close(resigned)
		_ = elector.Run(ctx, func(ctx context.Context, term election.Term) error {
			controller, err := controller()
			if err != nil {
				return err
			}
			return control.Run(ctx, term, term.Created, options, controller)
		})
	})
	return func() { cancel(); <-resigned }
}

// Until waits, in simulated time, for something to be so. It returns how long that took.
func (c *Cluster) Until(within time.Duration, what string, isSo func() bool) time.Duration {
	c.t.Helper()
	tick := min(max(within/1000, 5*time.Millisecond), 50*time.Millisecond)
	began := time.Now()
	for !isSo() {
		if time.Since(began) > within {
			state, _ := json.Marshal(c.State())
			c.t.Fatalf("not %s within %s: %s", what, within, state)
		}
		time.Sleep(tick)
	}
	return time.Since(began)
}

// Record implements control.Journal.
func (c *Cluster) Record(e inventory.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, e)
}

// Events are those that leaders recorded, of a type.
func (c *Cluster) Events(kind inventory.EventType) (all []inventory.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.events {
		if e.Type == kind {
			all = append(all, e)
		}
	}
	return all
}
