package txn

import (
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// CheckVersionSkew refuses a change that asks for what a live node of an older version ignores: who asked would go by a promise that the
// leader, or that node's HAProxy, does not keep.
func CheckVersionSkew(st *inventory.State, ops []inventory.Op) error {
	skew := st.SkewOf(ops)
	if skew == nil {
		return nil
	}
	names := make([]string, len(skew.Nodes))
	for i, n := range skew.Nodes {
		names[i] = n.Name
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonVersionSkew, Subject: api.NodeName(names[0]),
		Message: skew.Text(st.Leader.Name), Claim: api.NothingChanged, Advice: skew.Fix(),
		Metadata: map[string]string{"node": strings.Join(names, ",")}}
}

// MaxPruned is how many records that are of no use any more go with one change. A transaction has a limit.
const MaxPruned = 20

// CheckReadable refuses a change to what was set aside: no guard on its last good
// version can hold.
func CheckReadable(st *inventory.State, guards []inventory.Guard) error {
	for _, g := range guards {
		if why, bad := st.Unreadable[g.Key]; bad {
			return apierror.Unreadable(g.Key, why)
		}
	}
	return nil
}
