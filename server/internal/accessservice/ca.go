package accessservice

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/sealing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// ensureCA returns the API CA's record, creating it if necessary.
func (s *Service) ensureCA(ctx context.Context) (*inventory.Authority, error) {
	if record := s.Store.Mirror.State().Authority; record != nil {
		return record, nil
	}
	create := txn.Mutation{Target: "create the API CA"}
	out, err := txn.Run(ctx, s.Store, create, func(st *inventory.State) (d txn.Decision[*inventory.Authority], err error) {
		if d.Result = st.Authority; d.Result == nil {
			d.Result, err = s.newCA(ctx, timing.StampNow())
			if err == nil {
				d.Txn.Add(inventory.Put(s.Store.Keys, d.Result))
			}
		}
		return d, err
	})
	return out.Result, err
}

// openCA unseals the signing CA.
func (s *Service) openCA(ctx context.Context, record *inventory.Authority) (*authority.Authority, error) {
	key, err := sealing.CA.Unseal(ctx, s.Sealer, record.Key)
	if err != nil {
		return nil, err
	}
	return authority.Parse(record.Signer(), key)
}

// newCA creates a CA and keeps those that this node already trusts, because a migration cannot carry over the previous key.
func (s *Service) newCA(ctx context.Context, now time.Time) (*inventory.Authority, error) {
	var known authority.Bundle
	if s.Certificate != nil {
		known = s.Certificate.Bundle()
	}
	create := func() (*authority.Authority, error) { return authority.New(s.Cluster, now) }
	if known.Len() == 0 {
		create = func() (*authority.Authority, error) { return authority.NewFirst(s.Cluster) }
	}
	made, err := create()
	if err != nil {
		return nil, err
	}
	sealed, err := sealing.CA.Seal(ctx, s.Sealer, made.Key())
	if err != nil {
		return nil, err
	}
	if known, err = known.Rotate(nil, made); err != nil {
		return nil, err
	}
	record := &inventory.Authority{Key: sealed, Created: now}
	known.Encode(record)
	return record, nil
}
