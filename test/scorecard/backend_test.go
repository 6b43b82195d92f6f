package scorecard

import (
	"io"
	"testing"
)

func TestBackendChangeOnOneNodeIsNotBlamedForEarlierErrors(t *testing.T) {
	for name, rate := range map[string]float64{"one path always gives 500": 1, "open page with a broken widget": 0.1} {
		for _, seed := range []uint64{1, 2} {
			run := Run{Situation: Find(name), Kind: Backend, Rate: rate, Seed: seed}
			t.Run(run.String(), func(t *testing.T) {
				if got := Simulate(t, run, io.Discard).Exit; got != 0 {
					t.Errorf("got the exit code %d, want 0", got)
				}
			})
		}
	}
}
