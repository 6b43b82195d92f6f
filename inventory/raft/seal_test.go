package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// opens waits until a node opens a sealed secret.
func (c *cluster) opens(i int, sealed []byte, want string) {
	c.Helper()
	c.eventually(fmt.Sprint("node ", i, " opens it"), func() error {
		secret, err := c.nodes[i].Unseal(c.Context(), sealed)
		if err == nil && string(secret) != want {
			c.Fatalf("node %d reads %q, want %q", i, secret, want)
		}
		return err
	})
}

// seal waits until a node has sealed a secret.
func (c *cluster) seal(i int, secret string) (sealed []byte) {
	c.Helper()
	c.eventually("it is sealed", func() (err error) {
		sealed, err = c.nodes[i].Seal(c.Context(), []byte(secret))
		return err
	})
	return sealed
}

// TestSealedSecret: a secret that is sealed in the store is open to members as long as two are up.
// What one of them has on its disk does not open it, and one that was removed gets no help.
func TestSealedSecret(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, secured)
	alone := c.seal(0, "alone")
	c.opens(0, alone, "alone")
	for i := 1; i < 4; i++ {
		c.add(i, secured)
		c.join(i)
	}
	c.opens(3, alone, "alone") // with the help of the one that it was sealed for
	if !c.nodes[3].NeedsSealing(alone) {
		t.Error("it is not to be sealed anew for new members")
	}
	sealed := c.seal(1, "secret")
	for i := range 4 {
		c.opens(i, sealed, "secret")
		if c.nodes[i].NeedsSealing(sealed) {
			t.Errorf("node %d: it is sealed for others than the members", i)
		}
	}

	leader := c.leader()
	gone, other := (leader+1)%4, (leader+2)%4
	id := c.replica(gone).id.ID
	if err := c.nodes[gone].Close(); err != nil {
		t.Fatal(err)
	}
	key, err := os.ReadFile(filepath.Join(c.opts[gone].Dir, "key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	pair, err := pki.NewPair(id, key, nil, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	parsed, shares := new(storev1.Sealed), map[uint32][]byte{}
	if err := proto.Unmarshal(sealed, parsed); err != nil {
		t.Fatal(err)
	}
	for _, s := range parsed.Shares {
		if share, err := pair.OpenShare(s.Box); err == nil {
			shares[s.Number] = share
		}
	}
	if secret, err := pki.Unseal(parsed, shares); err == nil || len(shares) != 1 {
		t.Errorf("a disk with %d shares gives it away: %s", len(shares), secret)
	}
	c.eventually("it is removed", func() error { return c.nodes[leader].Remove(t.Context(), c.opts[gone].Name, false) })
	c.put(other, "/a", "b")
	thief := c.intrude(id, key, nil, nil)
	for _, i := range []int{leader, other} {
		peer, err := thief.peers.At(c.opts[i].Address)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range parsed.Shares {
			if _, err := peer.OpenShare(t.Context(), &storev1.OpenShareRequest{Box: s.Box}); err == nil {
				t.Errorf("node %d helps a removed member", i)
			}
		}
		c.eventually("it is to be sealed anew", func() error {
			if !c.nodes[i].NeedsSealing(sealed) {
				return errors.New("it is not")
			}
			return nil
		})
	}
	c.opens(other, sealed, "secret")
}

// TestSealedPlain: members that speak without TLS have no keys, and keep a secret as it is.
func TestSealedPlain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	sealed := c.seal(0, "secret")
	c.opens(0, sealed, "secret")
	if c.nodes[0].NeedsSealing(sealed) {
		t.Error("it is to be sealed anew")
	}
	if _, err := c.nodes[0].Unseal(t.Context(), []byte("garbage")); err == nil || errors.Is(err, inventory.ErrUnavailable) {
		t.Errorf("garbage: %v", err)
	}
}

// TestSealedSecretIsLost: a secret is lost only when its members are gone from the store, not while they are down.
func TestSealedSecretIsLost(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, secured)
	sealed := c.seal(0, "secret")
	for _, i := range []int{1, 2} {
		if err := c.nodes[i].Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.nodes[0].Unseal(t.Context(), sealed); !errors.Is(err, inventory.ErrUnavailable) || errors.Is(err, inventory.ErrSecretLost) {
		t.Errorf("while two members are down: %v", err)
	}
	if err := c.nodes[0].Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Recover(c.opts[0].Dir, c.opts[0].Address, c.logger("lb1")); err != nil {
		t.Fatal(err)
	}
	var err error
	if c.nodes[0], err = Open(c.opts[0]); err != nil {
		t.Fatal(err)
	}
	c.eventually("it is lost", func() error {
		if _, err := c.nodes[0].Unseal(t.Context(), sealed); !errors.Is(err, inventory.ErrSecretLost) {
			return fmt.Errorf("after a recovery: %w", err)
		}
		return nil
	})
}
