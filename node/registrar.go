package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// rebuildTime is how long after a rebuild a pool's record may lag behind what
// nodes remember without being from an old copy of the store.
const rebuildTime = time.Hour

// RegistrarOptions are what NewRegistrar needs. All but FindRegion are required.
type RegistrarOptions struct {
	Self   Identity
	Keys   inventory.Keys
	Mirror interface {
		Mirror
		WaitRevision(ctx context.Context, rev inventory.Revision) (*inventory.State, error)
	}
	Store    Committer
	Journal  Journal
	Reporter *Reporter
	// FindRegion asks the cloud where this node's droplet is. It is called after each start, unless Self says so: a node may be
	// another droplet than the one of its record. Nil: the cloud cannot be asked.
	FindRegion func(ctx context.Context) (string, error)
	Logger     *slog.Logger
	Now        func() time.Time // the wall clock
}

// Registrar keeps on record what the cluster must know of this node beyond the life of
// its report: that it belongs to the cluster, its addresses, and the highest names of
// droplets that it saw in use.
type Registrar struct {
	o       RegistrarOptions
	started time.Time
	region  string // where the node is, once that is known

	regionProblem   string // why that is not known; empty before the cloud was asked for long enough
	reportedProblem string // the one in the node's report
}

// NewRegistrar returns a Registrar that writes when it runs.
func NewRegistrar(o RegistrarOptions) *Registrar {
	return &Registrar{o: o, started: o.Now(), region: o.Self.Region}
}

// Run writes what is missing after each change of the inventory, until ctx ends.
func (r *Registrar) Run(ctx context.Context) error {
	wake, cancel := r.o.Mirror.Subscribe()
	defer cancel()
	backoff := inventory.Backoff{Min: minRetry, Max: maxRetry}
	answers := make(chan regionAnswer, 2)
	defer r.startFindRegion(ctx, answers)()
	for {
		select {
		case <-ctx.Done():
			return nil
		case answer := <-answers:
			r.region, r.regionProblem = answer.region, answer.problem
		case <-wake:
		}
		r.reportRegion(r.o.Mirror.State())
		for ctx.Err() == nil {
			err := r.register(ctx)
			if err == nil {
				backoff.Reset()
				break
			}
			if !errors.Is(err, inventory.ErrConflict) {
				r.o.Logger.Warn("cannot write this node's membership", "error", err)
			}
			_ = backoff.Wait(ctx)
		}
	}
}

// register writes what is missing, if anything is.
func (r *Registrar) register(ctx context.Context) error {
	state := r.o.Mirror.State()
	if !state.Listed || state.Err != nil || state.Meta == nil {
		return nil
	}
	var txn inventory.Txn
	if self, isNew := r.member(state); isNew {
		txn.Add(inventory.Put(r.o.Keys, &self))
	}
	events := r.raiseOrdinals(state, &txn)
	if len(txn.Ops) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxRetry)
	defer cancel()
	rev, err := r.o.Store.Commit(ctx, txn)
	if err != nil {
		return err
	}
	for _, e := range events {
		r.o.Journal.Record(e)
	}
	// Without it in the mirror the same would be written again.
	if _, err := r.o.Mirror.WaitRevision(ctx, rev); err != nil {
		_ = timing.Sleep(ctx, minRetry)
	}
	return nil
}

// member returns this node's record as it ought to be, and whether it differs from the
// one in the store.
func (r *Registrar) member(state *inventory.State) (self inventory.Member, isNew bool) {
	self = inventory.Member{Name: r.o.Self.Name, Joined: timestamp(r.o.Now)}
	known := state.Members.Get(self.Name)
	if known != nil {
		self = *known
	}
	if !self.Leaving.IsZero() && self.Leaving.Before(r.started) { // it has joined again
		self.Leaving, self.Drained, self.Reason = time.Time{}, time.Time{}, ""
	}
	self.PrivateIPv4, self.PublicIPv4, self.PublicIPv6 = r.o.Self.PrivateIPv4, r.o.Self.PublicIPv4, r.o.Self.PublicIPv6
	if r.o.Self.Droplet != 0 {
		self.Droplet = r.o.Self.Droplet
	}
	self.PeerAddress, self.PeerKey = r.o.Self.PeerAddress, r.o.Self.PeerKey
	self.NeverLead, self.NoCloud = r.o.Self.NeverLead, r.o.Self.NoCloud
	self.Store = r.o.Self.Store
	self.LaunchedAs = r.o.Self.LaunchedAs
	self.Region = cmp.Or(r.region, self.Region)
	return self, known == nil || self != *known
}

// raiseOrdinals adds to txn the pools whose next name this node saw in use: the store
// was restored from an older copy. It returns the events to record when that is written.
func (r *Registrar) raiseOrdinals(state *inventory.State, txn *inventory.Txn) (events []inventory.Event) {
	for p := range state.Pools.Values() {
		floor := state.Floor[p.HostnamePrefix]
		if p.NextOrdinal >= floor || len(txn.Ops) >= inventory.MaxOps/2 {
			continue
		}
		next := *p
		next.NextOrdinal = floor
		if r.o.Now().Sub(state.Meta.Rebuilt) > rebuildTime {
			scalein.MarkRestored(&next, timestamp(r.o.Now))
		}
		txn.Add(inventory.Put(r.o.Keys, &next))
		events = append(events, inventory.Event{
			Type: inventory.EventPoolRestored, Pool: p.Name, Node: r.o.Self.Name,
			Message: fmt.Sprintf("the stored next hostname was %s, but this node saw names up to %s in use: numbering continues from there",
				inventory.DropletName(p.HostnamePrefix, p.NextOrdinal), inventory.DropletName(p.HostnamePrefix, floor-1)),
		})
	}
	return events
}
