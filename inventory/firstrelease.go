package inventory

import "time"

// FirstRelease is the verdict on a web pool that has no earlier release to be compared with. It also covers the releases that correct one
// which has failed. Pools of older versions have none, and are not judged.
type FirstRelease struct {
	// IsPending asks the leader for a verdict, which it gives once the pool serves and has no rollout in progress.
	IsPending bool `json:"pending,omitempty"`
	// WaitsFor says what a verdict that is late waits for, and Until when that wait ends at the latest.
	WaitsFor string    `json:"waits_for,omitempty"`
	Until    time.Time `json:"until,omitzero"`

	// Generation is the last one that was judged, and Guard its result. They are zero before the first verdict.
	Generation int64        `json:"generation,omitempty"`
	Guard      *GuardResult `json:"guard,omitempty"`
}
