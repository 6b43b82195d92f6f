// Package restart has the controller that restarts the agents of nodes, one after the other, as inventory.RollingRestart says. HAProxy
// serves on. The next agent restarts once the node before is back; if it does not come back, the others are left alone.
package restart

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/readiness"
	"github.com/doproxy/doproxy/inventory"
)

// DrainReason is what people read of the drains that are a part of a rolling restart.
const DrainReason = "rolling restart, which puts it back"

// pause is the least time between the return of a node and the next restart, so that whoever follows the work sees each of them.
const pause = time.Second

// Input is what Plan goes by.
type Input struct {
	Now   time.Time
	State *inventory.State
	// Since is when this term first saw the present step as it is, and Unreachable when it first saw that neither a reserved IP nor a DNS
	// record leads to the step's node any more; zero: one does.
	Since, Unreachable time.Time
	// HasStore says that the step's node, since it is back, has all that the integrated store has.
	HasStore bool
}

// Decision is what Plan wants done.
type Decision struct {
	// Restart and Member are to be written in one transaction, which fails if another member changes first; nil stays as it is.
	Restart *inventory.RollingRestart
	Member  *inventory.Member
	Events  []inventory.Event
	// Conditions are all that stand.
	Conditions []inventory.Condition
	// AskStore wants to know whether the step's node has all that the integrated store has.
	AskStore bool
	// Next is when to plan again though nothing has changed; zero is never.
	Next time.Time
}

// planner makes one decision.
type planner struct {
	Input
	Decision

	work   *inventory.RollingRestart // a copy, which is written if it changes
	step   *inventory.RestartStep    // of work; nil if all are done
	member *inventory.Member         // of the step's node; nil if it was forgotten
	node   *inventory.Node           // its report; nil while it is silent
}

// Plan decides what comes next in the last rolling restart.
func Plan(in Input) Decision {
	if in.State.Restart == nil {
		return Decision{}
	}
	p := &planner{Input: in, work: in.State.Restart.Clone()}
	p.choose()
	switch {
	case p.step == nil:
	case !p.work.IsUnderWay():
		p.reportAbsent()
	case p.member == nil:
		p.end(p.step.Node + " is no longer in the cluster")
	case p.step.Phase == inventory.RestartRequested:
		p.await()
	case !p.work.Cancelled.IsZero():
		p.undrain()
		p.end("")
	case p.step.Phase == inventory.RestartPending || p.step.Phase == inventory.RestartConfirmed:
		p.begin()
	case p.step.Phase == inventory.RestartDraining:
		p.drain()
	}
	return p.Decision
}

// choose finds the present step. The leader is the last to restart, also if another node led when the work was requested.
func (p *planner) choose() {
	steps := p.work.Steps
	i := slices.IndexFunc(steps, func(s inventory.RestartStep) bool { return s.Phase != inventory.RestartDone })
	if i < 0 {
		return
	}
	if first := steps[i]; p.work.IsUnderWay() && first.Phase == inventory.RestartPending && first.Node == p.State.Leader.Name {
		copy(steps[i:], steps[i+1:])
		steps[len(steps)-1] = first
	}
	p.step = &steps[i]
	p.member, p.node = p.State.Members.Get(p.step.Node), p.State.Nodes.Get(p.step.Node)
}

// begin begins the present step, unless another agent is away.
func (p *planner) begin() {
	other := p.State.OtherRestarting(p.step.Node, p.Now)
	switch next := p.Since.Add(pause); {
	case p.step.Phase == inventory.RestartPending && p.work.Steps[0].Phase == inventory.RestartDone && p.Now.Before(next):
		p.Next = next
	case other != nil:
		p.waitFor("its restart could not begin within %v: %s", fmt.Sprintf("%s has not finished the restart that %s requested", other.Name,
			cmp.Or(other.Restarter, "an unknown caller")))
	case p.node == nil:
		p.waitFor("its restart could not begin within %v: %s", "its agent is unresponsive")
	case (!p.work.Drain || p.step.Phase == inventory.RestartConfirmed) && !p.node.Started.Equal(p.step.Agent):
		p.write(inventory.RestartRequested) // it has restarted since, for another reason
	case !p.work.Drain || !p.member.Drained.IsZero():
		p.restart()
	case !p.work.Force && eligibility.At(p.State).IsLastInService(p.step.Node):
		p.end("it cannot be drained because no other node is eligible for its traffic")
	default:
		next := p.reserve()
		next.Drained, next.Reason, next.DrainedForRestart = p.Now, DrainReason, true
		p.record(inventory.EventNodeDrained, "the node is draining for a rolling restart")
		p.write(inventory.RestartDraining)
	}
}

