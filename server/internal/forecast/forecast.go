package forecast

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Forecaster predicts the effect of an uncommitted transaction.
type Forecaster struct {
	Keys      inventory.Keys
	Logger    *slog.Logger
	Preflight func(context.Context, *inventory.State, ...*inventory.Pool) ([]inventory.Condition, error) // may be nil
}

// Combined returns one forecast for all the pools that a transaction changes.
func (f *Forecaster) Combined(st *inventory.State, tx *inventory.Txn, changed ...*inventory.Pool) *pb.Forecast {
	after := f.afterChange(st, tx)
	p := predictChange(st, after)
	m := forecastOf(&p, changed...)
	m.CostHourlyBeforeMicros, m.CostHourlyAfterMicros = int64(p.CostBefore), int64(p.CostAfter)
	if len(changed) == 1 {
		addPoolForecast(m, &p, st, after, changed[0])
	}
	return m
}

// PerPool returns a forecast for each pool that a transaction changes. Costs are cumulative.
func (f *Forecaster) PerPool(st *inventory.State, tx *inventory.Txn, changed []*inventory.Pool) (all []*pb.Forecast) {
	if len(changed) == 0 {
		return nil
	}
	after := f.afterChange(st, tx)
	p := predictChange(st, after)
	cost := p.CostAfter // without what these pools change
	for _, next := range changed {
		cost -= p.PoolCosts[next.Name]
	}
	before := p.CostBefore
	for _, next := range changed {
		m := forecastOf(&p, next)
		cost += p.PoolCosts[next.Name]
		m.CostHourlyBeforeMicros, m.CostHourlyAfterMicros = int64(before), int64(cost)
		addPoolForecast(m, &p, st, after, next)
		cost = inventory.MicroDollars(m.CostHourlyAfterMicros) // with the pool's rollout
		before = cost
		all = append(all, m)
	}
	return all
}

// predictChange returns a prediction whose costs are compared with where the cluster is heading without the change. Droplets that are
// already leaving, kept for a rollback or yet to be created then count on both sides, or on neither.
func predictChange(st, after *inventory.State) fleet.Prediction {
	now := time.Now().UTC()
	p := fleet.Predict(now, st, after)
	unchanged := fleet.Predict(now, st, st)

	p.CostBefore = unchanged.CostAfter
	for pool, cost := range unchanged.PoolCosts {
		p.PoolCosts[pool] -= cost
	}
	return p
}

// afterChange returns the state after a transaction.
func (f *Forecaster) afterChange(st *inventory.State, tx *inventory.Txn) *inventory.State {
	batch := inventory.Batch{Revision: st.Revision + 1}
	for _, op := range tx.Ops {
		kv := inventory.KV{Key: op.Key, Value: op.Value, Created: batch.Revision, Mod: batch.Revision}
		batch.Changes = append(batch.Changes, inventory.Change{KV: kv, Deleted: op.Delete})
	}
	next, err := st.AfterBatch(f.Keys, batch)
	if err != nil { // st is untrusted, so the leader would not act either
		f.Logger.Debug("cannot forecast the result of a dry run", "error", err)
		return st
	}
	return next.State
}

// forecastOf extracts the part of a prediction that concerns some pools.
func forecastOf(p *fleet.Prediction, pools ...*inventory.Pool) *pb.Forecast {
	isOf := func(pool string) bool {
		return slices.ContainsFunc(pools, func(p *inventory.Pool) bool { return p.Name == pool })
	}
	names := func(droplets []*inventory.Droplet) (names []string) {
		for _, d := range droplets {
			if isOf(d.Pool) {
				names = append(names, api.DropletName(d.Pool, d.Name))
			}
		}
		return names
	}
	var conditions []inventory.Condition
	for _, c := range p.Conditions {
		if c.Pool == "" || isOf(c.Pool) {
			conditions = append(conditions, c)
		}
	}
	return &pb.Forecast{
		Creates: names(p.Creates), Drains: names(p.Drains), Deletes: names(p.Deletes),
		UnpricedSizes: slices.Clone(p.Unpriced), Conditions: api.ConditionsToProto(conditions),
	}
}

