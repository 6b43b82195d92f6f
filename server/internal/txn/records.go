package txn

import (
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// FindMember returns a node's member record.
func (s *Store) FindMember(st *inventory.State, name string) (*inventory.Member, error) {
	if m := st.Members.Get(name); m != nil {
		return m, nil
	}
	if why, bad := st.Unreadable[s.Keys.Member(name)]; bad {
		return nil, apierror.Unreadable(s.Keys.Member(name), why)
	}
	return nil, apierror.NodeNotFound(name, slices.Sorted(st.Members.Keys()))
}

// FindPool returns a pool. etag must match unless it is empty.
func (s *Store) FindPool(st *inventory.State, name, etag string) (*inventory.Pool, error) {
	p := st.Pools.Get(name)
	if p == nil {
		if why, bad := st.Unreadable[s.Keys.Pool(name)]; bad {
			return nil, apierror.Unreadable(s.Keys.Pool(name), why)
		}
		return nil, apierror.PoolNotFound(name)
	}
	if etag == "" { // computing one hashes all user data
		return p, nil
	}
	if have := api.PoolETag(st.Meta, p); etag != have {
		return nil, apierror.PoolChanged(name, etag, have)
	}
	return p, nil
}

// FindManagedPool is FindPool for requests that create, replace or delete droplets.
func (s *Store) FindManagedPool(st *inventory.State, name, etag string) (*inventory.Pool, error) {
	p, err := s.FindPool(st, name, etag)
	if err == nil && p.Members != nil {
		return nil, api.PoolHasMembers(name)
	}
	return p, err
}

// PutPool adds the replacement of p by next to a transaction. If they are equal, it adds only the guard.
func (s *Store) PutPool(tx *inventory.Txn, p, next *inventory.Pool) {
	guard, op := inventory.Put(s.Keys, next)
	tx.Guards = append(tx.Guards, guard)
	if !reflect.DeepEqual(p, next) {
		tx.Ops = append(tx.Ops, op)
	}
}
