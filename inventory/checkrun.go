package inventory

// CheckRun has the declared checks that a pool has yet to pass. The leader runs them against the serving droplets, outside a rollout, and
// that only decides the result of a command, or the end of maintenance.
type CheckRun struct {
	// Generation was the pool's when the lists were last changed. A later one that passes all checks makes them obsolete.
	Generation int64 `json:"generation,omitempty"`
	// Untried has the paths of the checks that have had no result, and Failing of those that failed when they last ran.
	Untried []string `json:"untried,omitempty"`
	Failing []string `json:"failing,omitempty"`
	// IsPending asks the leader for a result, which it gives once the pool serves and has no rollout or backend trial in progress.
	IsPending bool `json:"pending,omitempty"`
	// EndsMaintenance asks the leader to end the pool's manual maintenance if the pending result is a pass. It does not wait for that
	// pool's rollout or health, so that the maintenance cannot end long after the request.
	EndsMaintenance bool `json:"ends_maintenance,omitempty"`
	// Result is the last one, or nil.
	Result *GuardResult `json:"result,omitempty"`
}
