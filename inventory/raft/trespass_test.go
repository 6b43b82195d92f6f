package raft

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/membership"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	"github.com/doproxy/doproxy/inventory/raft/transport"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

func secured(o *Options) { o.Plain = false }

// expelled waits until a node knows that the others have gone on without it.
func (c *cluster) expelled(i int) {
	c.Helper()
	c.eventually("it knows that it is no member", func() error {
		if c.nodes[i].expulsion() == nil {
			return errors.New("not yet")
		}
		return nil
	})
}

// TestAnothersID: a token is good for a member of its own, and for no certificate
// of one that is there, or was; and a certificate for no other member's address.
func TestAnothersID(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, secured)
	leader := c.leader()
	victim := c.replica((leader + 1) % 3)
	token, err := pki.ParseToken(c.token())
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{victim.id.ID, "evil", "evil-", "evil-x", victim.id.ID + "-00000000"} {
		_, csr, err := pki.NewRequest(id)
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.nodes[leader].requestJoin(t.Context(), token, &storev1.JoinRequest{TokenId: token.ID, Secret: token.Secret, Node: "evil", Address: freeAddress(t), Id: id, Csr: csr})
		refused(t, id, err, "not valid for a new member")
	}
	peer, err := victim.peers.At(c.opts[leader].Address)
	if err != nil {
		t.Fatal(err)
	}
	other := c.replica(leader).id.ID
	if _, err := peer.Register(t.Context(), &storev1.RegisterRequest{Id: other, Node: c.opts[leader].Name, Address: freeAddress(t), Cluster: victim.id.Cluster}); err == nil {
		t.Error("a member gave another's address")
	}
}

// TestRemovedIsCutOff: a member that was removed does nothing more by the
// connections that it has.
func TestRemovedIsCutOff(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, secured)
	leader := c.leader()
	gone := (leader + 1) % 4
	m := c.replica(gone)
	peer, err := m.peers.At(c.opts[leader].Address)
	if err != nil {
		t.Fatal(err)
	}
	write := func(key string) error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := peer.Submit(ctx, &storev1.SubmitRequest{Command: &storev1.Command{Kind: &storev1.Command_Txn{Txn: &storev1.Txn{
			Ops: []*storev1.Op{{Key: key, Value: []byte("x")}},
		}}}})
		return err
	}
	if err := write("_store/removed/" + "lb9"); err == nil {
		t.Error("a member wrote who is removed")
	}
	if err := write("/a"); err != nil {
		t.Fatal(err)
	}
	if err := c.nodes[leader].Remove(t.Context(), c.opts[gone].Name, false); err != nil {
		t.Fatal(err)
	}
	c.eventually("it is cut off", func() error {
		if write("/b") == nil {
			return errors.New("it still writes")
		}
		return nil
	})
	c.expelled(gone)
}

// TestRemovedWhileAway: a member that was cut off when it was removed learns of it
// when it is back, and can join anew.
func TestRemovedWhileAway(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, secured)
	leader := c.leader()
	away := (leader + 1) % 3
	c.isolate(away, true)
	if err := c.nodes[leader].Remove(t.Context(), c.opts[away].Name, false); err != nil {
		t.Fatal(err)
	}
	c.isolate(away, false)
	c.expelled(away)
	var token string
	c.eventually("a token", func() (err error) {
		token, _, err = c.nodes[leader].Token(t.Context(), time.Hour)
		return err
	})
	if err := c.nodes[away].Join(t.Context(), token, false, nil); err != nil {
		t.Fatal(err)
	}
	c.voters(3)
}

// TestUnknownForwarded: a change of a kind that the leader does not know is not
// put into the log, where it would stop every member of its version.
func TestUnknownForwarded(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	follower := c.replica((leader + 1) % 3)
	peer, err := follower.peers.At(c.opts[leader].Address)
	if err != nil {
		t.Fatal(err)
	}
	later := &storev1.Command{Kind: &storev1.Command_Txn{Txn: &storev1.Txn{Ops: []*storev1.Op{{Key: "/a"}}}}}
	later.GetTxn().Ops[0].ProtoReflect().SetUnknown([]byte{0x82, 0x7d, 0x00}) // field 2000, empty
	for _, c := range []*storev1.Command{nil, {}, later} {
		if _, err := peer.Submit(t.Context(), &storev1.SubmitRequest{Command: c}); err == nil {
			t.Errorf("%v was taken", c)
		}
	}
	for i := range 3 {
		c.put(i, "/a", "b")
	}
}

