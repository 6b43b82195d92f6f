package raft

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
	"github.com/doproxy/doproxy/inventory/raft/machine"
)

// actFor is how long after a question that a quorum answered this member may act on what
// is no entry of the log, such as a call to the cloud. Whoever answered votes for no other
// member for consensus.HeartbeatTimeout; a fifth of that is for clocks that differ.
const actFor = consensus.HeartbeatTimeout * 4 / 5

var errUnproved = errors.New("no quorum confirmed the leadership in time")

// proof is the time for which it is proved that no other member can lead.
type proof struct {
	mu    sync.Mutex
	ctx   context.Context // nil before the first proof
	end   context.CancelCauseFunc
	timer *time.Timer
}

// extend makes the proof hold for as long as provedUntil says, within the context of a term. isNew says that it did not hold any more.
func (p *proof) extend(term context.Context, provedUntil func() time.Time) (isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := time.Until(provedUntil())
	if left <= 0 {
		return false
	}
	if p.ctx != nil && p.ctx.Err() == nil {
		p.timer.Reset(left)
		return false
	}

	p.ctx, p.end = context.WithCancelCause(term)
	p.timer = time.AfterFunc(left, func() { p.expire(provedUntil) })
	return true
}

// expire ends the proof, unless this member was only too slow to extend it. A sole voter is its own quorum, so its proof lasts until a
// second voter is added.
func (p *proof) expire(provedUntil func() time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if left := time.Until(provedUntil()); left > 0 && p.ctx.Err() == nil {
		p.timer.Reset(left)
		return
	}
	p.end(errUnproved)
}

// holds returns a context that ends with the proof, or nil if there is none.
func (p *proof) holds() context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx == nil || p.ctx.Err() != nil {
		return nil
	}
	return p.ctx
}

// prove extends the proof with each answer to the library's heartbeats.
func (t *term) prove() {
	provedUntil := func() time.Time {
		since, _ := t.replica.transport.FollowedSince(t.number)
		return since.Add(actFor)
	}
	for {
		_, changed := t.replica.transport.FollowedSince(t.number)
		if t.proof.extend(t.ctx, provedUntil) {
			t.replica.node.changed.notify()
		}
		select {
		case <-t.ctx.Done():
			return
		case <-changed:
		case <-time.After(inventory.UntilTick(consensus.HeartbeatInterval)): // a member that is alone gets no answers
		}
	}
}

// Leadership is this node's to act upon until Context ends, which is before another node
// can have one.
type Leadership struct {
	Context context.Context
	// Lease ends with the term: a key bound to it is gone before anything of a later term
	// is done.
	Lease inventory.LeaseID
	// After is when to begin: whoever led before may not have noticed until then.
	After time.Time
}

// Lead waits until this node leads the store.
func (n *Node) Lead(ctx context.Context) (*Leadership, error) {
	for {
		changed := n.changed.next()
		if t := n.leading(); t != nil {
			if acting := t.proof.holds(); acting != nil {
				l := &Leadership{Context: acting, Lease: machine.TermLease(t.number), After: t.began}
				if t.contested {
					l.After = t.began.Add(consensus.HeartbeatTimeout)
				}
				return l, nil
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-n.ctx.Done():
			return nil, consensus.ErrClosed
		}
	}
}

// leading returns the term in which this node leads, or nil.
func (n *Node) leading() *term {
	if r := n.state.Load().replica; r != nil {
		return r.term.Load()
	}
	return nil
}
