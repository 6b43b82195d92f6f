package release

import (
	"fmt"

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

// describeUnproven returns the event's message for a generation whose verdict is not VerdictPassed.
func describeUnproven(generation int64, guard *inventory.GuardResult) string {
	state := "unverified"
	if guard.Verdict == inventory.VerdictFailed {
		state = "failing"
	}
	return fmt.Sprintf("generation %d is %s: %s", generation, state, guard.Message)
}
