package change

import (
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
)

// Failed returns the error of work for which the CLI exits with 1.
func Failed(why, fix string) error {
	return &api.Error{Code: codes.Unknown, Reason: api.ReasonOperationFailed, Message: why, Metadata: map[string]string{"fix": fix}}
}
