package statisticsservice

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/internal/traffic"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// GetTrafficHistory implements pb.StatisticsServiceServer.
func (s *Service) GetTrafficHistory(ctx context.Context, req *pb.GetTrafficHistoryRequest) (*pb.GetTrafficHistoryResponse, error) {
	state := s.state()
	pools, err := selectPools(ctx, state, req.GetPool())
	if err != nil {
		return nil, err
	}
	duration, step := time.Hour, time.Minute
	if req.GetDuration() != nil {
		duration = req.GetDuration().AsDuration()
	}
	switch {
	case duration <= 0 || duration > traffic.Retention:
		return nil, api.Invalid("duration", api.FormatDuration(duration), "is out of range: use a positive duration of up to 24h")
	case duration > time.Hour && req.GetPool() == "":
		return nil, api.Invalid("duration", api.FormatDuration(duration), "is too long for all pools: select a pool, or use up to 1h")
	case duration <= traffic.Recent:
		step = 10 * time.Second
	case duration > 6*time.Hour:
		step = 5 * time.Minute
	}
	since := time.Now().Add(-duration).Truncate(step)
	query := traffic.HistoryRequest{Pools: pools, Since: since, Step: step, Total: req.GetTotal()}
	nodes, coverage := splitResults(state, s.history(ctx, query))
	resp := &pb.GetTrafficHistoryResponse{Step: durationpb.New(step), Coverage: coverage}
	for _, pool := range pools {
		history := &pb.PoolTrafficHistory{Pool: api.PoolName(pool), Markers: mergeMarkers(pool, nodes)}
		if !req.GetTotal() {
			history.Points = mergePoints(nodes, pool)
		}
		resp.Pools = append(resp.Pools, history)
	}
	if req.GetTotal() {
		resp.Total = mergePoints(nodes, pools...)
	}
	return resp, nil
}

// mergePoints sums the traffic of pools over the nodes.
func mergePoints(nodes []peer.Result[[]traffic.Period], pools ...string) (points []*pb.TrafficPoint) {
	steps := map[int64]sum{}
	for _, n := range nodes {
		for _, p := range n.Value {
			for _, pool := range pools {
				step := steps[p.Start.Unix()]
				step.add(p.Pools[pool], p.Seconds)
				steps[p.Start.Unix()] = step
			}
		}
	}
	for start, step := range lists.ByKey(steps) {
		points = append(points, &pb.TrafficPoint{
			Time: &timestamppb.Timestamp{Seconds: start}, Statistics: step.statistics(), Nodes: step.parts / int32(len(pools)),
		})
	}
	// Nodes sample at different moments, and a step that only some have begun would look like a drop.
	if n := len(points); n > 1 && points[n-1].Nodes < points[n-2].Nodes {
		return points[:n-1]
	}
	return points
}

// markerSpread is how far apart nodes may observe the same change.
const markerSpread = 15 * time.Second

func mergeMarkers(pool string, nodes []peer.Result[[]traffic.Period]) (merged []*pb.TrafficMarker) {
	var all []traffic.Marker
	for _, n := range nodes {
		for _, p := range n.Value {
			all = append(all, p.Pools[pool].Markers...)
		}
	}
	slices.SortStableFunc(all, func(a, b traffic.Marker) int { return a.Time.Compare(b.Time) })
	seen := map[traffic.Marker]time.Time{}
	for _, m := range all {
		change := traffic.Marker{IsDeploy: m.IsDeploy, To: m.To}
		if m.Time.Sub(seen[change]) < markerSpread {
			continue
		}
		seen[change] = m.Time
		kind := pb.TrafficMarker_KIND_SCALE
		if m.IsDeploy {
			kind = pb.TrafficMarker_KIND_DEPLOY
		}
		merged = append(merged, &pb.TrafficMarker{
			Time: timestamppb.New(m.Time), Kind: kind, Previous: m.From, Current: m.To, Trigger: string(m.Trigger), Image: m.Image,
		})
	}
	return merged
}
