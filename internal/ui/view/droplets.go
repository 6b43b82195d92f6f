package view

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// DropletState says where a droplet stands, as people say it.
func DropletState(d *pb.Droplet) Cell {
	c := Cell{Text: Word(d.GetPhase()), Tone: Busy}
	switch {
	case d.GetStatus() == api.StatusMember && d.GetPhase() != pb.Phase_PHASE_SERVING:
		c.Text = memberPhase(d)
	case d.GetPhase() == pb.Phase_PHASE_DRAINING:
		c.Text = "draining"
	case d.GetPhase() == pb.Phase_PHASE_DELETING:
		c.Text = "being deleted"
	case d.GetPhase() != pb.Phase_PHASE_SERVING:
	case d.GetHealthFailure() != "":
		c = Cell{Text: "down: " + d.GetHealthFailure(), Tone: Bad}
	case isDown(d):
		c = Cell{Text: "down", Tone: Bad}
	case d.GetEjection() != nil:
		c = Cell{Text: "gets no requests: " + d.GetEjection().GetReason(), Tone: Warn}
	case d.GetNodesServing() < d.GetNodesLive():
		c.Text = fmt.Sprintf("serving on %d of %d", d.GetNodesServing(), d.GetNodesLive())
	default:
		c.Tone = Good
	}
	if d.GetProtected() {
		c.Text += ", protected"
	}
	if d.GetOpen() {
		c.Text += ", open"
	}
	if d.GetOutdated() {
		c.Text += ", outdated template"
	}
	return c
}

// DropletColumns are those of droplets, with one for each node that checks their health.
func DropletColumns(droplets []*pb.Droplet) []Column[*pb.Droplet] {
	columns := []Column[*pb.Droplet]{text("Droplet", (*pb.Droplet).GetHostname), {Head: "State", Cell: DropletState}}
	nodes := map[string]bool{}
	for _, d := range droplets {
		for _, h := range d.GetHealth() {
			nodes[h.GetNode()] = true
		}
	}
	for i, node := range slices.Sorted(maps.Keys(nodes)) {
		columns = append(columns, Column[*pb.Droplet]{Head: ID(node), Sign: true, Cell: func(d *pb.Droplet) Cell { return healthOn(d, node, i) }})
	}
	return append(columns,
		text("Private IP", (*pb.Droplet).GetPrivateIpv4).spare(),
		some("ID", (*pb.Droplet).GetId).spare(),
		text("Variant", (*pb.Droplet).GetVariant).spare(),
		id("Pool", (*pb.Droplet).GetPool).spare(),
		moment("Created", (*pb.Droplet).GetCreateTime).spare(),
		text("Size", (*pb.Droplet).GetSize).spare(),
		text("Region", (*pb.Droplet).GetRegion).spare(),
		text("Sessions", func(d *pb.Droplet) string {
			sessions := int64(0)
			for _, h := range d.GetHealth() {
				sessions += int64(h.GetSessions())
			}
			return fmt.Sprint(positive(sessions))
		}).spare(),
		text("Status", (*pb.Droplet).GetStatus).spare(),
	)
}

// healthOn returns how a node finds a droplet. It is most likely at a place in the list, which is in the order of names.
func healthOn(d *pb.Droplet, node string, place int) Cell {
	all := d.GetHealth()
	if place < len(all) && all[place].GetNode() == node {
		all = all[place:]
	}
	for _, h := range all {
		switch {
		case h.GetNode() != node:
		case h.GetHealth() == "up":
			return Cell{Text: "up", Tone: Good}
		case h.GetHealth() == "down":
			return Cell{Text: strings.TrimSuffix("down: "+healthcheck.Describe(h.GetCheck(), 0), ": "), Tone: Bad}
		default:
			return Cell{Text: "not checked yet", Tone: Quiet}
		}
	}
	return Cell{}
}

