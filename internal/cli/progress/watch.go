package progress

import (
	"cmp"
	"errors"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ErrNoOperation means that a command must use its wait for older agents: the response has named no operation, or the node does not
// know it.
var ErrNoOperation = errors.New("the agent has no operation for this change")

// FollowOperation shows the operation that a response has named until it ends. It may return ErrNoOperation.
func FollowOperation(s *session.Session, operation string) error {
	if operation == "" {
		return ErrNoOperation
	}
	_, err := Follow(s, api.ID(operation), nil, StatusHint)
	return orNoOperation(err)
}

// Watch is FollowOperation for a command that has its own progress and hints. It gives show each sanitized state, and returns the last.
// An error from show ends the wait.
func Watch(
	s *session.Session, retry client.Retry, operation string, show func(*doproxyv1.Operation) error,
) (last *doproxyv1.Operation, err error) {
	if operation == "" {
		return nil, ErrNoOperation
	}
	var showErr error
	req := &doproxyv1.WatchOperationRequest{Name: operation}
	err = client.Follow(s.Ctx, s.Client, retry, s.WatchOperation, req, func(m *doproxyv1.Operation) (isOver bool) {
		last = output.Sanitized(m)
		if last.GetTitle() != "" { // otherwise it has only the state
			showErr = show(last)
		}
		return showErr != nil || last.GetState() == doproxyv1.Operation_STATE_SUCCEEDED
	})
	return last, cmp.Or(showErr, orNoOperation(err))
}

// IsResult reports whether an error is the result of an operation, and not a failure to wait for it.
func IsResult(err error) bool {
	return clierr.From(err).Metadata()[api.MetadataOutcome] != ""
}

func orNoOperation(err error) error {
	if isUnknownOperation(err) && !IsResult(err) { // a rejected import has the same code as a name that is too new
		return ErrNoOperation
	}
	return err
}
