package raft

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/released"
)

// TestUpgrade: members of the latest release form one store with a member of this one, whichever leads, and each keeps its data when
// it is upgraded. A released member is the test binary of this package at that commit.
//
//test:tier full (old releases)
func TestUpgrade(t *testing.T) {
	t.Parallel()
	previous := need.Built(t, released.Newest().Program("raft.test"))
	all := newProcesses(t, func(o *memberOptions) {
		o.Secured = true
		o.SnapshotEntries = 50 // so that snapshots of each version are read by the other
		if o.Name != "lb2" {
			o.program = previous
		}
	})
	w := &workload{cluster: &cluster{T: t}, ask: all.ask}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w.run(ctx, 3)
	hasLed := map[int]bool{}
	eventually(t, "each has led", func() error {
		if i := all.leader(); i >= 0 {
			hasLed[i] = true
		}
		if len(hasLed) == len(all) {
			return nil
		}
		time.Sleep(500 * time.Millisecond)
		_ = all[0].call("StepDown", None{}, &None{})
		return fmt.Errorf("only %v", hasLed)
	})
	all.healthy(t, 3)
	for _, p := range all {
		p.kill()
		p.program = ""
		p.start()
		all.healthy(t, 3)
	}
	cancel()
	w.check()
	all.same(t)
}
