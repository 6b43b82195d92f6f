package view

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// This file is only for older agents, which send no health.

// isSaid reports whether a finding that is derived from another field of the status says the same as a condition.
func isSaid(s *pb.GetStatusResponse, c *pb.Condition) bool {
	switch inventory.EventType(c.GetType()) {
	case inventory.EventClusterPaused:
		return s.GetPause() != nil
	case inventory.EventPoolPaused:
		return slices.ContainsFunc(s.GetPools(), func(p *pb.Pool) bool { return p.GetName() == c.GetPool() && p.GetPause() != nil })
	case inventory.EventStoreUnreachable:
		return s.GetStoreError() != ""
	case inventory.EventNoLeader:
		return s.GetLeader() == ""
	case inventory.EventCloudUnavailable:
		return s.GetCloudError() != ""
	}
	return s.GetPause() != nil && condition.Of(c.GetType()).IsSymptomOf(inventory.EventClusterPaused)
}
