// Package balancers is the controller that keeps the cluster's own nodes as inventory.LoadBalancers describes them.
//
// It does two things, to one machine at a time: add (add.go) and remove (remove.go). A replacement is an addition followed by a removal
// (choose.go). Each phase is recorded before its action, and every action except the create can be repeated, so any leader can continue.
// A change that is stuck yields to repairs (stuck.go), and in a full account a lost machine is removed first (slot.go).
package balancers

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// The intervals between observations. A node that stops reporting triggers one immediately.
const (
	busyPoll     = 3 * time.Second
	settlingPoll = 10 * time.Second
	waitingPoll  = 30 * time.Second
	idlePoll     = 10 * time.Minute
)

// step is the kind of an action.
type step string

const (
	stepKeys     step = "generate bootstrap keys"
	stepCreate   step = "create load balancer"
	stepConnect  step = "connect to load balancer"
	stepInstall  step = "install load balancer"
	stepRevoke   step = "revoke bootstrap key"
	stepTransfer step = "transfer leadership"
	stepExpel    step = "remove store member"
	stepDelete   step = "delete load balancer"
)

// action is one call outside the inventory.
type action struct {
	step    step
	machine inventory.Machine
	address netip.Addr // the machine's, in the VPC
	// template is for stepCreate. isImageInUse says that a node has its image, so that an unknown image is withdrawn, not misspelled.
	template     inventory.Template
	isImageInUse bool
	updates      provision.Updates // for stepInstall
	lost         []string          // for stepInstall
}

// result is what an action returns. Each step sets at most one field.
type result struct {
	bootstrap []byte
	droplet   int64
	hostKey   string
}

// outcome is a finished action.
type outcome struct {
	result
	step  step
	ended time.Time
	err   error
}

// memory is what a leader has learned in its term.
type memory struct {
	isActing bool
	last     map[string]outcome // by machine
	// resumed is when the term began or a pause last ended. No deadline counts from before it.
	resumed time.Time
	// down has the time since when each machine has not been serving, and unrouted since when no reserved IP or DNS record routes to it.
	down, unrouted map[string]time.Time
}

// input is all that a plan depends on.
type input struct {
	memory
	now   time.Time
	state *inventory.State
	seen  *observation
}

// decision is what to do next. The action starts only once the records are written.
type decision struct {
	record         *inventory.Machines // nil if unchanged
	member, forget *inventory.Member   // to write and to delete
	action         *action
	abandons       bool // the action in progress is no longer needed
	events         []inventory.Event
	conditions     []inventory.Condition
	poll           time.Duration
	wake           time.Time // when to plan again without a new observation, or zero
}

// planner makes one decision.
type planner struct {
	input
	out      decision
	settings inventory.LoadBalancers // with defaults
	record   inventory.Machines      // a copy
	// needsSlot says that the next create is for a missing load balancer, and that nothing but the account could reject it.
	needsSlot bool
}

// plan decides the next step. It does not change its input.
func plan(in input) decision {
	p := &planner{
		input: in, out: decision{poll: idlePoll},
		settings: schema.WithDefaults(*cmp.Or(in.state.Settings.LoadBalancers, &inventory.LoadBalancers{})),
		record:   *cmp.Or(in.state.Machines, &inventory.Machines{Cluster: in.seen.cluster}),
	}
	p.record.ByName = maps.Collect(maps.All(p.record.ByName))
	if p.record.Backoff.Settings != in.state.Settings.Mod {
		p.record.Backoff = inventory.MachineBackoff{}
	}
	m, isChanging := p.record.ByName[p.record.Changing()]
	switch {
	case p.peer("").ID == 0 && p.now.Sub(p.resumed) < reportGrace: // the nodes may not have reported yet
		p.pollWithin(reportGrace)
	case p.peer("").ID == 0:
		tag := provision.Tag(cmp.Or(p.record.Cluster, "NAME"))
		p.block("no running node's droplet has the tag "+tag, "tag each load balancer: `doctl compute droplet tag DROPLET --tag-name "+tag+"`")
	case isChanging:
		p.needsSlot = !p.record.SlotClaim.IsZero() && (m.Phase == inventory.MachineRequested || m.Phase == inventory.MachineDeleting)
		p.advance(m)
		p.retryStuck()
		p.updateClaim()
	default:
		p.markExpelled()
		if p.adopt(); p.out.record == nil && p.settings.IsEnabled() {
			p.choose()
			p.updateClaim()
		}
		p.retryStuck()
	}
	if in.isActing {
		return decision{conditions: p.out.conditions, poll: waitingPoll, abandons: p.out.abandons}
	}
	return p.out
}

