package server

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// authority returns the record of the API's certificate authority, and makes one if there is none yet.
func (s *Server) authority(ctx context.Context) (*inventory.Authority, error) {
	if record := s.mirror.State().Authority; record != nil {
		return record, nil
	}
	create := mutation{target: "create the API CA"}
	out, err := change(ctx, s, create, func(st *inventory.State) (d decision[*inventory.Authority], err error) {
		if d.answer = st.Authority; d.answer == nil {
			d.answer, err = s.newAuthority(ctx, time.Now().UTC().Truncate(time.Millisecond))
			if err == nil {
				d.txn.Add(inventory.Put(s.keys, d.answer))
			}
		}
		return d, err
	})
	return out.answer, err
}

// openAuthority returns the authority that signs.
func (s *Server) openAuthority(ctx context.Context, record *inventory.Authority) (*authority.Authority, error) {
	key, err := s.sealer.Unseal(ctx, record.Key)
	if err != nil {
		return nil, fmt.Errorf("unseal the API CA key: %w", err)
	}
	return authority.Parse(record.Signer(), key)
}

// newAuthority makes one that joins those that this node trusts already: the inventory may
// have come from another store, which could not hand its key over.
func (s *Server) newAuthority(ctx context.Context, now time.Time) (*inventory.Authority, error) {
	made, err := authority.New(s.cluster, now)
	if err != nil {
		return nil, err
	}
	sealed, err := s.sealer.Seal(ctx, made.Key())
	if err != nil {
		return nil, fmt.Errorf("seal the API CA key: %w", err)
	}
	var known authority.Bundle
	if s.certificate != nil {
		known = s.certificate.Bundle()
	}
	if known, err = known.Rotate(nil, made); err != nil {
		return nil, err
	}
	record := &inventory.Authority{Key: sealed, Created: now}
	known.Encode(record)
	return record, nil
}
