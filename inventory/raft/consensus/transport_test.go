package consensus

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory/raft/machine"
)

// pipeEnd is one server's end of a network in memory, for the length of a test.
type pipeEnd struct {
	t       *testing.T
	address raft.ServerAddress
	dialled map[raft.ServerAddress]chan net.Conn
}

func (e pipeEnd) Addr() net.Addr { return &net.UnixAddr{Name: string(e.address)} }
func (e pipeEnd) Close() error   { return nil }

func (e pipeEnd) Accept() (net.Conn, error) {
	select {
	case conn := <-e.dialled[e.address]:
		return conn, nil
	case <-e.t.Context().Done():
		return nil, net.ErrClosed
	}
}

func (e pipeEnd) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	context.AfterFunc(e.t.Context(), func() { _ = near.Close() })
	select {
	case e.dialled[address] <- far:
		return near, nil
	case <-e.t.Context().Done():
		return nil, net.ErrClosed
	}
}

// lostTransfer is a network that loses the last message of a transfer, slowly.
type lostTransfer struct{ raft.Transport }

func (lostTransfer) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	time.Sleep(2 * HeartbeatInterval)
	return nil
}

// startPair returns the transports of two servers, the leader's first.
func startPair(t *testing.T) (leader, follower *Transport) {
	servers := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}}}
	dialled := map[raft.ServerAddress]chan net.Conn{"a": make(chan net.Conn), "b": make(chan net.Conn)}
	start := func(s raft.Server) *Transport {
		transport := NewTransport(pipeEnd{t, s.Address, dialled}, string(s.ID), t.Context().Done(), hclog.NewNullLogger())
		transport.Transport = lostTransfer{transport.Transport}
		conf := Config(string(s.ID), DefaultSnapshotEntries, hclog.NewNullLogger())
		store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		if err := raft.BootstrapCluster(conf, store, store, snapshots, transport, servers); err != nil {
			t.Fatal(err)
		}
		r, err := Start(conf, machine.New().FSM(nil), store, store, snapshots, transport)
		if err != nil {
			t.Fatal(err)
		}
		transport.Attach(r)
		t.Cleanup(func() {
			_ = r.Shutdown().Error()
			time.Sleep(time.Minute) // for what waits before it accepts again
		})
		return transport
	}
	leader, follower = start(servers.Servers[0]), start(servers.Servers[1])
	// The servers stop only after the test's last requests have ended. The library would leave those unanswered: see Wait.
	t.Cleanup(func() { time.Sleep(time.Minute) })
	if time.Sleep(time.Minute); follower.raft.Load().State() == raft.Leader {
		return follower, leader
	}
	return leader, follower
}

// TestFailedTransferIsShort: the library takes no writes during a transfer, and leases have to be renewed.
func TestFailedTransferIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := startPair(t)
		quorum := NewQuorum(t.Context(), leader.raft.Load(), leader)
		go quorum.Run()
		go quorum.SendHeartbeats(t.Context())
		time.Sleep(time.Second)
		began := time.Now()
		err := leader.Transfer(t.Context(), follower.self, follower.LocalAddr())
		if took := time.Since(began); err == nil || took > 2*HeartbeatInterval+ElectionTimeout {
			t.Errorf("the transfer ends after %s with %v", took, err)
		}
	})
}

// TestKeepsUp: a server whose disk hangs still answers heartbeats, and one that is asked nothing is not slow.
func TestKeepsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := &Transport{follows: map[raft.ServerID]followed{}, followed: make(chan struct{}), awaited: map[raft.ServerID]time.Time{}}
		if time.Sleep(time.Minute); !transport.KeepsUp("b") {
			t.Error("a server that was asked nothing does not keep up")
		}
		for range 5 {
			transport.noteQuestion("b")
			transport.noteAnswer("b", 1, time.Now(), true, true)
			time.Sleep(HeartbeatInterval)
		}
		if transport.KeepsUp("b") {
			t.Error("a server that answers heartbeats alone keeps up")
		}
		if transport.noteAnswer("b", 1, time.Now(), false, true); !transport.KeepsUp("b") {
			t.Error("a server that has answered does not keep up")
		}
	})
}
