package clusterservice

import (
	"context"

	"github.com/doproxy/doproxy/internal/secrets"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// restoreSecretKeys stores the keys of a backup that the cluster lacks, and reports whether there were any. Unlike credentials, they
// grant no access, so any cluster accepts them at any time.
func (s *Service) restoreSecretKeys(ctx context.Context, keys secrets.Backup, dryRun bool) (bool, error) {
	if len(keys) == 0 {
		return false, nil
	}
	m := txn.Mutation{Target: "restore secret keys", DryRun: dryRun}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[bool], err error) {
		if err := s.Editor.Secrets.Restore(ctx, st, keys, &d.Txn); err != nil || len(d.Txn.Ops) == 0 {
			return d, err
		}
		d.Result = true
		const maxRetried = 16 // large pools must fit into the transaction; others retry after their backoff
		for _, p := range st.SortedPools() {
			if p.Failures+len(p.RefusedVariants) > 0 && len(secrets.Values(p.Template.Container)) > 0 && len(d.Txn.Ops) < maxRetried {
				next := *p
				next.ClearFailures()
				s.Store.PutPool(&d.Txn, p, &next)
			}
		}
		return d, nil
	})
	return out.Result, err
}
