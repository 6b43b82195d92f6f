package inventory

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestUntilTick: whenever a wait begins, it ends with those of the same period, and takes no longer than that.
func TestUntilTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period = 125 * time.Millisecond
		for _, after := range []time.Duration{0, 1, period / 2, period - 1, 3 * period} {
			time.Sleep(after)
			wait := UntilTick(period)
			time.Sleep(wait)
			if now := time.Now(); wait <= 0 || wait > period || now.UnixNano()%int64(period) != 0 {
				t.Errorf("%s after a tick it waits for %s, until %s", after, wait, now)
			}
		}
	})
}
