package forecast

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// preflightTimeout bounds how long a dry run waits for the cloud.
const preflightTimeout = 5 * time.Second

// CheckTemplates returns why the pools' next droplets could not be created or reached. It asks the cloud, and falls back to the
// leader's last report.
func (f *Forecaster) CheckTemplates(ctx context.Context, st *inventory.State, pools ...*inventory.Pool) []inventory.Condition {
	if f.Preflight != nil {
		ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
		defer cancel()
		all, err := f.Preflight(ctx, st, pools...)
		if err == nil {
			return all
		}
		f.Logger.Warn("cannot check whether droplets can be created", "error", err)
	}
	return slices.DeleteFunc(condition.Reported(st), func(c inventory.Condition) bool {
		if c.Type != catalog.TemplateUnusable && c.Type != catalog.TemplateUnreachable {
			return true
		}
		now := st.Pools.Get(c.Pool)
		return now == nil || !slices.ContainsFunc(pools, func(p *inventory.Pool) bool {
			return p.Name == c.Pool && p.Template.Equals(&now.Template)
		})
	})
}

// AddConditions adds a pool's results of CheckTemplates to a forecast.
func AddConditions(f *pb.Forecast, pool string, foreseen []inventory.Condition) {
	for _, c := range foreseen {
		if f != nil && c.Pool == pool {
			f.Conditions = append(f.Conditions, api.ConditionsToProto([]inventory.Condition{c})...)
		}
	}
}
