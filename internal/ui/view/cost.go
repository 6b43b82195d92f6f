package view

import (
	"fmt"
	"slices"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolMonthly returns the monthly price of a pool's droplets that keep running. The response to a change has only the current cost.
func PoolMonthly(p *pb.Pool) string {
	if p.SteadyCostHourlyMicros == nil {
		return Monthly(p.GetCostHourlyMicros())
	}
	return Monthly(p.GetSteadyCostHourlyMicros())
}

// ClusterMonthly returns the monthly price of what keeps running, and says whether that includes the load balancers.
func ClusterMonthly(s *pb.GetStatusResponse) (price, scope string) {
	pools, balancers := s.GetSteadyCostHourlyMicros(), s.GetLoadBalancersCostHourlyMicros()
	if balancers == 0 {
		return Monthly(pools), "without the load balancers"
	}
	return Monthly(pools + balancers), "including " + Monthly(balancers) + " for the load balancers"
}

// ClusterCostText is ClusterMonthly as a phrase. It is empty if the agent prices nothing that keeps running.
func ClusterCostText(s *pb.GetStatusResponse) string {
	if s.GetSteadyCostHourlyMicros()+s.GetLoadBalancersCostHourlyMicros() == 0 {
		return ""
	}
	price, scope := ClusterMonthly(s)
	return fmt.Sprintf("about %s a month, %s", price, scope)
}

// DropletsMonthly returns the monthly price of the droplets that are neither leaving nor being replaced.
func DropletsMonthly(droplets []*pb.Droplet) string {
	var staying []*pb.Droplet
	isReplaced := map[string]bool{}
	for _, d := range droplets {
		if d.GetPhase() != pb.Phase_PHASE_DRAINING && d.GetPhase() != pb.Phase_PHASE_DELETING {
			staying = append(staying, d)
		}
	}
	for _, d := range staying {
		if d.GetReplaces() != "" && d.GetPriceHourlyMicros() > 0 {
			isReplaced[d.GetReplaces()] = true
		}
	}
	cost, _ := CostOf(slices.DeleteFunc(staying, func(d *pb.Droplet) bool { return isReplaced[d.GetName()] }))
	return Monthly(cost)
}
