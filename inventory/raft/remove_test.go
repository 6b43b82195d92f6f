package raft

import (
	"errors"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/membership"
)

// works fails unless the store takes a write, through each of these nodes.
func (c *cluster) works(through ...int) {
	c.Helper()
	for _, i := range through {
		c.put(i, "/works", "x")
	}
}

// TestRemoveAfterDeath: what autopilot knows is up to some seconds old; a removal
// does not count on a member that has just died.
func TestRemoveAfterDeath(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	dead, other := (leader+1)%3, (leader+2)%3
	if err := c.nodes[dead].Close(); err != nil {
		t.Fatal(err)
	}
	refused(t, "removing one of two that are left", c.nodes[leader].Remove(t.Context(), c.opts[other].Name, false), "lose quorum")
	c.works(leader, other)
}

// TestTwoRemoves: of two removals at a time, each of which alone keeps the quorum,
// one is refused if both do not.
//
//test:race
func TestTwoRemoves(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	leader := c.leader()
	dead, b, d := (leader+1)%4, (leader+2)%4, (leader+3)%4
	if err := c.nodes[dead].Close(); err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	errs := make([]error, 2)
	for k, i := range []int{b, d} {
		work.Go(func() { errs[k] = c.nodes[leader].Remove(t.Context(), c.opts[i].Name, false) })
	}
	work.Wait()
	if (errs[0] == nil) == (errs[1] == nil) {
		t.Error("removed: ", errs)
	}
	c.works(leader)
}

// TestRemovedStaysOut: a member that was promoted a moment ago, which autopilot
// still takes for one to promote, is removed and not brought back.
func TestRemovedStaysOut(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	if err := c.nodes[leader].Remove(t.Context(), c.opts[(leader+2)%3].Name, false); err != nil {
		t.Fatal(err)
	}
	c.expelled((leader + 2) % 3)
	c.members(leader, 2, 0)
}

// TestRemoveLeader: a healthy leader is removed like any other; and one that
// was elected just now knows who is healthy, when it is to step down.
func TestRemoveLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	for range 3 {
		leader := c.leader()
		if err := c.nodes[leader].StepDown(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	gone := c.leader()
	if err := c.nodes[(gone+1)%4].Remove(t.Context(), c.opts[gone].Name, false); err != nil {
		t.Fatal(err)
	}
	c.expelled(gone)
	c.works((gone+1)%4, (gone+2)%4, (gone+3)%4)
}

// TestElectedAgain: a member that is elected while its former term's hand-over
// still hangs, which the library takes for a reason to do nothing, leads when that
// is over.
func TestElectedAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	a := c.leader()
	b, d := (a+1)%3, (a+2)%3
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // takes connections, and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	m := func(i int) *replica { return c.replica(i) }
	transfer := func(from, to int) {
		_ = m(from).transport.TimeoutNow(hraft.ServerID(m(to).id.ID), hraft.ServerAddress(c.opts[to].Address),
			&hraft.TimeoutNowRequest{RPCHeader: hraft.RPCHeader{ProtocolVersion: 3, ID: []byte(m(from).id.ID), Addr: []byte(c.opts[from].Address)}}, &hraft.TimeoutNowResponse{})
	}
	m(a).raft.LeadershipTransferToServer(hraft.ServerID(m(b).id.ID), hraft.ServerAddress(frozen.Addr().String()))
	time.Sleep(20 * time.Millisecond)
	transfer(a, d)
	c.eventually("the second leads", func() error {
		if m(d).term.Load() == nil {
			return errors.New("it does not")
		}
		return nil
	})
	transfer(d, a)
	c.works(a, b, d)
}

// TestRecoverUnknown: a store is recovered with a member that had been cut off when
// another joined. That other one has what the recovered store has not, and is not
// let in when it comes back.
func TestRecoverUnknown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.put(0, "/a", "1")
	c.isolate(0, true)
	c.eventually("the rest has a leader", func() error {
		_, err := inventory.Get(t.Context(), c.nodes[1], "/a")
		return err
	})
	late := c.add(3)
	c.isolate(0, true) // from that one too
	var token string
	c.eventually("a token", func() (err error) {
		token, _, err = c.nodes[1].Token(t.Context(), time.Hour)
		return err
	})
	if err := late.Join(t.Context(), token, false, nil); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		c.put(3, "/lost", "x")
	}
	for i := range 3 {
		if err := c.nodes[i].Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Recover(c.opts[0].Dir, c.opts[0].Address, c.logger("lb1")); err != nil {
		t.Fatal(err)
	}
	n, err := Open(c.opts[0])
	if err != nil {
		t.Fatal(err)
	}
	c.nodes[0] = n
	c.isolate(0, false)
	c.put(0, "/b", "2")
	c.restart(3)
	// Its own log says where the others were, and this where the recovered one is.
	if err := c.nodes[3].dir.SavePeers(membership.Peers{Addresses: []string{c.opts[0].Address}}); err != nil {
		t.Fatal(err)
	}
	c.expelled(3)
	for range 60 {
		c.put(0, "/c", "3")
	}
	if l, err := c.nodes[3].List(t.Context(), "/lost"); err == nil {
		t.Errorf("a member that was not let in reads linearizably: %v", l.KVs)
	}
}

