package inventory

// CheckRun is a run of declared checks against a pool's serving droplets, outside a rollout. It only decides the result of a command.
type CheckRun struct {
	// Paths are those of the checks that must pass. After a failure, they are only the ones that failed.
	Paths []string `json:"paths"`
	// IsPending asks the leader for a result, which it gives once the pool serves and has no rollout or backend trial in progress.
	IsPending bool `json:"pending,omitempty"`
	// Result is the last one, and nil before the first.
	Result *GuardResult `json:"result,omitempty"`
}
