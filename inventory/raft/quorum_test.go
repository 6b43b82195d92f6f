package raft

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
)

// reads says whether a node answers a linearizable read soon. A leader that
// reaches no majority gives up within consensus.LeaderLease.
func (c *cluster) reads(i int) error {
	ctx, cancel := context.WithTimeout(c.Context(), 3*consensus.LeaderLease)
	defer cancel()
	_, err := c.nodes[i].List(ctx, "/")
	return err
}

// TestVoteless: what a member without a vote answers is no proof of leadership.
func TestVoteless(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5)
	c.add(5)
	if err := c.nodes[5].Join(t.Context(), c.token(), false, nil); err != nil {
		t.Fatal(err)
	}
	c.members(0, 5, 1)
	leader := c.leader()
	for i := range 5 {
		if i != leader {
			c.separate(leader, i)
		}
	}
	if err := c.reads(leader); err == nil {
		t.Error("a leader that reaches no other voter answered a read")
	}
}

// TestLateAnswer: what was answered before a question, and comes in after it, is
// no proof of leadership then.
//
//test:race
func TestLateAnswer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	release := c.hold(leader)
	time.Sleep(2 * consensus.HeartbeatInterval) // each heartbeat waits for its answer
	answer := make(chan error, 1)
	go func() { answer <- c.reads(leader) }()
	time.Sleep(20 * time.Millisecond)
	release()
	if <-answer == nil {
		t.Fatal("a read was answered though the others were asked nothing after it")
	}
}

// TestTermBetween: a leader that lost the leadership and won it again does not
// answer reads by what it knew in its former term.
func TestTermBetween(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	l := c.replica(c.leader()).term.Load()
	before := &term{replica: l.replica, number: l.number}
	for l == c.replica(c.leader()).term.Load() {
		_ = l.replica.raft.LeadershipTransfer().Error()
	}
	c.eventually("it leads again", func() error {
		if l.replica.raft.State() != hraft.Leader {
			_ = c.nodes[c.leader()].StepDown(t.Context())
			return consensus.ErrNoLeader
		}
		return nil
	})
	if _, err := before.readIndex(t.Context()); !errors.Is(err, consensus.ErrNoLeader) {
		t.Error("a read of the former term is answered:", err)
	}
}

// TestReadWhenClosed: a question that is open when the member ends, or that comes
// after, has the store's error, not that of a context which the asker never had.
//
//test:race
func TestReadWhenClosed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	m := c.replica(leader)
	l := m.term.Load()
	ctx, cancel := context.WithCancel(t.Context())
	q := consensus.NewQuorum(ctx, m.raft, m.transport)
	open := make(chan error, 1)
	go func() {
		_, err := q.TermAfter(time.Now().Add(time.Hour)) // none hears of this one
		open <- err
	}()
	time.Sleep(20 * time.Millisecond)
	cancel()
	if err := <-open; !errors.Is(err, inventory.ErrUnavailable) {
		t.Error("while it ends:", err)
	}
	if err := c.nodes[leader].Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel = context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := l.readIndex(ctx); !errors.Is(err, inventory.ErrUnavailable) {
		t.Error("after its end:", err)
	}
}

// TestLibraryHeartbeats: the library leaves heartbeats to the leader only while all follow. A member that kept the longer timeout would be
// slow to try a server again, or to stand for election.
func TestLibraryHeartbeats(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	awaitTimeout := func(what string, member func() int, isUsual bool) {
		t.Helper()
		c.eventually(what, func() error {
			if timeout := c.replica(member()).raft.ReloadableConfig().HeartbeatTimeout; (timeout == consensus.HeartbeatTimeout) != isUsual {
				return fmt.Errorf("the timeout is %s", timeout)
			}
			return nil
		})
	}
	awaitTimeout("all follow", c.leader, false)
	away := (c.leader() + 1) % 3
	c.isolate(away, true)
	awaitTimeout("one is away", c.leader, true)
	c.isolate(away, false)
	awaitTimeout("it is back", c.leader, false)
	former := c.leader()
	c.eventually("it hands over", func() error { return c.nodes[former].StepDown(t.Context()) })
	awaitTimeout("it follows", func() int { return former }, true)
}
