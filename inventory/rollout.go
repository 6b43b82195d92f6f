package inventory

import (
	"cmp"
	"encoding/json"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/inventory/schema"
)

// RolloutPolicy says how a pool's droplets are replaced when its template changes. The names are those of Kubernetes'
// Deployment and Nomad's update block where the notion is the same. Zero values mean the defaults named.
type RolloutPolicy struct {
	// Start is one of RolloutStarts; default the first.
	Start string `json:"start,omitempty" oneof:"automatic manual"`
	// MaxSurge is how many droplets the pool may have beyond those that it wants, leaving ones included. Default 25%, at
	// least 1.
	MaxSurge *Amount `json:"max_surge,omitempty" default:"25%"`
	// MaxUnavailable is how many of the droplets that the pool wants may be missing meanwhile. Default 0.
	MaxUnavailable *Amount `json:"max_unavailable,omitempty" default:"0"`
	// MinHealthyTime is how long a new droplet must have served without a failed check until it counts. Default 30s.
	MinHealthyTime Duration `json:"min_healthy_time,omitempty" default:"30s" min:"1s" max:"1h"`
	// HealthyDeadline is how long a rollout may go without progress until that is reported. Default 10m.
	HealthyDeadline Duration `json:"healthy_deadline,omitempty" default:"10m" min:"10s" max:"168h"`
	// WeightRamp is how long a new droplet's weight takes from 10 to 100 percent. Default 10s.
	WeightRamp Duration `json:"weight_ramp,omitempty" default:"10s" min:"100ms" max:"1h"`
	// Guard is what happens to a release that fails its checks or too many requests. ActionNone deploys it anyway.
	Guard string `json:"guard,omitempty" oneof:"rollback none"`
	// Checks replace the probe that doproxy would guess. The pointer keeps the policy comparable. See Pool.RolloutChecks.
	Checks *[]RolloutCheck `json:"checks,omitempty" none:"" most:"5"`
	// MaxErrorRate is the percentage of requests that a change may fail, such as "25%". See Pool.MaxErrorRate.
	MaxErrorRate string `json:"max_error_rate,omitempty" none:"5%" check:"percentage"`
	// KeepPrevious is how long replaced droplets are kept for a rollback. See State.KeepTime.
	KeepPrevious *Duration `json:"keep_previous,omitempty" none:"10m with a container, otherwise 0s" min:"0s" max:"24h"`
	// Canary has some droplets of the new template judged before the others are replaced; nil has none.
	Canary *Canary `json:"canary,omitempty" none:"none"`
}

// Values of RolloutPolicy.Start.
const (
	StartAutomatic = "automatic" // as soon as the template changes
	StartManual    = "manual"    // when somebody resumes the rollout
)

// RolloutStarts are the values of RolloutPolicy.Start, the default first.
var RolloutStarts = schema.OneOf[RolloutPolicy]("start")

// Canary says how new droplets are judged by comparing them with the old ones in the same period.
type Canary struct {
	// Droplets of the new template that are judged. Default 1.
	Droplets Amount `json:"droplets,omitzero" default:"1" none:"none"`
	// Duration is how long they serve at least. Default 2m.
	Duration Duration `json:"duration,omitempty" default:"2m" min:"10s" max:"24h"`
	// MinRequests is how many requests they must have answered at least. Default 100.
	MinRequests int `json:"min_requests,omitempty" default:"100" min:"1" max:"1000000000"`
	// Deadline is when a canary that can be neither passed nor refused pauses the rollout. Default 30m.
	Deadline Duration `json:"deadline,omitempty" default:"30m" min:"1m" max:"168h"`
}

// Size returns how many droplets of the new template a pool that wants so many has while they are judged: at least one, and
// at most half as many, so that most requests go to droplets that have proved themselves.
func (c *Canary) Size(desired int) int { return max(1, min(c.Droplets.Of(desired), desired/2)) }

// WithDefaults returns the policy with the default in each field that is zero and has one. Nil is all defaults.
func (r *RolloutPolicy) WithDefaults() RolloutPolicy {
	out := schema.WithDefaults(*cmp.Or(r, new(RolloutPolicy)))
	if out.Canary != nil {
		out.Canary = new(schema.WithDefaults(*out.Canary))
	}
	return out
}

// RolloutPhase is how far the replacement of a pool's outdated droplets has come.
type RolloutPhase string

