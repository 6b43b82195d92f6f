package progress

import (
	"errors"
	"fmt"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// errUnknownResult means that a change has no operation to watch. It may have succeeded or failed, or still be in progress.
var errUnknownResult = errors.New("the request was accepted, but its result is unknown")

// FollowOperation shows the operation that a response has named until it ends.
func FollowOperation(s *session.Session, operation string) error {
	if operation == "" {
		return noOperation(s)
	}
	_, err := Follow(s, api.ID(operation), StatusHint)
	return orUnknownResult(s, err)
}

// Watch is FollowOperation for a command that has its own progress and hints. It gives show each sanitized state, and returns the last.
func Watch(s *session.Session, retry client.Retry, operation string, show func(*doproxyv1.Operation)) (*doproxyv1.Operation, error) {
	if operation == "" {
		return nil, noOperation(s)
	}
	var last *doproxyv1.Operation
	req := &doproxyv1.WatchOperationRequest{Name: operation}
	err := client.Follow(s.Ctx, s.Client, retry, s.WatchOperation, req, func(m *doproxyv1.Operation) (isOver bool) {
		last = output.Sanitized(m)
		if last.GetTitle() != "" { // otherwise it has only the state
			show(last)
		}
		return last.GetState() == doproxyv1.Operation_STATE_SUCCEEDED
	})
	return last, orUnknownResult(s, err)
}

// IsResult reports whether an error is the result of an operation, and not a failure to wait for it.
func IsResult(err error) bool {
	return clierr.From(err).Metadata()[api.MetadataOutcome] != ""
}

// IsUnknownResult reports whether an error says that there is no operation to wait for. Such an error has its own fixes.
func IsUnknownResult(err error) bool { return errors.Is(err, errUnknownResult) }

// noOperation returns the error for a response that names no operation. Every supported version names one.
func noOperation(s *session.Session) error {
	return s.Fail(fmt.Errorf("%w: this node's version is too old to report it", errUnknownResult),
		"check the result with `doproxy status`, and upgrade the cluster: see `doproxy help docs/upgrading.md`")
}

// orUnknownResult explains the error of a watch whose operation the store has lost, as a restored store has. It returns others as they are.
func orUnknownResult(s *session.Session, err error) error {
	if client.ReasonOf(err) != api.ReasonRequestNotFound || IsResult(err) {
		return err
	}
	return s.Fail(fmt.Errorf("%w: the store no longer has its operation", errUnknownResult),
		"wait for work in progress with `doproxy operation follow`, and check the result with `doproxy status`")
}
