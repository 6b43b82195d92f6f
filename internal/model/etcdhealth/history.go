package etcdhealth

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// noLeaderDelay is how long a member must lack a leader. An election takes seconds.
	noLeaderDelay = time.Minute
	// unlistedDelay leaves time to update the endpoints after a member was added.
	unlistedDelay = 5 * time.Minute
)

// History turns successive statuses into conditions. The zero value is ready.
type History struct {
	// LaunchedAs is the cluster's name if `doproxy launch` installed etcd, which then also repairs it.
	LaunchedAs string

	members []trackedMember
	space   space
}

type trackedMember struct {
	Member
	since, seen time.Time // when it was first and last found in its state
}

func (m trackedMember) hasBeen(state State, d time.Duration) bool {
	return m.State == state && m.seen.Sub(m.since) >= d
}

// label falls back on the ID, because a member that has never started has no name or client URL.
func (m trackedMember) label() string {
	return cmp.Or(m.Name, m.Endpoint, strconv.FormatUint(m.ID, 16))
}

// Observe records a status.
func (h *History) Observe(s Status, now time.Time) {
	var members []trackedMember
	for _, m := range s.Members {
		next := trackedMember{Member: m, since: now, seen: now}
		for _, before := range h.members {
			if before.label() == next.label() && before.State == m.State {
				next.since = before.since
			}
		}
		members = append(members, next)
	}
	h.members = members
	h.space.observe(s, now)
}

// ClusterConditions returns the problems of etcd itself. All nodes find the same ones, so only one should report them.
func (h *History) ClusterConditions() []inventory.Condition {
	all := h.space.conditions(h.fillingFix())
	for _, m := range h.members {
		if !m.hasBeen(NoLeader, noLeaderDelay) {
			continue
		}
		all = append(all, inventory.Condition{
			Key: string(condition.StoreMemberNoLeader) + " " + m.label(), Type: condition.StoreMemberNoLeader, Since: timing.Stamp(m.since),
			Message: fmt.Sprintf("the etcd member %s has no leader, so it does not count towards the quorum", m.label()),
			Fix:     h.noLeaderFix(),
		})
	}
	return all
}

// NodeConditions returns the problems of the observing node's own configuration.
func (h *History) NodeConditions(node string) (all []inventory.Condition) {
	for _, m := range h.members {
		if !m.IsVoter || !m.hasBeen(Unlisted, unlistedDelay) {
			continue
		}
		all = append(all, inventory.Condition{
			Key: string(condition.StoreMemberUnlisted) + " " + m.label(), Type: condition.StoreMemberUnlisted, Node: node,
			Since: timing.Stamp(m.since), Fix: h.unlistedFix(m.Member),
			Message: fmt.Sprintf("the etcd member %s is not in etcd.endpoints, so this node cannot use it when another one fails", m.label()),
		})
	}
	return all
}

func (h *History) fillingFix() string {
	if h.LaunchedAs != "" { // its compaction is on
		return "run `etcdctl defrag --cluster` as root on a load balancer; if that frees too little, raise the quota: " +
			"see `doproxy help docs/etcd.md#limits`, which also has the steps for an etcd that is already full"
	}
	return "run every member with " + CompactionFlag + ", then compact and defragment: see `doproxy help docs/etcd.md#compaction`"
}

func (h *History) noLeaderFix() string {
	if h.LaunchedAs != "" {
		return "let it and the other members reach each other's port 2380; if they do, " + launchedetcd.ReplaceFix(h.LaunchedAs)
	}
	return "let it and the other members reach each other's peer port (2380 by default); see `doproxy help docs/etcd.md#health`"
}

func (h *History) unlistedFix(m Member) string {
	if h.LaunchedAs != "" {
		return launchedetcd.RepairFix(h.LaunchedAs)
	}
	if m.Endpoint == "" {
		return fmt.Sprintf("it has never started: start it, or run `etcdctl member remove %x`", m.ID)
	}
	return "add " + m.Endpoint + " to etcd.endpoints in doproxy.yml, and restart the agent"
}
