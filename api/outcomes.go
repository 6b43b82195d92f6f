package api

import (
	"errors"
	"maps"
)

// MetadataOutcome is the key in ErrorInfo's metadata that repeats Operation.outcome.
const MetadataOutcome = "outcome"

// The outcomes of an operation that succeeds. operation_service.proto describes them.
const (
	OutcomeComplete       = "complete"
	OutcomeUnverified     = "unverified"
	OutcomeUntried        = "untried"
	OutcomeDeferred       = "deferred"
	OutcomeAlreadyFailing = "already-failing"
)

// The outcomes of an operation that ends with an error.
const (
	OutcomeRolledBack      = "rolled-back"
	OutcomeSuperseded      = "superseded"
	OutcomeMigrationFailed = "migration-failed"
	OutcomeTemporaryLimit  = "temporary-limit"
	OutcomePaused          = "paused"
	OutcomeStalled         = "stalled"
	OutcomeFailing         = "failing"
	OutcomeFailed          = "failed"
)

// WithOutcome returns a copy of an Error with an outcome in its metadata. It returns nil and other errors as they are.
func WithOutcome(err error, outcome string) error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	next := *e
	next.Metadata = map[string]string{}
	maps.Copy(next.Metadata, e.Metadata)
	next.Metadata[MetadataOutcome] = outcome
	return &next
}
