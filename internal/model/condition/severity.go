package condition

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Severity is how urgent a condition is. Its values are those of the API's Severity enum.
type Severity int32

// The severities, in ascending order.
const (
	Info     Severity = iota + 1 // routine work
	Warning                      // can wait for working hours
	Critical                     // clients are affected, or redundancy is lost
)

var names = []string{"", "info", "warning", "critical"}

// String returns the severity's name.
func (s Severity) String() string { return names[s] }

// ParseSeverity returns the severity with a name, or zero.
func ParseSeverity(name string) Severity { return Severity(max(0, slices.Index(names, name))) }

// Cap returns a condition with its pool's max_severity applied. A linked pool does not inherit that of its source.
func Cap(st *inventory.State, c inventory.Condition) inventory.Condition {
	p := st.Pools.Get(c.Pool)
	isPoolCapped := p != nil && ParseSeverity(p.MaxSeverity) == Warning
	c.IsCapped = isPoolCapped && Of(c.Type).Has(Cappable)
	return c
}

// CappedSeverity returns the severity that people are told: that of the condition's type, unless Cap has lowered it.
func CappedSeverity(c inventory.Condition) Severity {
	if c.IsCapped {
		return Warning
	}
	return SeverityOf(c.Type)
}
