package apierror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
)

// Unreadable rejects a change to a quarantined record.
func Unreadable(key, why string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRecordUnreadable, Subject: key,
		Message: fmt.Sprintf("record %s cannot be read: %s", key, why),
		Claim:   api.NothingChanged,
		Advice: fmt.Sprintf("inspect it (doproxy store show %s), delete it (doproxy store delete %[1]s), or install the newer doproxy that "+
			"wrote it", key),
		Metadata: map[string]string{"key": key, "error": why}}
}

// Errors of a node that cannot serve the call now. Clients retry on another node.
var (
	ErrShuttingDown = &api.Error{Code: codes.Unavailable, Reason: api.ReasonShuttingDown, Retry: time.Second,
		Message: "this node is shutting down: the operation continues; follow it on another node"}
	ErrNotReady = &api.Error{Code: codes.Unavailable, Reason: api.ReasonInventoryNotReady, Retry: time.Second,
		Message: "this node has no copy of the inventory yet: the store has not responded since the agent started"}
)

// NodeBehind reports that the node's mirror lags behind the store.
func NodeBehind(cause error) error {
	return &api.Error{Code: codes.Unavailable, Reason: api.ReasonNodeBehind, Retry: 2 * time.Second, Cause: cause,
		Message: "this node's copy of the inventory lags behind the store", Claim: api.NothingChanged, Advice: "try again, or use another node"}
}

// Untrusted reports a store that responds, but whose records must not be used.
func Untrusted(cause error) error {
	fix := storeaccess.Fix(inventory.ErrWiped)
	switch {
	case errors.Is(cause, inventory.ErrSchema):
		fix = "use a node that runs the newer version"
	case errors.Is(cause, inventory.ErrMoved):
		fix = "see `doproxy help docs/storage.md#migrate-between-stores`"
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonUntrusted, Cause: cause,
		Message: cause.Error(), Claim: noHarm, Advice: fix}
}

// CommitFailed converts a commit error other than ErrConflict. After a timeout, the outcome is unknown.
func CommitFailed(err error, requestID string) error {
	if !errors.Is(err, inventory.ErrUnavailable) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
		return err
	}
	if errors.Is(err, inventory.ErrNotMember) || errors.Is(err, inventory.ErrRejected) {
		return err
	}
	return &api.Error{Code: codes.Unavailable, Reason: api.ReasonOutcomeUnknown, Retry: 2 * time.Second, Cause: err,
		Message:  commitTimedOut + "; " + trafficUnaffected + ": " + retryFix(requestID),
		Metadata: map[string]string{metadataRequestID: requestID}}
}

const (
	commitTimedOut    = "the store timed out and may have lost its quorum: the change may or may not have been made"
	metadataRequestID = "request_id"
)

// retryFix says how to retry a commit whose outcome is unknown. requestID may be empty.
func retryFix(requestID string) string {
	if requestID == "" {
		return "check doproxy status before retrying; retries with a request id are idempotent"
	}
	return "retry with the same request id, which is idempotent"
}

// WithoutStore adds another way to the error of a request that the store has failed, and withdraws its claim about traffic. It is for
// requests that are made because traffic is affected. Other errors are returned unchanged.
func WithoutStore(err error, otherWay string) error {
	e := From(err)
	if e == nil || e.Claim != noHarm && e.Reason != api.ReasonOutcomeUnknown {
		return err
	}

	changed := *e
	if e.Claim == noHarm {
		changed.Claim = api.NothingChanged
		changed.Advice = strings.TrimPrefix(e.Advice+"; "+otherWay, "; ")
	} else {
		changed.Message = commitTimedOut + ": " + retryFix(e.Metadata[metadataRequestID]) + "; " + otherWay
	}
	return &changed
}
