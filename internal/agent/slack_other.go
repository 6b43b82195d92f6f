//go:build !linux

package agent

// relaxTimers does nothing: only Linux has a timer slack.
func relaxTimers() error { return nil }
