package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// This file has all that the views derive for older agents, which send no Diagnosis. The oldest send no Health either. It does not run
// for a current agent: to change a problem or its fix, see server/internal/condition.

// endsSoon is when a certificate that was not renewed is a problem: doproxy renews them weeks before.
const endsSoon = 7 * 24 * time.Hour

func legacyFindings(now time.Time, s *pb.GetStatusResponse, certificates []*pb.SiteCertificate) []Finding {
	if h := s.GetHealth(); h != nil {
		return append(problemFindings(problem.Fold(h.GetProblems(), nil)), advice(s.GetNodes(), s.GetPools())...)
	}

	var all []Finding
	add := func(f Finding) { all = append(all, f) }
	clusterFindings(s, add)
	all = append(all, legacyNodeFindings(s.GetNodes())...)
	for _, p := range s.GetPools() {
		poolFindings(now, p, s.GetConditions(), add)
	}
	entryFindings(s, add)
	for _, c := range certificates {
		switch left := at(c.GetExpireTime()).Sub(now); {
		case c.GetFile() != "": // its node reports a condition
		case c.GetExpireTime() != nil && left < endsSoon && !now.Before(at(c.GetRenewTime())): // a short-lived one may not be due yet
			verb := "expires"
			if left <= 0 {
				verb = "expired"
			}
			add(Finding{ID: "ends-" + c.GetHost(), Tone: Bad, Message: fmt.Sprintf("the certificate for %s %s %s: %s", c.GetHost(), verb,
				Ago(now, at(c.GetExpireTime())), cmp.Or(c.GetReason(), "reason unknown")), Fix: "see `doproxy https`"})
		case c.GetReason() != "":
			add(Finding{ID: "order-" + c.GetHost(), Tone: Warn, Message: "cannot obtain a new certificate for " + c.GetHost() + ": " + c.GetReason(),
				Fix: "see `doproxy https`"})
		}
	}
	order := []Tone{Bad, Warn, Quiet}
	slices.SortStableFunc(all, func(a, b Finding) int { return slices.Index(order, a.Tone) - slices.Index(order, b.Tone) })
	return all
}

func clusterFindings(s *pb.GetStatusResponse, add func(Finding)) {
	if s.GetStoreError() != "" {
		add(Finding{ID: "store", Tone: Bad, Since: at(s.GetStoreErrorTime()), Message: "the store is unreachable: changes are rejected, " +
			"and no address fails over, so check your site. Showing the last state that " + ID(s.GetNode()) + " saw: " + s.GetStoreError(),
			Fix: storeFix(s)})
	}
	if s.GetLeader() == "" {
		add(Finding{ID: "leader", Tone: Bad,
			Message: "the cluster has no leader, so scaling and droplet replacement are suspended. An election takes a few seconds"})
	}
	if s.GetCloudError() != "" {
		add(Finding{ID: "cloud", Tone: Warn, Message: "DigitalOcean: " + s.GetCloudError()})
	}
	if p := s.GetPause(); p != nil {
		add(Finding{ID: "pause", Tone: Warn, Since: at(p.GetStartTime()), Fix: "`doproxy resume`",
			Type:    string(inventory.EventClusterPaused),
			Message: "the cluster is paused: nothing changes at DigitalOcean" + inBrackets(p.GetReason())})
	}
	for _, u := range s.GetUnreadable() {
		add(Finding{ID: "record-" + u.GetKey(), Tone: Warn, Message: "the record " + u.GetKey() + " cannot be read: " + u.GetError()})
	}
	for _, c := range s.GetConditions() {
		if !isSaid(s, c) {
			add(conditionFinding(c, ""))
		}
	}
}

// isSaid reports whether a finding that is derived from another field of the status says the same as a condition.
func isSaid(s *pb.GetStatusResponse, c *pb.Condition) bool {
	switch inventory.EventType(c.GetType()) {
	case inventory.EventClusterPaused:
		return s.GetPause() != nil
	case inventory.EventPoolPaused:
		return slices.ContainsFunc(s.GetPools(), func(p *pb.Pool) bool { return p.GetName() == c.GetPool() && p.GetPause() != nil })
	case inventory.EventStoreUnreachable:
		return s.GetStoreError() != ""
	case inventory.EventNoLeader:
		return s.GetLeader() == ""
	case inventory.EventCloudUnavailable:
		return s.GetCloudError() != ""
	}
	return s.GetPause() != nil && condition.Of(c.GetType()).IsSymptomOf(inventory.EventClusterPaused)
}

func legacyNodeFindings(nodes []*pb.Node) (all []Finding) {
	for _, n := range nodes {
		nodeFindings(n, func(f Finding) { all = append(all, f) })
	}
	return all
}

func nodeFindings(n *pb.Node, add func(Finding)) {
	id := ID(n.GetName())
	if n.GetSilentTime() != nil {
		add(Finding{ID: "node-" + id, About: n.GetName(), Tone: Bad, Since: at(n.GetSilentTime()),
			Message: "this load balancer is unresponsive",
			Fix:     "check its agent with `systemctl status doproxy`; if the node is permanently lost: `doproxy node delete " + id + "`"})
	}
	if n.GetDrainTime() != nil {
		add(Finding{ID: "drain-" + id, About: n.GetName(), Tone: Warn, Since: at(n.GetDrainTime()), Type: string(inventory.EventNodeDrained),
			Fix:     "`doproxy node undrain " + id + "` returns it to service",
			Message: "this load balancer is drained" + inBrackets(n.GetDrainReason()) + ", " + Count(n.GetSessions(), "session") + " left"})
	}
	problem := ownError(n)
	if n.GetHaproxy() == "failed" || n.GetHaproxy() == "stopped" {
		problem = strings.TrimSuffix("HAProxy is not running: "+problem, ": ")
	}
	if problem != "" {
		add(Finding{ID: "error-" + id, About: n.GetName(), Tone: Bad, Message: problem})
	}
	for _, c := range n.GetConditions() {
		add(conditionFinding(c, n.GetName()))
	}
	nodeAdvice(n, add)
}

