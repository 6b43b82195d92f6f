package verdict

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// MaxProbeSilence is the longest that a probe waits for a silent server, and MaxProbeTime bounds a whole probe.
const (
	MaxProbeSilence = time.Minute
	MaxProbeTime    = 3 * MaxProbeSilence
)

// ErrStalled is the failure of a probe whose response began and then timed out.
var ErrStalled = errors.New("the response stalled")

// ClientError is the status of a 4xx response to a probe. It may be the application's usual response, so only a comparison can judge it.
type ClientError int

func (e ClientError) Error() string { return fmt.Sprintf("status %d", int(e)) }

// ChecksError is the failure of a probe that consists of a pool's declared checks. It has those that failed, in their order.
type ChecksError []FailedCheck

// FailedCheck is one declared check that failed. Err names its URL, and is no ClientError.
type FailedCheck struct {
	Path string
	Err  error
}

func (f ChecksError) Error() string {
	all := make([]string, len(f))
	for i, check := range f {
		all[i] = check.Err.Error()
	}
	return strings.Join(all, "; ")
}

// Unwrap returns the failure of each check.
func (f ChecksError) Unwrap() []error {
	all := make([]error, len(f))
	for i, check := range f {
		all[i] = check.Err
	}
	return all
}

// CountProbe returns the counts of one probe.
func CountProbe(failure error) Counts {
	if failure != nil {
		return Counts{Requests: 1, Failures: 1}
	}
	return Counts{Requests: 1}
}
