package condition

import "github.com/doproxy/doproxy/inventory"

// PoolRequestsAbandoned is the type of the warning about clients that give up.
const PoolRequestsAbandoned inventory.EventType = "pool.requests_abandoned"

// Types about pools, their templates and their healing.
const (
	PoolCheckFailing    inventory.EventType = "pool.check_failing"
	PoolDiverged        inventory.EventType = "pool.diverged"
	PoolFewErrors       inventory.EventType = "pool.few_errors"
	PoolMissing         inventory.EventType = "pool.missing"
	PoolPullRejected    inventory.EventType = "pool.pull_rejected"
	PoolStopped         inventory.EventType = "pool.stopped"
	PoolSurplusKept     inventory.EventType = "pool.surplus_kept"
	PoolUnverified      inventory.EventType = "pool.unverified"
	TemplateUnpeered    inventory.EventType = "template.unpeered"
	TemplateUnreachable inventory.EventType = "template.unreachable"
	TemplateUnusable    inventory.EventType = "template.unusable"
	HealingEjected      inventory.EventType = "healing.ejected"
	HealingHeld         inventory.EventType = "healing.held"
	HealingOutliers     inventory.EventType = "healing.outliers"
	HealingRepeated     inventory.EventType = "healing.repeated"
	HealingReplacing    inventory.EventType = "healing.replacing"

	PoolApplied        inventory.EventType = "pool.applied"
	PoolAutoscaled     inventory.EventType = "pool.autoscaled"
	PoolDeleted        inventory.EventType = "pool.deleted"
	PoolExposed        inventory.EventType = "pool.exposed"
	PoolMaintenanceOff inventory.EventType = "pool.maintenance_off"
	PoolMaintenanceOn  inventory.EventType = "pool.maintenance_on"
	PoolRebalanced     inventory.EventType = "pool.rebalanced"
	PoolRebalancing    inventory.EventType = "pool.rebalancing"
	PoolRebuilt        inventory.EventType = "pool.rebuilt"
	PoolRecovered      inventory.EventType = "pool.recovered"
	PoolRefused        inventory.EventType = "pool.refused"
	PoolResumed        inventory.EventType = "pool.resumed"
	PoolScaled         inventory.EventType = "pool.scaled"
	PoolUnhealthy      inventory.EventType = "pool.unhealthy"

	PoolUnknown inventory.EventType = "pool.unknown"
)

// outageCauses explain why a pool's clients have problems.
var outageCauses = []inventory.EventType{
	DropletOutOfMemory, DropletCrashLoop, ReleaseFailed, PoolStopped, inventory.EventPoolBackoff, "limit", AutoscalerLimited,
}

