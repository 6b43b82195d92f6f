package inventory

import "time"

// WriteTick is the period of writes that may wait for a moment: reports and events. Those of all nodes then come to the store together,
// which syncs its disk once for them, and wakes each node once.
const WriteTick = 125 * time.Millisecond

// UntilTick returns how long it is until the wall clock shows a multiple of a period: more than zero, and no more than the period. What an
// agent does again and again waits for that, so that one wake-up serves all of it. Waking takes more processor time than such work does.
func UntilTick(period time.Duration) time.Duration {
	now := time.Now()
	return period - now.Sub(now.Truncate(period))
}
