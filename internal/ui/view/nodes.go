package view

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// NodeState says whether a node is there for clients.
func NodeState(n *pb.Node) Cell {
	switch {
	case n.GetSilentTime() != nil:
		return Cell{Text: "unresponsive", Tone: Bad}
	case n.GetDrainTime() != nil:
		return Cell{Text: "drained", Tone: Warn}
	case n.GetHaproxy() == "starting":
		return Cell{Text: "HAProxy is starting", Tone: Busy}
	case n.GetHaproxy() != "running":
		return Cell{Text: "HAProxy " + cmp.Or(n.GetHaproxy(), "unknown"), Tone: Bad}
	}
	return Cell{Text: "in service", Tone: Good}
}

// nodeLabel returns a node's name, and marks the leader.
func nodeLabel(n *pb.Node) string {
	if n.GetLeader() {
		return ID(n.GetName()) + " (leader)"
	}
	return ID(n.GetName())
}

// NodeColumns are those of load balancers, of which some may not have this revision of the inventory yet.
func NodeColumns(revision int64) []Column[*pb.Node] {
	return []Column[*pb.Node]{
		text("Load balancer", nodeLabel),
		{Head: "State", Cell: NodeState},
		text("Listens on", func(n *pb.Node) string { return strings.Join(n.GetAddresses(), " ") }).spare(),
		text("Holds", func(n *pb.Node) string { return strings.Join(IDs(n.GetReservedIps()), " ") }).spare(),
		moment("Started", (*pb.Node).GetStartTime).spare(),
		text("HAProxy", (*pb.Node).GetHaproxyVersion).spare(),
		text("doproxy", (*pb.Node).GetVersion).spare(),
		text("Region", (*pb.Node).GetRegion).spare(),
		{Head: "Revision", Spare: true, Cell: func(n *pb.Node) Cell {
			c := Cell{Text: strconv.FormatInt(n.GetAppliedRevision(), 10)}
			if n.GetSilentTime() == nil && n.GetAppliedRevision() < revision {
				c.Text, c.Tone = c.Text+", behind", Busy
			}
			return c
		}},
		text("Reloads", func(n *pb.Node) string { return strconv.FormatInt(n.GetReloads(), 10) }).spare(),
	}
}

// NodeLine is a node as programs read it, and a line for each of its conditions.
func NodeLine(now time.Time, n *pb.Node) string {
	sessions := any("")
	if n.GetDrainTime() != nil {
		sessions = n.GetSessions()
	}
	return line("node: "+ID(n.GetName()), "haproxy", dash(n.GetHaproxy())+" "+dash(n.GetHaproxyVersion()),
		"applied revision", n.GetAppliedRevision(), "reloads", n.GetReloads(), "up", Since(now, n.GetStartTime()),
		"addresses", dash(strings.Join(n.GetAddresses(), " ")), "holds", strings.Join(IDs(n.GetReservedIps()), " "),
		"silent since", stampIf(n.GetSilentTime()), "drained since", stampIf(n.GetDrainTime()), "sessions", sessions,
		"drained for", n.GetDrainReason(), "error", ownError(n), "former file", n.GetFormerFile(), "warning", n.GetTemplateWarning()) +
		Each(n.GetConditions(), func(c *pb.Condition) string { return conditionLine(c, n.GetName()) })
}

// ownError is a node's error, unless a condition of the node reports it.
func ownError(n *pb.Node) string {
	if slices.ContainsFunc(n.GetConditions(), HasType(condition.HAProxyRefused)) {
		return ""
	}
	return n.GetError()
}
