// Package uplink runs on every node, and collects the evidence by which internal/model/eligibility finds a node that is cut off from the
// internet, a leader that cannot call DigitalOcean, or a HAProxy that serves while its agent restarts. It decides nothing.
//
// Nodes connect to each other's public addresses all the time. They test DigitalOcean's API only while one of them has a doubt.
package uplink

import (
	"context"
	"net"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// roundInterval is the time between two rounds of probes, and probeTimeout the time for one. That leaves room for one lost SYN.
	roundInterval = 2 * time.Second
	probeTimeout  = 1800 * time.Millisecond
	// handBackDelay is how long a node that has handed over avoids the leadership.
	handBackDelay = 10 * time.Minute
)

// Options are the dependencies of a Monitor. All are required.
type Options struct {
	Node  string
	State func() *inventory.State
	// Dial connects to a public address.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Ping returns an error if DigitalOcean's API does not respond.
	Ping    func(ctx context.Context) error
	HAProxy HAProxy
	// Report receives inventory.Node.Uplink when it changes. It must not block.
	Report func(inventory.Uplink)
}

// Monitor probes the public network from one node. Its methods are safe for concurrent use.
type Monitor struct {
	o Options

	hasStalledCall atomic.Bool
	handedOver     atomic.Pointer[time.Time]

	// These belong to Run.
	api      apiTest
	arrivals arrivals
}

// NewMonitor returns a Monitor that probes while it runs.
func NewMonitor(o Options) *Monitor { return &Monitor{o: o, arrivals: arrivals{haproxy: o.HAProxy}} }

// NoteStalledCall starts a test of the API, because a real call has no response. It does not block.
func (m *Monitor) NoteStalledCall() { m.hasStalledCall.Store(true) }

// NoteHandover records that this node has given up the leadership.
func (m *Monitor) NoteHandover() { m.handedOver.Store(new(time.Now())) }

// Run probes until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	var reported inventory.Uplink
	for timing.Sleep(ctx, inventory.UntilTick(roundInterval)) == nil {
		found := m.probe(ctx, m.o.State(), time.Now())
		if ctx.Err() == nil && !reflect.DeepEqual(found, reported) {
			reported = found
			m.o.Report(found)
		}
	}
	return nil
}

// probe runs one round.
func (m *Monitor) probe(ctx context.Context, s *inventory.State, now time.Time) (found inventory.Uplink) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	var probes sync.WaitGroup
	if m.api.misses > 0 {
		probes.Go(func() { m.arrivals.update(ctx, now) })
	}
	switch why := m.occasion(s); {
	case m.api.isDue(why, now):
		m.hasStalledCall.Store(false)
		probes.Go(func() { m.api.record(m.o.Ping(ctx), now) })
	case why == noDoubt:
		m.api = apiTest{}
	}
	found.Peers = m.probePeers(ctx, s)
	probes.Wait()

	found.API = m.api.result()
	found.IsIdle = found.API == inventory.APISilent && m.arrivals.isIdle(now)
	if at := m.handedOver.Load(); at != nil {
		found.HasHandedOver = now.Sub(*at) < handBackDelay
	}
	return found
}

// occasion returns the most urgent reason to test the API.
func (m *Monitor) occasion(s *inventory.State) occasion {
	for _, n := range s.SortedNodes() {
		isInDoubt := n.Uplink.API == inventory.APIDoubtful || n.Uplink.API == inventory.APISilent
		if isInDoubt && n.Name != m.o.Node {
			return peerInDoubt
		}
	}
	if m.hasStalledCall.Load() || eligibility.IsPublicAddressClosed(s, m.o.Node) {
		return ownDoubt
	}
	return noDoubt
}
