package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// restartPoll is the polling interval for a restarting node.
const restartPoll = 200 * time.Millisecond

// planLegacyRestarts plans a rolling restart that the client coordinates, for clusters whose version does not support it.
func planLegacyRestarts(s *session.Session, req *doproxyv1.RestartAgentsRequest) (*doproxyv1.RestartAgentsResponse, error) {
	if req.GetDrain() {
		return nil, clierr.New(clierr.ExitRefused,
			errors.New("some nodes run an older version that does not support --drain; nothing was changed"),
			"upgrade the agents first, with `doproxy node restart --all`")
	}
	nodes, err := s.Nodes()
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(nodes, (*doproxyv1.Node).GetLeader); i >= 0 { // it restarts last
		nodes = append(slices.Delete(slices.Clone(nodes), i, i+1), nodes[i])
	}
	names := req.GetNodes()
	if len(names) == 0 {
		for _, n := range nodes {
			names = append(names, n.GetName())
		}
	}
	plan := &doproxyv1.RestartAgentsResponse{}
	for _, name := range names { // rejects unknown nodes, and agents that would not return
		if _, err := s.RestartAgent(s.Ctx, &doproxyv1.RestartAgentRequest{Name: name, ValidateOnly: true}); err != nil {
			return nil, err
		}
	}
	for _, n := range nodes {
		if slices.Contains(names, n.GetName()) {
			plan.Agents = append(plan.Agents, &doproxyv1.AgentRestart{Node: n.GetName(), Version: n.GetVersion()})
		}
	}
	return plan, nil
}

// restartLegacy restarts agents one after the other.
func restartLegacy(s *session.Session, plan *doproxyv1.RestartAgentsResponse, wait time.Duration) error {
	op := &doproxyv1.Operation{Title: "Restarting agents", Details: &doproxyv1.Operation_Restart{Restart: plan}}
	for _, a := range plan.GetAgents() {
		op.Items = append(op.Items, &doproxyv1.OperationItem{Name: output.NodeID(a.GetNode()), Message: "version " + a.GetVersion()})
	}
	d := progress.NewDisplay(s)
	defer d.Close()
	for i, agent := range plan.GetAgents() {
		op.Target, op.Message, op.Items[i].State = agent.GetNode(), "restarting", doproxyv1.Operation_STATE_RUNNING
		d.Show(render.OperationView{Operation: output.Sanitized(op)})
		if err := restartAgent(s, agent, wait); err != nil {
			d.Close()
			op.State = doproxyv1.Operation_STATE_FAILED
			return showRestarts(s, op, s.Fail(err, "once "+output.NodeID(agent.GetNode())+" is back, continue with `doproxy node restart "+
				strings.Join(nodeIDs(plan)[i:], " ")+"`"))
		}
		op.Items[i].State = doproxyv1.Operation_STATE_SUCCEEDED
		op.Items[i].Message = api.VersionChange(agent.GetVersion(), agent.GetNextVersion())
		op.Message = "back, " + op.Items[i].GetMessage()
		d.Show(render.OperationView{Operation: output.Sanitized(op)})
	}
	d.Close()
	return showRestarts(s, op, nil)
}

// restartAgent restarts one agent, and returns when its node is back and its member of the store has caught up.
func restartAgent(s *session.Session, agent *doproxyv1.AgentRestart, wait time.Duration) error {
	before, err := s.GetNode(s.Ctx, &doproxyv1.GetNodeRequest{Name: agent.GetNode()})
	if err != nil {
		return err
	}
	deadline := time.After(wait)
	for isRequested := false; ; {
		if !isRequested { // another agent may be restarting
			_, err = s.RestartAgent(s.Ctx, &doproxyv1.RestartAgentRequest{Name: agent.GetNode(), StartTime: before.GetStartTime()})
			if isRequested = err == nil; !isRequested && client.ReasonOf(err) != api.ReasonRestartUnderWay {
				return err
			}
		}
		if isRequested {
			if agent.NextVersion, err = versionAfter(s, before); err == nil {
				return nil
			}
		}
		select {
		case <-s.Ctx.Done():
			return context.Cause(s.Ctx)
		case <-deadline:
			return fmt.Errorf("it did not return within %v of its restart: %w", wait, err)
		case <-time.After(restartPoll):
		}
	}
}

// versionAfter returns the restarted agent's version, or why the node is not ready yet.
func versionAfter(s *session.Session, before *doproxyv1.Node) (string, error) {
	n, err := s.GetNode(s.Ctx, &doproxyv1.GetNodeRequest{Name: before.GetName()})
	switch {
	case err != nil:
		return "", err // it may be the only server
	case n.GetSilentTime() != nil:
		return "", errors.New("its agent is unresponsive")
	case n.GetStartTime().AsTime().Equal(before.GetStartTime().AsTime()):
		return "", errors.New("its agent has not exited")
	case n.GetHaproxy() != before.GetHaproxy():
		return "", fmt.Errorf("its HAProxy is %s", n.GetHaproxy())
	case before.GetError() == "" && (n.GetError() != "" || n.GetAppliedRevision() < before.GetAppliedRevision()):
		return "", fmt.Errorf("its HAProxy has not applied the latest change: %s", n.GetError())
	}
	store, err := s.GetStore(s.Ctx, &doproxyv1.GetStoreRequest{})
	if err != nil {
		return "", err
	}
	isBehind := func(m *doproxyv1.Member) bool { return m.GetNode() == n.GetName() && !m.GetHealthy() }
	if store.GetType() == "raft" && (store.GetMembership() == nil || slices.ContainsFunc(store.GetMembership().GetMembers(), isBehind)) {
		return "", errors.New("its store member has not caught up yet")
	}
	return n.GetVersion(), nil
}
