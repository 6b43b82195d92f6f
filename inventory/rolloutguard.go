package inventory

// GuardResult is what the rollout guard knew about a generation when its rollout completed.
type GuardResult struct {
	// Verdict is VerdictPassed or VerdictInconclusive. It is VerdictFailed if a check fails, or enough requests to page.
	Verdict Verdict `json:"verdict"`
	// Basis is the kind of evidence. It is empty if there was none, and in the records of older versions.
	Basis Basis `json:"basis,omitempty"`
	// Message has the evidence.
	Message string `json:"message,omitempty"`
	// IsOutage means that most requests fail, after a rollback or although they succeeded before the rollout.
	IsOutage bool `json:"outage,omitempty"`
	// IsRegression means that a rollback fails clearly more requests than the release that it replaced, although not most.
	IsRegression bool `json:"regression,omitempty"`
}

// Basis is the kind of evidence behind a verdict on a change.
type Basis string

// The kinds of evidence.
const (
	BasisChecks       Basis = "checks"     // the pool's declared checks
	BasisClients      Basis = "clients"    // the responses that clients got
	BasisProbes       Basis = "probes"     // probes of a page that doproxy chose
	BasisClientErrors Basis = "probes-4xx" // such probes, all of which got a 4xx response

	// These two are shown for a rollout without a GuardResult, and never stored.

	BasisRunning      Basis = "running"       // the containers of a worker keep running
	BasisHealthChecks Basis = "health-checks" // rollout.guard is none
)
