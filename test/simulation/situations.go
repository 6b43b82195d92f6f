package simulation

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// Situation is a rare combination of events. Run reports those that occurred, so that a test can tell whether its seed still reaches one.
type Situation string

// Situations that once broke doproxy or a check.
const (
	BriefSickness         Situation = "HAProxy notices a sickness that falls between two checks"
	DeleteOfReplaced      Situation = "a delete names a droplet that is already being replaced"
	RecoveryAtEviction    Situation = "a droplet recovers just as it is evicted for being down"
	LateForeignDelete     Situation = "a delete by someone else takes effect after its timeout"
	RestoredLeaderKey     Situation = "a restore brings back the key of a previous leader"
	SingleVoter           Situation = "droplets boot while one node is unresponsive and another rejects changes"
	StaleReport           Situation = "the last serving droplet dies while another drains and a node's report is stale"
	RejectionWithoutAgent Situation = "HAProxy accepts changes again while its agent is away"
	DeleteAfterScaleIn    Situation = "a delete follows a scale-in between two checks"
	SlowReturn            Situation = "a slow HAProxy needs a droplet that returns from draining"
	CreateAfterRestore    Situation = "a create takes effect after a restore has erased its record"
	DeleteOfRunner        Situation = "a delete aborts a release command"
	FailedCommandResumed  Situation = "a plain resume retries a failed release command"
	KeptRestored          Situation = "a rollback restores a kept droplet"
	GroupRolledBack       Situation = "a linked pool rolls back its source"
	OutageAwaited         Situation = "a rollout waits for a shared outage"
	FlappingAwaited       Situation = "a rollout waits for new droplets that flap"
	AgeingStopped         Situation = "a broken image stops the replacements for max_age"
	CanaryPassed          Situation = "a canary passes its analysis"
	DeployWhileWaking     Situation = "a deploy begins while a pool has only booting droplets"
	DeployAfterRestore    Situation = "a deploy begins before a restored pool has recovered"
	StaleDiagnosis        Situation = "a leader begins with a report of a network fault that has ended"
	SlowRestart           Situation = "the holder keeps the reserved IP through a slow restart"
	DeathDuringRestart    Situation = "the holder dies during its restart and loses the reserved IP"
	BlockedLeader         Situation = "a leader that Cloudflare blocks hands over"
)

// noteSituations records the situations that no check has to model. w.mu is held.
func (w *world) noteSituations(state *inventory.State) {
	now := time.Now()
	isAway := func(n *agenttest.Node) bool { return now.Before(w.away.end(n)) }
	isStale := func(n *agenttest.Node) bool { return isAway(n) && state.Nodes.Get(n.Name) != nil }
	answering := map[inventory.Phase]bool{}
	for _, d := range state.PoolDroplets(pool) {
		answering[d.Phase] = answering[d.Phase] || !w.serving[int(d.ID)].IsZero()
	}
	_, isBooting := answering[inventory.Booting]
	if isBooting && len(w.refusing) > 0 && state.Nodes.Len() < len(w.CurrentNodes()) {
		w.reached[SingleVoter] = true
	}
	w.noteDeploy(state, answering)
	isUp, exists := answering[inventory.Serving]
	if exists && !isUp && answering[inventory.Draining] && slices.ContainsFunc(w.CurrentNodes(), isStale) {
		w.reached[StaleReport] = true
	}
	for name, id := range w.names {
		if w.created[id].Equal(now) && now.Sub(w.restored) < callLife && state.Droplets.Get(name) == nil {
			w.reached[CreateAfterRestore] = true
		}
	}
}

// noteDeploy records the situation in which a rollout has just begun. phases has those of the pool's droplets as its keys.
func (w *world) noteDeploy(state *inventory.State, phases map[inventory.Phase]bool) {
	r := state.Rollouts.Get(pool)
	if r == nil || time.Since(r.Started) > time.Second {
		return
	}
	_, isBooting := phases[inventory.Booting]
	if _, isServing := phases[inventory.Serving]; isBooting && !isServing {
		w.reached[DeployWhileWaking] = true
	}
	if p := state.Pools.Get(pool); p != nil && !p.RestoredAt.IsZero() {
		w.reached[DeployAfterRestore] = true
	}
}
