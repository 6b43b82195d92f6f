package txn

import (
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// CheckVersionSkew rejects a change that a live node of an older version would ignore.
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

// MaxPruned limits the obsolete records that one transaction deletes.
const MaxPruned = 20

// CheckReadable rejects a change to a quarantined record, whose guard could never hold.
func CheckReadable(st *inventory.State, guards []inventory.Guard) error {
	for _, g := range guards {
		if why, bad := st.Unreadable[g.Key]; bad {
			return apierror.Unreadable(g.Key, why)
		}
	}
	return nil
}
