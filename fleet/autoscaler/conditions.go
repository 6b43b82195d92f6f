package autoscaler

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lostnode"
	"github.com/doproxy/doproxy/inventory"
)

// report notes which conditions stand after a decision.
func (p *pool) report(st *inventory.State, record *inventory.Pool) {
	p.conditions = nil
	add := func(kind inventory.EventType, message, fix string, parameters map[string]string) {
		p.conditions = append(p.conditions, inventory.Condition{
			Key: string(kind) + " " + record.Name, Type: kind, Pool: record.Name, Fix: fix, Parameters: parameters,
		}.WithDetail(message))
	}
	if d := &p.decision; record.Autoscaling.ChangesSize() && d.Desired < d.Wanted && limitFixes[d.LimitedBy] != "" {
		add(condition.AutoscalerLimited, fmt.Sprintf("needs %d droplets but is limited to %d: %s", d.Wanted, d.Desired, d.LimitedBy),
			strings.ReplaceAll(limitFixes[d.LimitedBy], "POOL", record.Name),
			map[string]string{"wanted": strconv.Itoa(d.Wanted), "limit": strconv.Itoa(d.Desired), "limited_by": d.LimitedBy})
	}
	followsLoad := autoscale.FollowsLoad(record)
	if late := strings.Join(p.measurement.late, ", "); followsLoad && late != "" {
		add(condition.AutoscalerMissingSample, "no samples from "+late+" for more than "+sampleLife.String()+": scale-in is suspended",
			"see doproxy status, and the agent's log on that node", map[string]string{"nodes": strings.Join(p.measurement.late, ",")})
	} else if silent := p.measurement.silent; followsLoad && len(silent) > 0 {
		add(condition.AutoscalerMissingSample,
			strings.Join(silent, ", ")+" is unresponsive, and its HAProxy may still be serving: scale-in is suspended",
			lostnode.Fix(st, silent[0]), map[string]string{"nodes": strings.Join(silent, ",")})
	}
	if failed := p.measurement.failedMetric(); failed != nil {
		add(condition.AutoscalerMissingMetric, "the metric "+failed.Metric+" is unavailable, so scale-in is suspended: "+failed.Error,
			"see autoscaling.metrics of the pool", map[string]string{"metric": failed.Metric})
	}
	if since, usual := p.next.Slowness(); !since.IsZero() {
		add(condition.AutoscalerSlow,
			fmt.Sprintf("responses take %s instead of %s without an increase in requests: requests in flight are ignored",
				rounded(p.measurement.responseTime), rounded(usual)), "check the application's dependencies, such as a database",
			map[string]string{"response_time": rounded(p.measurement.responseTime).String(), "usual": rounded(usual).String()})
	}
	if failing := p.measurement.failing; failing > 0 && hasEnoughCapacity(&p.decision) {
		percent := fmt.Sprintf("%.0f %%", 100*failing)
		add(condition.AutoscalerFailing, percent+" of requests fail for a reason other than load: more droplets would not help",
			"check the droplets' error responses", map[string]string{"share": percent})
	}
	if followsLoad && p.measurement.isQuiet {
		add(condition.AutoscalerNoRequests, "clients are connected, but no request reaches any pool: scale-in is suspended",
			"check the responses that clients receive, and the pool's routing", nil)
	}
}

// hasEnoughCapacity reports whether droplets serve, and can carry the load.
func hasEnoughCapacity(d *inventory.ScalingDecision) bool {
	return d.Serving > 0 && d.Load <= float64(servingCapacity(d))
}

// limitFixes has what to do about each limit that keeps a pool smaller than its load needs. POOL stands for its name.
var limitFixes = map[string]string{
	autoscale.LimitMax:    "run `doproxy pool show POOL -o yaml > POOL.yml`, raise max in that file, and run `doproxy apply -f POOL.yml`",
	fleet.LimitDroplets:   "raise limits.droplets with doproxy apply, or scale another pool down",
	fleet.LimitCostHourly: "raise limits.cost_hourly with doproxy apply, or scale another pool down",
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
