package txn

import (
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
)

func requestIDReused(id, first string) error {
	wrong := api.Violations{{Field: "request_id", Value: id,
		Fix: "was used within the last hour for another change (" + first + "): use a new one"}}
	return &api.Error{Code: codes.InvalidArgument, Reason: api.ReasonRequestIDReused, Message: wrong.String(), Violations: wrong,
		Metadata: map[string]string{"request_id": id, "first": first}}
}