// drain goes on once the node serves nobody any more.
func (p *planner) drain() {
	forgotten := p.Unreachable.Add(p.State.Settings.Ingress.LongestTTL())
	failover, failoverEnd := readiness.ExternalFailover(p.member, p.node, p.Now)
	switch {
	case p.member.Drained.IsZero():
		p.end("it was put back into service before its agent restarted")
	case p.Unreachable.IsZero():
	case p.Now.Before(forgotten):
		p.Next = forgotten
	case failover != "":
		p.Next = failoverEnd
	case p.node == nil || !p.node.Drained || p.node.Sessions > 0:
	case p.work.Confirm:
		p.write(inventory.RestartHeld)
	default:
		p.restart()
	}
}

// await ends the step once the node is back, as it was before.
func (p *planner) await() {
	missing := p.missing()
	if missing == "" && !p.HasStore {
		p.AskStore, missing = true, "its store member has not caught up yet"
	}
	if missing != "" {
		p.waitFor("it is not ready %v after its restart: %s", missing)
		return
	}
	p.step.NextVersion = p.node.Version
	p.undrain()
	p.write(inventory.RestartDone)
	if p.work.Current() == nil {
		p.end("")
	}
}

// missing says what the node lacks to be as it was before its restart; empty if nothing.
func (p *planner) missing() string {
	switch n := p.node; {
	case n == nil:
		return "its agent is unresponsive"
	case n.Started.Equal(p.step.Agent):
		return "its agent has not exited"
	case p.step.Applied == 0:
		return ""
	case readiness.Failure(n) != "":
		return readiness.Failure(n)
	case n.Applied < p.step.Applied:
		return fmt.Sprintf("its HAProxy runs revision %d, others %d", n.Applied, p.step.Applied)
	}
	return readiness.FirstNew(readiness.Gaps(p.State, p.step.Node, p.Now), p.work.KnownGaps)
}

// waitFor ends the work with an error if the step has waited for too long. The error is made of the patience and of what is missing.
func (p *planner) waitFor(failure, missing string) {
	patience := time.Duration(p.work.Patience)
	if p.Next = p.Since.Add(patience); !p.Now.Before(p.Next) {
		p.Next = time.Time{}
		p.end(fmt.Sprintf(failure, patience, missing))
	}
}

// reserve keeps other agents from restarting until the node is back, and returns the record of its member, which is written.
func (p *planner) reserve() *inventory.Member {
	p.step.Agent, p.step.Version, p.step.Applied = p.node.Started, p.node.Version, 0
	p.work.KnownGaps = readiness.Gaps(p.State, p.step.Node, p.Now)
	if readiness.Failure(p.node) == "" {
		for n := range p.State.Nodes.Values() {
			if n.Error == "" {
				p.step.Applied = max(p.step.Applied, n.Applied)
			}
		}
	}
	next := *p.member
	p.State.ReserveRestart(&next, p.node.Started, p.work.Cause, p.Now)
	p.Member = &next
	return &next
}

// restart has the agent end, which its supervisor starts again.
func (p *planner) restart() {
	p.reserve().Restart = p.node.Started
	p.record(inventory.EventAgentRestarted,
		fmt.Sprintf("the agent (version %s) is restarting by request; HAProxy keeps serving", p.node.Version))
	p.write(inventory.RestartRequested)
}

// undrain puts the node back into service if it was drained for its restart, and not by a person.
func (p *planner) undrain() {
	if p.member.DrainedForRestart {
		next := *p.member
		next.Undrain()
		p.Member = &next
		p.record(inventory.EventNodeUndrained, "the node is back in service after its restart")
	}
}

func (p *planner) record(event inventory.EventType, message string) {
	e := inventory.Event{Type: event, Node: p.step.Node, Message: message}
	p.work.Cause.Annotate(&e)
	p.Events = append(p.Events, e)
}

// write has the present step in another phase.
func (p *planner) write(phase inventory.RestartPhase) {
	p.step.Phase, p.Restart = phase, p.work
}

// end ends the work. The error says why that is early; without one it is done, or was cancelled.
func (p *planner) end(why string) {
	p.work.Ended, p.work.Error, p.Restart = p.Now, why, p.work
}

// reportAbsent reports that the work ended since a node did not come back, until it returns or leaves the cluster.
func (p *planner) reportAbsent() {
	if p.step.Phase != inventory.RestartRequested || p.member == nil || p.missing() == "" {
		return
	}
	p.Conditions = []inventory.Condition{{
		Key: string(condition.NodeAbsent) + "/" + p.step.Node, Type: condition.NodeAbsent, Node: p.step.Node,
		Message: fmt.Sprintf("the rolling restart stopped because %s did not recover: %s", p.step.Node, p.missing()),
		Fix:     strings.Join(p.work.Fixes(), "; "),
	}}
}
