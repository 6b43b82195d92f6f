package verdict

import (
	"errors"
	"fmt"
	"time"
)

// MaxProbeSilence is the longest that a probe waits for a silent server, and MaxProbeTime bounds a whole probe.
const (
	MaxProbeSilence = time.Minute
	MaxProbeTime    = 3 * MaxProbeSilence
)

// ErrStalled is the failure of a probe whose response began and then timed out. Samples count such a response as a success, because
// HAProxy cannot tell it from an idle event stream.
var ErrStalled = errors.New("the response stalled")

// ClientError is the status of a 4xx response to a probe. It may be the application's usual response, so only a comparison can judge it.
type ClientError int

func (e ClientError) Error() string { return fmt.Sprintf("status %d", int(e)) }

// CountProbe returns the counts of one probe.
func CountProbe(failure error) Counts {
	if failure != nil {
		return Counts{Requests: 1, Failures: 1}
	}
	return Counts{Requests: 1}
}
