package warning

import (
	"fmt"
	"reflect"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// NoteChangedLimit states the cluster-wide effect of a changed rate limit, which each load balancer counts separately.
func NoteChangedLimit(st *inventory.State, before, next *inventory.Pool) []string {
	nodes, is := st.Nodes.Len(), next.Backend.RateLimit
	if is == nil || nodes < 2 || before != nil && reflect.DeepEqual(before.Backend.RateLimit, is) {
		return nil
	}
	limit := schema.WithDefaults(*is)
	return []string{fmt.Sprintf("rate limits apply per load balancer: a client may send %s to one, and %d across all %d",
		limit, limit.Requests*nodes, nodes)}
}
