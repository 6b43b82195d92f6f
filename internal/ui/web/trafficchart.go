package web

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// timeline is a set of traffic charts, which share a time axis and markers.
type timeline struct {
	Since, Until time.Time
	Charts       []trafficChart
	Markers      []marker
	IsPartial    bool // a node did not record some completed steps
}

type trafficChart struct {
	Title  string
	Top    string // the value at the upper grid line
	Series []series
}

type series struct {
	Label string
	value func(*pb.TrafficStatistics) float64 // NaN if unknown
	Path  string                              // in SVG notation
}

type marker struct {
	X, Kind, Text string
	Pool          string // only in the charts of several pools
	Time          time.Time
}

// emptyCharts declares the charts and their series.
func emptyCharts() []trafficChart {
	type statistics = pb.TrafficStatistics
	milliseconds := func(get func(*statistics) *durationpb.Duration) func(*statistics) float64 {
		return func(s *statistics) float64 {
			if get(s) == nil {
				return math.NaN()
			}
			return get(s).AsDuration().Seconds() * 1000
		}
	}
	return []trafficChart{
		{Title: "Requests/s", Series: []series{{Label: "requests", value: (*statistics).GetRequestsPerSecond}}},
		{Title: "Errors/s", Series: []series{
			{Label: "4xx app", value: (*statistics).GetAppClientErrorsPerSecond},
			{Label: "4xx LB", value: (*statistics).GetProxyClientErrorsPerSecond},
			{Label: "5xx LB", value: (*statistics).GetProxyServerErrorsPerSecond},
			{Label: "5xx app", value: (*statistics).GetAppServerErrorsPerSecond},
		}},
		{Title: "Latency (ms)", Series: []series{
			{Label: "p50", value: milliseconds((*statistics).GetP50)},
			{Label: "p95", value: milliseconds((*statistics).GetP95)},
			{Label: "p99", value: milliseconds((*statistics).GetP99)},
		}},
		{Title: "Connections", Series: []series{
			{Label: "open", value: func(s *statistics) float64 { return float64(s.GetConnections()) }},
			{Label: "queued", value: func(s *statistics) float64 { return float64(s.GetQueued()) }},
		}},
	}
}

// poolTimeline draws the history of one pool. It returns nil if nothing is recorded yet.
func poolTimeline(res *pb.GetTrafficHistoryResponse, now time.Time) *timeline {
	if len(res.GetPools()) == 0 || len(res.GetPools()[0].GetPoints()) == 0 {
		return nil
	}
	t := newTimeline(res, res.GetPools()[0].GetPoints(), now)
	t.addMarkers("", res.GetPools()[0].GetMarkers())
	return t
}

// totalTimeline draws the sum of all pools, with their deploys. It returns nil if nothing is recorded yet.
func totalTimeline(res *pb.GetTrafficHistoryResponse, now time.Time) *timeline {
	if len(res.GetTotal()) == 0 {
		return nil
	}
	t := newTimeline(res, res.GetTotal(), now)
	t.Charts = t.Charts[:len(t.Charts)-1] // peaks of connections do not add up
	for _, p := range res.GetPools() {
		t.addMarkers(p.GetPool(), p.GetMarkers())
	}
	t.Markers = slices.DeleteFunc(t.Markers, func(m marker) bool { return m.Kind != "deploy" })
	slices.SortStableFunc(t.Markers, func(a, b marker) int { return a.Time.Compare(b.Time) })
	return t
}

func newTimeline(res *pb.GetTrafficHistoryResponse, points []*pb.TrafficPoint, now time.Time) *timeline {
	t := &timeline{Since: points[0].GetTime().AsTime(), Until: now, Charts: emptyCharts()}
	t.IsPartial = len(res.GetCoverage().GetMissing()) > 0 || slices.ContainsFunc(points[:len(points)-1],
		func(p *pb.TrafficPoint) bool { return p.GetNodes() < res.GetCoverage().GetNodes() })
	for i, c := range t.Charts {
		top := 1.0
		for _, s := range c.Series {
			for _, p := range points {
				if v := s.value(p.GetStatistics()); v > top {
					top = v
				}
			}
		}
		t.Charts[i].Top = view.Amount(top)
		for j, s := range c.Series {
			c.Series[j].Path = t.path(s, points, res.GetStep().AsDuration(), top)
		}
	}
	return t
}

func (t *timeline) addMarkers(pool string, markers []*pb.TrafficMarker) {
	for _, m := range markers {
		if at := m.GetTime().AsTime(); !at.Before(t.Since) {
			kind, text := describeMarker(m)
			t.Markers = append(t.Markers, marker{X: t.x(at), Kind: kind, Pool: pool, Text: text, Time: at})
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

func (t *timeline) x(at time.Time) string {
	return fmt.Sprintf("%.1f", chartWidth*min(1, at.Sub(t.Since).Seconds()/max(1, t.Until.Sub(t.Since).Seconds())))
}

// path draws each point as a step. Unrecorded periods and unknown values are gaps, not zeros.
func (t *timeline) path(s series, points []*pb.TrafficPoint, step time.Duration, top float64) string {
	var b strings.Builder
	var end time.Time
	for _, p := range points {
		start, value := p.GetTime().AsTime(), s.value(p.GetStatistics())
		if math.IsNaN(value) {
			continue
		}
		move := "V"
		if start.After(end) {
			move = "M" + t.x(start) + ","
		}
		end = start.Add(step)
		fmt.Fprintf(&b, "%s%.1fH%s", move, chartHeight*(1-value/top*chartShare), t.x(end))
	}
	return b.String()
}

// Latest returns the markers that are also listed in words.
func (t *timeline) Latest() []marker {
	const most = 6
	return t.Markers[max(0, len(t.Markers)-most):]
}
