package consensus

import (
	"slices"

	"github.com/hashicorp/raft"
)

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.received }

// receive passes the other servers' messages to the library until the transport is closed.
func (t *Transport) receive() {
	for {
		select {
		case <-t.closed:
			return
		case rpc := <-t.network.Consumer():
			t.admitPromotedCandidate(rpc.Command)
			select {
			case t.received <- rpc:
			case <-t.closed:
				return
			}
		}
	}
}

// admitPromotedCandidate lets this server vote for one whose promotion it has missed. The library (raft 1.8.0, requestVote) rejects a
// candidate that is no voter in the receiver's configuration. If the leader is lost right after a promotion, the two can be a majority
// that never elects anyone, because the receiver's log is too short for it to win.
//
// Members are never demoted, so a candidate that is a nonvoter here has a newer configuration. The library uses the ID for nothing but
// that check: it records a vote by the candidate's address, and still compares terms and logs.
func (t *Transport) admitPromotedCandidate(command any) {
	var header *raft.RPCHeader
	switch request := command.(type) {
	case *raft.RequestPreVoteRequest:
		header = &request.RPCHeader
	case *raft.RequestVoteRequest:
		header = &request.RPCHeader
	default:
		return
	}

	r := t.raft.Load()
	if r == nil {
		return
	}
	isNonvoterHere := func(s raft.Server) bool { return s.ID == raft.ServerID(header.ID) && s.Suffrage == raft.Nonvoter }
	if slices.ContainsFunc(Servers(r), isNonvoterHere) {
		header.ID = []byte(t.self)
	}
}
