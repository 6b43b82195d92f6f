package inventory

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Lease is a granted lease that renews itself. Its context ends before the
// store could have let the lease expire: life is counted from before the last
// successful renewal was sent, less a margin for clocks that run apart.
type Lease struct {
	ID   LeaseID
	ctx  context.Context
	end  context.CancelCauseFunc
	done chan struct{}

	store Leaser
}

// leaseMargin is the share of a lease's life that its holder gives up so as to
// stop before the store's clock says so.
const leaseMargin = 5 // one fifth

// KeepLease grants a lease of ttl and renews it until ctx ends, Release is
// called, or it cannot be renewed in time. The caller ends ctx or calls Release; only Release revokes the lease.
func KeepLease(ctx context.Context, store Leaser, ttl time.Duration) (*Lease, error) {
	sent := time.Now()
	grantCtx, cancel := context.WithTimeout(ctx, ttl)
	defer cancel()
	id, err := store.Grant(grantCtx, ttl)
	if err != nil {
		return nil, fmt.Errorf("granting a lease of %s: %w", ttl, err)
	}
	leaseCtx, end := context.WithCancelCause(ctx)
	l := &Lease{ID: id, ctx: leaseCtx, end: end, done: make(chan struct{}), store: store}
	go l.renew(sent, ttl)
	return l, nil
}

// Context ends when the lease may no longer be relied upon; its cause says why.
func (l *Lease) Context() context.Context { return l.ctx }

// Release stops the renewal and revokes the lease, so that its keys go at once.
// It waits at most until ctx ends; a lease that could not be revoked expires.
func (l *Lease) Release(ctx context.Context) error {
	l.end(context.Canceled)
	<-l.done
	if err := l.store.Revoke(ctx, l.ID); err != nil && !errors.Is(err, ErrLeaseLost) {
		return fmt.Errorf("revoking lease %x: %w", int64(l.ID), err)
	}
	return nil
}

// maxRenewals is how many renewals of one lease may be under way at a time.
const maxRenewals = 3

// renew asks for renewals at a steady rate, whether or not the ones before were
// answered: a slow store answers them in the end, and gets no more of them than a
// quick one; a server that hangs does not, and the next renewal may go to another.
func (l *Lease) renew(granted time.Time, ttl time.Duration) {
	defer close(l.done)
	life := ttl - ttl/leaseMargin
	expired := time.AfterFunc(time.Until(granted.Add(life)), func() { l.end(ErrLeaseLost) })
	defer expired.Stop()

	type renewal struct {
		sent time.Time
		err  error
	}
	answers := make(chan renewal, maxRenewals)
	waiting := 0
	defer func() {
		for ; waiting > 0; waiting-- {
			<-answers
		}
	}()
	every := ttl / 4
	period := every
	tick := time.NewTimer(UntilTick(period))
	defer tick.Stop()
	pace := func(next time.Duration) {
		if next != period {
			period = next
			tick.Reset(UntilTick(period))
		}
	}
	for last := granted; ; {
		select {
		case <-l.ctx.Done():
			return
		case <-tick.C:
			tick.Reset(UntilTick(period))
			if waiting == maxRenewals {
				continue
			}
			waiting++
			go func() {
				sent := time.Now()
				ctx, cancel := context.WithDeadline(l.ctx, sent.Add(life)) // later it is of no use
				defer cancel()
				answers <- renewal{sent, l.store.Renew(ctx, l.ID)}
			}()
		case a := <-answers:
			waiting--
			switch {
			case a.err == nil:
				if a.sent.After(last) {
					last = a.sent
					expired.Reset(time.Until(last.Add(life)))
				}
				pace(every)
			case errors.Is(a.err, ErrLeaseLost):
				l.end(ErrLeaseLost)
				return
			case waiting == 0:
				pace(every / 4)
			}
		}
	}
}
