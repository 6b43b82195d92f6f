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

// Verdict returns the cluster's health as the agent judged it.
func Verdict(s *pb.GetStatusResponse) Cell {
	if verdict, isKnown := verdicts[s.GetHealth().GetState()]; isKnown {
		return verdict
	}
	return Cell{Text: "Unknown", Tone: Warn}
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

// storeFix returns the agent's advice for an unreachable store, or "".
func storeFix(s *pb.GetStatusResponse) string {
	for _, c := range s.GetHealth().GetProblems() {
		if inventory.EventType(c.GetType()) == inventory.EventStoreUnreachable {
			return c.GetFix()
		}
	}
	return ""
}
