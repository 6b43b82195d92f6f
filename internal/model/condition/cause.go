package condition

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Family is a set of conditions that have one cause if they are about the same subject.
type Family string

// The families.
const (
	Application Family = "application" // a pool's application fails
	Creation    Family = "creation"    // a pool gets no new droplets
	Deployment  Family = "deployment"  // a pool's rollout has stopped
	Machine     Family = "machine"     // a load balancer is out of service
	Certificate Family = "certificate" // a host has no valid certificate
	Suspension  Family = "suspension"  // changes are paused
)

// IsSymptomOf reports whether a condition of type t explains this one, if both are about the same pool or node.
func (e Entry) IsSymptomOf(t inventory.EventType) bool {
	return slices.ContainsFunc(e.SymptomOf, func(cause inventory.EventType) bool { return matches(t, cause) })
}

// CauseOf returns the most specific of the active conditions that explains c.
func CauseOf(c inventory.Condition, active []inventory.Condition) (cause inventory.Condition, ok bool) {
	for _, wanted := range Of(c.Type).SymptomOf {
		for _, other := range active {
			if hasSameSubject(c, other) && matches(other.Type, wanted) {
				return other, true
			}
		}
	}
	return inventory.Condition{}, false
}

// matches reports whether t is the wanted type, or has it as its prefix.
func matches(t, wanted inventory.EventType) bool { return t.IsAmong([]string{string(wanted)}) }

func hasSameSubject(a, b inventory.Condition) bool {
	if a.Pool != "" || b.Pool != "" {
		return a.Pool == b.Pool
	}
	return a.Node == b.Node
}
