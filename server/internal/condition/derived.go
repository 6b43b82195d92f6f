package condition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

const (
	// rollbackNotice is how long an automatic rollback stays a condition, unless another rollout starts.
	rollbackNotice = time.Hour
	// restartGrace is how long a requested restart excuses an unresponsive node, and drainedRestartGrace one that was drained for it.
	restartGrace, drainedRestartGrace = 2 * time.Minute, 10 * time.Minute
)

// OfHealth returns the conditions that describe health, in addition to Active.
func OfHealth(st *inventory.State, now time.Time) (all []inventory.Condition) {
	if st.Err != nil {
		return nil
	}
	for _, p := range st.SortedPools() {
		if c := OfTraffic(st, p, now); c != nil {
			all = append(all, *c)
		}
		if !p.RestoredAt.IsZero() {
			all = append(all, ofPool(inventory.EventPoolRestored, p.Name, p.RestoredAt,
				"the pool's record is older than its droplets, so surplus droplets are not removed",
				"`doproxy scale "+p.Name+"=N` or `doproxy confirm "+p.Name+"`"))
		}
		all = append(all, ofSilence(p.Silence, p.Name, "", now)...)
		all = append(all, redirectedCheck(st, p)...)
		all = append(all, rateLimitedCheck(st, p)...)
		all = append(all, OfHeldRedirect(st, p)...)
		all = append(all, ofRollout(st, p.Name, now)...)
		all = append(all, ofLock(p)...)
		all = append(all, revertedSecrets(p)...)
		all = append(all, ofShift(st, p, now)...)
	}
	for _, n := range st.SortedNodes() {
		if n.HAProxy == "failed" {
			all = append(all, ofNode(inventory.EventHAProxyDown, n.Name, n.HAProxySince,
				strings.TrimSuffix("HAProxy is stopped or hung: "+n.Error, ": "), "run `systemctl restart haproxy` on "+n.Name))
		}
	}
	for _, name := range slices.Sorted(st.Members.Keys()) {
		all = append(all, ofSilence(st.Members.Get(name).Silence, "", name, now)...)
		all = append(all, plannedDowntime(st, st.Members.Get(name), now)...)
	}
	for key, reason := range lists.ByKey(st.Unreadable) {
		all = append(all, inventory.Condition{Key: "unreadable " + key, Type: condition.RecordUnreadable,
			Message: "the record " + key + " cannot be read: " + reason})
	}
	return slices.Concat(all, ofProxyHeaders(st), expiringCredentials(st, now), manualReplacement(st))
}

// manualReplacement notes that a launched etcd has load_balancers.disabled, which earlier versions always set.
func manualReplacement(st *inventory.State) []inventory.Condition {
	if launchedetcd.Name(st) == "" {
		return nil
	}
	if l := st.Settings.LoadBalancers; l == nil || !l.Disabled {
		return nil
	}
	return []inventory.Condition{{
		Key: string(condition.LoadBalancerManual), Type: condition.LoadBalancerManual,
		Message: "lost load balancers are not replaced automatically, because load_balancers.disabled is set",
		Fix:     "to turn replacement on, " + launchedetcd.TurnOnFix(st),
	}}
}

func ofRollout(st *inventory.State, pool string, now time.Time) (all []inventory.Condition) {
	r := st.Rollouts.Get(pool)
	if r == nil {
		return nil
	}
	if state := release.StateOf(st, st.Pools.Get(pool)); state.NeedsOperator() && state != release.Failed {
		p := r.Paused
		pause := &pb.RolloutPause{Reason: string(p.Reason), Message: p.Message}
		fix := "`doproxy rollout resume " + pool + "`"
		if state == release.Inconclusive {
			fix = api.RolloutPauseFix(pool, pause)
		}
		all = append(all, ofPool(condition.RolloutPaused, pool, p.Since, "the rollout is paused: "+api.RolloutPauseText(pause), fix))
	}
	current := st.Generations.Get(inventory.GenerationName(pool, r.Generation))
	if failed := revertedGeneration(st, pool); failed != nil && now.Sub(current.Created) < rollbackNotice {
		all = append(all, ofPool(condition.RolloutReverted, pool, current.Created,
			fmt.Sprintf("%s was rolled back: %s%s", release.Describe(failed), failed.Failure, release.ReturnedText(st, failed, current)),
			"see `doproxy rollout status "+pool+"`, and deploy a fixed release"))
	}
	return all
}

func ofLock(p *inventory.Pool) []inventory.Condition {
	if p.Lock == nil {
		return nil
	}
	return []inventory.Condition{ofPool(condition.RolloutLocked, p.Name, p.Lock.Since, "releases are "+p.Lock.String(),
		"`doproxy rollout resume "+p.Name+"` unlocks the pool")}
}

// plannedDowntime returns a condition if a node was taken out of service on purpose. A drain after a failure is not planned.
func plannedDowntime(st *inventory.State, m *inventory.Member, now time.Time) []inventory.Condition {
	grace := restartGrace
	if m.DrainedForRestart {
		grace = drainedRestartGrace
	}
	switch {
	case st.IsRestarting(m, now) && now.Sub(m.RestartSince) < grace:
		return []inventory.Condition{ofNode(inventory.EventNodeRestarting, m.Name, m.RestartSince, "this load balancer is restarting", "")}
	case !m.Drained.IsZero() && (m.Silent.IsZero() || !m.DrainedForRestart && !m.Drained.After(m.Silent)):
		return []inventory.Condition{ofNode(inventory.EventNodeDrained, m.Name, m.Drained,
			strings.TrimSuffix("this load balancer is drained: "+m.Reason, ": "), "`doproxy node undrain "+m.Name+"` returns it to service")}
	}
	return nil
}

func ofSilence(s *inventory.Silence, pool, node string, now time.Time) []inventory.Condition {
	if !s.IsActive(now) {
		return nil
	}
	target := cmp.Or(pool, "--node "+node)
	return []inventory.Condition{{
		Key: "silence " + target, Type: condition.Silenced, Pool: pool, Node: node, Fix: "`doproxy silence delete " + target + "` unmutes them",
		Message:    "alerts are silenced until " + prose.Time(s.Until) + phrase.Because(s.Reason),
		Parameters: map[string]string{"until": s.Until.UTC().Format(time.RFC3339)},
	}}
}

func ofPool(kind inventory.EventType, pool string, since time.Time, message, fix string) inventory.Condition {
	return inventory.Condition{Key: string(kind) + " " + pool, Type: kind, Pool: pool, Since: since, Message: message, Fix: fix}
}

func ofNode(kind inventory.EventType, node string, since time.Time, message, fix string) inventory.Condition {
	return inventory.Condition{Key: string(kind) + " " + node, Type: kind, Node: node, Since: since, Message: message, Fix: fix}
}
