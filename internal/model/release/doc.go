// Package release decides which release each droplet of a pool runs, and whether that release is good. It is the only package that changes
// a rollout's state. The API and the leader translate their input, call it, and commit the Writes that it returns. It reads no clock and
// does no I/O.
//
//	Intent ───▶ Begin ────┐
//	                      ▼
//	records ──▶ StateOf ─▶ Advance ─▶ Writes, and the Target that package fleet reaches
//	                      ▲
//	evidence ─▶ judge ────┘
//
// # Where to read
//
//	state.go      the states, derived from the stored records; current.go has those of a pool that never changed
//	begin.go      Begin: every way to start a rollout; start.go and previous.go choose its records
//	returning.go  the credentials that a rollback brings back; access.go and accesshistory.go say which access stays
//	command.go    an operator's pause, resume and promote
//	advance.go    the leader's transitions; complete.go and fail.go have their ends, and deadlines.go their times
//
//	target.go     how many droplets of each release a pool should have; size.go has resizes and limits
//	stable.go     the release that a pool grows with, and returns to
//	droplets.go   when a droplet counts
//	outdated.go   which droplets are replaced; rejections.go says which go first, and kept.go which can return
//
//	judge.go      the one decision about new droplets
//	health.go     its evidence from boots and health checks; crashes.go stores it
//	requests.go   its evidence from requests and probes, for which watch.go and probes.go open a trial
//	readiness.go  the wait for a first probe, during which a new droplet gets no clients
//	canary.go     its evidence from canary analysis
//
//	group.go      a source and its linked pools, whose templates link.go compares; groupfailure.go rolls them back
//	hold.go       what a linked pool waits for; earlyboot.go has the droplets that it boots meanwhile
//	trial.go      replacements for max_age and rebalancing
//	first.go      a pool's first release, which nothing can be compared with; firsttrial.go judges it
//	checkrun.go   checks outside a rollout; checktrial.go judges them, and requesttrial.go what all clients get at once
//	history.go    the outcome of each generation, and the target of a rollback
//
// docs/designs/0014-releases.md has the state diagram and the rules that the tests enumerate.
package release