// addPoolForecast adds the details that apply to a single pool.
func addPoolForecast(m *pb.Forecast, p *fleet.Prediction, st, after *inventory.State, next *inventory.Pool) {
	m.Variants = variantForecasts(st, next, p.Creates)
	m.Autoscaler = autoscalerForecast(st, next)
	addRolloutForecast(m, st, after, next)
}

// variantForecasts returns a pool's new droplets by variant, or nil if it has no variants.
func variantForecasts(st *inventory.State, p *inventory.Pool, creates []*inventory.Droplet) (all []*pb.VariantForecast) {
	if len(p.Template.Variants) == 0 {
		return nil
	}
	for _, v := range p.Template.Resolve() {
		m := &pb.VariantForecast{Name: v.Name, Region: v.Region, Size: v.Size, PriceHourlyMicros: int64(priceOfSize(st, v.Size))}
		for _, d := range creates {
			if d.Pool == p.Name && d.Variant == v.Name {
				m.Creates++
				m.Reason = cmp.Or(m.Reason, d.Placed)
			}
		}
		all = append(all, m)
	}
	return all
}

// priceOfSize returns the hourly price, or zero if it is unknown.
func priceOfSize(st *inventory.State, size string) inventory.MicroDollars {
	if st.Report == nil {
		return 0
	}
	return st.Report.Prices[size]
}

// autoscalerForecast predicts the autoscaler's decision with the new capacities. It returns nil without an autoscaler.
func autoscalerForecast(st *inventory.State, p *inventory.Pool) *pb.AutoscalerForecast {
	a := p.Autoscaling
	if !a.IsActive() {
		return nil
	}
	m := &pb.AutoscalerForecast{Mode: api.ModeToProto(a.Mode)}
	m.CostHourlyMaxMicros = int64(highestPrice(st, p)) * int64(p.Max)
	if d := Scaling(st, p); d != nil {
		m.Desired = new(int32(d.Desired))
	}
	return m
}

// Scaling returns what a pool's autoscaler would decide for the last measured load, or nil if that is not known.
func Scaling(st *inventory.State, p *inventory.Pool) *inventory.ScalingDecision {
	a, record := p.Autoscaling, st.Autoscalers.Get(p.Name)
	if record == nil || !a.IsActive() {
		return nil
	}
	composition, hasCapacities := fleet.Composition(time.Now().UTC(), st, p)
	loads := loadsFor(a, record.Last.Loads)
	if len(loads) == 0 || !hasCapacities {
		return nil
	}
	var history autoscale.History
	if err := json.Unmarshal(record.History, &history); err != nil {
		history = autoscale.History{} // the leader discards it too
	}
	d, _ := autoscale.Decide(autoscale.Input{
		Now: record.Last.Time.Add(autoscale.Interval), Pool: p, Serving: record.Last.Serving, Composition: composition, Loads: loads,
		Boot: time.Duration(record.Last.Boot),
	}, history)
	if a.Mode == inventory.AutoscalingOutOnly {
		d.Desired = max(d.Desired, p.Desired)
	}
	return &d
}

// loadsFor recomputes the last measured loads with the policy's capacities.
func loadsFor(a *inventory.Autoscaling, measured []inventory.ScalingLoad) (loads []inventory.ScalingLoad) {
	for _, l := range measured {
		switch l.Metric {
		case autoscale.MetricRequests:
			l.Capacity = a.RequestsPerSecond
		case autoscale.MetricConcurrency:
			l.Capacity = a.Concurrency
		case autoscale.MetricStep, autoscale.MetricSeason, autoscale.MetricSchedule, autoscale.MetricOverride:
			continue // these are sizes
		}
		if l.Capacity > 0 && l.Error == "" {
			l.Load = l.Value / l.Capacity
			loads = append(loads, l)
		}
	}
	return loads
}

// highestPrice returns the price of the most expensive variant, or zero if any price is unknown.
func highestPrice(st *inventory.State, p *inventory.Pool) (highest inventory.MicroDollars) {
	for _, v := range p.Template.Resolve() {
		price := priceOfSize(st, v.Size)
		if price == 0 {
			return 0
		}
		highest = max(highest, price)
	}
	return highest
}