func legacyPoolFindings(now time.Time, pools []*pb.Pool) (all []Finding) {
	for _, p := range pools {
		all = append(all, conditionFindings(p.GetConditions())...)
		poolFindings(now, p, p.GetConditions(), func(f Finding) { all = append(all, f) })
	}
	return all
}

// LegacyFindingsOfPool selects a pool's part of the cluster's findings.
func LegacyFindingsOfPool(all []Finding, pool string) (own []Finding) {
	for _, f := range all {
		affectsAll := f.About == "" && (f.Tone == Bad || f.Has(condition.Suspension))
		if f.Involves(pool) || affectsAll {
			own = append(own, f)
		}
	}
	return own
}

// poolFindings adds those about a pool that none of the conditions beside it reports.
func poolFindings(now time.Time, p *pb.Pool, conditions []*pb.Condition, add func(Finding)) {
	id := ID(p.GetName())
	found := func(kind string, t inventory.EventType, tone Tone, since *timestamppb.Timestamp, message, fix string) {
		add(Finding{ID: kind + "-" + id, Type: string(t), Tone: tone, About: p.GetName(), Since: at(since),
			Message: message, Fix: fix})
	}
	isSaid := func(t inventory.EventType) bool {
		return slices.ContainsFunc(conditions, func(c *pb.Condition) bool {
			other := inventory.EventType(c.GetType())
			return c.GetPool() == p.GetName() && (other == t || condition.Of(t).IsSymptomOf(other))
		})
	}
	switch {
	case p.GetTrafficProblem().GetPool() != "":
		add(conditionFinding(p.GetTrafficProblem(), ""))
	case p.GetDesired() > 0 && p.GetServing() <= p.GetUnhealthy() && p.GetServing() > 0:
		found("down", inventory.EventPoolDegraded, Bad, nil, "no droplet is healthy: clients get errors", "")
	case p.GetUnhealthy() > 0:
		found("down", inventory.EventPoolDegraded, Warn, nil, fmt.Sprintf("%d of %s are unhealthy and receive no requests", p.GetUnhealthy(),
			Count(p.GetServing(), "droplet")), "")
	}
	if pause := p.GetPause(); pause != nil {
		found("pause", inventory.EventPoolPaused, Warn, pause.GetStartTime(),
			"this pool is paused"+inBrackets(pause.GetReason()), "`doproxy resume "+id+"`")
	}
	if b := p.GetCreateBackoff(); b.GetMessage() != "" && !isSaid(inventory.EventPoolBackoff) {
		found("backoff", inventory.EventPoolBackoff, Warn, b.GetStopTime(),
			"cannot create droplets: "+b.GetMessage()+nextTry(now, b), b.GetFix())
	}
	if p.GetRestoreTime() != nil && !isSaid(inventory.EventPoolRestored) {
		found("rewound", inventory.EventPoolRestored, Warn, p.GetRestoreTime(),
			"the pool's record is older than its droplets, so surplus droplets are not removed",
			"`doproxy scale "+id+"=N` or `doproxy confirm "+id+"`")
	}
	if r := p.GetActiveRollout(); r.GetPause() != nil && !isSaid(condition.RolloutFailed) {
		found("rollout", "rollout", Warn, r.GetPause().GetStartTime(),
			"the rollout is paused: "+api.RolloutPauseText(r.GetPause()), legacyPauseFix(id, r))
	}
	poolAdvice(p, add)
}

// entryFindings are what DigitalOcean answered when an address or a DNS record was to change.
func entryFindings(s *pb.GetStatusResponse, add func(Finding)) {
	for _, ip := range s.GetReservedIps() {
		if ip.GetError() != "" {
			add(Finding{ID: "address-" + ip.GetAddress(), Tone: Warn, Message: ip.GetAddress() + ": " + ip.GetError()})
		}
	}
	for _, r := range s.GetDnsRecords() {
		if r.GetError() != "" {
			add(Finding{ID: "dns-" + r.GetFqdn() + r.GetAddress(), Tone: Warn, Message: r.GetFqdn() + ": " + r.GetError()})
		}
	}
}

func legacyPauseFix(pool string, r *pb.Rollout) string {
	resume := "`doproxy rollout resume " + pool + "`"
	if r.GetPause().GetReason() != "failed" {
		return resume
	}
	return "apply a fixed template, roll back with `doproxy rollback " + pool + "`, or retry with " + resume
}

// legacyVerdict judges a cluster by its findings, which have the worst first.
func legacyVerdict(findings []Finding) Cell {
	problems := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.Tone == Quiet })
	switch {
	case len(problems) == 0:
		return verdicts[pb.Health_STATE_HEALTHY]
	case problems[0].Tone == Bad:
		return Cell{Text: "Needs attention", Tone: Bad}
	}
	return Cell{Text: Count(len(problems), "warning") + " to review", Tone: Warn}
}
