package clusterservice

import (
	"context"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// poolWithdrawals is what a backup has of a pool's Withdrawn and RevertedSecrets.
type poolWithdrawals struct {
	Records  []inventory.Withdrawal `json:"records,omitempty"`
	Reverted []string               `json:"reverted,omitempty"`
}

func exportWithdrawals(st *inventory.State) map[string]poolWithdrawals {
	all := map[string]poolWithdrawals{}
	for p := range st.Pools.Values() {
		if len(p.Withdrawn)+len(p.RevertedSecrets) > 0 {
			all[p.Name] = poolWithdrawals{Records: p.Withdrawn, Reverted: p.RevertedSecrets}
		}
	}
	return all
}

// restoreWithdrawals adds a backup's records to the pools that exist. They grant no access, so any cluster accepts them at any time.
func (s *Service) restoreWithdrawals(ctx context.Context, all map[string]poolWithdrawals) error {
	for name, saved := range lists.ByKey(all) {
		m := txn.Mutation{Target: "restore the withdrawn credentials of pool " + name}
		_, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[bool], err error) {
			p := st.Pools.Get(name)
			if p == nil {
				return d, nil
			}
			next := *p
			next.Withdrawn = withdrawn.Merge(p.Withdrawn, saved.Records)
			if len(p.Withdrawn) == 0 { // otherwise the cluster knows better than the backup
				next.RevertedSecrets = lists.Set(p.RevertedSecrets, saved.Reverted)
			}
			s.Store.PutPool(&d.Txn, p, &next)
			return d, s.Store.CheckCapacity(st, d.Txn.Ops)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
