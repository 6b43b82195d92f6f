package audit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	publishInterval = 10 * time.Second
	publishTimeout  = 2 * time.Second
)

// errNotYet says that there is nothing to put into the inventory now.
var errNotYet = errors.New("the last entry is not on disk yet")

// publisher puts the number and hash of the last entry into the inventory. Before the first time it holds what is there
// against the files: whoever changed them while the agent was not running is found out.
type publisher struct {
	t *Trail
	w *writer

	record     inventory.AuditHead // as it was read or written last; Mod is zero if there is none
	isCompared bool                // the files have that entry, or an entry that says that they lack it
	isLost     bool                // they lack it
	isPruned   bool
}

// keepHead is how long the last entry of a node's trail stays in the inventory after the node was forgotten.
const keepHead = 365 * 24 * time.Hour

// prune deletes the records of nodes that the cluster has not had for long, once in the life of an agent.
func (p *publisher) prune(ctx context.Context) error {
	o := &p.t.o
	l, err := o.Store.List(ctx, o.Keys.AuditHead(""))
	for _, kv := range l.KVs {
		old, wrong := inventory.Decode[inventory.AuditHead](o.Keys, kv)
		if err != nil || wrong != nil || time.Since(old.Time) < keepHead {
			continue
		}
		guard, op := inventory.Delete(o.Keys, old)
		_, err = o.Store.Commit(ctx, inventory.Txn{Guards: []inventory.Guard{guard, {Key: o.Keys.Member(old.Node)}}, Ops: []inventory.Op{op}})
		if errors.Is(err, inventory.ErrConflict) { // there is such a node
			err = nil
		}
	}
	p.isPruned = err == nil
	return err
}

func (p *publisher) run(ctx context.Context) {
	tick := time.NewTicker(publishInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			callCtx, cancel := context.WithTimeout(ctx, publishTimeout)
			if err := p.publish(callCtx); err != nil && !errors.Is(err, errNotYet) && ctx.Err() == nil {
				p.t.o.Logger.Debug("cannot record the last audit log entry in the inventory", "error", err)
			}
			cancel()
		case <-ctx.Done():
			return
		}
	}
}

// publish writes the record if there is something new. It fails with errNotYet if it cannot be known what to write.
func (p *publisher) publish(ctx context.Context) error {
	if !p.isCompared {
		if err := p.compare(ctx); err != nil {
			return err
		}
	}
	if !p.isPruned {
		if err := p.prune(ctx); err != nil {
			return err
		}
	}
	now := p.w.durable.Load()
	if now == nil {
		return errNotYet
	}
	if isRecorded := *now == headOf(&p.record) && !p.isOfOtherDroplet(); isRecorded {
		return errNotYet
	}
	if loss := p.w.loss.Load(); p.isLost && (loss == nil || now.Sequence < loss.Sequence) {
		return errNotYet // the inventory keeps its proof until the files have it
	}
	next := p.record
	next.Node, next.Droplet, next.Sequence, next.Hash = p.t.o.Node, p.t.o.Droplet, now.Sequence, now.Hash
	next.Time = timing.StampNow()
	guard, op := inventory.Put(p.t.o.Keys, &next)
	rev, err := p.t.o.Store.Commit(ctx, inventory.Txn{Guards: []inventory.Guard{guard}, Ops: []inventory.Op{op}})
	if err != nil { // it may have been written, or somebody else has: read it again
		p.isCompared = false
		return err
	}
	next.Mod = rev
	p.record, p.isLost = next, false
	return nil
}

// compare reads the record, and has the trail say so if its files lack that entry.
func (p *publisher) compare(ctx context.Context) error {
	key := p.t.o.Keys.AuditHead(p.t.o.Node)
	kv, err := inventory.Get(ctx, p.t.o.Store, key)
	if err != nil {
		return err
	}
	p.record = inventory.AuditHead{Node: p.t.o.Node, Mod: kv.Mod}
	if kv.Mod == 0 {
		p.isCompared = true
		return nil
	}
	if known, err := inventory.Decode[inventory.AuditHead](p.t.o.Keys, kv); err == nil {
		p.record = *known
	}
	found, err := has(p.t.o.Path, headOf(&p.record))
	if err != nil {
		return fmt.Errorf("compare the audit log with the inventory: %w", err)
	}
	if !found && p.isOtherMachines() {
		return p.dropRecord(ctx)
	}
	p.isCompared = true
	if !found && !p.isLost {
		p.isLost = true
		p.t.lost(headOf(&p.record))
	}
	return nil
}

// isOtherMachines says that the record is of a machine that had this node's name before.
func (p *publisher) isOtherMachines() bool {
	hasJustJoined := p.t.o.IsNewMember && p.t.noFile
	return hasJustJoined || p.isOfOtherDroplet()
}

func (p *publisher) isOfOtherDroplet() bool {
	areBothKnown := p.t.o.Droplet != 0 && p.record.Droplet != 0
	return areBothKnown && p.t.o.Droplet != p.record.Droplet
}

// dropRecord deletes an earlier machine's record. Until this machine's first entry, a later start and `doproxy audit verify` would
// otherwise compare the files with it.
func (p *publisher) dropRecord(ctx context.Context) error {
	o := &p.t.o
	guard, op := inventory.Delete(o.Keys, &p.record)
	if _, err := o.Store.Commit(ctx, inventory.Txn{Guards: []inventory.Guard{guard}, Ops: []inventory.Op{op}}); err != nil {
		return fmt.Errorf("delete an earlier machine's audit record: %w", err)
	}

	o.Logger.Info("starting a new audit log: the previous one belongs to an earlier machine with this node's name", "entry", p.record.Sequence)
	p.record = inventory.AuditHead{Node: o.Node}
	p.isCompared = true
	return nil
}

// lost records that the files lack an entry that the inventory knows.
func (t *Trail) lost(known head) {
	t.cut(fmt.Sprintf("audit log entry %d is recorded in the inventory but missing from the files: "+
		"they were truncated or replaced, or the disk is new",
		known.Sequence))
	t.enqueue(line{Lost: &known, Entry: Entry{
		Time: timing.StampNow(), Node: t.o.Node, Identity: "doproxy", Method: "AuditTrail", Outcome: "DATA_LOSS",
		Error: "an entry recorded in the inventory is missing from the files",
	}})
}