// TestSessionOfAnotherStore: a process that joins another store brings nothing of
// its session with the former one.
func TestSessionOfAnotherStore(t *testing.T) {
	t.Parallel()
	x, y := newCluster(t, 2), newCluster(t, 1)
	move := x.add(2)
	x.join(2)
	// Both stores have sessions, and are about as far.
	for i := range 20 {
		x.put(2, "/x", strconv.Itoa(i))
		y.put(0, "/y", strconv.Itoa(i))
	}
	if err := x.nodes[0].Remove(t.Context(), "lb3", false); err != nil {
		t.Fatal(err)
	}
	x.expelled(2)
	if err := move.Join(t.Context(), y.token(), false, nil); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		for _, n := range []*Node{move, y.nodes[0]} {
			key := fmt.Sprintf("/%p/%d", n, i)
			if _, err := n.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{{Key: key, Value: []byte("v")}}}); err != nil {
				t.Fatal(err)
			}
			if kv, err := inventory.Get(t.Context(), n, key); err != nil || string(kv.Value) != "v" {
				rerun.Forbid(t, rerun.ViolatedInvariant)
				t.Fatalf("a write that was acknowledged is not there: %q, %v", kv.Value, err)
			}
		}
	}
}

// TestAddressOfAnotherStore: a member finds one of another store where a peer was.
// That one does not know it, which is no reason to leave its own.
func TestAddressOfAnotherStore(t *testing.T) {
	t.Parallel()
	x, y := newCluster(t, 1), newCluster(t, 1)
	if err := x.nodes[0].dir.SavePeers(membership.Peers{Addresses: []string{y.opts[0].Address}}); err != nil {
		t.Fatal(err)
	}
	x.restart(0)
	x.put(0, "/a", "b")
	if why := x.nodes[0].expulsion(); why != nil {
		t.Error(why)
	}
}

// TestUnauthenticated: connections that say nothing, as many as there may be, do not keep
// a member out.
func TestUnauthenticated(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, secured)
	a := c.leader()
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	for i := range 2 * transport.MaxUnauthenticated {
		all.Go(func() {
			from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i%8))}}
			for ctx.Err() == nil {
				if conn, err := from.DialContext(ctx, "tcp", c.opts[a].Address); err == nil {
					end := context.AfterFunc(ctx, func() { conn.Close() })
					_, _ = conn.Read(make([]byte, 1))
					end()
					conn.Close()
				}
				select {
				case <-ctx.Done():
				case <-time.After(100 * time.Millisecond):
				}
			}
		})
	}
	b := (a + 1) % 3
	c.eventually("they are there", func() error {
		if now := c.replica(a).port.Unauthenticated(); now < transport.MaxUnauthenticated*9/10 {
			return fmt.Errorf("%d are", now)
		}
		return nil
	})
	c.restart(b)
	c.put(b, "/a", "1")
}

// TestAccessAttempts: a member reports who joins, who uses a token again, and who comes back after its removal.
func TestAccessAttempts(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, secured)
	attempts := make(chan AccessAttempt, 100)
	for _, n := range c.nodes {
		n.OnAccess(func(a AccessAttempt) {
			select {
			case attempts <- a:
			default:
			}
		})
	}
	next := func(want func(AccessAttempt) bool) {
		t.Helper()
		deadline := time.After(30 * time.Second)
		for {
			select {
			case a := <-attempts:
				if want(a) {
					return
				}
			case <-deadline:
				t.Fatal("it was not reported")
			}
		}
	}
	token := c.token()
	c.add(3, secured)
	c.add(4, secured)
	if err := c.nodes[3].Join(t.Context(), token, false, nil); err != nil {
		t.Fatal(err)
	}
	next(func(a AccessAttempt) bool {
		return a.IsJoin && a.Err == nil && a.Node == c.opts[3].Name && a.Address != ""
	})
	if err := c.nodes[4].Join(t.Context(), token, false, nil); err == nil {
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Error("a token was good twice")
	}
	next(func(a AccessAttempt) bool {
		return a.IsJoin && errors.Is(a.Err, inventory.ErrRefused) && a.Node == c.opts[4].Name
	})
	c.voters(4)
	c.isolate(3, true)
	leader := c.leader()
	if err := c.nodes[leader].Remove(t.Context(), c.opts[3].Name, false); err != nil {
		t.Fatal(err)
	}
	c.isolate(3, false)
	next(func(a AccessAttempt) bool {
		return !a.IsJoin && a.Err != nil && strings.HasPrefix(a.Member, c.opts[3].Name+"-")
	})
}
