package consensus

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// MaxTrailing is about how many bytes of the log are kept for members that were away. The library counts entries, and those of a cluster
// with many pools and nodes are a hundred times as long as those of a small one.
const MaxTrailing = 64 << 20

// minTrailing is how many entries are kept, however long they are.
const minTrailing = 256

// MeasuredLog is a log that knows how long its entries are.
type MeasuredLog struct {
	raft.LogStore
	entries, bytes atomic.Int64 // that were written
}

var _ raft.MonotonicLogStore = (*MeasuredLog)(nil)

// StoreLog implements raft.LogStore.
func (l *MeasuredLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *MeasuredLog) StoreLogs(entries []*raft.Log) error {
	for _, entry := range entries {
		l.bytes.Add(int64(len(entry.Data)))
	}
	l.entries.Add(int64(len(entries)))
	return l.LogStore.StoreLogs(entries)
}

// IsMonotonic implements raft.MonotonicLogStore.
func (l *MeasuredLog) IsMonotonic() bool {
	m, ok := l.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// Bound has the library keep no more of the log than it does by default, nor more than most bytes of it by the length of its last entries,
// until ctx ends.
func (l *MeasuredLog) Bound(ctx context.Context, r *raft.Raft, most int64) {
	conf := r.ReloadableConfig()
	usual := conf.TrailingLogs
	tick := time.NewTicker(conf.SnapshotInterval)
	defer tick.Stop()
	var entries, bytes int64
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		nowEntries, nowBytes := l.entries.Load(), l.bytes.Load()
		if nowEntries == entries {
			continue
		}
		mean := max(1, (nowBytes-bytes)/(nowEntries-entries))
		entries, bytes = nowEntries, nowBytes
		reload(r, func(c *raft.ReloadableConfig) { c.TrailingLogs = min(usual, max(minTrailing, uint64(most/mean))) })
	}
}
