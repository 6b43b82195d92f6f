package release

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestOnlyRecordedSurgePassesTheScaleInGuard(t *testing.T) {
	type records struct {
		pool    inventory.Pool
		rollout inventory.Rollout
		droplet inventory.Droplet
		rank    Rank
	}
	for _, test := range []struct {
		name   string
		change func(*records)
		want   bool
	}{
		{"a superseded release", func(*records) {}, true},
		{"a rejected release", func(r *records) { r.rank = RankRejected }, true},
		{"the stable release", func(r *records) { r.rank = RankStable }, false},
		{"a stable release that is down", func(r *records) { r.rank = RankBroken }, false},
		{"no rollout", func(r *records) { r.rollout.Phase = inventory.RolloutComplete }, false},
		{"the size has fallen", func(r *records) { r.pool.Desired = 1 }, false},
		{"an older agent began the rollout", func(r *records) { r.rollout.PeakSize = 0 }, false},
		{"a restored pool", func(r *records) { r.pool.RestoredAt = time.Unix(1, 0) }, false},
		{"an adopted droplet", func(r *records) { r.droplet.Adopted = true }, false},
	} {
		r := records{
			pool:    inventory.Pool{Desired: 2},
			rollout: inventory.Rollout{Phase: inventory.RolloutProgressing, PeakSize: 2},
			rank:    RankSuperseded,
		}
		test.change(&r)
		if got := IsSurge(&r.pool, &r.rollout, &r.droplet, r.rank); got != test.want {
			t.Errorf("%s: got %t, want %t", test.name, got, test.want)
		}
	}
}
