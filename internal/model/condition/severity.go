package condition

import "slices"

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
