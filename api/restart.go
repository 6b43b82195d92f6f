package api

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// RestartToProto returns the agents of a rolling restart.
func RestartToProto(r *inventory.RollingRestart) *pb.RestartAgentsResponse {
	m := &pb.RestartAgentsResponse{}
	for _, s := range r.Steps {
		m.Agents = append(m.Agents, &pb.AgentRestart{Node: NodeName(s.Node), Version: s.Version, NextVersion: s.NextVersion})
	}
	return m
}

// VersionChange says for people of which version an agent is that has restarted.
func VersionChange(before, after string) string {
	if before == after {
		return "version " + after + " as before"
	}
	return "version " + before + " → " + after
}

// RestartOperation is how the last rolling restart stands in a state. The error says why it does not come to its end by itself.
func RestartOperation(st *inventory.State, now time.Time) (*pb.Operation, error) {
	r := st.Restart
	step, message := restartMessage(st, now)
	m := &pb.Operation{Title: "Restarting agents", Target: NodeName(step.Node), State: stateOf(r.Current() == nil), Message: message,
		StartTime: Timestamp(r.Requested), Details: &pb.Operation_Restart{Restart: RestartToProto(r)}}
	for i := range r.Steps {
		m.Items = append(m.Items, restartItem(&r.Steps[i]))
	}
	stopped := restartStopped(r)
	switch {
	case stopped == nil:
	case r.IsUnderWay():
		m.State = pb.Operation_STATE_WAITING
	default:
		m.State = pb.Operation_STATE_FAILED
	}
	return m, stopped
}

func restartItem(step *inventory.RestartStep) *pb.OperationItem {
	item := &pb.OperationItem{Name: step.Node, Message: "version " + step.Version}
	switch step.Phase {
	case inventory.RestartPending:
	case inventory.RestartDone:
		item.State, item.Message = pb.Operation_STATE_SUCCEEDED, VersionChange(step.Version, step.NextVersion)
	default:
		item.State = pb.Operation_STATE_RUNNING
	}
	return item
}

// restartMessage returns the step that people are to see, and where it stands: that a node is back until the next agent restarts.
func restartMessage(st *inventory.State, now time.Time) (step *inventory.RestartStep, message string) {
	step = st.Restart.Current()
	if step != nil && step.Phase == inventory.RestartPending {
		if other := st.OtherRestarting(step.Node, now); other != nil {
			return step, fmt.Sprintf("waiting for the restart of %s, requested by %s", other.Name, cmp.Or(other.Restarter, "an unknown caller"))
		}
	}
	if step == nil || step.Phase == inventory.RestartPending && st.Restart.IsUnderWay() {
		for i := range st.Restart.Steps {
			if s := &st.Restart.Steps[i]; s.Phase == inventory.RestartDone {
				step, message = s, "back, "+restartItem(s).GetMessage()
			}
		}
	}
	if step.Phase == inventory.RestartHeld {
		message = "drained, waiting for the operator"
	}
	return step, cmp.Or(message, "restarting")
}

// restartStopped returns why a rolling restart does not come to its end by itself; nil if it does.
func restartStopped(r *inventory.RollingRestart) error {
	step := r.Current()
	if step == nil || r.IsUnderWay() && step.Phase != inventory.RestartHeld {
		return nil
	}
	stopped := &Error{Reason: ReasonOperationStopped, Subject: NodeName(step.Node), Code: codes.Aborted}
	switch {
	case r.IsUnderWay():
		stopped.Code = codes.FailedPrecondition
		stopped.Message = step.Node + " is drained: replace its HAProxy or reboot it, then restart its agent"
		stopped.Metadata = map[string]string{"fix": "continue with `doproxy node restart " + step.Node + "`"}
		return stopped
	case r.Error != "":
		stopped.Message, stopped.Metadata = r.Error, map[string]string{"fix": strings.Join(r.Fixes(), "\n")}
	default:
		stopped.Reason, stopped.Message = ReasonOverridden, "it was cancelled"
	}
	if left := r.Pending(); len(left) == 1 {
		stopped.Message += "; " + left[0] + " was not restarted"
	} else if len(left) > 1 {
		stopped.Message += "; " + Sentence(left) + " were not restarted"
	}
	return stopped
}
