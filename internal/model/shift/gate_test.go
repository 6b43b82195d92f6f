package shift

import (
	"errors"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

func TestOnePassAdmitsACandidate(t *testing.T) {
	var st inventory.State
	st.Pools.Set("green", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "green"}})
	shift := &inventory.Shift{Candidate: "green", Previous: inventory.SplitWeights{"blue": 100}}
	now := time.Unix(1_800_000_000, 0)
	h := trial.Open(nil, trial.Shift, "", now)

	var scheduler probing.Scheduler
	probe := func(need probing.Need, failure error) {
		now = now.Add(time.Second)
		need.Series = h.Need(now).Series
		started, _ := scheduler.Start(need, now)
		scheduler.End(started[0], probing.Result{Sent: now, Ended: now, IsKnown: true, Failure: failure})
	}
	target := probing.Target{Droplets: []*inventory.Droplet{{Name: "droplet"}}}
	probe(probing.Need{Baseline: target}, nil)

	for _, step := range []struct {
		failure error
		want    judge.Verdict
	}{{errors.New("status 500"), judge.Pending}, {nil, judge.Verified}} {
		probe(probing.Need{New: target}, step.failure)
		if got := judgeCheck(h, &st, shift, now); got.Verdict != step.want {
			t.Errorf("after the failure %v: got %s (%s), want %s", step.failure, got.Verdict, got.Message, step.want)
		}
	}
}
