package warning

import (
	"fmt"
	"reflect"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// changedLimit states the cluster-wide effect of a changed rate limit, which each load balancer counts separately.
func changedLimit(st *inventory.State, before, next *inventory.Pool) []*pb.PoolWarning {
	nodes, is := st.Nodes.Len(), next.Backend.RateLimit
	if is == nil || nodes < 2 || before != nil && reflect.DeepEqual(before.Backend.RateLimit, is) {
		return nil
	}
	limit := schema.WithDefaults(*is)
	return []*pb.PoolWarning{{Field: "backend.rate_limit", Message: fmt.Sprintf("rate limits apply per load balancer: a client may send %s "+
		"to one, and %d across all %d", limit, limit.Requests*nodes, nodes)}}
}
