package txn

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Lease is the lease of a record that a change writes, revoked unless it came
// to be used.
type Lease struct {
	store *Store
	life  time.Duration
	ID    inventory.LeaseID
}

// NewLease returns a lease that is not granted yet.
func (s *Store) NewLease(life time.Duration) *Lease { return &Lease{store: s, life: life} }

func (l *Lease) Grant(ctx context.Context) error {
	if l.ID != 0 {
		return nil
	}
	return l.store.Call(ctx, func(ctx context.Context) (err error) {
		l.ID, err = l.store.Leaser.Grant(ctx, l.life)
		return err
	})
}

func (l *Lease) Keep() { l.ID = 0 }

// Release gives a lease back. It would end by itself within the hour.
func (l *Lease) Release() {
	if l.ID == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := l.store.Leaser.Revoke(ctx, l.ID); err != nil {
		l.store.Logger.Debug("cannot revoke a lease", "error", err)
	}
}
