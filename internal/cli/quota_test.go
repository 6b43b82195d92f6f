package cli

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
)

// TestQuotaDelay: calls that are otherwise not repeated wait for the delay that the quota names, unless it is long.
func TestQuotaDelay(t *testing.T) {
	for _, command := range []string{"print", "reload", "backup --secrets"} {
		for delay, passes := range map[time.Duration]bool{time.Millisecond: true, time.Hour: false} {
			b, isRejected := newBench(t), false
			b.fake.before = func(proto.Message) error {
				if isRejected {
					return nil
				}
				isRejected = true
				return (&api.Error{Code: codes.ResourceExhausted, Reason: api.ReasonQuotaExceeded, Retry: delay}).GRPCStatus().Err()
			}
			if got := b.run(strings.Fields(command)...); (got.exit == 0) != passes {
				t.Errorf("%s with a delay of %s: %+v", command, delay, got)
			}
		}
	}
}
