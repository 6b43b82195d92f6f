package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	// slowestRestart stays below the 30 s for which a requested restart moves nothing.
	slowestRestart = 26 * time.Second
	// deathLimit is how long the reserved IP may stay at a restarting node that has died, while nothing stands in its way.
	deathLimit = 10 * time.Second
)

// startRestarts adds slow restarts of the holder's agent. No other event begins during one, but earlier faults continue and end.
func startRestarts(*world, *rand.Rand) hooks {
	return hooks{
		options: func(o *agenttest.Options) {
			o.Supervisor = "systemd"
			o.ReservedIP = true
		},
		events: 8, kinds: []kind{{1, (*world).restartSlowly}, {1, (*world).dieDuringRestart}},
	}
}

func (w *world) restartSlowly() (string, func()) {
	n := w.Holder()
	delays := agenttest.StartDelays{Agent: time.Duration(w.random.Int64N(int64(slowestRestart))).Round(time.Millisecond)}
	delays.HAProxy = time.Duration(w.random.Float64() * float64(slowestRestart-delays.Agent)).Round(time.Millisecond)
	if n == nil || !w.areNodesCalm() {
		return "", nil
	}
	return fmt.Sprintf("node restart %s, with the delays %+v", n.Name, delays), func() {
		defer n.SetStartDelays(agenttest.StartDelays{})
		if !w.requestRestart(n, delays) {
			return
		}
		w.wait(delays.Agent + delays.HAProxy + time.Second)
		w.checkStayed(n)
	}
}

func (w *world) dieDuringRestart() (string, func()) {
	n := w.Holder()
	after := time.Duration(w.random.IntN(10)) * time.Second
	d := deathLimit + 5*time.Second + w.span()
	isMachine := w.random.IntN(2) == 0
	if n == nil || !w.areNodesCalm() {
		return "", nil
	}

	what := "HAProxy"
	die := func() { n.HAProxy.SetRunning(false) }
	revive := func() { n.HAProxy.SetRunning(true) }
	if isMachine {
		what = "machine"
		die = n.PowerOff
		revive = n.PowerOn
	}
	return fmt.Sprintf("node restart %s, whose %s dies after %s for %s", n.Name, what, after, d), func() {
		defer n.SetStartDelays(agenttest.StartDelays{})
		if !w.requestRestart(n, agenttest.StartDelays{Agent: slowestRestart}) {
			return
		}
		w.wait(after)
		w.checkStayed(n)

		end := w.beginOutage(n, true)
		w.isAway(n, d)
		die()
		w.endAfter(d, "the "+what+" of "+n.Name+" starts", func() {
			revive()
			end()
		})
		w.wait(deathLimit + 2*time.Second)
		w.checkLeft(n)
	}
}

// areNodesCalm reports whether every node is eligible, and has had no fault lately that could move its traffic or blind it as a peer.
func (w *world) areNodesCalm() bool {
	state := w.State()
	standings := eligibility.At(state)
	w.mu.Lock()
	defer w.mu.Unlock()
	isTroubled := func(n *agenttest.Node) bool {
		if !n.IsRunning() || !standings[n.Name].MayTake() {
			return true
		}
		hasFault := hadLately(w.away, n) || hadLately(w.noAPI, n) || hadLately(w.closed, n)
		return hasFault || w.delays[n] > 0 || !eligibility.IsPublicAddressOpen(state, n.Name)
	}
	for l := range w.cuts {
		if time.Since(w.cuts.end(l)) < steady {
			return false
		}
	}

	isStoreSteady := w.snapshots == 0 && time.Since(w.restored) > steady
	isIdle := !w.isAnyOff && !state.Restart.IsUnderWay()
	return isStoreSteady && isIdle && !slices.ContainsFunc(w.CurrentNodes(), isTroubled)
}

// requestRestart reports whether the leader has asked an agent to restart within a second.
func (w *world) requestRestart(n *agenttest.Node, delays agenttest.StartDelays) bool {
	requested := func() time.Time { return w.State().Members.Get(n.Name).Restart }
	before := requested()
	n.SetStartDelays(delays)
	w.isAway(n, delays.Agent+delays.HAProxy+2*time.Second)
	w.Try("node", "restart", n.Name, "--yes", "--timeout", "1s") // the leader continues without the command
	return !requested().Equal(before)
}

// wait lets time pass, and delays the later events by as much.
func (w *world) wait(d time.Duration) {
	w.next = w.next.Add(d)
	w.sleep(d)
}

// checkStayed: a restart that is in progress, or has just ended, has not moved the reserved IP.
func (w *world) checkStayed(n *agenttest.Node) {
	state := w.State()
	w.mu.Lock()
	defer w.mu.Unlock()
	if m := state.Members.Get(n.Name); m == nil || !m.Drained.IsZero() { // the leader is replacing it
		return
	}

	w.reached[SlowRestart] = true
	if a := state.Assignments.Get(w.ReservedIP); hasFailedOver(a, n) {
		w.failf("the reserved IP leaves %s during a requested restart: %s", n.Name, a.Reason)
	}
}

func hasFailedOver(a *inventory.Assignment, from *agenttest.Node) bool {
	return a != nil && a.From == from.Name && a.Node != from.Name
}

// checkLeft: the restart has not kept the reserved IP at a node that has died.
func (w *world) checkLeft(n *agenttest.Node) {
	holder := w.Holder()
	w.mu.Lock()
	defer w.mu.Unlock()
	if holder != n {
		w.reached[DeathDuringRestart] = true
	} else if time.Since(w.outage.movable) > deathLimit {
		w.failf("the reserved IP is at %s, which died during its restart, and could have moved for %s", n.Name, deathLimit)
	}
}
