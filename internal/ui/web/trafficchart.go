package web

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// trafficCharts returns the charts of some points.
func trafficCharts(points []*pb.TrafficPoint) []chart {
	type statistics = pb.TrafficStatistics
	line := func(label, class string, get func(*statistics) float64) series {
		s := series{Label: label, Class: class}
		for _, p := range points {
			s.values = append(s.values, get(p.GetStatistics()))
		}
		return s
	}
	latency := func(label, class string, get func(*statistics) *durationpb.Duration) series {
		return line(label, class, func(s *statistics) float64 {
			if get(s) == nil {
				return math.NaN()
			}
			return get(s).AsDuration().Seconds() * 1000
		})
	}
	return []chart{
		{Title: "Requests/s", Series: []series{line("requests", "blue", (*statistics).GetRequestsPerSecond)}},
		{Title: "Errors/s", Series: []series{
			line("4xx app", "blue", (*statistics).GetAppClientErrorsPerSecond),
			line("4xx LB", "blue dashed", (*statistics).GetProxyClientErrorsPerSecond),
			line("5xx app", "red", (*statistics).GetAppServerErrorsPerSecond),
			line("5xx LB", "red dashed", (*statistics).GetProxyServerErrorsPerSecond),
		}},
		{Title: "Latency (ms)", Series: []series{
			latency("p50", "blue", (*statistics).GetP50),
			latency("p95", "violet", (*statistics).GetP95),
			latency("p99", "gray", (*statistics).GetP99),
		}},
		{Title: "Connections", Series: []series{
			line("open", "blue", func(s *statistics) float64 { return float64(s.GetConnections()) }),
			line("queued", "amber dashed", func(s *statistics) float64 { return float64(s.GetQueued()) }),
		}},
	}
}

// poolTimeline draws the history of one pool. It returns nil if nothing is recorded yet.
func poolTimeline(res *pb.GetTrafficHistoryResponse, now time.Time) *timeline {
	if len(res.GetPools()) == 0 || len(res.GetPools()[0].GetPoints()) == 0 {
		return nil
	}
	t := trafficTimeline(res, res.GetPools()[0].GetPoints(), now)
	t.addMarkers("", res.GetPools()[0].GetMarkers())
	return t
}

// totalTimeline draws the sum of all pools, with their deploys and rollbacks. It returns nil if nothing is recorded yet.
func totalTimeline(res *pb.GetTrafficHistoryResponse, now time.Time) *timeline {
	if len(res.GetTotal()) == 0 {
		return nil
	}
	t := trafficTimeline(res, res.GetTotal(), now)
	t.Charts = t.Charts[:len(t.Charts)-1] // peaks of connections do not add up
	for _, p := range res.GetPools() {
		t.addMarkers(p.GetPool(), p.GetMarkers())
	}
	t.Markers = slices.DeleteFunc(t.Markers, func(m marker) bool { return m.Kind == "scaling" })
	slices.SortStableFunc(t.Markers, func(a, b marker) int { return a.Time.Compare(b.Time) })
	return t
}

func trafficTimeline(res *pb.GetTrafficHistoryResponse, points []*pb.TrafficPoint, now time.Time) *timeline {
	var periods []period
	for _, p := range points {
		periods = append(periods, period{p.GetTime().AsTime(), p.GetTime().AsTime().Add(res.GetStep().AsDuration())})
	}
	t := newTimeline(periods, now, trafficCharts(points))
	t.IsPartial = len(res.GetCoverage().GetMissing()) > 0 || slices.ContainsFunc(points[:len(points)-1],
		func(p *pb.TrafficPoint) bool { return p.GetNodes() < res.GetCoverage().GetNodes() })
	return t
}

func (t *timeline) addMarkers(pool string, markers []*pb.TrafficMarker) {
	for _, m := range markers {
		if at := m.GetTime().AsTime(); !at.Before(t.Since) {
			kind, text := describeMarker(m)
			t.Markers = append(t.Markers, marker{X: t.percent(at), Kind: kind, Pool: pool, Text: text, Time: at})
		}
	}
}

// describeMarker returns a marker's CSS class and its label.
func describeMarker(m *pb.TrafficMarker) (kind, text string) {
	if m.GetKind() != pb.TrafficMarker_KIND_DEPLOY {
		return "scaling", fmt.Sprintf("scaled from %d to %d", m.GetPrevious(), m.GetCurrent())
	}
	subject := fmt.Sprintf("generation %d", m.GetCurrent())
	if image, _, _ := strings.Cut(m.GetImage(), "@"); image != "" {
		subject = image + " (" + subject + ")"
	}
	switch m.GetTrigger() {
	case "revert":
		return "rollback", "automatic rollback to " + subject
	case "undo":
		return "rollback", "rollback to " + subject
	case "restart":
		return "deploy", "restart of " + subject
	}
	return "deploy", "deploy of " + subject
}

// Latest returns the markers that are also listed in words.
func (t *timeline) Latest() []marker {
	const most = 6
	return t.Markers[max(0, len(t.Markers)-most):]
}
