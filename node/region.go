package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// minRegionRetry and maxRegionRetry are how long to wait before the cloud is asked again where the node is.
	minRegionRetry, maxRegionRetry = time.Second, 10 * time.Minute
	// warnRegion is after how many failures in a row the node reports that.
	warnRegion = 3
)

// regionAnswer is where the node is, or why it cannot find that out.
type regionAnswer struct{ region, problem string }

// startFindRegion asks the cloud where the node is until it says so, unless that is known. The returned function ends that. The
// channel has room for two answers: that it does not say so, and that it does.
func (r *Registrar) startFindRegion(ctx context.Context, answers chan<- regionAnswer) (stop func()) {
	switch {
	case r.region != "":
		return func() {}
	case r.o.FindRegion == nil || r.o.Self.Droplet == 0:
		answers <- regionAnswer{problem: "its droplet id is unknown"}
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		backoff := inventory.Backoff{Min: minRegionRetry, Max: maxRegionRetry}
		for failures := 1; ctx.Err() == nil; failures++ {
			region, err := r.o.FindRegion(ctx)
			if region != "" {
				answers <- regionAnswer{region: region}
				return
			}
			if failures == warnRegion {
				answers <- regionAnswer{problem: fmt.Sprintf("the lookup at DigitalOcean failed (%v)", err)}
			}
			_ = backoff.Wait(ctx)
		}
	}()
	return func() { cancel(); <-done }
}

// reportRegion reports that the node does not know its region, where droplets or nodes are in several. It does not know then which
// droplets it reaches by their private addresses.
func (r *Registrar) reportRegion(state *inventory.State) {
	problem := r.regionProblem
	if m := state.Members.Get(r.o.Self.Name); r.region != "" || m != nil && m.Region != "" || !hasSeveralRegions(state) {
		problem = ""
	}
	if problem == r.reportedProblem {
		return
	}
	if r.reportedProblem = problem; problem == "" {
		r.o.Reporter.SetConditions(SourceRegion)
		return
	}
	c := inventory.Condition{
		Key: string(condition.NodeRegion), Type: condition.NodeRegion, Node: r.o.Self.Name, Since: timestamp(r.o.Now),
		Message: "this node's region is unknown, so it uses private addresses for droplets in all regions: " + problem,
		Fix:     "set advertise.region in this node's doproxy.yml and restart its agent",
	}
	r.o.Logger.Warn("this node's region is unknown", "reason", problem, "fix", c.Fix)
	r.o.Reporter.SetConditions(SourceRegion, c)
}

// hasSeveralRegions says whether the cluster's pools and nodes are in more than one region.
func hasSeveralRegions(state *inventory.State) bool {
	first := ""
	isOther := func(region string) bool {
		first = cmp.Or(first, region)
		return region != "" && region != first
	}
	for p := range state.Pools.Values() {
		if slices.ContainsFunc(p.Template.Regions(), isOther) {
			return true
		}
	}
	for m := range state.Members.Values() {
		if isOther(m.Region) {
			return true
		}
	}
	return false
}
