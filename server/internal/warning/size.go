package warning

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/forecast"
)

// lowerMax returns one warning for all that a lower max takes from a pool.
func lowerMax(st *inventory.State, before, next *inventory.Pool, now time.Time) []*pb.PoolWarning {
	if before == nil || next.Max >= before.Max {
		return nil
	}

	var effects []string
	if d := forecast.Scaling(st, next); d != nil && d.Wanted > next.Max {
		effects = append(effects, fmt.Sprintf("the current load needs %d droplets, but max is %d: the pool may be overloaded",
			d.Wanted, next.Max))
	}
	if o := largestOverride(next, now); o != nil && o.Size > next.Max {
		effects = append(effects, fmt.Sprintf("max %d cuts %s", next.Max, describeOverride(o)))
	}
	if serving := countServing(st, before); serving > next.Max {
		effects = append(effects, fmt.Sprintf("the pool loses %d of its %s. To prevent this, set max to at least %d",
			serving-next.Max, prose.Count(serving, "serving droplet"), serving))
	}
	if len(effects) == 0 {
		return nil
	}
	return []*pb.PoolWarning{{Field: "max", Disruptive: true, Message: prose.Sentences(effects...)}}
}

// endedOverride warns when a pool loses a size override together with its autoscaling.
func endedOverride(before, next *inventory.Pool, now time.Time) []*pb.PoolWarning {
	if before == nil || next.Autoscaling.ChangesSize() {
		return nil
	}
	o := largestOverride(before, now)
	if o == nil {
		return nil
	}
	return []*pb.PoolWarning{{Field: "autoscaling", Disruptive: true, Message: "turning off autoscaling ends " + describeOverride(o)}}
}

// largestOverride returns the pool's largest override that has not expired, or nil.
func largestOverride(p *inventory.Pool, now time.Time) *inventory.SizeOverride {
	active := slices.DeleteFunc(slices.Clone(p.Overrides), func(o inventory.SizeOverride) bool { return !o.Until.After(now) })
	if len(active) == 0 {
		return nil
	}
	return new(slices.MaxFunc(active, func(a, b inventory.SizeOverride) int { return a.Size - b.Size }))
}

func describeOverride(o *inventory.SizeOverride) string {
	return fmt.Sprintf("the size override of %s, which lasts until %s", prose.Count(o.Size, "droplet"), o.Until.UTC().Format(time.RFC3339))
}

// countServing returns how many droplets serve, without those beyond the desired size, which are removed in any case.
func countServing(st *inventory.State, p *inventory.Pool) int {
	n := 0
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Phase == inventory.Serving {
			n++
		}
	}
	return min(n, p.Desired)
}
