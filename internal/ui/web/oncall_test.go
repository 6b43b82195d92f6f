package web_test

import (
	"fmt"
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

func wantNoText(t *testing.T, page string, all ...string) {
	t.Helper()
	for _, text := range all {
		if strings.Contains(page, text) {
			t.Errorf("the page shows %q:\n%s", text, page)
		}
	}
}

// newLargeSite has 200 pools, of which the last few have a problem.
func newLargeSite(t *testing.T, failing int) *site {
	s := newSite(t)
	m := &pb.GetStatusResponse{Health: &pb.Health{State: pb.Health_STATE_WARNING}}
	for i := range 200 {
		name := fmt.Sprintf("pools/p%03d", i)
		m.Pools = append(m.Pools, &pb.Pool{Name: name, Backend: &pb.Backend{Hosts: []string{fmt.Sprintf("site%d.test", i)}}})
		if i >= 200-failing {
			m.Health.Problems = append(m.Health.Problems, &pb.Condition{Type: "job.failed", Pool: name, Message: "cleanup failed in " + name})
		}
	}
	s.api.answers["GetStatus"] = m
	s.logIn()
	return s
}

func TestPoolFilter(t *testing.T) {
	s := newLargeSite(t, 30)
	for query, want := range map[string]int{"": 15, "q=P01": 10, "q=site7.test": 1, "q=cleanup+p18": 10, "q=%3Cscript%3E": 0} {
		page := s.get("/?" + query)
		if got := strings.Count(page, `<tr data-key="pools/`); got != want {
			t.Errorf("%q lists %d pools, want %d", query, got, want)
		}
		wantText(t, page, `name="q"`, "29 more of this kind", "cleanup failed in pools/p199")
		wantNoText(t, page, "<script>", "no pools yet")
	}
	wantText(t, s.get("/"), `<tbody><tr data-key="pools/p170"`, "Show all 200 pools")
}

// The filter applies while the user types. Refreshes keep its focus, and leave expanded problems open.
//
//test:tier full (a browser)
func TestFilterInBrowser(t *testing.T) {
	page := browse(t, newLargeSite(t, 5), `
		const field = document.querySelector('[name=q]');
		if (field) {
			document.querySelector('details').open = true;
			field.focus();
			document.execCommand('insertText', false, 'site77');
			setInterval(() => { document.documentElement.dataset.url = document.activeElement === field && location.search; }, 100);
		}`)
	wantText(t, page, "1 of 200 match", `<tr data-key="pools/p077"`, `data-url="?q=site77"`, `open=""`)
}

func TestOverviewCharts(t *testing.T) {
	s := newSite(t)
	s.logIn()
	at := timestamppb.New(s.now.Add(-time.Minute))
	s.api.answers["GetTrafficHistory"] = &pb.GetTrafficHistoryResponse{Step: durationpb.New(time.Minute),
		Total: []*pb.TrafficPoint{{Time: at, Statistics: &pb.TrafficStatistics{RequestsPerSecond: 40, AppServerErrorsPerSecond: 7, P99: durationpb.New(9e7)}}},
		Pools: []*pb.PoolTrafficHistory{{Pool: "pools/shop", Markers: []*pb.TrafficMarker{{Time: at, Kind: pb.TrafficMarker_KIND_DEPLOY}}}}}
	wantText(t, s.get("/"), "Requests/s: at most 40", "Errors/s: at most 7", "Latency (ms): at most 90", `<g class="marker deploy"`, ">shop</a> deploy")

	delete(s.api.answers, "GetTrafficHistory")
	wantText(t, s.get("/"), "at most 40") // cached, but not for a caller with other pools, and not for long
	me := s.api.answers["GetIdentity"].(*pb.Identity)
	me.Pools = []string{"pools/web"}
	wantNoText(t, s.get("/"), "at most 40", "shop")
	me.Pools, s.now = nil, s.now.Add(time.Minute)
	wantNoText(t, s.get("/"), "at most 40")
}

// newContainerSite has an operator, and a pool with releases, a job and logs.
func newContainerSite(t *testing.T) *site {
	s := newSite(t)
	s.logIn()
	now, answers := timestamppb.Now(), s.api.answers
	template := &pb.Template{Container: &pb.Container{Image: "shop:v2"}}
	answers["GetPool"].(*pb.Pool).Template = template
	answers["GetIdentity"] = &pb.Identity{Name: "token:ann", Role: pb.Role_ROLE_OPERATOR, Pools: []string{"pools/web"}}
	answers["ListGenerations"] = &pb.ListGenerationsResponse{Generations: []*pb.GenerationTemplate{
		{Template: template, Generation: &pb.Generation{Number: 2, CreateTime: now, Identity: "token:ci"}}}}
	answers["ListJobs"] = &pb.ListJobsResponse{Jobs: []*pb.JobStatus{{Name: "manual"},
		{Name: "cleanup", Runs: []*pb.JobRun{{State: "failed", Message: "it exited with code 3", Output: []string{"no such table"}}}}}}
	answers["GetAppLog"] = &pb.GetAppLogResponse{Errors: map[string]string{"web-9": "timeout"},
		Entries: []*pb.AppLogEntry{{Time: now, Text: "panic: `x` " + markup}}}
	answers["GetAccessLog"] = &pb.GetAccessLogResponse{
		Entries: []*pb.AccessLogEntry{{Time: now, Status: 502, Method: "GET", Host: "a.test", Path: "/cart" + strings.Repeat("x", 700) + markup}}}
	return s
}

func TestReleaseAndJobs(t *testing.T) {
	wantText(t, newContainerSite(t).get("/pools/web"), "by token:ci (generation 2)", "in progress", "it exited with code 3", "no such table")
}

func TestUnverifiedRelease(t *testing.T) {
	s := newContainerSite(t)
	g := s.api.answers["ListGenerations"].(*pb.ListGenerationsResponse).Generations[0].Generation
	g.CompleteTime = timestamppb.Now()
	g.Outcome, g.OutcomeReason = "unverified", "31 of 59 requests failed"
	wantText(t, s.get("/pools/web"), "31 of 59 requests failed", ">unverified<")
	wantNoText(t, s.get("/pools/web"), ">complete<")
	g.Outcome, g.OutcomeReason = "complete", ""
	wantText(t, s.get("/pools/web"), ">complete<")
	wantNoText(t, s.get("/pools/web"), "unverified")
}

func TestKeptDroplets(t *testing.T) {
	s := newContainerSite(t)
	wantNoText(t, s.get("/pools/web"), "previous release")
	s.api.answers["GetPool"].(*pb.Pool).Kept = 2
	wantText(t, s.get("/pools/web"), "2 droplets of the previous release")
}

func TestLogs(t *testing.T) {
	s := newContainerSite(t)
	paths := []string{"/pools/web", "/pools/web/logs"}
	for _, path := range paths {
		wantText(t, s.get(path), "panic: `x` &lt;script", "GET a.test/cart", "web-9: timeout")
		wantNoText(t, s.get(path), "<script>")
	}
	s.api.onInvoke = func(m proto.Message) error {
		if r, ok := m.(*pb.GetAccessLogRequest); ok {
			return status.Errorf(codes.InvalidArgument, "got %s %s %s %s %s %s", r.Pool, r.Droplet, r.Status, r.Host, r.Path, r.Client)
		}
		return nil
	}
	s.api.answers["GetPool"].(*pb.Pool).TrafficProblem = &pb.Condition{Type: "pool.errors"}
	aboveCharts, _, _ := strings.Cut(s.get("/pools/web"), `id="traffic"`)
	wantText(t, aboveCharts, "Got pools/web  5xx", "panic:")
	wantText(t, s.get("/pools/web/logs?droplet=d&status=s&host=h&path=p&client=c"), "Got pools/web d s h p c", "panic:", `value="h"`)

	s.api.onInvoke, s.api.answers["GetIdentity"] = nil, &pb.Identity{Name: "token:bob", Role: pb.Role_ROLE_VIEWER}
	for _, path := range paths {
		wantText(t, s.get(path), "Logs require the operator role")
		wantNoText(t, s.get(path), "panic:", "/cart")
	}
}

func TestDropletsShareAProblem(t *testing.T) {
	s := newLargeSite(t, 0)
	health := s.api.answers["GetStatus"].(*pb.GetStatusResponse).Health
	for _, name := range []string{"web-0", "web-1"} {
		health.Problems = append(health.Problems,
			&pb.Condition{Type: "droplet.crashing", Pool: "pools/web", Droplet: "pools/web/droplets/" + name, Message: name + " is in a crash loop"})
	}
	wantText(t, s.get("/"), "web</a>: web-0 is in a crash loop", "1 related")
}

func TestHeaderHasTheNameInNotifications(t *testing.T) {
	s := newSite(t)
	s.logIn()
	for configured, want := range map[string]string{"default": "shop", "eu": "eu"} {
		s.api.answers["GetStatus"] = &pb.GetStatusResponse{Cluster: configured, LaunchName: "shop"}
		wantText(t, s.get("/"), "doproxy <b>"+want+"</b>", want+"</title>")
	}
}

func TestRecentEventsKeepTheirCauses(t *testing.T) {
	s := newSite(t)
	s.logIn()
	m := &pb.GetStatusResponse{}
	for i, e := range [][3]string{
		{"incident.started", "web-2", "exited with code 1"}, {"incident.started", "", "none is replaced"},
		{"pool.refused", "web-3", "droplet limit"}, {"pool.refused", "web-4", "droplet limit"}, {"pool.refused", "web-3", "droplet limit"},
		{"droplet.serving", "web-5", "on 1 node"}, {"droplet.serving", "web-6", "on 2 nodes"},
		{"settings.changed", "", "settings changed: limits"},
	} {
		m.Events = append(m.Events, &pb.Event{Id: fmt.Sprint(i), Time: timestamppb.New(s.now), Pool: "pools/web", Type: e[0], Droplet: e[1], Message: e[2]})
	}
	s.api.answers["GetStatus"] = m
	wantText(t, s.get("/"), "exited with code 1", "none is replaced", "DigitalOcean rejected a create: web-3, web-4: droplet limit", "web-5, web-6")
	wantNoText(t, s.get("/"), "on 1 node", "settings changed: settings changed")
}

func TestRejectedCreatesAreNotStarting(t *testing.T) {
	s := newContainerSite(t)
	pool := s.api.answers["GetPool"].(*pb.Pool)
	pool.Unhealthy, pool.CreateBackoff = 0, &pb.CreateBackoff{Message: "droplet limit", StopTime: timestamppb.Now()}
	s.api.answers["GetStatus"].(*pb.GetStatusResponse).Health = &pb.Health{State: pb.Health_STATE_WARNING, Problems: []*pb.Condition{
		{Type: "pool.backoff", Pool: "pools/web", StartTime: timestamppb.Now(), Message: "droplet limit", Fix: "`doproxy resume web`"},
	}}
	for _, path := range []string{"/", "/pools/web"} {
		wantText(t, s.get(path), "1 pending", "Resume web")
		wantNoText(t, s.get(path), "1 starting", "Starting: 1", `busy">2`)
	}
}

func TestWideOutageIsNotHiddenByAnotherCause(t *testing.T) {
	s := newLargeSite(t, 30)
	for _, c := range s.api.answers["GetStatus"].(*pb.GetStatusResponse).Health.Problems[1:] {
		c.Message = "the shared server is down"
	}
	visible := regexp.MustCompile(`(?s)<details data-key="similar">.*?</details>`).ReplaceAllString(s.get("/"), "")
	wantText(t, visible, "cleanup failed in pools/p170", "the shared server is down")
}
