package inventory

import "time"

// UntilTick returns how long it is until the wall clock shows a multiple of a period: more than zero, and no more than the period. What an
// agent does again and again waits for that, so that one wake-up serves all of it. Waking takes more processor time than such work does.
func UntilTick(period time.Duration) time.Duration {
	now := time.Now()
	return period - now.Sub(now.Truncate(period))
}
