package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory"
)

// HeartbeatInterval is the time between a leader's heartbeats.
const HeartbeatInterval = HeartbeatTimeout / 4

// The library sends a server a heartbeat when it has sent none for one to two tenths of its timeout, at random. With quietTimeout, the
// heartbeats of SendHeartbeats come before that, and the library's own only if those fail to come, as while the disk is slow.
const quietTimeout = 11 * HeartbeatInterval

// SendHeartbeats has a leader send its heartbeats to all servers at the same time, until ctx ends with the term. Those of the library would
// wake it for each server apart, and nearly twice as often.
//
// Each is a question to the library, so that the transport notices when the library hangs.
func (q *Quorum) SendHeartbeats(ctx context.Context) {
	defer setTimeout(q.raft, HeartbeatTimeout)
	for ctx.Err() == nil {
		reload(q.raft, func(c *raft.ReloadableConfig) { setTimeouts(c, q.transport.leaderTimeout()) })
		q.Confirm(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(inventory.UntilTick(HeartbeatInterval)):
		}
	}
}

// leaderTimeout is the timeout that the library is to have now. It waits for up to half of that before it tries a server again, and takes
// no writes for all of it when a transfer fails.
func (t *Transport) leaderTimeout() time.Duration {
	if t.transfers.Load() > 0 || !t.areAllFollowing() {
		return HeartbeatTimeout
	}
	return quietTimeout
}

// Transfer has the library hand the leadership to a server, and waits for the outcome.
func (t *Transport) Transfer(ctx context.Context, id raft.ServerID, address raft.ServerAddress) error {
	t.transfers.Add(1)
	defer t.transfers.Add(-1)
	r := t.raft.Load()
	setTimeout(r, HeartbeatTimeout)
	return Wait(ctx, r.LeadershipTransferToServer(id, address))
}

// setTimeout sets the HeartbeatTimeout of the running library.
func setTimeout(r *raft.Raft, timeout time.Duration) {
	reload(r, func(c *raft.ReloadableConfig) { setTimeouts(c, timeout) })
}

// setTimeouts sets HeartbeatTimeout, and ElectionTimeout, which may not be shorter.
func setTimeouts(c *raft.ReloadableConfig, timeout time.Duration) {
	c.HeartbeatTimeout, c.ElectionTimeout = timeout, max(timeout, ElectionTimeout)
}

// reloading keeps one change of the library's configuration from undoing another.
var reloading sync.Mutex

// reload changes the configuration of the running library.
func reload(r *raft.Raft, change func(*raft.ReloadableConfig)) {
	reloading.Lock()
	defer reloading.Unlock()
	c := r.ReloadableConfig()
	if change(&c); c == r.ReloadableConfig() {
		return
	}
	_ = r.ReloadConfig(c) // it refuses only timeouts that contradict each other, and those of this package do not
}