const (
	// RolloutCanary means that the first new droplets are judged. Until then all others are made from the template of
	// Rollout.Stable.
	RolloutCanary RolloutPhase = "canary"
	// RolloutProgressing means that outdated droplets are replaced.
	RolloutProgressing RolloutPhase = "progressing"
	// RolloutComplete means that no droplet is outdated, or that those that are stay until somebody asks for a restart.
	RolloutComplete RolloutPhase = "complete"
)

// Rollout is how far a pool has come with its last template. The request that changes a template writes it, in the
// same transaction; the leader carries it out. A pool whose template never changed has none.
type Rollout struct {
	Pool string `json:"pool"`
	// Generation is the number of the pool's template. Droplets have that of the template from which they were made.
	Generation int64 `json:"generation"`
	// ReplaceBefore makes droplets of earlier generations outdated even if they match the template: somebody asked for a
	// restart.
	ReplaceBefore int64 `json:"replace_before,omitempty"`
	// ReplacesDiverged makes adopted droplets outdated if their Release names another template.
	ReplacesDiverged bool `json:"replaces_diverged,omitempty"`
	// RecoveredRelease is the Release of the droplets that a recovery kept, if it is not this generation's. It outlives them.
	RecoveredRelease string `json:"recovered_release,omitempty"`
	// Stable is the last generation that was rolled out whole, of which new droplets are until the present one has proved itself. Zero if
	// none ever served.
	Stable int64        `json:"stable,omitempty"`
	Phase  RolloutPhase `json:"phase"`
	// Since is when the phase began.
	Since   time.Time `json:"since"`
	Started time.Time `json:"started"`
	// Progressed is when a new droplet last began to count, or an outdated one left.
	Progressed time.Time `json:"progressed,omitzero"`
	// Paused holds the rollout, not the pool: droplets that fail are replaced, and its size follows what is wanted.
	Paused *RolloutPause `json:"paused,omitempty"`
	// Analysis is the last verdict on the canary.
	Analysis *Analysis `json:"analysis,omitempty"`
	// Guard is set when a guarded rollout completes.
	Guard *GuardResult `json:"guard,omitempty"`
	// History is that of package analysis while a canary is judged, so that a new leader goes on with it.
	History json.RawMessage `json:"history,omitempty"`
	// IsUntried marks a rollout that is complete only because the pool has no droplets. Stable is still the previous generation, and the
	// rollout continues when the pool grows.
	IsUntried bool `json:"untried,omitempty"`
	// IsStableRejected is set while the cloud rejects the stable generation's template, for example because its image was deleted.
	IsStableRejected bool `json:"stable_rejected,omitempty"`
	// IsStableBroken means that the stable generation failed many of its clients before any later one served.
	IsStableBroken bool `json:"stable_broken,omitempty"`
	// Crashes has the new droplets that went down after they had served, by name.
	Crashes map[string]Crash `json:"crashes,omitempty"`
	// Proven is when the first droplet of this generation passed its trial; zero until then.
	Proven time.Time `json:"proven,omitzero"`
	// Baseline is how the pool worked when the rollout began or was last resumed.
	Baseline Baseline `json:"baseline,omitzero"`
	// Errors is what the clients of the old and the new droplets last got during the rollout.
	Errors RolloutErrors `json:"errors,omitzero"`
	// NewChecks has the paths of the rollout.checks that were added or changed together with this template.
	NewChecks []string `json:"new_checks,omitempty"`
	// PeakSize is the most droplets that have served at once since the rollout began, up to the desired size. Zero means unknown.
	PeakSize int `json:"peak_size,omitempty"`
	// Outage is set while the old and the new droplets both fail. It stays set if the rollout fails for that reason.
	Outage *RolloutOutage `json:"outage,omitempty"`
	// WasStopped means that the new droplets have been stopped for an outage, which happens once unless the rollout is resumed.
	WasStopped bool `json:"stopped,omitempty"`
	// SkippedCanary says why the canary ended without an analysis, if the pool has too few requests for one.
	SkippedCanary string `json:"skipped_canary,omitempty"`
	// SkipsGuard turns off the rollout guard for this generation.
	SkipsGuard bool `json:"skip_guard,omitempty"`
	// ReplacementStop is set after a bad replacement for max_age or rebalancing. It stops both until the next rollout or a resume.
	ReplacementStop *RolloutPause `json:"replacement_stop,omitempty"`
	// Killed names the replaced droplets whose containers did not exit in time after their stop signal.
	Killed []string `json:"killed,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// Crash records how a new droplet has failed during a rollout.
type Crash struct {
	// Since is when the droplet went down; zero if it is up again.
	Since time.Time `json:"since,omitzero"`
	// Count is how often it went down.
	Count int `json:"count"`
	// IsFatal is set once it was down long or often enough to count against its generation.
	IsFatal bool `json:"fatal,omitempty"`
	// Recovered is when it last came up again.
	Recovered time.Time `json:"recovered,omitzero"`
	// IsClean means that it is fatal because of a worker's frequent exits with code 0.
	IsClean bool `json:"clean,omitempty"`
	// IsUnconnected means that it is a worker that has not connected to any server, although the old ones have.
	IsUnconnected bool `json:"unconnected,omitempty"`
	// HealthFailure is HealthFailure.Message while the last run of a worker's health command has failed.
	HealthFailure string `json:"health_failure,omitempty"`
	// ExitCode is that of its container's last crash, or 0 if none is known.
	ExitCode int `json:"exit_code,omitempty"`
}

// Baseline is how a pool worked before a rollout. The zero value is a pool without known problems.
type Baseline struct {
	// IsDown means that most droplets failed their health check or were in a crash loop.
	IsDown bool `json:"down,omitempty"`
	// ErrorPercent is the share of the clients' requests that failed.
	ErrorPercent int `json:"error_percent,omitempty"`
}

// RolloutErrors has the share of the clients' requests that failed on each side of a rollout. Zero means that no failures are known.
type RolloutErrors struct {
	OldPercent int `json:"old_percent,omitempty"`
	NewPercent int `json:"new_percent,omitempty"`
}

// RolloutOutage is a failure that the new droplets share with the old ones.
type RolloutOutage struct {
	Since time.Time `json:"since"`
	// Reason is the kind of evidence, and Message has its numbers.
	Reason  string `json:"reason"`
	Message string `json:"message"`
	// IsPrior means that the old droplets already failed before the rollout.
	IsPrior bool `json:"prior,omitempty"`
	// Recovered is when the old droplets passed their health checks again; zero while they do not.
	Recovered time.Time `json:"recovered,omitzero"`
	// StopsNew is set while the new droplets are stopped, to see whether that ends the outage.
	StopsNew bool `json:"stops_new,omitempty"`
	// Stopped is when the last of them was gone; zero until then.
	Stopped time.Time `json:"stopped,omitzero"`
}

// RolloutPause says why a rollout does not go on.
type RolloutPause struct {
	Since  time.Time   `json:"since"`
	Reason PauseReason `json:"reason"`
	// Message is the operator's own, or says more of the reason.
	Message string `json:"message,omitempty"`
}

// PauseReason is the type of a RolloutPause.
type PauseReason string

const (
	// PausedByRequest means that somebody paused the rollout.
	PausedByRequest PauseReason = "request"
	// PausedManualStart means that the pool's policy has somebody start each rollout.
	PausedManualStart PauseReason = "manual-start"
	// PausedInconclusive means that the canary could be neither passed nor refused in time.
	PausedInconclusive PauseReason = "inconclusive"
	// PausedFailed means that new droplets went down after they had served, or that their container or release command failed.
	PausedFailed PauseReason = "failed"
)

// Generation is one template that a pool has had. The last ones are kept, so that a rollout can be undone.
type Generation struct {
	Pool   string `json:"pool"`
	Number int64  `json:"number"`
	// Trigger is why there is this generation.
	Trigger RolloutTrigger `json:"trigger"`
	// Restored is the generation whose template an undo or a revert brought back; zero for other triggers.
	Restored int64     `json:"restored,omitempty"`
	Template Template  `json:"template"`
	Created  time.Time `json:"created"`
	Cause    *Cause    `json:"cause,omitempty"`
	// Completed is when no droplet of an earlier generation was left, Ended when another generation followed.
	Completed time.Time `json:"completed,omitzero"`
	Ended     time.Time `json:"ended,omitzero"`
	// Analysis is the verdict on the generation's canary; nil if it had none.
	Analysis *Analysis `json:"analysis,omitempty"`
	// Failure is why the leader stopped or rolled back this generation; empty if it did not.
	Failure string `json:"failure,omitempty"`
	// FailureReason is the kind of evidence behind Failure. Older records lack it.
	FailureReason string `json:"failure_reason,omitempty"`
	// FailedPool is the pool that Failure and FailureLog are from, if the generation was rolled back with its group. Older records lack
	// it, so read it with release.FailedPool.
	FailedPool string `json:"failed_pool,omitempty"`
	// FailureLog has the last log lines of the droplet that Failure names.
	FailureLog []string `json:"failure_log,omitempty"`
	// LastLines is the end of one droplet's log, if the generation failed or was rolled back without a FailureLog. It may be about
	// clients' requests, so only callers who may read logs get it.
	LastLines []string `json:"last_lines,omitempty"`
	// LastState is the state of its rollout when another generation followed. Older records lack it.
	LastState string `json:"last_state,omitempty"`
	// Guard is the Rollout.Guard of a generation that has ended.
	Guard *GuardResult `json:"guard,omitempty"`
	// Service is set when a generation ends that completed without passing, if its clients have shown how well it works.
	Service *Service `json:"service,omitempty"`
	// OriginalSecrets are those that Template had before it got newer values, so that a pool without droplets could wake with it.
	OriginalSecrets map[string]string `json:"original_secrets,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// GenerationName returns the name of a generation in State.Generations, which is that of its key: "web/3".
func GenerationName(pool string, number int64) string {
	return pool + "/" + strconv.FormatInt(number, 10)
}

// KeptGenerations is how many generations of a pool stay on record.
const KeptGenerations = 10

// RolloutTrigger is what began a generation.
type RolloutTrigger string

// The triggers.
const (
	TriggerTemplate RolloutTrigger = "template" // somebody changed the template
	TriggerRestart  RolloutTrigger = "restart"  // somebody asked for new droplets of the same template
	TriggerUndo     RolloutTrigger = "undo"     // somebody went back to an earlier template
	TriggerRevert   RolloutTrigger = "revert"   // the leader did, because the release failed
)

// Verdict is what an analysis of a canary says.
type Verdict string

// The verdicts.
const (
	VerdictPending      Verdict = "pending"      // there are too few requests to say
	VerdictPassed       Verdict = "passed"       // the canary is no worse than the others
	VerdictFailed       Verdict = "failed"       // it is worse
	VerdictInconclusive Verdict = "inconclusive" // the deadline came first
)

// Analysis is the comparison of a canary with the droplets of the stable generation in the same period.
type Analysis struct {
	Time    time.Time `json:"time"`
	Since   time.Time `json:"since"` // when the comparison began
	Verdict Verdict   `json:"verdict"`
	// Measures are what was compared. The verdict is that of the worst.
	Measures []Measure `json:"measures,omitempty"`
}

// Measure is one comparison of an Analysis.
type Measure struct {
	// Name is "errors", "connect-errors", "response-time-p50" and the like.
	Name string `json:"name"`
	// Stable and Canary are the values of both: shares of requests, or milliseconds.
	Stable  float64 `json:"stable"`
	Canary  float64 `json:"canary"`
	Verdict Verdict `json:"verdict"`
	// StableRequests and CanaryRequests are how many requests each value follows from.
	StableRequests int64 `json:"stable_requests"`
	CanaryRequests int64 `json:"canary_requests"`
}

// GenerationSample is what one node's HAProxy has counted for the droplets of one generation of a pool, as totals since
// the epoch of the PoolSample began.
type GenerationSample struct {
	// Requests are those that HAProxy sent to the droplets. One that is tried again counts again.
	Requests int64 `json:"requests"`
	// ServerErrors are answers of 500 and above that a droplet gave, ConnectErrors tries that did not reach the droplet,
	// and ResponseErrors answers that it did not give, not in time, or not whole.
	ServerErrors   int64 `json:"server_errors"`
	ConnectErrors  int64 `json:"connect_errors"`
	ResponseErrors int64 `json:"response_errors"`
	// Unfinished are the Requests that neither got a response nor failed: they are in progress, or their client hung up.
	Unfinished int64 `json:"unfinished,omitempty"`
	// Abandoned are the Unfinished requests whose clients gave up after a wait. Older nodes omit them, and count some as ResponseErrors.
	Abandoned int64 `json:"abandoned,omitempty"`
	// Redundant are the ConnectErrors and ResponseErrors that stand for no further failed try. HAProxy counts some tries repeatedly.
	Redundant int64 `json:"redundant,omitempty"`
	// Neutral are the responses that are neither a success nor a failure: 4xx, and logged ones of the health path. Older nodes omit them.
	Neutral int64 `json:"neutral,omitempty"`
	// Stale are the Neutral responses that are the errors of another release's open tabs.
	Stale int64 `json:"stale,omitempty"`
	// ResponseTimes are of responses below 500; older nodes include the others. When HAProxy is busy they are of a share of them.
	ResponseTimes ResponseTimes `json:"response_times,omitempty"`
	// FailingPaths are those of the logged failures. Older nodes omit them.
	FailingPaths FailingPaths `json:"failing_paths,omitempty"`
}

// FailingPaths estimates the failed requests of the few paths that have the most. A path has no query, and "*" for each segment that may
// be an ID or a secret.
type FailingPaths map[string]int64
