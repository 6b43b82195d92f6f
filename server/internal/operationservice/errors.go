package operationservice

import (
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
)

func requestNotFound(id string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Metadata: map[string]string{"request_id": id},
		Message: fmt.Sprintf("you sent no create or delete request with id %s in the last hour", api.Quote(id))}
}
