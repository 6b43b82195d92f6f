package release

import "github.com/doproxy/doproxy/inventory"

const (
	// EventStarted is an event: a release command was started on the named droplet.
	EventStarted inventory.EventType = "release.started"
	// EventSucceeded is an event: a release command succeeded, so the release's droplets start.
	EventSucceeded inventory.EventType = "release.succeeded"
	// EventFailed is an event and a condition: a release command failed or timed out. `doproxy rollout status` shows its log.
	// Severity: warning. Fix: Deploy a fixed release, or retry or skip the command.
	EventFailed inventory.EventType = "release.failed"
	// EventUnknown is an event and a condition: a release command may or may not have taken effect.
	// Severity: warning. Fix: Check that, then retry or skip it.
	EventUnknown inventory.EventType = "release.unknown"
	// EventBlocked is a condition: a pool's release waits for that of another pool, which needs an operator.
	// Severity: warning. Fix: Complete or undo the other pool's rollout.
	EventBlocked inventory.EventType = "release.blocked"
	// EventAwaitsSource is a condition: a linked pool keeps its old droplets until its source has served the release.
	// Severity: info. Fix: Wait, or see the source's rollout.
	EventAwaitsSource inventory.EventType = "release.awaits_source"
	// EventInherited is an event: a linked pool took the release of its source.
	EventInherited inventory.EventType = "release.inherited"
	// EventOutOfMemory is a condition: the kernel killed a process on a container droplet in the last hour.
	// Severity: warning. Fix: Raise `template.container.memory`, or choose a larger `template.size`.
	EventOutOfMemory inventory.EventType = "droplet.out_of_memory"
	// EventCrashLoop is a condition: the container of a serving droplet keeps exiting.
	// Severity: warning. Fix: See `doproxy logs --app`.
	EventCrashLoop inventory.EventType = "droplet.crash_loop"
	// EventFrequentExits is a condition: a worker has exited with code 0 three times in three minutes. It may be unable to work.
	// Severity: warning. Fix: See `doproxy logs --app`. If it exits to free its memory, let it run for longer.
	EventFrequentExits inventory.EventType = "droplet.frequent_exits"
	// EventKilled is a condition: a rollout in the last hour killed containers that did not exit after their stop signal.
	// Severity: warning. Fix: Set `template.container.stop_signal`, or raise a worker's `policy.drain_deadline`.
	EventKilled inventory.EventType = "rollout.containers_killed"

	// EventComplete is recorded when all droplets run the current template.
	EventComplete inventory.EventType = "rollout.complete"
	// EventUnverified is recorded when a rollout completes without evidence that its requests succeed. Check the application.
	EventUnverified inventory.EventType = "rollout.unverified"
	// EventCanaryPassed is recorded when a canary passes analysis and the rollout continues.
	EventCanaryPassed inventory.EventType = "rollout.passed"
	// EventInconclusive is recorded when canary analysis is inconclusive. Promote or undo the rollout.
	EventInconclusive inventory.EventType = "rollout.inconclusive"
	// EventReverted is an event and a condition: a failed release is rolled back.
	// Severity: warning. Fix: Apply a fixed template.
	EventReverted inventory.EventType = "rollout.reverted"
	// EventRolloutFailed is a condition: new droplets crashed or failed requests, so the rollout is paused.
	// Severity: warning. Fix: Apply a fixed template, or roll back with doproxy rollback POOL.
	EventRolloutFailed inventory.EventType = "rollout.failed"
	// EventOutage is a condition: the old and the new droplets both fail, so the rollout waits. Or it has completed, and most
	// requests fail.
	// Severity: warning. Fix: Check what they share, such as a database or a queue.
	EventOutage inventory.EventType = "rollout.outage"
	// EventReplacementsStopped is a condition: a replacement for max_age or rebalancing failed, so no further droplet is replaced.
	// Severity: warning. Fix: Fix the template, or retry with doproxy resume POOL.
	EventReplacementsStopped inventory.EventType = "rollout.replacements_stopped"
)

// EventTypes has the event of each state that has one.
var EventTypes = map[inventory.ReleaseState]inventory.EventType{
	inventory.ReleaseRunning: EventStarted, inventory.ReleaseSucceeded: EventSucceeded,
	inventory.ReleaseFailed: EventFailed, inventory.ReleaseUnknown: EventUnknown,
}
