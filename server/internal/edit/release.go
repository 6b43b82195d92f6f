package edit

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// distrustRestoredRelease keeps the release command of a restored template from running if the cluster has no record of it. Backups do
// not say whether it ran. before is nil for a new pool.
func distrustRestoredRelease(before, next *inventory.Pool, now time.Time) {
	release := next.CurrentRelease()
	if release.State == inventory.ReleasePending && (before == nil || before.CurrentRelease().ID != release.ID) {
		release.State, release.Since, release.Message = inventory.ReleaseUnverified, now, "the pool was restored from a backup"
		next.SetRelease(release)
	}
}
