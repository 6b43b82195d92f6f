package driver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// ChangeKind is what a Change does.
type ChangeKind uint8

// The kinds in the order in which Diff gives them: what makes room first, then
// what brings servers, last what takes them away.
const (
	// Remove takes the server away: no new sessions, then gone.
	Remove ChangeKind = iota
	// Add brings a server with weight 0 and its checks switched on.
	Add
	// EnableChecks switches health checks on.
	EnableChecks
	// Ready ends maintenance or drain that an operator ordered.
	Ready
	// SetWeight sets the weight.
	SetWeight
	// DisableAgent ends agent checks, which would give weight to a server that is
	// to take no new sessions; EnableAgent begins them again.
	DisableAgent
	EnableAgent
	// SetInitialWeight changes the weight of which a server's agent answers a share. Only a reload can.
	SetInitialWeight
	// Renumber gives the server another id, which only a reload can.
	Renumber
	// setPort replaces a Remove and an Add that differ in the port. Diff does not return it.
	setPort
)

func (k ChangeKind) String() string {
	return [...]string{
		"remove", "add", "enable checks", "ready", "set weight", "disable agent", "enable agent", "set initial weight", "renumber",
		"set port",
	}[k]
}

// Change is one step from what HAProxy has to what it should have.
type Change struct {
	Kind   ChangeKind
	Server runtime.ServerState
}

// Diff returns the changes that turn have into want. Both are sorted by name and
// are not changed; an ID of 0 in want is any, and an InitialWeight of 0 there is the
// Weight. An added server has weight 0; if it should have another, a SetWeight follows.
// While agent checks are on, a server that should serve has the weight and the state that
// its agent gives it.
//
// The result is in the order in which it is to be executed: a server that moved to
// another address is removed and then added; what brings servers into service goes before
// weights of 0, and what is not desired goes last, so that a backend is never emptier than
// before and after.
func Diff(have, want []runtime.ServerState) []Change {
	var out []Change
	replace := func(h, w *runtime.ServerState) {
		if h != nil {
			out = append(out, Change{Remove, *h})
		}
		if w == nil {
			return
		}
		out = append(out, Change{Add, *w})
		if w.Weight > 0 {
			out = append(out, Change{SetWeight, *w})
		}
	}
	for len(have) > 0 && len(want) > 0 {
		h, w := &have[0], &want[0]
		order := 0
		if h.Name != w.Name {
			order = strings.Compare(h.Name, w.Name)
		}
		switch {
		case order < 0:
			replace(h, nil)
		case order > 0:
			replace(nil, w)
		case h.Address != w.Address || h.Port != w.Port:
			replace(h, w)
		case *h != *w:
			out = append(out, adjust(h, w)...)
		}
		if order <= 0 {
			have = have[1:]
		}
		if order >= 0 {
			want = want[1:]
		}
	}
	for i := range have {
		replace(&have[i], nil)
	}
	for i := range want {
		replace(nil, &want[i])
	}
	sortChanges(out)
	return out
}

func sortChanges(changes []Change) {
	if len(changes) < 2 {
		return
	}
	isReplaced := map[string]bool{}
	for _, c := range changes {
		if c.Kind == Add {
			isReplaced[c.Server.Name] = true
		}
	}
	rank := func(c Change) int {
		switch c.Kind {
		case Remove:
			if isReplaced[c.Server.Name] {
				return 0
			}
			return 6
		case Add:
			return 1
		case EnableChecks:
			return 2
		case SetWeight:
			if c.Server.Weight > 0 {
				return 3
			}
			return 5
		case SetInitialWeight, Renumber:
			return 7
		default:
			return 4
		}
	}
	slices.SortStableFunc(changes, func(a, b Change) int { return rank(a) - rank(b) })
}

// adjust returns the changes of a server that stays where it is.
func adjust(have, want *runtime.ServerState) (out []Change) {
	add := func(k ChangeKind) { out = append(out, Change{k, *want}) }
	if want.Checks && !have.Checks {
		add(EnableChecks)
	}
	// A weight of 0 that HAProxy was left with while agent checks were on is the agent's.
	byAgent := have.Agent == runtime.AgentOn && (want.Weight > 0 || want.Agent == runtime.AgentOn)
	switch {
	case have.Agent != runtime.NoAgent && want.Weight > 0 && have.InitialWeight != cmp.Or(want.InitialWeight, want.Weight):
		add(SetInitialWeight)
		return out
	case have.Agent == runtime.AgentOn && !byAgent:
		add(DisableAgent)
	case have.Agent == runtime.AgentOff && want.Weight > 0:
		add(EnableAgent)
	}
	if have.Weight != want.Weight && !byAgent {
		add(SetWeight)
	}
	if have.Admin != want.Admin && !byAgent {
		add(Ready)
	}
	if want.ID != 0 && have.ID != want.ID {
		add(Renumber)
	}
	return out
}
