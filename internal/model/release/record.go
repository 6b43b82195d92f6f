package release

import (
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/inventory"
)

// RecordOf returns what is stored about a change that ends with a result of the judge.
func RecordOf(r judge.Result) *inventory.GuardResult {
	stored := inventory.VerdictInconclusive
	switch {
	case r.Verdict == judge.Verified:
		stored = inventory.VerdictPassed
	case r.Verdict == judge.Bad, r.Failing != judge.NotFailing:
		stored = inventory.VerdictFailed
	}
	return &inventory.GuardResult{
		Verdict: stored, Basis: r.Basis, Message: r.Message, IsOutage: r.Failing == judge.Down, IsRegression: r.Failing == judge.Regressed,
	}
}
