package txn

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Lease expires the records of a change. Defer Release, and call Keep if they may have been committed.
type Lease struct {
	store *Store
	life  time.Duration
	ID    inventory.LeaseID
}

// NewLease returns a lease that is not granted yet.
func (s *Store) NewLease(life time.Duration) *Lease { return &Lease{store: s, life: life} }

// Grant obtains the lease, unless it already has an ID.
func (l *Lease) Grant(ctx context.Context) error {
	if l.ID != 0 {
		return nil
	}
	return l.store.Call(ctx, func(ctx context.Context) (err error) {
		l.ID, err = l.store.Leaser.Grant(ctx, l.life)
		return err
	})
}

// Keep prevents Release from revoking the lease. The next Grant obtains a new one.
func (l *Lease) Keep() { l.ID = 0 }

// Release revokes the lease unless it was kept. If that fails, it expires.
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
