package view_test

import (
	"testing"

	"github.com/doproxy/doproxy/internal/ui/view"
)

func TestEventTone(t *testing.T) {
	for kind, want := range map[string]view.Tone{
		"rollout.reverted": view.Bad, "reserved_ip.failover_requested": view.Busy, "rollout.complete": view.Good, "limit.max": view.Warn,
		"future.failure": view.Busy,
	} {
		if got := view.EventTone(kind); got != want {
			t.Errorf("%s: got %q, want %q", kind, got, want)
		}
	}
}
