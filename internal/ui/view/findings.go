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
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Finding is something about the cluster that a person should know.
type Finding struct {
	ID      string // stays the same for as long as it stands
	Type    string // of its condition, or of the one that a newer agent would report; may be empty
	Tone    Tone   // Bad if clients may notice, Quiet if nothing is wrong, else Warn
	About   string // the resource, such as "pools/web"; empty is the cluster
	Message string
	Names   string // of the droplets that it holds
	Fix     string // what a person can do; empty if nothing needs to be done
	Since   time.Time

	Condition *pb.Condition // nil if the finding is derived from other data
}

// Text is what is the matter, with what, and for how long.
func (f Finding) Text(now time.Time) string {
	since := ""
	if !f.Since.IsZero() {
		since = " for " + Short(now.Sub(f.Since))
	}
	if f.About == "" {
		return f.Message + inBrackets(strings.TrimSpace(since))
	}
	return ID(f.About) + since + ": " + f.Message
}

// endsSoon is when a certificate that was not renewed is a problem: doproxy renews them weeks before.
const endsSoon = 7 * 24 * time.Hour

// Findings returns all that is wrong or waits for a person, what clients may notice first. None says that all is well.
func Findings(now time.Time, s *pb.GetStatusResponse, certificates []*pb.SiteCertificate) []Finding {
	if s.GetHealth() != nil {
		return healthFindings(s)
	}
	// Older agents send no verdict.
	var all []Finding
	add := func(f Finding) { all = append(all, f) }
	clusterFindings(s, add)
	all = slices.Concat(all, NodeFindings(s.GetNodes()), PoolFindings(now, s.GetPools(), s.GetConditions()))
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

// storeFix returns the agent's advice for an unreachable store. Older agents send none.
func storeFix(s *pb.GetStatusResponse) string {
	for _, c := range s.GetHealth().GetProblems() {
		if inventory.EventType(c.GetType()) == inventory.EventStoreUnreachable && c.GetFix() != "" {
			return c.GetFix()
		}
	}
	return "restart the store's members; if most are lost, see docs/disaster-recovery.md"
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

// NodeFindings are those about nodes.
func NodeFindings(nodes []*pb.Node) (all []Finding) {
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

func nodeAdvice(n *pb.Node, add func(Finding)) {
	id := ID(n.GetName())
	if warning := n.GetTemplateWarning(); warning != "" {
		add(Finding{ID: "template-" + id, About: n.GetName(), Tone: Warn, Message: warning})
	}
	if n.GetFormerFile() != "" {
		add(Finding{ID: "former-" + id, About: n.GetName(), Tone: Quiet, Message: "the HAProxy configuration from before doproxy is saved as " +
			n.GetFormerFile(), Fix: "delete it when you no longer need it"})
	}
}

// PoolFindings are those about pools that none of the conditions beside them reports.
func PoolFindings(now time.Time, pools []*pb.Pool, shown []*pb.Condition) (all []Finding) {
	for _, p := range pools {
		poolFindings(now, p, shown, func(f Finding) { all = append(all, f) })
	}
	return all
}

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
	if pause := p.GetActiveRollout().GetPause(); pause != nil {
		found("rollout", "rollout", Warn, pause.GetStartTime(),
			"the rollout is paused: "+api.RolloutPauseText(pause), "`doproxy rollout resume "+id+"`")
	}
	poolAdvice(p, add)
}

func poolAdvice(p *pb.Pool, add func(Finding)) {
	for _, w := range p.GetWarnings() {
		add(Finding{ID: "warning-" + w.GetField() + "-" + ID(p.GetName()), Tone: Warn, About: p.GetName(),
			Message: Key(w.GetField()) + ": " + w.GetMessage()})
	}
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
