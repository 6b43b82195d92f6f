package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestRotateKeys: all members change their keys while each of them writes. No write fails, what
// was sealed before opens, and the former keys let nobody in.
//
//test:race
func TestRotateKeys(t *testing.T) { // not beside others, which leave its nodes no time
	c := newCluster(t, 3, secured)
	sealed := c.seal(0, "secret")
	former := map[string][]byte{}
	fingerprints := map[string]bool{}
	for i := range 3 {
		key, err := os.ReadFile(filepath.Join(c.opts[i].Dir, "key.pem"))
		if err != nil {
			t.Fatal(err)
		}
		former[c.replica(i).id.ID] = key
	}
	all, err := c.nodes[0].Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range all.Members {
		fingerprints[m.Key] = true
	}

	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for i := range 3 {
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				time.Sleep(time.Millisecond) // leaves the nodes time on a busy machine
				op := inventory.Op{Key: fmt.Sprint("/w", i), Value: []byte(strconv.Itoa(n))}
				if _, err := c.nodes[i].Commit(ctx, inventory.Txn{Ops: []inventory.Op{op}}); err != nil && ctx.Err() == nil {
					t.Errorf("node %d, write %d: %v", i, n, err)
				}
			}
		})
	}
	if err := c.nodes[1].RotateKeys(t.Context()); err != nil {
		t.Error(err)
	}
	cancel()
	writers.Wait()

	if all, err = c.nodes[0].Members(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, m := range all.Members {
		if fingerprints[m.Key] {
			t.Errorf("%s has its former key", m.ID)
		}
	}
	for id, key := range former {
		c.intrude(id, key, nil, nil).isShutOut("with a former key", 0, 1, 2)
	}
	for i := range 3 {
		c.opens(i, sealed, "secret")
		if !c.nodes[i].NeedsSealing(sealed) {
			t.Errorf("node %d: it is not to be sealed for the new keys", i)
		}
	}
	refused(t, "another change at once", c.nodes[1].RotateKeys(t.Context()), "wait")
	for i := range 3 {
		c.restart(i)
		c.put(i, "/a", "b")
	}
	c.opens(0, sealed, "secret")
}

// lockedBuffer is what a node has logged.
type lockedBuffer struct {
	mu   sync.Mutex
	data strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data.String()
}

// TestKeysChangedWhileAway: a member that was away while all others changed their keys knows none
// of them. It comes back with a token.
func TestKeysChangedWhileAway(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, secured)
	away := (c.leader() + 1) % 3
	if err := c.nodes[away].Close(); err != nil {
		t.Fatal(err)
	}
	refused(t, "a rotation without it", c.nodes[c.leader()].RotateKeys(t.Context()), "not healthy")
	for _, i := range []int{(away + 1) % 3, (away + 2) % 3} {
		if err := c.nodes[i].ChangeKey(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.put(i, "/a", strconv.Itoa(i))
	}
	var log lockedBuffer
	c.opts[away].Logger = slog.New(slog.NewTextHandler(&log, nil))
	c.open(away)
	c.eventually("it says what to do", func() error {
		if !strings.Contains(log.String(), "run `doproxy cluster token` on one of them") {
			return errors.New("not yet")
		}
		return nil
	})
	if _, err := c.nodes[away].List(t.Context(), "/"); !errors.Is(err, inventory.ErrUnavailable) {
		t.Errorf("it takes others for members whose keys it does not know: %v", err)
	}
	token, _, err := c.nodes[c.leader()].Token(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.nodes[away].Join(t.Context(), token, false, nil); err != nil {
		t.Fatal(err)
	}
	c.voters(3)
	c.put(away, "/b", "c")
}
