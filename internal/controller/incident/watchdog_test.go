package incident

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

type countingSender struct{ count atomic.Int32 }

func (s *countingSender) Send(context.Context, *inventory.Webhook, inventory.Event) (webhook.Answer, error) {
	s.count.Add(1)
	return webhook.Answer{}, nil
}

// An agent that wakes has lost its connections, and needs a few seconds to find the store again.
func TestFrozenNodeDoesNotPageWhenItWakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := time.Now().Add(time.Minute)
		woken := frozen.Add(time.Minute)
		problem := func() *inventory.Condition {
			if time.Now().Before(frozen) {
				return nil
			}
			if time.Sleep(time.Until(woken)); time.Since(woken) < 10*time.Second {
				return &inventory.Condition{Type: inventory.EventStoreUnreachable}
			}
			return nil
		}
		if got := countPages(t, nil, problem, 5*time.Minute); got != 0 {
			t.Errorf("got %d notifications, want none", got)
		}
	})
}

// Until an agent uses the new store, there is no leader to move traffic or to page.
func TestUnfinishedMigrationPages(t *testing.T) {
	problem := func() *inventory.Condition { return &inventory.Condition{Type: inventory.EventStoreUnreachable} }
	for lasts, want := range map[time.Duration]int32{50 * time.Second: 0, 70 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			if got := countPages(t, inventory.ErrMoved, problem, lasts); got != want {
				t.Errorf("got %d notifications after %s, want %d", got, lasts, want)
			}
		})
	}
}

// countPages runs the watchdog of a single node for some time.
func countPages(t *testing.T, storeErr error, problem func() *inventory.Condition, lasts time.Duration) int32 {
	t.Helper()
	st := inventory.NewState()
	st.Err = storeErr
	st.Members.Set("lb-1", &inventory.Member{Name: "lb-1"})
	st.Settings = &inventory.Settings{}
	st.Settings.Notifications = &inventory.Notifications{Webhooks: []inventory.Webhook{{Name: "pager", Incidents: "critical"}}}
	state := func() *inventory.State { return st }
	key, err := peer.LoadKey(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	peers, err := peer.New(peer.Options{Node: "lb-1", Key: key, State: state})
	if err != nil {
		t.Fatal(err)
	}

	var sender countingSender
	w := NewWatchdog(WatchdogOptions{
		Node: "lb-1", Path: filepath.Join(t.TempDir(), "outage.json"), State: state, StoreProblem: problem,
		Report: func() *inventory.Node { return nil }, Peers: peers, Sender: &sender, Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithTimeout(t.Context(), lasts)
	defer cancel()
	if err := w.Run(ctx); err != nil {
		t.Fatal(err)
	}

	return sender.count.Load()
}
