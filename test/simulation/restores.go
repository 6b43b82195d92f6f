package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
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
				w.awaitListedBalancers()
				backup.BumpRevision(w.State().Revision + 1_000_000) // docs/etcd.md#restore-a-snapshot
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

// isUnavoidableDuplicate reports whether a droplet repeats a create that a restore has erased, that no list could show yet, and that
// the leader was away for. doproxy must delete it, which the final count checks. w.mu is held.
func (w *world) isUnavoidableDuplicate(d *dosim.DropletView) bool {
	if slices.Contains(w.duplicates, d.ID) {
		return true
	}
	first, isKnown := w.names[d.Name]
	if !isKnown || first == d.ID || w.isForgotten(first) || time.Since(w.restored) > callLife || time.Since(w.created[first]) > callLife ||
		w.away.end(w.Node(w.leader.name)).Before(w.restored) {
		return false
	}
	w.duplicates = append(w.duplicates, d.ID)
	return true
}

// isForgotten says whether a droplet is gone, and the store was restored since it came: a copy may have its name as one that is to be
// created. w.mu is held.
func (w *world) isForgotten(id int) bool {
	return w.restored.After(w.created[id]) && time.Since(w.existed[id]) > 2*lookEvery*requestEvery
}
