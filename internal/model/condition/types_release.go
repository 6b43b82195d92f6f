package condition

import "github.com/doproxy/doproxy/inventory"

// Types about rollouts, release commands and jobs.
const (
	RolloutAwaitsProbe         inventory.EventType = "rollout.awaits_probe"
	RolloutCanarySkipped       inventory.EventType = "rollout.canary_skipped"
	RolloutContainersKilled    inventory.EventType = "rollout.containers_killed"
	RolloutFailed              inventory.EventType = "rollout.failed"
	RolloutLocked              inventory.EventType = "rollout.locked"
	RolloutOutage              inventory.EventType = "rollout.outage"
	RolloutPaused              inventory.EventType = "rollout.paused"
	RolloutReplacementsStopped inventory.EventType = "rollout.replacements_stopped"
	RolloutReverted            inventory.EventType = "rollout.reverted"
	RolloutStalled             inventory.EventType = "rollout.stalled"
	ReleaseAwaitsSource        inventory.EventType = "release.awaits_source"
	ReleaseBlocked             inventory.EventType = "release.blocked"
	ReleaseFailed              inventory.EventType = "release.failed"
	ReleaseUnknown             inventory.EventType = "release.unknown"
	JobFailed                  inventory.EventType = "job.failed"
	JobLeftProcesses           inventory.EventType = "job.left_processes"
	JobMissed                  inventory.EventType = "job.missed"

	RolloutComplete     inventory.EventType = "rollout.complete"
	RolloutInconclusive inventory.EventType = "rollout.inconclusive"
	RolloutPassed       inventory.EventType = "rollout.passed"
	RolloutPromoted     inventory.EventType = "rollout.promoted"
	RolloutRestarted    inventory.EventType = "rollout.restarted"
	RolloutResumed      inventory.EventType = "rollout.resumed"
	RolloutUndone       inventory.EventType = "rollout.undone"
	RolloutUnlocked     inventory.EventType = "rollout.unlocked"
	RolloutUnverified   inventory.EventType = "rollout.unverified"
	ReleaseInherited    inventory.EventType = "release.inherited"
	ReleaseStarted      inventory.EventType = "release.started"
	ReleaseSucceeded    inventory.EventType = "release.succeeded"
)

