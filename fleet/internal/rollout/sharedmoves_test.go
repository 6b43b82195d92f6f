package rollout

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
)

// addMove adds the check of a pool's move, with the results of its probes so far.
func addMove(e *Evidence, pool string, results ...probing.Result) {
	m := newMove()
	for _, r := range results {
		var scheduler probing.Scheduler
		due, _ := scheduler.Start(m.need(checkStart), checkStart)
		r.Sent = checkStart
		scheduler.End(due[0], r)
		if !r.HasFailed() {
			m.ended = r.Ended
		}
	}
	if e.moves == nil {
		e.moves = map[moveKey]*move{}
	}
	e.moves[moveKey{pool: pool, probed: pool}] = m
}

func passedAfter(d time.Duration) probing.Result {
	return probing.Result{IsKnown: true, Ended: checkStart.Add(d)}
}

func TestMoveWaitsOnlyBrieflyForOthers(t *testing.T) {
	failed := probing.Result{IsKnown: true, Failure: errors.New("status 500"), Ended: checkStart}
	for name, tc := range map[string]struct {
		others [][]probing.Result
		want   time.Time
	}{
		"alone":                    {nil, time.Time{}},
		"all have passed":          {[][]probing.Result{{passedAfter(time.Second)}}, time.Time{}},
		"another has failed":       {[][]probing.Result{{failed}}, time.Time{}},
		"another hangs":            {[][]probing.Result{nil}, checkStart.Add(maxMoveGap)},
		"others keep passing":      {[][]probing.Result{nil, {passedAfter(time.Second)}}, checkStart.Add(time.Second + maxMoveGap)},
		"others pass for too long": {[][]probing.Result{nil, {passedAfter(time.Minute)}}, checkStart.Add(moveInterval)},
	} {
		var e Evidence
		addMove(&e, "shop", passedAfter(0))
		for i, results := range tc.others {
			addMove(&e, fmt.Sprint("other", i), results...)
		}
		if got := e.sharedMoveTime("shop"); !got.Equal(tc.want) {
			t.Errorf("%s: waits until %v, want %v", name, got, tc.want)
		}
	}
}
