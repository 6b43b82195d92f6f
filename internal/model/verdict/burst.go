package verdict

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// A burst is a few failures in a short time. On an idle site, one visitor who retries a broken form reaches the threshold Health with it.
const (
	maxBurstFailures = 9
	maxBurstSpan     = time.Minute
)

// CountBurst returns the number of a window's failures that Health may judge, or 0 if they are too many or too far apart for a burst.
func CountBurst(w Window, now time.Time) (failures int64) {
	var first time.Time
	for _, i := range w {
		if i.Failures == 0 || now.Sub(i.Time) > Health.MaxAge {
			continue
		}
		if first.IsZero() {
			first = i.Time
		}
		failures += i.Failures
		if failures > maxBurstFailures || i.Time.Sub(first) > maxBurstSpan {
			return 0
		}
	}
	return failures
}

// Burst is a few failures of the application at one path, which do not show that the rest of a site is broken.
type Burst struct {
	Failures int64
	Path     string
}

// BurstOf returns a pool's burst, and whether that accounts for all of its reported failures.
func BurstOf(st *inventory.State, pool string) (b Burst, ok bool) {
	for n := range st.Nodes.Values() {
		rate := n.PoolErrors[pool]
		isLasting := rate.AppErrors > 0 && rate.Burst == 0
		if isLasting || rate.ProxyErrors > 0 {
			return Burst{}, false
		}
		b.Failures += rate.Burst
	}

	paths := ReportedPaths(st, pool)
	if b.Failures > maxBurstFailures || len(paths) != 1 {
		return Burst{}, false
	}
	b.Path = paths[0]
	return b, b.Path != "/" // the home page stands for the whole site
}