// DropletLine is a droplet in DOProxy's form, after its index. One that is not in service has its phase, and why, after the id.
func DropletLine(d *pb.Droplet) string {
	phase, region, size := "", "", ""
	if d.GetPhase() != pb.Phase_PHASE_SERVING {
		phase = Word(d.GetPhase())
	}
	if d.GetVariant() != "" {
		region, size = dash(d.GetRegion()), dash(d.GetSize())
	}
	when := func(is bool, text string) string {
		if !is {
			return ""
		}
		return text
	}
	return line(d.GetHostname(), "pvt ip", dash(d.GetPrivateIpv4()), "status", dash(d.GetStatus()),
		"id", dash(fmt.Sprint(positive(d.GetId()))), "phase", phase, "variant", d.GetVariant(), "region", region, "size", size,
		"", when(d.GetProtected(), "protected"), "", when(d.GetOutdated(), "outdated"), "", when(isDown(d), "unhealthy"),
		"", when(d.GetEjection() != nil, "ejected"), "reason", cmp.Or(d.GetReason(), failingCheck(d)))
}

// DropletFindings say why droplets do not serve, each cause once. What is wrong with the whole pool is said where the pool is.
func DropletFindings(droplets []*pb.Droplet, pools []*pb.Pool) (all []Finding) {
	for _, cause := range causes(droplets, func(d *pb.Droplet) string {
		if isHeldBack(pools, d) {
			return ""
		}
		return cmp.Or(d.GetReason(), failingCheck(d))
	}) {
		all = append(all, Finding{ID: cause.who, Tone: Warn, About: cause.pool, Message: cause.who + ": " + cause.why})
	}
	return all
}

// WithDroplets adds DropletFindings to the findings of pools. Each joins the problem that explains it, if there is one.
func WithDroplets(findings []Finding, droplets []*pb.Droplet, pools ...*pb.Pool) []Finding {
	var serving, leaving, others []*pb.Droplet
	for _, d := range droplets {
		switch d.GetPhase() {
		case pb.Phase_PHASE_SERVING:
			serving = append(serving, d)
		case pb.Phase_PHASE_DRAINING, pb.Phase_PHASE_DELETING:
			leaving = append(leaving, d)
		default:
			others = append(others, d)
		}
	}

	// What keeps new droplets from starting does not explain why a serving one fails.
	explainsFailure := func(f Finding) bool { return f.Has(condition.Application) }
	explainsStart := func(f Finding) bool { return f.Has(condition.Application, condition.Creation, condition.Deployment) }
	explainsRemoval := func(f Finding) bool { return explainsStart(f) || f.Type == string(condition.RolloutReverted) }
	serving = slices.DeleteFunc(serving, func(d *pb.Droplet) bool { return isCheckQuoted(findings, d) })
	findings = withDetails(findings, DropletFindings(serving, pools), explainsFailure)
	findings = withDetails(findings, DropletFindings(leaving, pools), explainsRemoval)
	return withDetails(findings, DropletFindings(others, pools), explainsStart)
}

// isCheckQuoted reports whether a problem of a droplet's pool has the result with which it fails its health check on all nodes.
func isCheckQuoted(findings []Finding, d *pb.Droplet) bool {
	result, onlyOn := failedCheckResult(d)
	failsEverywhere := result != "" && len(onlyOn) == 0
	hasOtherReason := d.GetReason() != "" || d.GetHealthFailure() != ""
	if !failsEverywhere || hasOtherReason {
		return false
	}
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.About == d.GetPool() && prose.Quotes(f.Message, result) })
}

// withDetails relates each detail to the first finding about its pool that explains it, or is such a detail too.
func withDetails(findings, details []Finding, explains func(Finding) bool) []Finding {
	findings = slices.Clone(findings)
	for _, detail := range details {
		detail.Type = dropletDetail
		isCause := func(f Finding) bool {
			return f.Involves(detail.About) && (explains(f) || f.Type == dropletDetail)
		}
		if i := slices.IndexFunc(findings, isCause); i >= 0 {
			findings[i].Related = append(slices.Clip(findings[i].Related), detail)
		} else {
			findings = append(findings, detail)
		}
	}
	return findings
}

