// Package statisticsservice implements StatisticsService: it queries the traffic collectors of all nodes and merges their results.
package statisticsservice

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/internal/traffic"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// Service implements pb.StatisticsServiceServer.
type Service struct {
	pb.UnimplementedStatisticsServiceServer

	local   *traffic.Collector
	state   func() *inventory.State
	logged  func() []*inventory.Droplet
	current peer.Query[traffic.CurrentRequest, traffic.Period]
	history peer.Query[traffic.HistoryRequest, []traffic.Period]
	log     peer.Query[traffic.LogRequest, traffic.Log]
}

// New returns the service, and makes this node's collector available to the other nodes.
func New(peers *peer.Network, local *traffic.Collector, state func() *inventory.State) *Service {
	return &Service{
		local:   local,
		state:   state,
		logged:  local.LoggedDroplets,
		current: peer.Register(peers, "traffic", local.Current),
		history: peer.Register(peers, "traffic-history", local.History),
		log:     peer.Register(peers, "access-log", local.Log),
	}
}

// HasLocalRequests reports whether this node's current statistics have requests for a pool.
func (s *Service) HasLocalRequests(pool string) bool {
	period, err := s.local.Current(context.Background(), traffic.CurrentRequest{Pools: []string{pool}})
	return err == nil && period.Pools[pool].Requests > 0
}

// LocalOutcomes returns what became of this node's latest requests to a pool.
func (s *Service) LocalOutcomes(pool string) verdict.Window { return s.local.Outcomes(pool) }

// selectPools returns the pool that a request names, or all that the caller may access, sorted by name.
func selectPools(ctx context.Context, state *inventory.State, name string) (pools []string, err error) {
	caller := auth.FromContext(ctx)
	if name == "" {
		for _, p := range state.SortedPools() {
			if caller.Covers(p.Name) {
				pools = append(pools, p.Name)
			}
		}
		return pools, nil
	}
	pool, err := api.ParsePool("pool", name)
	if err != nil {
		return nil, err
	}
	if state.Pools.Get(pool) == nil || !caller.Covers(pool) {
		return nil, &api.Error{
			Code: codes.NotFound, Reason: api.ReasonPoolNotFound, Missing: []string{name},
			Message: fmt.Sprintf("pool %q does not exist", pool), Advice: "`doproxy status` lists the pools",
		}
	}
	return []string{pool}, nil
}

// splitResults returns the successful results, and describes what they lack.
func splitResults[T any](state *inventory.State, all []peer.Result[T]) (successful []peer.Result[T], coverage *pb.Coverage) {
	coverage = &pb.Coverage{StoreUnreachable: state.Err != nil}
	var problems []string
	for _, r := range all {
		if r.Err == nil {
			successful = append(successful, r)
			continue
		}
		reason := strings.ToValidUTF8(r.Err.Error(), "?")
		coverage.Missing = append(coverage.Missing, &pb.MissingNode{Node: api.NodeName(r.Node), Reason: reason})
		problems = append(problems, fmt.Sprintf("%s is missing (%s)", r.Node, reason))
	}
	if coverage.StoreUnreachable {
		problems = append(problems, "the store is unreachable, so the list of nodes may be outdated")
	}
	coverage.Nodes, coverage.Partial = int32(len(successful)), len(problems) > 0
	if coverage.Partial {
		coverage.Message = fmt.Sprintf("data from %d of %d nodes: %s", len(successful), len(all), api.JoinFirst(problems))
	}
	return successful, coverage
}
