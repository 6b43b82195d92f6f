// Package condition derives from a state what blocks or delays work, most important first. It does no I/O.
package condition
