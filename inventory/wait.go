package inventory

import "time"

// Wait is what a rollout waits for before it judges or trusts its new droplets, or a shift before it ends a step. Unlike a Condition, it
// is no problem.
type Wait struct {
	Pool string `json:"pool"`
	// Generation is that of the rollout. It is 0 for the pool's shift.
	Generation int64      `json:"generation"`
	Reason     WaitReason `json:"reason"`
	// Message continues "waiting for". Its counts are from the period that began at Counted.
	Message string    `json:"message"`
	Counted time.Time `json:"counted"`
	// Until is when it ends at the latest. It is zero if only the timeout of a probe ends it.
	Until time.Time `json:"until,omitzero"`
}

// WaitReason is the kind of a Wait.
type WaitReason string

// The kinds of waits.
const (
	WaitMinHealthyTime WaitReason = "min-healthy-time" // new droplets have not served for that long
	WaitEvidence       WaitReason = "evidence"         // requests or probes may yet decide
	WaitCanary         WaitReason = "canary"           // its analysis needs more time or data
	WaitCanaryRequests WaitReason = "canary-requests"  // it has had fewer than min_requests
	WaitConnection     WaitReason = "connection"       // a new worker has not connected to any server
	WaitOutage         WaitReason = "outage"           // both sides of a shift fail
)
