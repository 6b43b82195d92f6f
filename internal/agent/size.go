package agent

import (
	"context"
	"errors"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// maxSizeRetry limits the delay between two attempts to look up or record the droplet's size.
const maxSizeRetry = 10 * time.Minute

// keepSizeRecorded keeps this droplet's size in the node's record, from which the status prices a launched etcd's load balancers.
// One lookup is enough, because a resize needs a reboot.
func (a *agent) keepSizeRecorded(ctx context.Context) error {
	if a.cfg.LaunchedEtcd() == "" || a.cfg.Advertise.Droplet == 0 {
		return nil
	}
	wake, cancel := a.mirror.Subscribe()
	defer cancel()

	var size string
	backoff := inventory.Backoff{Min: time.Second, Max: maxSizeRetry}
	for ctx.Err() == nil {
		var err error
		if size, err = a.recordSize(ctx, size); err != nil {
			a.logger.Debug("cannot record this droplet's size", "error", err)
			_ = backoff.Wait(ctx)
			continue
		}

		backoff.Reset()
		select {
		case <-wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// recordSize writes the size if the node's record has another. It looks up an empty size, and returns what it knows even with an error.
func (a *agent) recordSize(ctx context.Context, size string) (string, error) {
	st := a.mirror.State()
	member := st.Members.Get(a.cfg.Node)
	if isCurrent := st.Listed && st.Err == nil; !isCurrent || member == nil {
		return size, nil
	}
	if size == "" {
		d, err := a.getDroplet(ctx, a.cfg.Advertise.Droplet)
		if d.Size == "" { // a load balancer lacks the pools' tag, so its droplet comes with an error
			return "", errors.Join(errors.New("DigitalOcean reported no size"), err)
		}
		size = d.Size
	}
	if member.Size == size {
		return size, nil
	}

	next := *member
	next.Size = size
	var txn inventory.Txn
	txn.Add(inventory.Put(a.keys, &next))
	ctx, cancel := context.WithTimeout(ctx, maxRetry)
	defer cancel()
	_, err := a.store.Commit(ctx, txn)
	return size, err
}
