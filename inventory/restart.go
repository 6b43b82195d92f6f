package inventory

import (
	"errors"
	"slices"
	"strings"
	"time"
)

// RollingRestart is the last requested restart of agents, one after the other. The leader carries it out.
type RollingRestart struct {
	Requested time.Time `json:"requested"`
	Cause     *Cause    `json:"cause,omitempty"`
	// Drain has each node drained before its agent restarts, and put back after. With Confirm, a drained node waits until its restart is
	// requested once more, by a person who works on it meanwhile.
	Drain   bool `json:"drain,omitempty"`
	Confirm bool `json:"confirm,omitempty"`
	// Force has a node drained even if no other one is eligible for its traffic.
	Force bool `json:"force,omitempty"`
	// Patience is how long a node may take until it is back.
	Patience Duration `json:"patience"`
	// Steps are in the order of the restarts.
	Steps []RestartStep `json:"steps"`
	// KnownGaps are the reasons why the current step's node was not ready before its restart. They do not fail the step.
	KnownGaps []string `json:"known_gaps,omitempty"`
	// Cancelled is when a request left those agents alone whose turn had not come; zero: none did.
	Cancelled time.Time `json:"cancelled,omitzero"`
	// Ended is zero while the work is under way. Error says why it ended early, unless it was cancelled.
	Ended time.Time `json:"ended,omitzero"`
	Error string    `json:"error,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// RestartStep is the restart of one agent.
type RestartStep struct {
	Node  string       `json:"node"`
	Phase RestartPhase `json:"phase,omitempty"`
	// Agent is the Started of the agent that is to end, and Version its version. NextVersion is that of the one after it.
	Agent       time.Time `json:"agent"`
	Version     string    `json:"version"`
	NextVersion string    `json:"next_version,omitempty"`
	// Applied is what the node's HAProxy is to run once it is back, see Node.Applied. Zero: it had a problem before.
	Applied Revision `json:"applied,omitempty"`
}

// RestartPhase is how far the restart of one agent has come.
type RestartPhase string

const (
	// RestartPending is the phase of agents whose turn has not come.
	RestartPending RestartPhase = ""
	// RestartDraining is that of a node that is drained before.
	RestartDraining RestartPhase = "draining"
	// RestartHeld is that of a drained node whose agent waits for a person.
	RestartHeld RestartPhase = "held"
	// RestartConfirmed is that of a drained node whose agent has waited for a person, and waits no longer.
	RestartConfirmed RestartPhase = "confirmed"
	// RestartRequested lasts until the node is back.
	RestartRequested RestartPhase = "requested"
	// RestartDone is that of a node that is back.
	RestartDone RestartPhase = "done"
)

// Clone returns a copy whose steps can be changed.
func (r *RollingRestart) Clone() *RollingRestart {
	next := *r
	next.Steps = slices.Clone(r.Steps)
	return &next
}

// Current returns the first step that is not done; nil if all are.
func (r *RollingRestart) Current() *RestartStep {
	for i := range r.Steps {
		if r.Steps[i].Phase != RestartDone {
			return &r.Steps[i]
		}
	}
	return nil
}

// Pending returns the nodes whose agents have not had their turn, in order.
func (r *RollingRestart) Pending() (nodes []string) {
	for _, s := range r.Steps {
		if s.Phase == RestartPending {
			nodes = append(nodes, s.Node)
		}
	}
	return nodes
}

// IsUnderWay says whether the leader has something to do for it. A nil one is not.
func (r *RollingRestart) IsUnderWay() bool { return r != nil && r.Ended.IsZero() && r.Current() != nil }

// Confirmed returns the record that goes on at a node, nil if it does not wait there for a person.
func (r *RollingRestart) Confirmed(node string) *RollingRestart {
	if !r.IsUnderWay() || r.Current().Node != node || r.Current().Phase != RestartHeld {
		return nil
	}
	next := r.Clone()
	next.Current().Phase = RestartConfirmed
	return next
}

// Fixes says what a person can do after a rolling restart that ended with an error, in order.
func (r *RollingRestart) Fixes() (fixes []string) {
	step := r.Current()
	if step == nil {
		return nil
	}
	node, next := step.Node, "continue with `doproxy node restart "
	if step.Phase == RestartRequested {
		fixes = append(fixes,
			"find the cause on "+node+": `systemctl status doproxy`, `journalctl -u doproxy -n 50`; its HAProxy keeps serving without the agent",
			"if the new version is the cause, install the previous one there and run `systemctl restart doproxy`")
		next = "once " + node + " is back, " + next
	}
	if r.Drain && step.Phase != RestartPending {
		fixes = append(fixes, node+" may still be drained: return it to service with another `doproxy node restart`, or with `doproxy node "+
			"undrain "+node+"`")
	}
	if left := r.Pending(); len(left) > 0 {
		fixes = append(fixes, next+strings.Join(left, " ")+"`")
	}
	return fixes
}

