package certificates

import (
	"testing"
	"time"
)

// TestAwaitReplica: each part of an order may be unknown for a minute, and no longer.
func TestAwaitReplica(t *testing.T) {
	n := new(nameFacts)
	for _, attempt := range []struct {
		after     time.Duration
		stale     string
		isRetried bool
	}{
		{0, "order", true}, {50 * time.Second, "order", true}, {55 * time.Second, "certificate", true}, {100 * time.Second, "certificate", true},
		{110 * time.Second, "", false}, {115 * time.Second, "certificate", false},
	} {
		now := noon.Add(attempt.after)
		if got := n.awaitReplica(StepFinish, now, &RefusedError{stale: attempt.stale}); got != attempt.isRetried || n.until.Sub(now) > replicaRetry {
			t.Errorf("%+v: retried: %t, at %s", attempt, got, n.until)
		}
	}
}
