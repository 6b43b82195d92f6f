package raft

import (
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory/raft/consensus"
	"github.com/doproxy/doproxy/inventory/raft/transport"
)

// TestVoteAskedAgain: a voter that still has a leader when it is asked first votes
// in the same election once it has missed it.
func TestVoteAskedAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for _, n := range c.nodes[1:] {
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	m := c.replica(0)
	c.eventually("a candidate", func() error {
		if m.raft.State() != hraft.Candidate {
			return consensus.ErrNoLeader
		}
		return nil
	})

	voter, err := transport.Listen(transport.Options{Listen: c.opts[1].Address, Advertise: c.opts[1].Address})
	if err != nil {
		t.Fatal(err)
	}
	defer voter.Close()
	go voter.Serve()
	trans := hraft.NewNetworkTransportWithConfig(&hraft.NetworkTransportConfig{Stream: voter.RaftStream(), Timeout: time.Second, MsgpackUseNewTimeFormat: true})
	defer trans.Close()
	term := m.raft.CurrentTerm() + 1
	go func() {
		for asked := 0; ; {
			var rpc hraft.RPC
			select {
			case rpc = <-trans.Consumer():
			case <-t.Context().Done():
				return
			}
			r, ok := rpc.Command.(*hraft.RequestPreVoteRequest)
			if ok && string(r.ID) == "test" {
				asked++
			}
			rpc.Respond(&hraft.RequestPreVoteResponse{Term: term - 1, Granted: ok && asked > 1}, nil)
		}
	}()
	var answer hraft.RequestPreVoteResponse
	args := &hraft.RequestPreVoteRequest{RPCHeader: hraft.RPCHeader{ProtocolVersion: hraft.ProtocolVersionMax, ID: []byte("test")}, Term: term}
	if err := m.transport.RequestPreVote("voter", hraft.ServerAddress(c.opts[1].Address), args, &answer); err != nil || !answer.Granted {
		t.Errorf("it has %+v, %v", answer, err)
	}
}

// TestVoterMissedPromotion: the leader is lost right after it has promoted a member, and the other voter has not heard of that.
// The two are a majority, and only the promoted one has the whole log.
func TestVoterMissedPromotion(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, secured)
	leader, id, address := c.replica(0).raft, hraft.ServerID(c.replica(2).id.ID), hraft.ServerAddress(c.opts[2].Address)
	if err := leader.DemoteVoter(id, 0, patience).Error(); err != nil {
		t.Fatal(err)
	}

	c.isolate(1, true)
	if err := leader.AddVoter(id, address, 0, patience).Error(); err != nil {
		t.Fatal(err)
	}
	c.isolate(0, true)
	c.mu.Lock()
	c.cut[[2]string{c.opts[1].Address, c.opts[2].Address}] = false
	c.cut[[2]string{c.opts[2].Address, c.opts[1].Address}] = false
	c.mu.Unlock()

	c.put(1, "/a", "1")
}
