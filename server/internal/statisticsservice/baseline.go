package statisticsservice

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/internal/traffic"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// A baseline covers baselineTime. On a quiet site it reaches back further, until it has baselineRequests.
	baselineTime     = time.Minute
	baselineRequests = 100
	baselineStep     = 10 * time.Second
)

// ShiftBaseline returns what the clients of some pools have got lately, on the nodes that respond.
func (s *Service) ShiftBaseline(ctx context.Context, pools []string) (sum inventory.ShiftBaseline) {
	now := time.Now()
	steps := map[int64]inventory.ShiftBaseline{}
	query := traffic.HistoryRequest{Pools: pools, Since: now.Add(-traffic.Recent), Step: baselineStep}
	nodes, _ := splitResults(s.state(), s.history(ctx, query))
	for _, n := range nodes {
		for _, p := range n.Value {
			step := steps[p.Start.Unix()]
			for _, c := range p.Pools {
				step.Requests += c.Requests
				step.Failures += c.App5xx + c.Proxy5xx
				step.Open += int64(c.Connections)
			}
			steps[p.Start.Unix()] = step
		}
	}

	for _, start := range slices.Backward(slices.Sorted(maps.Keys(steps))) {
		if sum.Requests >= baselineRequests && now.Sub(time.Unix(start, 0)) > baselineTime {
			break
		}
		sum.Requests += steps[start].Requests
		sum.Failures += steps[start].Failures
		sum.Open = max(sum.Open, steps[start].Open)
	}

	for _, pool := range pools {
		percent := verdict.AbandonmentOf(s.state(), pool).Percent
		sum.Abandoned = max(sum.Abandoned, (sum.Requests*percent+99)/100)
	}
	return sum
}
