package simulation

import (
	"fmt"
	"slices"
	"time"
)

// rereadTime is how long the leader needs to find out what became of droplets since the copy was made.
const rereadTime = 10 * time.Second

// restores are events after which the store has what it had before.
var restores = []kind{
	{3, func(w *world) (string, func()) {
		d := time.Duration(1+w.random.IntN(240)) * time.Second
		return fmt.Sprintf("the store is backed up, and gets that copy again after %s", d), func() {
			backup := w.Store.Snapshot()
			w.snapshots++
			w.mu.Lock()
			limit := w.limit.droplets
			var onRestore []func()
			for _, p := range w.pools {
				sizes := slices.Clone(p.mayWant)
				onRestore = append(onRestore, func() { p.mayWant = sizes })
			}
			for _, f := range w.features {
				if f.onBackup != nil {
					onRestore = append(onRestore, f.onBackup())
				}
			}
			w.mu.Unlock()
			w.endAfter(d, "the store has what it had "+d.String()+" ago", func() {
				backup.BumpRevision(w.State().Revision + 1_000_000) // docs/disaster-recovery.md#restore-an-etcd-snapshot
				w.allowReplacement()
				before := w.LeaderOnRecord()
				w.Store.Restore(backup)
				w.snapshots--
				after := w.LeaderOnRecord()
				w.mu.Lock()
				defer w.mu.Unlock()
				if before != after { // the last check may have missed a whole term
					w.leader, w.reached[RestoredLeaderKey] = leadership{after, time.Now()}, true
				}
				for _, restore := range onRestore {
					restore()
				}
				w.restored = time.Now()
				w.limit.droplets, w.limit.allowed, w.limit.since = limit, max(limit, w.limit.allowed), time.Now()
			})
		}
	}},
}

// isForgotten says whether a droplet is gone, and the store was restored since it came: a copy may have its name as one that is to be
// created. w.mu is held.
func (w *world) isForgotten(id int) bool {
	return w.restored.After(w.created[id]) && time.Since(w.existed[id]) > 2*lookEvery*requestEvery
}