var releaseTypes = []Entry{
	{
		Type: RolloutAwaitsProbe, Kind: Condition, Severity: Info,
		Meaning: "New droplets pass their health check but fail a probe, so they get no clients for up to `rollout.min_healthy_time`.",
		Fix:     "Wait. If the application is still starting, make its health check pass only when it is ready.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToLogs, ToReleases}},
	},
	{
		Type: RolloutCanarySkipped, Kind: Condition, Severity: Info,
		Meaning:  "A pool has too few requests for canary analysis, so the rollout guard alone judges its release.",
		Fix:      "To analyze later releases, raise `rollout.canary.deadline` or `rollout.canary.droplets`.",
		Paging:   Paging{Never: true},
		Progress: Background,
		Guide:    Guide{Links: []Link{ToReleases}},
	},
	{
		Type: RolloutContainersKilled, Kind: Condition, Severity: Warning,
		Meaning:  "A rollout in the last hour killed containers that did not exit after their stop signal.",
		Fix:      "Set `template.container.stop_signal`, or raise a worker's `policy.drain_deadline`.",
		Traits:   WarnsAfterRollout,
		Family:   Application,
		Paging:   Paging{AddsImpact: true},
		Progress: Unrelated,
		Guide:    Guide{Links: []Link{ToLogs}},
	},
	{
		Type: RolloutFailed, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "New droplets crashed or failed requests, so the rollout is paused.",
		Fix:     "Apply a fixed template, or roll back with doproxy rollback POOL.",
		Family:  Deployment,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToLogs, ToReleases}, Actions: []Action{ResumeRollout, Undo}, ReplacesFix: true},
		Traits:  FailedRelease,
	},
	{
		Type: RolloutLocked, Kind: EventAndCondition, Severity: Info,
		Meaning:  "A caller has locked a pool, so the releases of other callers are rejected.",
		Fix:      "That caller or an admin unlocks it with doproxy rollout resume POOL.",
		Paging:   Paging{Never: true},
		Progress: Unrelated,
	},
	{
		Type: RolloutOutage, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "The old and the new droplets both fail, so the rollout waits. Or it has completed, and most requests fail.",
		Fix:     "Check what they share, such as a database or a queue.",
		Traits:  WarnsAfterRollout,
		Family:  Application,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToLogs}},
	},
	{
		Type: RolloutPaused, Kind: EventAndCondition, Severity: Warning,
		Meaning: "A rollout is paused.",
		Fix:     "Run doproxy rollout resume POOL.",
		Family:  Deployment,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToLogs, ToReleases}, Actions: []Action{ResumeRollout, Undo}, ReplacesFix: true},
	},
	{
		Type: RolloutReplacementsStopped, Kind: Condition, Severity: Warning,
		Meaning: "A replacement for max_age or rebalancing failed, so no further droplet is replaced.",
		Fix:     "Fix the template, or retry with doproxy resume POOL.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToReleases}},
	},
	{
		Type: RolloutReverted, Kind: EventAndCondition, Severity: Warning, Tone: Failure,
		Meaning:  "A failed release is rolled back.",
		Fix:      "Apply a fixed template.",
		Paging:   Paging{Immediate: true, NeedsAction: true, AddsImpact: true},
		Guide:    Guide{Links: []Link{ToReleases}, ReplacesFix: true},
		Progress: Unrelated,
	},
	{
		Type: RolloutStalled, Kind: Condition, Severity: Warning,
		Meaning:  "A rollout is stalled.",
		Fix:      "See doproxy rollout status POOL.",
		Family:   Deployment,
		Paging:   Paging{AddsImpact: true},
		Progress: Vague,
		Guide:    Guide{Links: []Link{ToLogs, ToReleases}, Actions: []Action{ResumeRollout, Undo}, ReplacesFix: true},
		Traits:   FailedStart,
	},
	{
		Type: ReleaseAwaitsSource, Kind: Condition, Severity: Info,
		Meaning: "A linked pool keeps its old droplets until its source has served the release.",
		Fix:     "Wait, or see the source's rollout.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToReleases}},
	},
	{
		Type: ReleaseBlocked, Kind: Condition, Severity: Warning,
		Meaning: "A pool's release waits for that of another pool, which needs an operator.",
		Fix:     "Complete or undo the other pool's rollout.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToReleases}},
	},
	{
		Type: ReleaseFailed, Kind: EventAndCondition, Severity: Warning, Tone: Failure,
		Meaning:  "A release command failed or timed out. `doproxy rollout status` shows its log.",
		Fix:      "Deploy a fixed release, or retry or skip the command.",
		Family:   Deployment,
		Paging:   Paging{AddsImpact: true},
		Progress: Concurrent,
		Guide:    Guide{Links: []Link{ToReleases}, Actions: []Action{Undo}},
		Traits:   FailedRelease,
	},
	{
		Type: ReleaseUnknown, Kind: EventAndCondition, Severity: Warning,
		Meaning:  "A release command may or may not have taken effect.",
		Fix:      "Check that, then retry or skip it.",
		Family:   Deployment,
		Paging:   Paging{AddsImpact: true},
		Progress: Concurrent,
		Guide:    Guide{Links: []Link{ToReleases}, Actions: []Action{Undo}},
		Traits:   FailedRelease,
	},
	{
		Type: JobFailed, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning:  "A job's last run failed, timed out or has no known result.",
		Fix:      "Read its output in `doproxy job list POOL`, then repeat it with `doproxy job run POOL JOB`.",
		Progress: Unrelated,
		Guide:    Guide{Links: []Link{ToJobs}},
	},
	{
		Type: JobLeftProcesses, Kind: Condition, Severity: Warning,
		Meaning:  "A job's last run left processes behind, which were killed.",
		Fix:      "Make its command wait for them. Run a framework's scheduler as a worker instead.",
		Progress: Unrelated,
		Guide:    Guide{Links: []Link{ToJobs}},
	},
	{
		Type: JobMissed, Kind: Condition, Severity: Warning,
		Meaning:  "A job's last run could not start in time.",
		Fix:      "Start it with `doproxy job run POOL JOB`. Run a framework's scheduler as a worker instead.",
		Progress: Unrelated,
		Guide:    Guide{Links: []Link{ToJobs}},
	},

	{Type: RolloutComplete, Kind: Event, Tone: Success, Meaning: "All droplets run the current template."},
	{Type: RolloutInconclusive, Kind: Event, Tone: Caution, Meaning: "Canary analysis is inconclusive. Promote or undo the rollout."},
	{Type: RolloutPassed, Kind: Event, Meaning: "A canary passes analysis and the rollout continues."},
	{Type: RolloutPromoted, Kind: Event, Meaning: "A canary is promoted manually."},
	{Type: RolloutRestarted, Kind: Event, Meaning: "Replacement of all droplets is requested."},
	{Type: RolloutResumed, Kind: Event, Tone: Success, Meaning: "A rollout is resumed."},
	{Type: RolloutUndone, Kind: Event, Tone: Caution, Meaning: "A pool is rolled back manually."},
	{Type: RolloutUnlocked, Kind: Event, Meaning: "A request ends a pool's lock."},
	{
		Type: RolloutUnverified, Kind: Event, Tone: Caution,
		Meaning: "A rollout completes without evidence that its requests succeed, or while they fail. Check the application.",
	},
	{Type: ReleaseInherited, Kind: Event, Meaning: "A linked pool took the release of its source."},
	{Type: ReleaseStarted, Kind: Event, Meaning: "A release command was started on the named droplet."},
	{Type: ReleaseSucceeded, Kind: Event, Meaning: "A release command succeeded, so the release's droplets start."},
}

var releaseStates = map[inventory.ReleaseState]inventory.EventType{
	inventory.ReleaseRunning:   ReleaseStarted,
	inventory.ReleaseSucceeded: ReleaseSucceeded,
	inventory.ReleaseFailed:    ReleaseFailed,
	inventory.ReleaseUnknown:   ReleaseUnknown,
}

// ForReleaseState returns the type that announces a state of a release command, or "" if there is none.
func ForReleaseState(state inventory.ReleaseState) inventory.EventType { return releaseStates[state] }
