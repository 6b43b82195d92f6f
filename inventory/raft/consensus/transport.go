package consensus

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Transport carries the library's messages. It repeats some of them where the library
// would be slow to send them again, and knows which servers followed this member when.
type Transport struct {
	raft.Transport // the network's
	network        *raft.NetworkTransport
	self           raft.ServerID
	closed         <-chan struct{}
	received       chan raft.RPC
	raft           atomic.Pointer[raft.Raft]
	began          time.Time
	// askedAt is when the library was asked something that it has not answered yet, as
	// time since began; 0 while no answer is due.
	askedAt atomic.Int64
	moved   sync.Map // newAddress by server id
	// transfers counts those of the leadership that are under way.
	transfers atomic.Int32

	mu       sync.Mutex
	follows  map[raft.ServerID]followed
	followed chan struct{}               // closed, and replaced, with each change of follows
	awaited  map[raft.ServerID]time.Time // since when a server has not answered with its disk, which heartbeats do not need
}

// followed is when the last message was sent that a server took as one of the leader
// of that term.
type followed struct {
	term uint64
	sent time.Time
}

// newAddress is where a server is that the configuration has at another address.
type newAddress struct{ configured, now raft.ServerAddress }

// NewTransport returns the transport of a server, which repeats messages until closed.
// The caller closes it, and calls Attach before the library sends anything.
func NewTransport(stream raft.StreamLayer, self string, closed <-chan struct{}, logger hclog.Logger) *Transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Logger: logger, Stream: stream, MaxPool: 4, Timeout: time.Second,
		MsgpackUseNewTimeFormat: true,
		// One message at a time to each member, with as many entries as there are. With
		// more (raft 1.8.0, pipelineReplicate) the leader waits for ever, and that member
		// gets no entry, once one is rejected while another is under way.
		MaxRPCsInFlight: 1,
	})
	t := &Transport{
		Transport: network, network: network, self: raft.ServerID(self), closed: closed, received: make(chan raft.RPC), began: time.Now(),
		follows: map[raft.ServerID]followed{}, followed: make(chan struct{}), awaited: map[raft.ServerID]time.Time{},
	}
	go t.receive()
	return t
}

// Attach gives the transport the library that uses it.
func (t *Transport) Attach(r *raft.Raft) { t.raft.Store(r) }

// Close implements raft.WithClose.
func (t *Transport) Close() error {
	t.network.CloseStreams()
	return t.network.Close()
}

// hungAfter is how long the library may take to answer. It waits for the disk in the
// goroutine that answers.
const hungAfter = time.Second

// errHung ends heartbeats. The library sends them from goroutines of their own: they
// would keep a leader whose disk hangs, and that does nothing any more, in its place.
var errHung = errors.New("this member's disk is unresponsive")

func (t *Transport) isHung() bool {
	asked := t.askedAt.Load()
	return asked != 0 && time.Since(t.began)-time.Duration(asked) > hungAfter
}

const repeatAfter = 100 * time.Millisecond

// AppendEntries implements raft.Transport. It sends an entry again and again to a member
// that does not answer: the library itself (raft 1.8.0, replicateTo) would leave a member
// that was away for long without entries for ten seconds after it is back.
func (t *Transport) AppendEntries(id raft.ServerID, address raft.ServerAddress,
	args *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	isHeartbeat := args.PrevLogEntry == 0 && len(args.Entries) == 0
	if !isHeartbeat {
		t.noteQuestion(id)
	}
	for {
		if t.isHung() {
			return errHung
		}
		sent := time.Now()
		err := t.network.AppendEntries(id, t.addressOf(id, address), args, answer)
		if err == nil {
			t.noteAnswer(id, args.Term, sent, isHeartbeat, answer.Success)
		}
		if err == nil || isHeartbeat || !t.shouldReplicateTo(id, address, args.Term) {
			return err
		}
		select {
		case <-time.After(repeatAfter):
		case <-t.closed:
			return err
		}
	}
}

func (t *Transport) noteQuestion(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.awaited[id].IsZero() {
		t.awaited[id] = time.Now()
	}
}

