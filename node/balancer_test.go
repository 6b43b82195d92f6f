package node

import (
	"context"
	"log/slog"
	"net/netip"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// appliedHAProxy passes on what it is to run.
type appliedHAProxy struct {
	applied chan haproxy.Config
	sample  haproxy.Sample
}

func (h appliedHAProxy) Apply(cfg haproxy.Config, _ int64) { h.applied <- cfg }
func (h appliedHAProxy) Sample() haproxy.Sample            { return h.sample }
func (h appliedHAProxy) Wait(ctx context.Context, _ func(haproxy.Status) bool) (haproxy.Status, error) {
	<-ctx.Done()
	return haproxy.Status{}, ctx.Err()
}

// TestRestartHoldsServers: records of droplets vanished, and the agent starts again. The store has answered before the balancer runs, and
// HAProxy knows nothing of the servers' health for a while. What is held is on disk at once, for the next agent.
func TestRestartHoldsServers(t *testing.T) {
	for name, sample := range map[string]haproxy.Sample{
		"HAProxy has said nothing": {},
		"it has checked nothing":   {Servers: map[string]haproxy.ServerHealth{"web/" + haproxy.ServerName(7): {}}},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testRestartHoldsServers(t, sample) }) })
	}
}

func testRestartHoldsServers(t *testing.T, sample haproxy.Sample) {
	meta, settings := &inventory.Meta{UID: "u1"}, new(inventory.Settings)
	pools := inventory.MapOf(map[string]*inventory.Pool{"web": {PoolSpec: inventory.PoolSpec{Name: "web"}, Mod: 2}})
	droplets := inventory.MapOf(map[string]*inventory.Droplet{"web-0": {
		Name: "web-0", Pool: "web", ID: 7, ServerID: 1, Phase: inventory.Serving, PrivateIPv4: netip.MustParseAddr("10.0.0.7"), Mod: 3,
	}})
	saved := &inventory.State{Meta: meta, Settings: settings, Pools: pools, Droplets: droplets}
	listed := &inventory.State{Meta: meta, Settings: settings, Pools: pools, Listed: true, Revision: 5, Inventory: 5}

	mirror, h := newRegistry(saved), appliedHAProxy{make(chan haproxy.Config), sample}
	file := filepath.Join(t.TempDir(), "inventory.json")
	b := NewBalancer(BalancerOptions{
		Node: "lb-1", SavedFile: file, HAProxy: h, Mirror: mirror,
		Reporter: NewReporter(ReporterOptions{Self: Identity{Name: "lb-1"}, Now: time.Now}),
		Journal:  inventory.NewJournal(nil, nil, inventory.KeysOf("c"), nil), Logger: slog.New(slog.DiscardHandler), Now: time.Now,
	})
	mirror.state.Store(listed)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- b.Run(ctx) }()
	for range 5 {
		if cfg := <-h.applied; len(cfg.Backends) != 1 || len(cfg.Backends[0].Servers) != 1 {
			t.Errorf("HAProxy gets the backends %+v, want web with web-0", cfg.Backends)
			break
		}
	}
	if kept, err := inventory.LoadState(file); err != nil || kept.Droplets.Get("web-0") == nil {
		t.Errorf("web-0 is not on disk: %v", err)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
