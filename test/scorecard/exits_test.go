package scorecard

import (
	"io"
	"testing"
	"time"
)

//test:tier full (slow)
func TestEarlyExitsGetTimeToEnd(t *testing.T) {
	const maxDelay = time.Minute // a crash loop must not hold the command until the boot deadline

	for _, kind := range []Kind{Deploy, Canary, FirstRelease} {
		t.Run(string(kind), func(t *testing.T) {
			simulate := func(name string) Result {
				return Simulate(t, Run{Situation: Find(name), Kind: kind, Rate: 10, Seed: 1}, io.Discard)
			}
			recovers := simulate("exits for its first 15 s")
			if recovers.Exit != 0 {
				t.Errorf("got exit code %d for a release that recovers, want 0", recovers.Exit)
			}

			crashes := simulate("crash at the start")
			if crashes.Exit == 0 {
				t.Error("got exit code 0 for a release that keeps crashing, want a failure")
			}
			if limit := recovers.Took + maxDelay; crashes.Took > limit {
				t.Errorf("got that failure after %s, want at most %s", crashes.Took, limit)
			}
		})
	}
}
