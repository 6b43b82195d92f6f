package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var verdicts = map[pb.Health_State]Cell{
	pb.Health_STATE_HEALTHY:  {Text: "Healthy", Tone: Good},
	pb.Health_STATE_WARNING:  {Text: "Warning", Tone: Warn},
	pb.Health_STATE_CRITICAL: {Text: "Critical", Tone: Bad},
}

// Verdict returns the cluster's health as the agent judged it. For an older agent, it follows from the first of the Findings.
func Verdict(s *pb.GetStatusResponse, findings []Finding) Cell {
	switch verdict, isKnown := verdicts[s.GetHealth().GetState()]; {
	case isKnown:
		return verdict
	case len(findings) == 0 || findings[0].Tone == Quiet:
		return verdicts[pb.Health_STATE_HEALTHY]
	case findings[0].Tone == Bad:
		return verdicts[pb.Health_STATE_CRITICAL]
	}
	return verdicts[pb.Health_STATE_WARNING]
}

func severityTone(c *pb.Condition) Tone {
	switch c.GetSeverity() {
	case pb.Severity_SEVERITY_CRITICAL:
		return Bad
	case pb.Severity_SEVERITY_INFO:
		return Quiet
	default:
		return Warn
	}
}

// healthFindings returns the problems behind the verdict, followed by configuration advice, which does not affect it.
func healthFindings(s *pb.GetStatusResponse) []Finding {
	var all []Finding
	for _, c := range s.GetHealth().GetProblems() {
		f := conditionFinding(c, c.GetNode())
		f.ID += ID(c.GetPool())
		all = append(all, f)
	}
	note := func(f Finding) {
		f.Tone = Quiet
		all = append(all, f)
	}
	for _, n := range s.GetNodes() {
		nodeAdvice(n, note)
	}
	for _, p := range s.GetPools() {
		poolAdvice(p, note)
	}
	return all
}

// healthLines formats the verdict and its problems for a pipe.
func healthLines(h *pb.Health) string {
	if h == nil {
		return ""
	}
	return "health: " + strings.ToLower(verdicts[h.GetState()].Text) + "\n" + Each(h.GetProblems(), func(c *pb.Condition) string {
		return fmt.Sprintf("problem: %s %s %s: %s\n", Word(c.GetSeverity()), c.GetType(),
			dash(ID(cmp.Or(c.GetDroplet(), c.GetPool(), c.GetNode()))), strings.Join(strings.Fields(c.GetMessage()), " "))
	})
}

// isDown reports whether a serving droplet fails its health check on most nodes, even if the leader has not marked it.
func isDown(d *pb.Droplet) bool {
	down := 0
	for _, h := range d.GetHealth() {
		if h.GetHealth() == inventory.Down {
			down++
		}
	}
	return d.GetUnhealthyTime() != nil || d.GetPhase() == pb.Phase_PHASE_SERVING && 2*down > max(len(d.GetHealth()), int(d.GetNodesLive()))
}
