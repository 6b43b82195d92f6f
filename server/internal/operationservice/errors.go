package operationservice

import (
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
)

func requestNotFound(id string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Metadata: map[string]string{"request_id": id},
		Message: fmt.Sprintf("you sent no request with id %s in the last hour", api.Quote(id))}
}

func changeNotFound(id string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Message: fmt.Sprintf(
		"change %s is unknown, or ended over an hour ago: see `doproxy status` for the current state", api.Quote(id))}
}

func requestWithoutOperation(id, target string) error {
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Metadata: map[string]string{"request_id": id},
		Message: fmt.Sprintf("request %s (%s) has no operation, because it took effect immediately: "+
			"watch pools.POOL.size or pools.POOL.rollout instead", api.Quote(id), target)}
}
