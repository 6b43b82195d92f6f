package membership

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
)

// notLeading is the reason in google.rpc.ErrorInfo with which a member that does not lead responds.
const notLeading = "NOT_LEADING"

var errNotLeading = func() error {
	st := status.New(codes.FailedPrecondition, "this member does not lead")
	if detailed, err := st.WithDetails(&errdetails.ErrorInfo{Reason: notLeading, Domain: "doproxy"}); err == nil {
		st = detailed
	}
	return st.Err()
}()

// isNotLeading says whether a member answered that it does not lead.
func isNotLeading(s *status.Status) bool {
	for _, detail := range s.Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.GetReason() == notLeading
		}
	}
	return false
}

// ToStatus returns the gRPC status with which a member answers another.
func ToStatus(err error) error {
	var expelled *ExpelledError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, consensus.ErrNoLeader):
		return errNotLeading
	case errors.As(err, &expelled):
		return status.Error(codes.PermissionDenied, expelled.Reason)
	case errors.Is(err, inventory.ErrRefused):
		return status.Error(codes.FailedPrecondition, err.Error())
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Unavailable, err.Error())
}

// FromStatus returns the error that ToStatus was given.
func FromStatus(err error) error {
	s := status.Convert(err)
	switch {
	case err == nil:
		return nil
	case isNotLeading(s):
		return consensus.ErrNoLeader
	case s.Code() == codes.FailedPrecondition:
		return inventory.Refuse("%s", s.Message())
	case s.Code() == codes.PermissionDenied:
		return &ExpelledError{s.Message()}
	}
	return fmt.Errorf("%w: the leader: %s", inventory.ErrUnavailable, s.Message())
}
