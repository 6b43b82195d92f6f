package operationservice

import (
	"cmp"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/view"
)

// successes are the outcomes without an error. A change has the first that any of its pools has.
var successes = []string{api.OutcomeAlreadyFailing, api.OutcomeDeferred, api.OutcomeUntried, api.OutcomeUnverified, api.OutcomeComplete}

// weakest returns the outcome of work whose parts have all succeeded.
func weakest(outcomes ...string) string {
	for _, outcome := range successes {
		if slices.Contains(outcomes, outcome) {
			return outcome
		}
	}
	return api.OutcomeComplete
}

// describeEnd sets the outcome of an operation that has ended, and its error and state if it failed. It returns err with the outcome.
func describeEnd(m *pb.Operation, err error) error {
	if err == nil {
		m.Outcome = successOutcome(m)
		return nil
	}
	e := apierror.From(err)
	m.Outcome = failureOutcome(m, e)
	m.Error = e.Error()
	m.State = pb.Operation_STATE_WAITING
	if e.Code == codes.Aborted {
		m.State = pb.Operation_STATE_FAILED
	}
	return api.WithOutcome(e, m.Outcome)
}

// successOutcome returns the outcome of an operation that has succeeded.
func successOutcome(m *pb.Operation) string {
	return cmp.Or(m.GetOutcome(), view.RolloutOutcome(m.GetRollout().GetRollout()))
}

// failureOutcome returns the outcome of an operation that has ended with an error. m may be nil.
func failureOutcome(m *pb.Operation, e *api.Error) string {
	state := release.State(m.GetRollout().GetRollout().GetState())
	isPaused := state.NeedsOperator() && state != release.Failed
	switch {
	case e.Metadata[api.MetadataOutcome] != "":
		return e.Metadata[api.MetadataOutcome]
	case e.Reason == api.ReasonOverridden:
		return api.OutcomeSuperseded
	case e.Reason == api.ReasonOperationStalled && slices.ContainsFunc(m.GetConditions(), isTemporaryLimit):
		return api.OutcomeTemporaryLimit
	case e.Reason == api.ReasonOperationStalled:
		return api.OutcomeStalled
	case e.Reason == api.ReasonOperationStopped && isPaused:
		return api.OutcomePaused
	}
	return api.OutcomeFailed
}

// isTemporaryLimit reports whether a condition is a limit that ends as time passes.
func isTemporaryLimit(c *pb.Condition) bool {
	return condition.Of(c.GetType()).Has(condition.TemporaryLimit)
}
