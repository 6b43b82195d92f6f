package rollout

import (
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// describeResult names the basis and the counts of a change that takes effect.
func describeResult(r judge.Result) string {
	if r.Verdict != judge.Verified {
		return "unverified: " + r.Message
	}
	switch r.Basis {
	case inventory.BasisChecks:
		return "verified: " + r.Message
	case inventory.BasisClients:
		return "verified by clients: " + r.Message
	}
	return "verified only by probes: " + r.Message
}

// parametersOf returns a result as the parameters of its event.
func parametersOf(r judge.Result) map[string]string {
	record := release.RecordOf(r)
	return map[string]string{
		condition.ParameterVerdict:  string(record.Verdict),
		condition.ParameterBasis:    string(record.Basis),
		condition.ParameterEvidence: record.Message,
	}
}
