package nodeservice

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/lostnode"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// lastNode rejects a drain, and says what is wrong with each other node.
func lastNode(node string, all eligibility.Standings) error {
	others := cmp.Or(strings.Join(all.ReasonsBesides(node), "; "), "there is no other node")
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonLastNode, Subject: api.NodeName(node),
		Message: fmt.Sprintf("no other node is eligible for the traffic of %s: %s", node, others),
		Metadata: map[string]string{"node": node,
			"fix": "repair, undrain or add another node first: see `doproxy status`\nto drain it anyway, add --force"}}
}

func nodeAlive(node string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNodeAlive, Subject: api.NodeName(node),
		Message:  fmt.Sprintf("node %s is alive: stop its agent first, or drain it (doproxy node drain %s)", node, node),
		Metadata: map[string]string{"node": node}}
}

func nodeUnresponsive(st *inventory.State, nodes ...string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNodeSilent, Claim: api.NothingChanged, Subject: api.NodeName(nodes[0]),
		Message: "the agent is unresponsive on " + phrase.List(nodes),
		Metadata: map[string]string{"node": strings.Join(nodes, ","), "fix": "start it there (`systemctl start doproxy`), or name the " +
			"other nodes\n" +
			"if the node is permanently gone: " + lostnode.Removal(st, nodes[0])}}
}

// restartInProgress rejects a restart while another node restarts.
func restartInProgress(st *inventory.State, m *inventory.Member) error {
	state := "has not finished its restart"
	fix := "wait for it (doproxy node list); if it is permanently gone: " + lostnode.Removal(st, m.Name)
	if !m.Drained.IsZero() {
		state = "is drained for its restart"
		fix = fmt.Sprintf("wait for it; if the restart was abandoned: doproxy node undrain %s", m.Name)
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRestartUnderWay, Claim: api.NothingChanged,
		Subject: api.NodeName(m.Name),
		Message: fmt.Sprintf("node %s %s, requested by %s at %s, and agents restart one at a time: %s",
			m.Name, state, cmp.Or(m.Restarter, "an unknown caller"), m.RestartSince.Format(time.RFC3339), fix),
		Metadata: map[string]string{"node": m.Name, "identity": m.Restarter}}
}

// rollingRestartInProgress rejects a restart during a rolling restart.
func rollingRestartInProgress(r *inventory.RollingRestart) error {
	identity := ""
	if r.Cause != nil {
		identity = r.Cause.Identity
	}
	node := r.Current().Node
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRestartUnderWay, Claim: api.NothingChanged,
		Subject: api.NodeName(node),
		Message: fmt.Sprintf("a rolling restart is in progress on %s, requested by %s at %s", node, cmp.Or(identity, "an unknown caller"),
			r.Requested.Format(time.RFC3339)),
		Metadata: map[string]string{"node": node, "identity": identity,
			"fix": "follow it with `doproxy node restart --follow`, or cancel it with `doproxy node restart --cancel`"}}
}

// noSupervisor rejects the restart of agents that nothing would start again.
func noSupervisor(nodes ...string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNoSupervisor, Claim: api.NothingChanged,
		Subject: api.NodeName(nodes[0]),
		Message: "no supervisor was detected that would restart the agent on " + phrase.List(nodes),
		Metadata: map[string]string{"node": strings.Join(nodes, ","), "fix": "restart it manually, one node at a time: `systemctl restart " +
			"doproxy`\n" +
			"to enable remote restarts, install this version's doproxy.service there, which sets DOPROXY_SUPERVISOR"}}
}

// nodeIneligible explains why an address cannot move to a node, or to any if node is empty.
func nodeIneligible(node, why string) error {
	subject := "nodes"
	if node != "" {
		subject = api.NodeName(node)
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNodeUnfit, Claim: api.NothingChanged, Subject: subject, Message: why,
		Metadata: map[string]string{"node": node}}
}

func clusterPaused(p *inventory.Pause) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonPaused, Claim: api.NothingChanged, Subject: "pause",
		Message: phrase.Paused(p, "") + ": resume first (doproxy resume)"}
}
