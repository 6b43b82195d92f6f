package forecast

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// addRolloutForecast adds the rollout that a template change would start.
func addRolloutForecast(m *pb.Forecast, st, after *inventory.State, next *inventory.Pool) {
	r := after.Rollouts.Get(next.Name)
	if before := st.Rollouts.Get(next.Name); r == nil || st.Pools.Get(next.Name) == nil || before != nil && before.Generation == r.Generation {
		return
	}
	var placed []fleet.PlacedVariant
	m.Rollout, placed = Rollout(st, next, r)
	replacesLater := release.AwaitsCanary(r) || release.StateWith(after, next, r).NeedsOperator()
	if m.Rollout.Replaces > 0 && replacesLater { // what would delay it later
		for _, c := range fleet.PredictRollout(time.Now().UTC(), after, r) {
			isKnown := slices.ContainsFunc(m.Conditions, func(known *pb.Condition) bool { return known.GetKey() == c.Key })
			if c.Pool == next.Name && !isKnown {
				m.Conditions = append(m.Conditions, api.ConditionsToProto([]inventory.Condition{c})...)
			}
		}
	}
	m.CostHourlyAfterMicros += m.Rollout.CostHourlyChangeMicros
	for i := range placed {
		v := &placed[i]
		if v.Droplets == 0 {
			continue
		}
		if v.Price == 0 && !slices.Contains(m.UnpricedSizes, v.Size) {
			m.UnpricedSizes = append(m.UnpricedSizes, v.Size)
		}
		if len(m.Variants) > 0 {
			m.Variants[i].Replacements = int32(v.Droplets)
			m.Variants[i].Reason = cmp.Or(m.Variants[i].Reason, v.Reason)
		}
	}
}

// Rollout predicts the rollout to next, and the variants of its new droplets.
func Rollout(st *inventory.State, next *inventory.Pool, r *inventory.Rollout) (*pb.RolloutForecast, []fleet.PlacedVariant) {
	policy := next.RolloutWithDefaults()
	m := &pb.RolloutForecast{Generation: r.Generation}
	if !release.IsInProgress(r) {
		return m, nil
	}
	var before inventory.MicroDollars
	var staying []*inventory.Droplet
	hashes := next.Template.Hashes()
	for _, d := range st.PoolDroplets(next.Name) {
		switch {
		case d.Phase.Leaving():
		case r.IsOutdated(d, hashes) && d.Protected:
			m.Protected++
			staying = append(staying, d)
		case r.IsOutdated(d, hashes):
			m.Replaces++
			before += d.PriceHourly
		default:
			staying = append(staying, d)
		}
	}
	if most := int32(next.Desired); m.Replaces > most { // the others are removed as surplus
		before = before / inventory.MicroDollars(m.Replaces) * inventory.MicroDollars(most)
		m.Replaces = most
	}
	surge := min(m.Replaces, int32(policy.MaxSurge.Of(next.Desired)))
	m.AtOnce = min(m.Replaces, surge+int32(policy.MaxUnavailable.Of(next.Desired)))
	if release.AwaitsCanary(r) {
		m.Canaries = int32(policy.Canary.Size(next.Desired))
		surge = max(surge, m.Canaries)
	}
	if r.Paused != nil {
		m.PauseReason = string(r.Paused.Reason)
	}
	placed := fleet.PredictPlacement(time.Now(), st, next, staying, int(m.Replaces))
	if after, highest := priceOf(placed); highest > 0 {
		m.CostHourlySurgeMicros = int64(surge) * int64(highest)
		m.CostHourlyChangeMicros = int64(after) - int64(before)
	}
	return m, placed
}

// priceOf returns the total and the highest hourly price of new droplets, or zeros if any price is unknown.
func priceOf(placed []fleet.PlacedVariant) (all, highest inventory.MicroDollars) {
	for i := range placed {
		p := &placed[i]
		if p.Droplets > 0 && p.Price == 0 {
			return 0, 0
		}
		if p.Droplets > 0 {
			all, highest = all+p.Price*inventory.MicroDollars(p.Droplets), max(highest, p.Price)
		}
	}
	return all, highest
}
