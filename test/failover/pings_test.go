package failover

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestAPIIsTestedOnlyInDoubt: the test starts with a fault, and ends after it.
//
//test:tier full (slow)
func TestAPIIsTestedOnlyInDoubt(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		count := func() (sum int64) {
			for _, n := range s.Nodes {
				sum += n.Pings()
			}
			return sum
		}
		if got := count(); got != 0 {
			s.t.Errorf("got %d test requests before any fault, want none", got)
		}

		for _, isCut := range []bool{true, false} {
			s.Nodes[1].CutPublic(isCut)
			time.Sleep(time.Minute)
		}
		before := count()
		time.Sleep(time.Minute)
		if got := count() - before; got != 0 || before == 0 {
			s.t.Errorf("got %d test requests during the fault and %d after it, want some and none", before, got)
		}
	})
}
