// Package release decides which release a pool runs, and whether that release is good. It is the only package that changes a rollout's
// state. The API and the leader translate their input, call it, and commit the Writes that it returns. It reads no clock and does no I/O.
//
//	Intent ───▶ Begin ────┐
//	                      ▼
//	records ──▶ StateOf ─▶ Advance ─▶ Writes, and a Permit that says which droplets may leave
//	                      ▲
//	evidence ─▶ judge ────┘
//
// # Where to read
//
//	state.go     the states, derived from the stored records
//	begin.go     Begin: every way to start a rollout
//	command.go   an operator's pause, resume and promote
//	advance.go   the leader's transitions; complete.go and fail.go have their ends
//	judge.go     the one decision about new droplets
//	health.go    its evidence from boots, exits and health checks
//	requests.go  its evidence from requests and probes, which watch.go collects
//	canary.go    its evidence from canary analysis
//	group.go     a source and its linked pools, whose templates link.go compares
//	earlyboot.go the droplets that a linked pool boots beside its source
//	trial.go     replacements for max_age and rebalancing
//	droplets.go  when a droplet counts, and which droplets are kept, reused or removed first
//	history.go   the outcome of each generation, and the target of a rollback
//
// Package fleet decides how many droplets to create and delete, within the Permit and its limits. docs/designs/0014-releases.md has the
// state diagram and the rules that the tests enumerate.
package release
