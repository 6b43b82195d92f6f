package web_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var wholeName = regexp.MustCompile(`<span class="whole">([^<]*)</span>`)

// get returns a page without the markup that keeps names on one line.
func (s *site) get(path string) string {
	return wholeName.ReplaceAllString(s.do("GET", path, nil).Body.String(), "$1")
}

func TestTraffic(t *testing.T) {
	s := newSite(t)
	s.logIn()
	ago := func(minutes int) *timestamppb.Timestamp {
		return timestamppb.New(s.now.Add(-time.Duration(minutes) * time.Minute))
	}
	rates := &pb.TrafficStatistics{RequestsPerSecond: 40, AppServerErrorsPerSecond: 10, P95: durationpb.New(2 * time.Second)}
	s.api.answers["GetTraffic"] = &pb.GetTrafficResponse{Total: rates,
		Coverage: &pb.Coverage{Partial: true, StoreUnreachable: true, Missing: []*pb.MissingNode{{Node: "nodes/lb-1"}}, Message: "lb-1 is missing"},
		Pools: []*pb.PoolTraffic{{Pool: "pools/web", Statistics: rates,
			Droplets: []*pb.DropletTraffic{{Droplet: "pools/web/droplets/x", Statistics: rates, Slow: true}}}}}
	s.api.answers["GetTrafficHistory"] = &pb.GetTrafficHistoryResponse{Step: durationpb.New(time.Minute), Pools: []*pb.PoolTrafficHistory{{
		Points:  []*pb.TrafficPoint{{Time: ago(6), Statistics: rates}, {Time: ago(5)}, {Time: ago(1), Statistics: rates}},
		Markers: []*pb.TrafficMarker{{Time: ago(3), Kind: pb.TrafficMarker_KIND_DEPLOY}, {Time: ago(2), Kind: pb.TrafficMarker_KIND_SCALE, Current: 4}},
	}}}
	wantText(t, s.get("/"), "25% app", "1 slow droplet: x (p95 2s)", "lb-1 is missing", `warn">unknown`)
	const withGap = `d="M0.0,20.0H100.0V100.0H200.0M500.0,20.0H600.0"`
	wantText(t, s.get("/pools/web?span=day"), "Traffic by droplet", withGap, `deploy of generation 0"><line x1="50.0%"`, "scaled from 0 to 4")
}

func TestRouting(t *testing.T) {
	s := newSite(t)
	s.logIn()
	pool := s.api.answers["GetPool"].(*pb.Pool)
	pool.Backend = &pb.Backend{Hosts: []string{"example.com"}, Paths: []string{"/shop"}, HealthPort: 81}
	wantText(t, s.get("/pools/web"), "example.com/shop", "80 (http/1.1, roundrobin)", "GET / returns 200-399 on port 81, every 2s")
	pool.Backend = &pb.Backend{TcpPort: 5432, Port: 6432}
	wantText(t, s.get("/pools/web"), "TCP port 5432", "TCP connect on port 6432")
}

func TestSplitWeights(t *testing.T) {
	s := newSite(t)
	s.logIn()
	pool := s.api.answers["GetPool"].(*pb.Pool)
	pool.Backend = &pb.Backend{Split: []*pb.SplitTarget{{Pool: "green"}}}
	s.api.onStatus = func(_ int, m *pb.GetStatusResponse) { m.Pools = []*pb.Pool{pool} }
	s.api.answers["GetSplit"] = &pb.Split{Name: pool.GetName(),
		Shares: []*pb.SplitShare{{Pool: "pools/web", Weight: 70, Healthy: true}, {Pool: "pools/green", Weight: 30}}}
	for _, path := range []string{"/", "/pools/web"} {
		wantText(t, s.get(path), "web 70%, green 30% (no healthy droplet)")
	}
}

func TestEventFilters(t *testing.T) {
	s := newSite(t)
	s.logIn()
	other := &pb.Event{Type: "node.elected", Message: "unrelated"}
	match := &pb.Event{Type: "pool.scaled", Pool: "pools/web", Node: "nodes/lb-1", Message: "needle", Parameters: map[string]string{"identity": "token:ann"}}
	s.api.onInvoke = func(m proto.Message) error {
		s.api.answers["ListEvents"] = &pb.ListEventsResponse{Events: []*pb.Event{other}, NextPageToken: "next"}
		if req, _ := m.(*pb.ListEventsRequest); req.GetPageToken() != "" {
			s.api.answers["ListEvents"] = &pb.ListEventsResponse{Events: []*pb.Event{match}}
		}
		return nil
	}
	check := func() {
		t.Helper()
		for _, path := range []string{"/events?pool=web", "/events?node=lb-1", "/events?type=pool", "/events?by=ann", "/events?q=NEEDLE", "/pools/web"} {
			if page := s.get(path); !strings.Contains(page, ">token:ann<") || strings.Contains(page, "unrelated") {
				t.Errorf("%s:\n%s", path, page)
			}
		}
	}
	check()
	s.api.onStatus = func(_ int, m *pb.GetStatusResponse) { m.StoreError, m.Events = "no quorum", []*pb.Event{other, match} }
	check()
	wantText(t, s.get("/events?by=ann"), "only the most recent events")
}

func TestUnavailablePageKeepsRefreshing(t *testing.T) {
	s := newSite(t)
	s.logIn()
	s.api.err = status.Error(codes.Unavailable, "no quorum")
	wantText(t, s.get("/"), "No quorum", "data-live")
}

// A shared URL opens in the browser's own session, whose path stays out of the address bar.
//
//test:tier full (a browser)
func TestSharedURL(t *testing.T) {
	wantText(t, browse(t, newSite(t), `
		if (document.querySelector('.flow')) location.assign('/events?by=ann');
		document.documentElement.dataset.url = location.pathname + location.search;`),
		`data-url="/events?by=ann"`, `name="by" value="ann"`)
}