func (*RollingRestart) place() (folder, name string)    { return restartKey, "" }
func (r *RollingRestart) header() (*Revision, *unknown) { return &r.Mod, &r.unknown }
func (r *RollingRestart) check() error {
	if len(r.Steps) == 0 {
		return errors.New("it has no steps")
	}
	return nil
}

// maxRestart is how long a node that is not back from its restart keeps other agents from theirs. After that it counts as dead.
const maxRestart = 10 * time.Minute

// IsRestarting says whether a node is on its way through a restart: it is drained for that, or its agent has not come back.
func (s *State) IsRestarting(m *Member, now time.Time) bool {
	if m.Restarting.IsZero() {
		return false
	}
	if !m.Drained.IsZero() && !m.Drained.Before(m.RestartSince) {
		return true
	}
	n := s.Nodes.Get(m.Name)
	return (n == nil || n.Started.Equal(m.Restarting)) && now.Sub(m.RestartSince).Abs() < maxRestart
}

// IsRestartReserved says whether the restart of a node's agent is reserved and not requested yet.
func (s *State) IsRestartReserved(m *Member, now time.Time) bool {
	n := s.Nodes.Get(m.Name)
	return n != nil && n.Started.Equal(m.Restarting) && !m.Restart.Equal(m.Restarting) && now.Sub(m.RestartSince).Abs() < maxRestart
}

// OtherRestarting returns a node beside this one that is on its way through a restart; nil if there is none. Agents restart one after
// the other.
func (s *State) OtherRestarting(node string, now time.Time) *Member {
	for _, name := range slices.Sorted(s.Members.Keys()) {
		if m := s.Members.Get(name); name != node && s.IsRestarting(m, now) {
			return m
		}
	}
	return nil
}

// GuardOthers has a transaction fail if what is known of another node changes first, so that of two nodes that are to be taken out at once
// one stays.
func (s *State) GuardOthers(txn *Txn, keys Keys, node string) {
	for name, m := range s.Members.All() {
		if name != node && len(txn.Guards) < MaxOps/2 {
			txn.Guards = append(txn.Guards, Guard{Key: keys.Member(name), Mod: m.Mod})
		}
	}
}

// ReserveRestart notes that an agent is about to restart. Until its node is back, no other agent restarts.
func (s *State) ReserveRestart(m *Member, agent time.Time, cause *Cause, now time.Time) {
	if !s.IsRestarting(m, now) { // it is not reserved
		m.RestartSince, m.Restarter = now, ""
		if cause != nil {
			m.Restarter = cause.Identity
		}
	}
	m.Restarting = agent
}

// Undrain puts a node back into service.
func (m *Member) Undrain() {
	m.Drained, m.Reason, m.DrainedForRestart, m.Leaving = time.Time{}, "", false, time.Time{}
	m.EndRestart()
}

// EndRestart clears a node's restart, so that a later outage or drain does not count as part of it.
func (m *Member) EndRestart() {
	m.Restarting, m.RestartSince, m.Restarter = time.Time{}, time.Time{}, ""
}
