package txn

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/nocloud"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// Check rejects a transaction that the cluster could not commit or carry out.
func (s *Store) Check(st *inventory.State, tx inventory.Txn) error {
	return s.check(st, tx, false)
}

func (s *Store) check(st *inventory.State, tx inventory.Txn, isRolloutControl bool) error {
	skew := st.SkewOf(tx.Ops)
	if earlier := st.EarlierBuilds(); earlier != nil && !isRolloutControl && st.ChangesConfiguration(tx.Ops) {
		skew = earlier
	}
	return cmp.Or(checkReadable(st, tx.Guards), checkVersionSkew(st, skew), s.checkCloud(st, tx.Ops))
}

// checkCloud rejects a change that starts to use DigitalOcean while a node without a token may lead.
func (s *Store) checkCloud(st *inventory.State, ops []inventory.Op) error {
	nodes := st.NodesWithoutCloud()
	if len(nodes) == 0 {
		return nil
	}
	before := nocloud.Unsupported(st)
	added := slices.DeleteFunc(nocloud.Unsupported(s.poolsAfter(st, ops)), func(field string) bool { return slices.Contains(before, field) })
	if len(added) == 0 {
		return nil
	}
	return apierror.CloudRequired(nodes, added...)
}

// checkVersionSkew rejects a change that a live node of an older version would ignore. skew is nil if there is no such node.
func checkVersionSkew(st *inventory.State, skew *inventory.VersionSkew) error {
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

// checkReadable rejects a change to a quarantined record, whose guard could never hold.
func checkReadable(st *inventory.State, guards []inventory.Guard) error {
	for _, g := range guards {
		if why, bad := st.Unreadable[g.Key]; bad {
			return apierror.Unreadable(g.Key, why)
		}
	}
	return nil
}