// TestRecoveredAlone: a store is recovered with one member, and the two others,
// which together are most of the former store, come back: at once, or one that was
// only cut off. They learn that they are out, and make no store of their own.
func TestRecoveredAlone(t *testing.T) {
	t.Parallel()
	for _, back := range []string{"started", "cut off"} {
		t.Run(back, func(t *testing.T) {
			c := newCluster(t, 3, secured)
			c.put(0, "/a", "1")
			c.isolate(0, true)
			c.eventually("the rest has a leader", func() error {
				_, err := inventory.Get(t.Context(), c.nodes[1], "/a")
				return err
			})
			c.put(1, "/lost", "x")
			seen, err := c.nodes[1].List(t.Context(), "/")
			if err != nil {
				t.Fatal(err)
			}
			reopen := func(i int) {
				n, err := Open(c.opts[i])
				if err != nil {
					t.Fatal(err)
				}
				c.nodes[i] = n
			}
			if err := c.nodes[0].Close(); err != nil {
				t.Fatal(err)
			}
			if back == "started" {
				c.nodes[1].Close()
				c.nodes[2].Close()
			}
			if _, err := Recover(c.opts[0].Dir, c.opts[0].Address, c.logger("lb1")); err != nil {
				t.Fatal(err)
			}
			reopen(0)
			c.put(0, "/b", "2")
			c.isolate(0, false)
			if back == "started" {
				reopen(1)
				reopen(2)
			}
			c.expelled(1)
			c.expelled(2)
			for _, i := range []int{1, 2} {
				if _, err := c.nodes[i].List(t.Context(), "/"); !errors.Is(err, inventory.ErrNotMember) {
					t.Errorf("a member that is out answers a read: %v", err)
				}
				c.restart(i) // it stays so
				c.expelled(i)
			}
			if err := c.nodes[1].Join(t.Context(), c.token(), false, nil); err != nil {
				t.Fatal(err)
			}
			c.voters(2)
			c.has(1, "/b", "2")
			// Who watched goes on from what is no past of this store.
			err = c.nodes[1].Watch(t.Context(), "/", seen.Revision, func(inventory.Batch) error { return errors.New("it goes on") })
			if !errors.Is(err, inventory.ErrCompacted) {
				t.Errorf("a watch from a revision of the lost past: %v", err)
			}
		})
	}
}

// TestRemoveLeaderAtItself: a leader that is asked to remove itself learns that it was done, though the others end its connections.
func TestRemoveLeaderAtItself(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5, secured)
	for left := 5; left > 2; left-- {
		gone := c.leader()
		if err := c.nodes[gone].Remove(t.Context(), c.opts[gone].Name, false); err != nil {
			t.Fatalf("removing one of %d: %v", left, err)
		}
		c.expelled(gone)
	}
}

// TestFormerLeaderRefusesNoRemoval: a request that comes as the leadership moves, as that of doproxy leave may, is left to the next leader.
func TestFormerLeaderRefusesNoRemoval(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	former := c.leader()
	admin := c.replica(former).term.Load().admin
	if err := c.nodes[former].StepDown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[former].Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{{Key: "/a", Value: []byte("1")}}}); err != nil {
		t.Fatal(err)
	}
	if err := admin.Remove(t.Context(), c.opts[former].Name, false); !errors.Is(err, inventory.ErrUnavailable) {
		t.Errorf("the former leader answers %v", err)
	}
}

// TestHealthAfterElection: a new leader does not take members for unhealthy that have not heard of it yet.
func TestHealthAfterElection(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5)
	for judged := 0; judged < 20; {
		former := c.leader()
		if err := c.nodes[former].StepDown(t.Context()); err != nil {
			t.Fatal(err)
		}
		var leading *term
		for deadline := time.Now().Add(patience); leading == nil; runtime.Gosched() {
			if time.Now().After(deadline) {
				t.Fatal("nobody leads")
			}
			for i := range c.nodes {
				if now := c.replica(i).term.Load(); i != former && now != nil {
					leading = now
				}
			}
		}
		members := leading.admin.List(t.Context()).Members
		if _, err := leading.readIndex(t.Context()); err != nil { // a stall has caused another election, so the members are in a later term
			continue
		}
		judged++
		for _, m := range members {
			if !m.Healthy {
				t.Errorf("%s is unhealthy in term %d", m.Node, leading.number)
			}
		}
	}
}
