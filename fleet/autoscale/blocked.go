package autoscale

// The values of ScalingDecision.Blocked: why nothing is removed from a pool.
const (
	// BlockedMissingSample says that a node does not report its part of the load.
	BlockedMissingSample = "missing_sample"
	// BlockedMissingMetric says that a measure of the load is not known.
	BlockedMissingMetric = "missing_metric"
	// BlockedNoRequests says that clients are connected, and none of their requests comes to any pool.
	BlockedNoRequests = "no_requests"
	// BlockedNewLeader says that the leader has not led for a stabilization window.
	BlockedNewLeader = "new_leader"
	// BlockedPaused says that the pool, or all, is paused.
	BlockedPaused = "paused"
	// BlockedHeld says that the scale-in guard holds droplets of the pool.
	BlockedHeld = "held"
	// BlockedRestored says that the pool's record was restored from an older copy.
	BlockedRestored = "restored"
	// BlockedMode says that the pool's mode is out-only.
	BlockedMode = "out_only"
)
