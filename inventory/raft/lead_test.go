package raft

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestProofOfASoleVoter: nobody extends the proof, as on a starved machine.
func TestProofOfASoleVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasSecondVoter atomic.Bool
		var p proof
		p.extend(t.Context(), func() time.Time {
			if hasSecondVoter.Load() {
				return time.Time{}
			}
			return time.Now().Add(actFor)
		})
		acting := p.holds()

		time.Sleep(time.Minute)
		if got := context.Cause(acting); got != nil {
			t.Fatalf("alone: got %v, want the term to last", got)
		}

		hasSecondVoter.Store(true)
		time.Sleep(actFor)
		synctest.Wait()
		if got := context.Cause(acting); !errors.Is(got, errUnproved) {
			t.Errorf("with a voter that does not follow: got %v, want %v", got, errUnproved)
		}
	})
}
