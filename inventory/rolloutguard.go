package inventory

// GuardResult is what the rollout guard knew about a generation when its rollout completed.
type GuardResult struct {
	// Verdict is VerdictPassed or VerdictInconclusive. It is VerdictFailed if a quarter or more of the clients' requests fail.
	Verdict Verdict `json:"verdict"`
	// Message has the evidence.
	Message string `json:"message,omitempty"`
	// IsOutage means that most requests fail, after a rollback or although they succeeded before the rollout.
	IsOutage bool `json:"outage,omitempty"`
}
