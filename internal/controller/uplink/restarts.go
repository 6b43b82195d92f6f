package uplink

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// restartGrace is how long peers vouch for a node after the request for its restart.
	restartGrace = 30 * time.Second
	// These find a dead HAProxy about as soon as its agent would, and a dead machine before its lease would expire. The timeout leaves room
	// for one lost SYN.
	restartProbeInterval = 50 * time.Millisecond
	restartProbeTimeout  = 1200 * time.Millisecond
)

// RestartWatch connects to the HAProxy of each other node whose agent was asked to restart. Each node measures the 30 seconds by its own
// clock, so they depend neither on who leads nor on the other clocks. All exported fields are required.
type RestartWatch struct {
	Node   string
	Mirror interface {
		State() *inventory.State
		Subscribe() (wake <-chan struct{}, cancel func())
	}
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Report receives inventory.Uplink.Restarting when it changes. It must not block.
	Report func(map[string]bool)

	peers map[string]*watchedPeer // belongs to Run

	mu       sync.Mutex
	connects map[string]bool // replaced on each change, because Report keeps it
}

// watchedPeer is what a RestartWatch remembers of another node.
type watchedPeer struct {
	// restart is its last inventory.Member.Restart, which identifies a request and outlasts it.
	restart time.Time
	// report is its last one, which may expire before the request is seen.
	report *inventory.Node
	// stop ends the probes and waits for them.
	stop func()
}

// Run watches until ctx ends.
func (w *RestartWatch) Run(ctx context.Context) error {
	wake, cancel := w.Mirror.Subscribe()
	defer cancel()
	w.peers = map[string]*watchedPeer{}
	for ctx.Err() == nil {
		s := w.Mirror.State()
		for m := range s.Members.Values() {
			w.observe(ctx, s, m)
		}
		select {
		case <-ctx.Done():
		case <-wake:
		}
	}

	for _, peer := range w.peers {
		peer.stop()
	}
	return nil
}

// observe starts the probes of a member if its restart has just been requested.
func (w *RestartWatch) observe(ctx context.Context, s *inventory.State, m *inventory.Member) {
	if m.Name == w.Node {
		return
	}
	peer := w.peers[m.Name]
	if peer == nil {
		peer = &watchedPeer{restart: m.Restart, stop: func() {}}
		w.peers[m.Name] = peer
	}
	if report := s.Nodes.Get(m.Name); report != nil {
		peer.report = report
	}

	isRequested := !m.Restart.IsZero() && !m.Restart.Equal(peer.restart)
	peer.restart = m.Restart
	if !isRequested || !hasMovableTraffic(s) {
		return
	}
	address := restartAddress(s, peer.report)
	if address == "" {
		return
	}

	peer.stop()
	ctx, cancel := context.WithTimeout(ctx, restartGrace)
	var probes sync.WaitGroup
	probes.Go(func() { w.probe(ctx, m.Name, address) })
	peer.stop = func() {
		cancel()
		probes.Wait()
	}
}

// restartAddress returns where to connect to a node's HAProxy, or "". That is its private address if a firewall closes the public one to
// peers. n may be nil.
func restartAddress(s *inventory.State, n *inventory.Node) string {
	if n == nil {
		return ""
	}
	isClosed := !n.PublicIPv4.IsValid() || eligibility.IsPublicAddressClosed(s, n.Name)
	if isClosed {
		return frontendAddress(n, n.PrivateIPv4)
	}
	return frontendAddress(n, n.PublicIPv4)
}

// probe reports whether a node's HAProxy accepts connections until ctx ends, and then withdraws the result.
func (w *RestartWatch) probe(ctx context.Context, name, address string) {
	defer w.update(func(connects map[string]bool) { delete(connects, name) })
	for ctx.Err() == nil {
		isAccepted := w.isAccepted(ctx, address)
		if ctx.Err() == nil {
			w.update(func(connects map[string]bool) { connects[name] = isAccepted })
		}
		_ = timing.Sleep(ctx, restartProbeInterval)
	}
}

// isAccepted reports whether a connection succeeds. Unlike in Monitor.connects, a refusal is a failure: HAProxy has stopped.
func (w *RestartWatch) isAccepted(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, restartProbeTimeout)
	defer cancel()
	conn, err := w.Dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was sent
	return true
}

func (w *RestartWatch) update(change func(connects map[string]bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := map[string]bool{}
	maps.Copy(next, w.connects)
	change(next)
	if maps.Equal(next, w.connects) {
		return
	}

	if len(next) == 0 {
		next = nil
	}
	w.connects = next
	w.Report(next)
}