// advance continues the addition or removal in progress.
func (p *planner) advance(m inventory.Machine) {
	if p.state.Pause != nil {
		p.progress(m, "paused")
		p.blockByPause()
		return
	}
	p.pollWithin(waitingPoll)
	if !m.IsStuck && p.hasStalled(m) {
		m.IsStuck = true
		p.update(m)
		return
	}
	if p.elapsed(m) < setupTimeout && !m.IsStuck {
		p.pollWithin(busyPoll)
	}
	switch m.Phase {
	case inventory.MachineRequested:
		p.confirmCreate(m)
	case inventory.MachineBooting, inventory.MachineInstalling, inventory.MachineJoining:
		p.setUp(m)
	case inventory.MachineDraining:
		p.drain(m)
	case inventory.MachineDeleting:
		p.delete(m)
	default:
		p.block(fmt.Sprintf("%s is in the unknown phase %q", m.Name, m.Phase), "run the same version of doproxy on all nodes")
	}
}

// enter records a machine in a phase.
func (p *planner) enter(m inventory.Machine, phase inventory.MachinePhase) {
	m.Phase, m.Since, m.IsStuck = phase, p.now, false
	p.update(m)
	p.record.LastOrdinal = max(p.record.LastOrdinal, provision.Ordinal(p.record.Cluster, m.Name))
}

// update records a machine.
func (p *planner) update(m inventory.Machine) { p.record.ByName[m.Name], p.out.record = m, &p.record }

// drop removes a machine from the record.
func (p *planner) drop(m inventory.Machine) {
	delete(p.record.ByName, m.Name)
	p.out.record = &p.record
}

// elapsed returns how long this leader has been able to work on a machine's phase.
func (p *planner) elapsed(m inventory.Machine) time.Duration {
	return min(p.now.Sub(m.Since), p.now.Sub(p.resumed))
}

// isLast reports whether the last finished action on a machine was this step.
func (p *planner) isLast(s step, m inventory.Machine) bool {
	return p.last[m.Name].step == s
}

func (p *planner) hasSucceeded(s step, m inventory.Machine) bool {
	return p.isLast(s, m) && p.last[m.Name].err == nil
}

// start requests an action, unless the same one has only just ended.
func (p *planner) start(s step, m inventory.Machine) {
	if !p.isLast(s, m) || p.now.Sub(p.last[m.Name].ended) >= p.out.poll {
		p.out.action = &action{
			step: s, machine: m, address: p.seen.droplets[m.Droplet].PrivateIPv4, updates: p.updates(), lost: p.lostNames(),
		}
	}
}

// lastError returns the error of the last action on a machine as a suffix for messages, or "".
func (p *planner) lastError(m inventory.Machine) string {
	if p.last[m.Name].err == nil {
		return ""
	}
	return " (last error: " + strings.ReplaceAll(p.last[m.Name].err.Error(), "\n", "; ") + ")"
}

func (p *planner) pollWithin(d time.Duration) { p.out.poll = min(p.out.poll, d) }

// report adds a condition about a machine.
func (p *planner) report(kind inventory.EventType, name, message, fix string) {
	p.pollWithin(waitingPoll)
	p.out.conditions = append(p.out.conditions, inventory.Condition{
		Key: string(kind) + "/" + name, Type: kind, Message: message, Fix: fix, Parameters: map[string]string{"name": name},
	})
}

// progress reports what the addition or removal of a machine is doing.
func (p *planner) progress(m inventory.Machine, doing string) {
	if m.IsStuck {
		p.reportStuck(m, doing)
		return
	}
	verb := "adding"
	if m.Phase == inventory.MachineDraining || m.Phase == inventory.MachineDeleting {
		verb = "removing"
	}
	p.report(condition.LoadBalancerChanging, m.Name,
		fmt.Sprintf("%s load balancer %s because %s: %s%s", verb, m.Name, m.Reason, doing, p.lastError(m)), "")
}

func (p *planner) block(why, fix string) {
	p.pollWithin(waitingPoll)
	p.out.conditions = append(p.out.conditions, blocked(why, fix))
}

func blocked(why, fix string) inventory.Condition {
	return inventory.Condition{Key: string(condition.LoadBalancerBlocked), Type: condition.LoadBalancerBlocked,
		Message: "cannot add or remove load balancers: " + why, Fix: fix}
}

func (p *planner) event(kind inventory.EventType, m inventory.Machine, text string) {
	p.out.events = append(p.out.events, inventory.Event{Type: kind, Node: m.Name, Message: "load balancer " + m.Name + " " + text})
}

func (p *planner) blockByPause() { p.block("the cluster is paused", "run `doproxy resume`") }
