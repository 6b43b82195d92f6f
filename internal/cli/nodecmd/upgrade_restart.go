package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// restartPoll is the polling interval for a restarting node.
const restartPoll = 200 * time.Millisecond

// restartAgent restarts one agent, and returns when its node is back and its member of the store has caught up.
func restartAgent(s *session.Session, node string, wait time.Duration) error {
	before, err := s.GetNode(s.Ctx, &doproxyv1.GetNodeRequest{Name: node})
	if err != nil {
		return err
	}
	deadline := time.After(wait)
	for isRequested := false; ; {
		if !isRequested { // another agent may be restarting
			_, err = s.RestartAgent(s.Ctx, &doproxyv1.RestartAgentRequest{Name: node, StartTime: before.GetStartTime()})
			if isRequested = err == nil; !isRequested && client.ReasonOf(err) != api.ReasonRestartUnderWay {
				return err
			}
		}
		if isRequested {
			if err = checkReturned(s, before); err == nil {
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

// checkReturned returns why a node is not back from its restart yet, or nil.
func checkReturned(s *session.Session, before *doproxyv1.Node) error {
	n, err := s.GetNode(s.Ctx, &doproxyv1.GetNodeRequest{Name: before.GetName()})
	switch {
	case err != nil:
		return err // it may be the only server
	case n.GetSilentTime() != nil:
		return errors.New("its agent is unresponsive")
	case n.GetStartTime().AsTime().Equal(before.GetStartTime().AsTime()):
		return errors.New("its agent has not exited")
	case n.GetHaproxy() != before.GetHaproxy():
		return fmt.Errorf("its HAProxy is %s", n.GetHaproxy())
	case before.GetError() == "" && (n.GetError() != "" || n.GetAppliedRevision() < before.GetAppliedRevision()):
		return fmt.Errorf("its HAProxy has not applied the latest change: %s", n.GetError())
	}
	store, err := s.GetStore(s.Ctx, &doproxyv1.GetStoreRequest{})
	if err != nil {
		return err
	}
	isBehind := func(m *doproxyv1.Member) bool { return m.GetNode() == n.GetName() && !m.GetHealthy() }
	if store.GetType() == "raft" && (store.GetMembership() == nil || slices.ContainsFunc(store.GetMembership().GetMembers(), isBehind)) {
		return errors.New("its store member has not caught up yet")
	}
	return nil
}
