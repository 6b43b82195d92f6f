package apierror

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
)

const trafficUnaffected = "traffic is not affected"

// noHarm is the claim of errors that the store causes.
const noHarm = trafficUnaffected + " and " + api.NothingChanged

// From converts an error to an API error. It returns nil for context errors and gRPC statuses.
func From(err error) *api.Error {
	if p, ok := errors.AsType[*api.Error](err); ok {
		return p
	}
	if e, ok := errors.AsType[*inventory.NotMemberError](err); ok { // another node may be a member
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Message: e.Text, Claim: noHarm}
	}
	switch fix := storeaccess.Fix(err); {
	case errors.Is(err, inventory.ErrRejected):
		return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonStoreRejects, Subject: "store",
			Message: err.Error(), Claim: noHarm, Advice: cmp.Or(fix, "see `doproxy help docs/troubleshooting.md#the-store-is-read-only`")}
	case fix != "": // another node may have access
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Retry: 2 * time.Second,
			Message: err.Error(), Claim: noHarm, Advice: fix}
	case errors.Is(err, inventory.ErrUnavailable):
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Retry: 2 * time.Second,
			Message: "the store is not responding", Claim: noHarm, Advice: "try again when it is available (see doproxy status)"}
	case errors.Is(err, inventory.ErrConflict):
		return &api.Error{Code: codes.Aborted, Reason: api.ReasonContended, Retry: time.Second,
			Message: "the change repeatedly conflicted with concurrent changes", Claim: api.NothingChanged, Advice: "try again"}
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return nil
	}
	return &api.Error{Code: codes.Internal, Reason: api.ReasonInternal, Message: "internal error: " + err.Error()}
}

// ToStatus converts an error to the status that the client receives.
func ToStatus(err error) error {
	if err == nil {
		return nil
	}
	if p := From(err); p != nil {
		return p.GRPCStatus().Err()
	}
	switch {
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, "the client cancelled the request")
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, "the request deadline was exceeded")
	}
	return err
}