func (t *Transport) noteAnswer(id raft.ServerID, term uint64, sent time.Time, isHeartbeat, success bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !isHeartbeat {
		delete(t.awaited, id)
	} else if success {
		t.follows[id] = followed{term, sent}
		close(t.followed)
		t.followed = make(chan struct{})
	}
}

// areAllFollowing says whether every other server has answered one of the last two heartbeats.
func (t *Transport) areAllFollowing() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(Servers(t.raft.Load()), func(s raft.Server) bool {
		return s.ID != t.self && time.Since(t.follows[s.ID].sent) > 5*HeartbeatInterval/2
	})
}

// KeepsUp says whether a server answers with its disk within HeartbeatTimeout. It is asked with each entry, such as a renewal of leases.
func (t *Transport) KeepsUp(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	since, isAwaited := t.awaited[id]
	return !isAwaited || time.Since(since) < HeartbeatTimeout
}

// RequestPreVote implements raft.WithPreVote. It asks again for as long as an election
// may take. A member refuses as long as it has not missed the leader itself, or was
// started after the leader's last message; the library (raft 1.8.0, runCandidate) would
// repeat the question after another ElectionTimeout or two.
func (t *Transport) RequestPreVote(id raft.ServerID, address raft.ServerAddress,
	args *raft.RequestPreVoteRequest, answer *raft.RequestPreVoteResponse) error {
	over := time.After(ElectionTimeout)
	for {
		err := t.network.RequestPreVote(id, t.addressOf(id, address), args, answer)
		if err == nil && (answer.Granted || answer.Term > args.Term) {
			return nil
		}
		select {
		case <-time.After(repeatAfter):
		case <-over:
			return err
		case <-t.closed:
			return err
		}
		if r := t.raft.Load(); r == nil || r.State() != raft.Candidate || r.CurrentTerm() >= args.Term {
			return err
		}
	}
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, address raft.ServerAddress,
	args *raft.RequestVoteRequest, answer *raft.RequestVoteResponse) error {
	return t.network.RequestVote(id, t.addressOf(id, address), args, answer)
}

// SetAddress remembers where a server is now, if the configuration has it at another
// address. Only a leader can change the configuration, and the store may need that
// server's vote to have a leader.
func (t *Transport) SetAddress(id string, now string) {
	for _, s := range Servers(t.raft.Load()) {
		if string(s.ID) == id && string(s.Address) != now {
			t.moved.Store(s.ID, newAddress{s.Address, raft.ServerAddress(now)})
		}
	}
}

// addressOf returns the address of a server that the configuration has at this one.
func (t *Transport) addressOf(id raft.ServerID, configured raft.ServerAddress) raft.ServerAddress {
	if moved, ok := t.moved.Load(id); ok && moved.(newAddress).configured == configured {
		return moved.(newAddress).now
	}
	return configured
}

// shouldReplicateTo says whether this member leads in that term, and the configuration
// has the server at that address.
func (t *Transport) shouldReplicateTo(id raft.ServerID, address raft.ServerAddress, term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(Servers(r), func(s raft.Server) bool { return s.ID == id && s.Address == address })
}

// FollowedSince returns the latest time of which it is known that more than half of the voters, this member included,
// followed it in that term when they got a message that was sent then or later; zero if that never was so. changed is closed
// when another member has answered.
func (t *Transport) FollowedSince(term uint64) (since time.Time, changed <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var sent []time.Time // by each voter
	for _, s := range Servers(t.raft.Load()) {
		f := t.follows[s.ID]
		switch {
		case s.Suffrage != raft.Voter:
		case s.ID == t.self:
			sent = append(sent, time.Now())
		case f.term == term:
			sent = append(sent, f.sent)
		default:
			sent = append(sent, time.Time{})
		}
	}
	if len(sent) == 0 {
		return time.Time{}, t.followed
	}
	slices.SortFunc(sent, func(a, b time.Time) int { return b.Compare(a) })
	return sent[len(sent)/2], t.followed
}
