// Package incident turns lasting conditions into notifications: one when a problem starts, and one when it resolves.
//
// The leader's tracker writes an incident's record and its event in one transaction, so a leader change neither loses nor repeats
// either. Package webhook delivers the events. When the store itself is the problem, the surviving nodes choose one of them to notify
// directly (Watchdog). If no node survives, the heartbeat stops. Nodes also resolve the incidents that the store has lost (Ledger), and the
// leader resolves the outage that a node reported while it was cut off (absence.go).
package incident
