package consensus

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory"
)

// Announcer tells the followers at once what is committed, for the length of a term. The
// library would tell them with the next entry, or after commitTimeout, and every node's
// HAProxy waits for that.
type Announcer struct {
	raft      *raft.Raft
	transport *Transport
	term      uint64
	committed atomic.Uint64

	mu        sync.Mutex
	followers map[raft.ServerID]*follower
}

// follower is the index that was announced to a server last.
type follower struct {
	index atomic.Uint64
	wake  chan struct{} // has room for one
}

func (f *follower) notify() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// NewAnnouncer returns an Announcer for a term of this member.
func NewAnnouncer(r *raft.Raft, t *Transport, term uint64) *Announcer {
	return &Announcer{raft: r, transport: t, term: term, followers: map[raft.ServerID]*follower{}}
}

// Announce tells all followers that the log is committed up to an index, which has to be one of this term.
func (a *Announcer) Announce(index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.committed.Store(max(index, a.committed.Load()))
	for _, f := range a.followers {
		f.notify()
	}
}

// AnnounceTo tells one server, even one that has had this index: it may have been started since.
func (a *Announcer) AnnounceTo(id string, index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.committed.Store(max(index, a.committed.Load()))
	if f := a.followers[raft.ServerID(id)]; f != nil {
		f.index.Store(0)
		f.notify()
	}
}

// Run keeps one goroutine for each other server, begun by start, until ctx ends. It does
// not wait for them, since one may hang in a dead connection: whoever starts them does.
func (a *Announcer) Run(ctx context.Context, start func(func())) {
	running := map[raft.Server]context.CancelFunc{}
	for {
		present := map[raft.Server]bool{}
		for _, s := range Servers(a.raft) {
			if s.ID == a.transport.self {
				continue
			}
			s.Suffrage = 0 // whether it votes does not matter here
			present[s] = true
			if running[s] != nil {
				continue
			}
			serverCtx, cancel := context.WithCancel(ctx)
			running[s] = cancel
			f := a.addFollower(s.ID)
			start(func() { a.send(serverCtx, s, f) })
		}
		for s, cancel := range running {
			if !present[s] {
				cancel()
				delete(running, s)
			}
		}
		select {
		case <-ctx.Done():
			for _, cancel := range running {
				cancel()
			}
			return
		case <-time.After(inventory.UntilTick(time.Second)):
		}
	}
}

func (a *Announcer) addFollower(id raft.ServerID) *follower {
	f := &follower{wake: make(chan struct{}, 1)}
	f.notify() // of what was applied before
	a.mu.Lock()
	defer a.mu.Unlock()
	a.followers[id] = f
	return f
}

// send sends requests without entries. They are valid whatever happens to them:
// they name an entry that is committed in this leader's term.
func (a *Announcer) send(ctx context.Context, s raft.Server, f *follower) {
	self := a.transport.EncodePeer(a.transport.self, a.transport.LocalAddr())
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		}
		for try := 0; ctx.Err() == nil; try++ {
			index := a.committed.Load()
			if index == f.index.Load() {
				break
			}
			var answer raft.AppendEntriesResponse
			err := a.transport.AppendEntries(s.ID, s.Address, &raft.AppendEntriesRequest{
				RPCHeader:    raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(a.transport.self), Addr: self},
				Term:         a.term,
				PrevLogEntry: index, PrevLogTerm: a.term, LeaderCommitIndex: index,
			}, &answer)
			if err != nil {
				time.Sleep(50 * time.Millisecond) // it is away: replication goes on by itself
				break
			}
			if answer.Success {
				f.index.Store(index)
				continue
			}
			if answer.Term > a.term || try > 20 {
				break
			}
			time.Sleep(500 * time.Microsecond) // the entry is still on its way there
		}
	}
}
