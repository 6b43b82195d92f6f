package ingress

import (
	"context"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/control"
)

// Reads can show the previous holder for longer than giveUpAfter although the address has left it. Trying another node would then cut the
// connections that clients have just made, so the leader first tests whether they are served.

const (
	// probeAfter is how long a move is unconfirmed before the first test.
	probeAfter = giveUpAfter / 2
	// probeEvery is the pause between two tests, and probeLife how long a result counts.
	probeEvery, probeLife = 2 * time.Second, 10 * time.Second
)

// Move is a move of an address between two nodes that the cloud has accepted.
type Move struct {
	Address  netip.Addr
	From, To string
}

// arrival is the last test of whether clients are served at an address that is moving.
type arrival struct {
	isBusy bool
	ended  time.Time
	target string // of the move, or "" if the test failed
}

// StartProbe notes a test that is about to begin.
func (f *Facts) StartProbe(m Move, _ time.Time) {
	ip := f.addresses[m.Address]
	ip.arrival.isBusy = true
	f.addresses[m.Address] = ip
}

// EndProbe notes the result of a test.
func (f *Facts) EndProbe(m Move, r control.Answer[bool]) {
	ip := f.addresses[m.Address]
	ip.arrival = arrival{ended: r.Ended}
	if r.Value {
		ip.arrival.target = m.To
	}
	f.addresses[m.Address] = ip
}

// probeArrival plans a test while an accepted move stays unconfirmed.
func (p *addressPlanner) probeArrival(q *plan) {
	a := q.assignment()
	if a == nil || !a.Verified.IsZero() || q.ip.arrival.isBusy {
		return
	}
	if !q.ip.accepted.isAwaited(a.Droplet, p.now) {
		return
	}

	if p.waitUntil(q.ip.accepted.unconfirmedSince.Add(probeAfter)) && p.waitUntil(q.ip.arrival.ended.Add(probeEvery)) {
		p.out.Probes = append(p.out.Probes, Move{Address: q.address, From: a.From, To: a.Node})
	}
}

// isServing reports whether a recent test of the current move has succeeded.
func (p *addressPlanner) isServing(q *plan) bool {
	last := q.ip.arrival
	return last.target == q.assignment().Node && p.now.Before(last.ended.Add(probeLife))
}

// probeCalls returns the tests of a decision.
func (c *controller) probeCalls(v control.View, moves []Move) (all []control.Call) {
	if c.ServesClients == nil {
		return nil
	}
	send := func(ctx context.Context, m Move) (bool, error) {
		return c.ServesClients(ctx, v.State, m.Address, m.From, m.To), nil
	}
	for _, m := range moves {
		all = append(all, control.NewCallFor("connect to reserved IP", m, c.facts.StartProbe, send, c.facts.EndProbe))
	}
	return all
}