var poolTypes = []Entry{
	{
		Type: inventory.EventPoolBackoff, Kind: Condition, Severity: Warning,
		Meaning:   "Creates are delayed or stopped after failures.",
		Fix:       "See the pool's create_backoff.",
		Family:    Creation,
		SymptomOf: []inventory.EventType{PoolStopped},
		Paging:    Paging{AddsImpact: true},
		Guide:     Guide{Links: []Link{ToDroplets}, Actions: []Action{Resume}},
		Traits:    FailedStart,
	},
	{
		Type: PoolCheckFailing, Kind: Condition, Severity: Info,
		Meaning: "A new droplet fails its health check, for example with connection refused or an HTTP status. " +
			"It clears when the application has started.",
		Fix:      "If it lasts, check the application, backend.port and backend.health_path.",
		Family:   Application,
		Progress: Vague,
		Guide:    Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}},
		Traits:   FailedStart,
	},
	{
		Type: inventory.EventCheckRateLimited, Kind: Condition, Severity: Warning,
		Meaning: "A pool's health checks get status 429. Its droplets keep serving, but a broken one can go unnoticed.",
		Fix:     "Exempt backend.health_path from the application's rate limiter.",
		Guide:   Guide{Links: []Link{ToRouting}},
	},
	{
		Type: inventory.EventCheckRedirected, Kind: Condition, Severity: Warning,
		Meaning: "A pool's health check only gets redirects, which say little about the application.",
		Fix:     "Set backend.health_path or backend.health_status.",
		Guide:   Guide{Links: []Link{ToRouting}},
	},
	{
		Type: inventory.EventPoolDegraded, Kind: Condition, Severity: Warning,
		Meaning:    "Some of a pool's droplets fail their health check.",
		Fix:        "See doproxy droplet list for the health check results.",
		Parameters: []string{ParameterKeepRelease},
		Traits:     ClientImpact,
		Family:     Application,
		SymptomOf:  outageCauses,
		Guide:      Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
	},
	{
		Type: PoolDiverged, Kind: Condition, Severity: Warning,
		Meaning: "Adopted droplets run another release than their pool has, as after restoring an old backup.",
		Fix:     "Deploy their release, or replace them with doproxy rollout restart POOL.",
		Traits:  WarnsAfterRestore,
		Guide:   Guide{Links: []Link{ToReleases}},
	},
	{
		Type: inventory.EventPoolDown, Kind: Condition, Severity: Critical,
		Meaning:     "A pool has no healthy droplet, so its clients get errors.",
		Fix:         "See doproxy droplet list for the health check results.",
		Parameters:  []string{ParameterKeepRelease},
		Traits:      ClientImpact | Cappable,
		Family:      Application,
		SymptomOf:   outageCauses,
		ProlongedBy: []Family{Creation, Deployment},
		Paging:      Paging{Outage: PoolOutage, NeedsAction: true},
		Guide:       Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
	},
	{
		Type: inventory.EventPoolEmpty, Kind: Condition, Severity: Warning,
		Meaning: "A pool waits for its first droplet, or gets requests while it is scaled to zero.",
		Fix:     "If it is scaled to zero, run doproxy scale POOL=1.",
		Family:  Creation,
		Guide:   Guide{Links: []Link{ToSize}, ReplacesFix: true},
		Traits:  FailedStart,
	},
	{
		Type: inventory.EventPoolErrors, Kind: Condition, Severity: Critical,
		Meaning:    "At least 5% of a pool's recent requests, and at least 5, have failed.",
		Fix:        "See doproxy logs, or roll back a recent release.",
		Parameters: []string{ParameterGeneration, ParameterRollbackTo, ParameterKeepRelease},
		Traits:     ClientImpact | Cappable,
		Family:     Application,
		SymptomOf:  outageCauses,
		Paging:     Paging{Outage: PoolOutage, NeedsAction: true},
		Guide:      Guide{Links: []Link{ToErrors, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
		StateNote:  "failing",
	},
	{
		Type: PoolFewErrors, Kind: Condition, Severity: Warning,
		Meaning: "Fewer than 10 requests have failed, within a minute and at one path other than the home page.",
		Fix:     "See doproxy logs.",
		Family:  Application,
		Guide:   Guide{Links: []Link{ToErrors, ToLogs}},
	},
	{
		Type: inventory.EventPoolMaintenance, Kind: Condition, Severity: Warning,
		Meaning:   "A pool's clients get its maintenance page.",
		Fix:       "Run doproxy maintenance off POOL, or set backend.maintenance.enabled to false.",
		Guide:     Guide{Links: []Link{ToRouting}},
		StateNote: "maintenance",
	},
	{
		Type: PoolMissing, Kind: Condition, Severity: Warning,
		Meaning: "Droplets belong to a pool without a record. They are ignored.",
		Fix:     "Apply the pool's file, or delete the droplets.",
	},
	{
		Type: inventory.EventPoolPaused, Kind: EventAndCondition, Severity: Warning,
		Meaning: "A pool's cloud changes are paused.",
		Fix:     "Run doproxy resume pools/NAME.",
		Traits:  InForecast,
		Family:  Suspension,
		Guide:   Guide{Actions: []Action{Resume}, ReplacesFix: true},
	},
	{
		Type: PoolPullRejected, Kind: Condition, Severity: Warning,
		Meaning: "A registry rejects a pool's stored password, or no longer has its private image.",
		Fix:     "Run doproxy deploy with --username and --password-file.",
	},
	{
		Type: inventory.EventPoolRecoveryUnknown, Kind: Condition, Severity: Warning,
		Meaning: "A pool was failing when its traffic stopped. A successful request ends it.",
		Fix:     "Send a request to the pool.",
		Family:  Application,
		Paging:  Paging{Never: true}, // the outage's own incident stays open
		Guide:   Guide{Links: []Link{ToErrors, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
	},
	{
		Type: PoolRequestsAbandoned, Kind: Condition, Severity: Warning,
		Meaning:    "Clients give up waiting for a pool's responses. Their requests hang, or are long polls.",
		Fix:        "Give a long poll's path its own timeout. Otherwise see doproxy logs.",
		Parameters: []string{ParameterProbeHangs},
		SymptomOf:  []inventory.EventType{inventory.EventPoolDown, inventory.EventPoolErrors},
		Guide:      Guide{Links: []Link{ToLogs}},
		Progress:   Unrelated,
	},
	{
		Type: inventory.EventPoolRestored, Kind: EventAndCondition, Severity: Warning,
		Meaning: "A pool's record is stale after a store restore. Hostnames continue from the highest seen.",
		Fix:     "Run doproxy scale POOL=N or doproxy confirm POOL.",
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: PoolStopped, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "Creates stopped after repeated failures.",
		Fix:     "Fix the cause, then run doproxy apply -f FILE or doproxy resume pools/NAME.",
		Traits:  InForecast | FailedStart,
		Family:  Creation,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}, Actions: []Action{Resume}},
	},
	{
		Type: PoolSurplusKept, Kind: Condition, Severity: Info,
		Meaning: "Surplus droplets already cover the desired size.",
		Fix:     noFix,
	},
	{
		Type: PoolUnverified, Kind: Condition, Severity: Info,
		Meaning: "Recovered droplets have no release tag, so they may run another release than their pool has.",
		Fix:     "Check the pool's template, then run doproxy rollout restart POOL.",
		Traits:  WarnsAfterRestore,
		Guide:   Guide{Links: []Link{ToReleases}},
	},
	{
		Type: TemplateUnpeered, Kind: Condition, Severity: Warning,
		Meaning: "New droplets are in a region without load balancers, and their VPC is not known to be peered.",
		Fix: "Use the load balancers' region. Or peer the VPCs, set backend.remote_address to private, and run " +
			"systemctl restart systemd-networkd on each load balancer, one at a time.",
		Parameters: []string{ParameterField},
		Family:     Creation,
		Paging:     Paging{Never: true}, // the VPCs may be peered after all
		Traits:     FailsVerify,
	},
	{
		Type: TemplateUnreachable, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning:    "New droplets are in a VPC that the load balancers cannot reach.",
		Fix:        "Set template.vpc to the load balancers' VPC.",
		Parameters: []string{ParameterField},
		Family:     Creation,
		Guide:      Guide{Links: []Link{ToSize}},
	},
	{
		Type: TemplateUnusable, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "Creates will fail because the template names a missing resource, such as an image or SSH key. " +
			"Existing droplets keep serving.",
		Fix:        "Fix the field in the message.",
		Parameters: []string{ParameterField, ParameterReason},
		Family:     Creation,
		Guide:      Guide{Links: []Link{ToSize}},
	},
	{
		Type: HealingEjected, Kind: Condition, Severity: Warning,
		Meaning:  "Outliers are temporarily out of rotation.",
		Fix:      "Check the application's log on the droplet.",
		Family:   Application,
		Progress: Concurrent,
		Guide:    Guide{Links: []Link{ToErrors, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
	},
	{
		Type: HealingHeld, Kind: Condition, Severity: Warning,
		Meaning: "Healing is suspended: over half of the pool is down, which points to the application or its health check, or an " +
			"unresponsive node may still see a droplet as healthy.",
		Fix:    "See doproxy droplet list for the health check results.",
		Family: Application,
		Guide:  Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
		Traits: FailingDroplets,
	},
	{
		Type: HealingOutliers, Kind: Condition, Severity: Warning,
		Meaning:  "Outliers cannot be ejected and still receive traffic.",
		Fix:      "Check the application's log on the droplet.",
		Family:   Application,
		Guide:    Guide{Links: []Link{ToErrors, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
		Progress: Unrelated,
	},
	{
		Type: HealingRepeated, Kind: Condition, Severity: Warning,
		Meaning: "Replacements keep failing, so the next is delayed.",
		Fix:     "Find out why they fail, then run doproxy droplet delete NAME.",
		Family:  Application,
		Guide:   Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
		Traits:  FailingDroplets,
	},
	{
		Type: HealingReplacing, Kind: Condition, Severity: Warning,
		Meaning:  "Unhealthy droplets are being replaced.",
		Fix:      noFix,
		Family:   Application,
		Progress: Concurrent,
		Guide:    Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
	},

	{Type: PoolApplied, Kind: Event, Meaning: "A pool is created or updated."},
	{
		Type: PoolAutoscaled, Kind: Event,
		Meaning:    "The autoscaler resizes a pool. See doproxy autoscale explain POOL.",
		Parameters: []string{"from", "limited_by", "reason", "to", "wanted"},
	},
	{Type: inventory.EventPoolCreated, Kind: Event, Meaning: "A pool is created."},
	{Type: PoolDeleted, Kind: Event, Tone: Caution, Meaning: "A pool is deleted."},
	{Type: PoolExposed, Kind: Event, Tone: Caution, Meaning: "A request makes URLs public that access rules protected."},
	{Type: PoolMaintenanceOff, Kind: Event, Meaning: "A request ends a pool's manual maintenance."},
	{Type: PoolMaintenanceOn, Kind: Event, Tone: Caution, Meaning: "A request begins a pool's manual maintenance."},
	{Type: PoolRebalanced, Kind: Event, Meaning: "A rebalance completes."},
	{Type: PoolRebalancing, Kind: Event, Meaning: "A rebalance is requested."},
	{Type: PoolRebuilt, Kind: Event, Meaning: "A pool is rebuilt from droplet tags. Apply its spec."},
	{Type: PoolRecovered, Kind: Event, Tone: Success, Meaning: "All droplets are accounted for after a store restore."},
	{Type: PoolRefused, Kind: Event, Tone: Failure, Meaning: "DigitalOcean rejects a create. It counts as a pool failure."},
	{Type: PoolResumed, Kind: Event, Tone: Success, Meaning: "A paused or stopped pool is resumed."},
	{Type: PoolScaled, Kind: Event, Meaning: "A request sets a pool's desired size."},
	{
		Type: PoolUnhealthy, Kind: Event, Tone: Failure,
		Meaning: "A new droplet is deleted for not becoming healthy in time. It counts as a pool failure.",
	},

	{Type: PoolUnknown, Kind: Difference, Meaning: "A droplet's pool tag is missing or unknown."},
}
