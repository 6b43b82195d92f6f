package scorecard

import (
	"io"
	"testing"
)

//test:tier full (slow)
func TestHostStaysWithAPoolThatFailsUnderHalf(t *testing.T) {
	flaky := &Situation{Name: "all 500 over 40%", IsBad: true, Old: with(Rule{Status: 500, Share: 0.4}), New: with(Rule{Status: 500})}
	for _, rate := range []float64{0, 1} {
		for seed := range uint64(8) {
			run := Run{Situation: flaky, Kind: RouteMove, Rate: rate, Seed: seed + 1}
			t.Run(run.String(), func(t *testing.T) {
				if result := Simulate(t, run, io.Discard); run.isKept(result) {
					t.Errorf("got a move with the exit code %d, want none", result.Exit)
				}
			})
		}
	}
}