// dropletDetail is the type of the findings that come from droplets, and not from conditions.
const dropletDetail = "droplet"

// isHeldBack says that DigitalOcean refused to create the droplet, and that one of the pools says why nothing is created in it.
func isHeldBack(pools []*pb.Pool, d *pb.Droplet) bool {
	return d.GetReasonType() == string(inventory.ReasonRefused) && slices.ContainsFunc(pools, func(p *pb.Pool) bool {
		b := p.GetCreateBackoff()
		isOfAll := b.GetGeneration() == 0 || b.GetGeneration() == d.GetGeneration()
		return p.GetName() == d.GetPool() && b.GetMessage() != "" && isOfAll
	})
}

// FailingChecks say why droplets that have booted for so long are not healthy, a line for each cause.
func FailingChecks(droplets []*pb.Droplet, now time.Time, least time.Duration) (lines []string) {
	for _, cause := range causes(droplets, func(d *pb.Droplet) string {
		if now.Sub(d.GetPhaseTime().AsTime()) < least || d.GetBootMessage() != "" {
			return ""
		}
		return failingCheck(d)
	}) {
		lines = append(lines, cause.who+": "+cause.why)
	}
	return lines
}

// cause is what several droplets of a pool have in common.
type cause struct{ pool, why, who string }

// causes has each cause in a pool once, with the first droplet's name and how many others there are.
func causes(droplets []*pb.Droplet, why func(*pb.Droplet) string) (all []cause) {
	counts := map[cause]int{}
	for _, d := range droplets {
		c := cause{pool: d.GetPool(), why: why(d)}
		if c.why == "" {
			continue
		}
		if counts[c]++; counts[c] == 1 {
			all = append(all, cause{c.pool, c.why, d.GetHostname()})
		}
	}
	for i, c := range all {
		if more := counts[cause{pool: c.pool, why: c.why}] - 1; more > 0 {
			all[i].who += " and " + Counted(more, "other")
		}
	}
	return all
}

// failingCheck says why a booting or serving droplet fails its health check. It returns "" if no node has seen a check fail.
func failingCheck(d *pb.Droplet) string {
	if isChecked(d) && d.GetHealthFailure() != "" {
		return d.GetHealthFailure()
	}
	result, onlyOn := failedCheckResult(d)
	switch {
	case result == "":
		return ""
	case len(onlyOn) > 0: // it may be that node, or the network
		return "health check fails on " + List(onlyOn) + ": " + result
	}
	return "health check fails: " + result
}

// isChecked reports whether a droplet is expected to pass its health check, now or once it has booted.
func isChecked(d *pb.Droplet) bool {
	isStaying := d.GetPhase() == pb.Phase_PHASE_BOOTING || d.GetPhase() == pb.Phase_PHASE_SERVING
	isOn := d.GetStatus() == "active" || d.GetStatus() == api.StatusMember
	return isStaying && isOn
}

// failedCheckResult returns the result with which a droplet fails the nodes' health check, or "". If a serving droplet does not fail on
// all nodes, onlyOn has those on which it does.
func failedCheckResult(d *pb.Droplet) (result string, onlyOn []string) {
	if !isChecked(d) {
		return "", nil
	}

	var nodes []string
	for _, h := range d.GetHealth() {
		if h.GetHealth() == "down" {
			result = cmp.Or(result, healthcheck.Describe(h.GetCheck(), 0))
			nodes = append(nodes, ID(h.GetNode()))
		}
	}
	if d.GetPhase() == pb.Phase_PHASE_SERVING && len(nodes) < int(d.GetNodesLive()) {
		return result, nodes
	}
	return result, nil
}

// CostOf adds up prices an hour, in millionths of a US dollar, and counts the droplets without one.
func CostOf(droplets []*pb.Droplet) (micros int64, unknown int) {
	for _, d := range droplets {
		micros += d.GetPriceHourlyMicros()
		if d.GetPriceHourlyMicros() == 0 {
			unknown++
		}
	}
	return micros, unknown
}
