package web_test

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// command is in the fix of every condition here. No link or button may depend on it.
const command = "run `doproxy anything`"

func problem(kind, subject string, severity pb.Severity) *pb.Condition {
	c := &pb.Condition{Key: kind + " " + subject, Type: kind, Message: "message of " + kind, Fix: command, Severity: severity}
	if strings.HasPrefix(subject, "nodes/") {
		c.Node = subject
	} else {
		c.Pool = subject
	}
	return c
}

func critical(kind, subject string) *pb.Condition {
	return problem(kind, subject, pb.Severity_SEVERITY_CRITICAL)
}

func warning(kind, subject string) *pb.Condition {
	return problem(kind, subject, pb.Severity_SEVERITY_WARNING)
}

// consoleSite is a healthy cluster as an admin sees it. Its pool has five releases, of which the third was rolled back automatically.
type consoleSite struct {
	*site
	status *pb.GetStatusResponse
	pool   *pb.Pool
}

func (s *site) ago(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(s.now.Add(-d)) }

func newConsoleSite(t *testing.T) consoleSite {
	s := consoleSite{site: newSite(t)}
	s.pool = &pb.Pool{Name: "pools/web", Desired: proto.Int32(2), Serving: 2, Max: 9, CostHourlyMicros: 17860, Template: imageTemplate("v3"),
		Backend: &pb.Backend{Hosts: []string{"www.example.com", "shop-2.example.com"}}}
	s.status = &pb.GetStatusResponse{Cluster: "test", Leader: "nodes/lb-1", Pools: []*pb.Pool{s.pool},
		Health: &pb.Health{State: pb.Health_STATE_HEALTHY}}
	s.api.answers = map[string]proto.Message{
		"GetIdentity": &pb.Identity{Name: "token:ann", Role: pb.Role_ROLE_ADMIN}, "GetStatus": s.status, "GetPool": s.pool,
		"GetRollout": &pb.Rollout{Generation: 5, UndoGeneration: 4},
		"ListGenerations": &pb.ListGenerationsResponse{Generations: []*pb.GenerationTemplate{
			s.generation(5, "v3", "template", ""), s.generation(4, "v2", "revert", ""),
			s.generation(3, "broken", "template", "12 of 12 requests failed"), s.generation(2, "v2", "template", ""),
			s.generation(1, "v3", "template", ""),
		}},
	}
	s.logIn()
	return s
}

func imageTemplate(tag string) *pb.Template {
	return &pb.Template{Container: &pb.Container{Image: "registry.example.com/shop:" + tag}}
}

func (s consoleSite) generation(number int64, tag, trigger, failure string) *pb.GenerationTemplate {
	g := &pb.Generation{Name: fmt.Sprint("pools/web/generations/", number), Number: number, Trigger: trigger, Identity: "token:ci",
		CreateTime: s.ago(5 * time.Minute), CompleteTime: s.ago(4 * time.Minute), Outcome: "complete"}
	if failure != "" {
		g.Outcome, g.OutcomeReason = "rolled-back", failure
	}
	return &pb.GenerationTemplate{Generation: g, Template: imageTemplate(tag), RollbackCandidate: tag == "v2"}
}

func (s consoleSite) report(problems ...*pb.Condition) {
	s.status.Health = &pb.Health{State: pb.Health_STATE_CRITICAL, Problems: problems}
}

// stopApplication makes the API respond as it does when the application has stopped on both droplets.
func (s consoleSite) stopApplication() {
	down, held := critical("pool.down", "pools/web"), warning("healing.held", "pools/web")
	down.Message = "no droplet is healthy: clients get errors; web-0 fails its health check: connection refused"
	held.StartTime = s.ago(7 * time.Minute)
	s.report(down, held)
	s.pool.Unhealthy, s.pool.TrafficProblem = 2, down
	s.api.answers["ListOperations"] = &pb.ListOperationsResponse{Operations: []*pb.Operation{{Name: "operations/pools.web.size",
		Target: "pools/web", Title: "Scaling web to 2 droplets", Conditions: []*pb.Condition{held}}}}

	droplets := &pb.ListDropletsResponse{}
	for i := range 2 {
		d := &pb.Droplet{Name: fmt.Sprint("pools/web/droplets/web-", i), Hostname: fmt.Sprint("web-", i), Pool: "pools/web", Status: "active",
			Phase: pb.Phase_PHASE_SERVING, Id: 512345678, PrivateIpv4: "10.108.100.200", Size: "s-2vcpu-4gb-intel", Region: "nyc3",
			CreateTime: s.ago(time.Hour)}
		for _, node := range []string{"nodes/lb-1", "nodes/lb-2", "nodes/lb-3"} {
			d.Health = append(d.Health, &pb.ServerHealth{Node: node, Health: "down", Check: "L4CON"})
		}
		droplets.Droplets = append(droplets.Droplets, d)
	}
	s.api.answers["ListDroplets"] = droplets
}

// matches returns the first group of each match, as text.
func matches(page, pattern string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
		all = append(all, html.UnescapeString(m[1]))
	}
	return all
}

func countCards(page string) int { return len(matches(page, `<li data-key="([^"]*)" class="tone`)) }

func cardLinks(page string) []string {
	return matches(page, `<a (?:class="button" )?data-key="([^"]*)"`)
}

func TestOneCardForStoppedApplication(t *testing.T) {
	s := newConsoleSite(t)
	s.stopApplication()
	for _, path := range []string{"/", "/pools/web"} {
		page := s.get(path)
		if got := countCards(page); got != 1 {
			t.Errorf("%s has %d cards, want 1:\n%s", path, got, page)
		}
		wantText(t, page, "connection refused", "Message of healing.held", "Started <time", "7 min ago")
		wantNoText(t, page, "Scaling web", "Blocked", "doproxy anything")
	}
}

func TestCardsByCause(t *testing.T) {
	with := func(c *pb.Condition, key, value string) *pb.Condition {
		c.Parameters = map[string]string{key: value}
		return c
	}
	const web, lb = "pools/web", "nodes/lb-1"
	for name, c := range map[string]struct {
		problems []*pb.Condition
		want     int
	}{
		"a crash loop":        {[]*pb.Condition{critical("pool.down", web), warning("droplet.crash_loop", web)}, 1},
		"down for a limit":    {[]*pb.Condition{critical("pool.down", web), warning("limit.droplets", web)}, 1},
		"two pools":           {[]*pb.Condition{critical("pool.down", web), critical("pool.errors", "pools/api")}, 2},
		"an unrelated job":    {[]*pb.Condition{critical("pool.down", web), warning("job.failed", web)}, 2},
		"errors and a limit":  {[]*pb.Condition{critical("pool.errors", web), warning("limit.max", web)}, 2},
		"an unknown type":     {[]*pb.Condition{critical("pool.down", web), warning("future.problem", web)}, 2},
		"a lost node":         {[]*pb.Condition{critical("node.silent", lb), with(warning("drain.waiting", web), "nodes", "lb-1")}, 1},
		"a drain":             {[]*pb.Condition{warning("node.drained", lb), problem("node.draining", lb, pb.Severity_SEVERITY_INFO)}, 1},
		"two lost nodes":      {[]*pb.Condition{critical("node.silent", lb), critical("node.silent", "nodes/lb-2")}, 2},
		"updates of nodes":    {[]*pb.Condition{warning("node.upgrade", lb), warning("node.upgrade", "nodes/lb-2")}, 1},
		"one host's problems": {[]*pb.Condition{with(critical("https.self_signed", ""), "host", "a"), with(warning("https.refused", ""), "host", "a")}, 1},
		"two hosts":           {[]*pb.Condition{with(warning("https.refused", ""), "host", "a"), with(warning("https.refused", ""), "host", "b")}, 2},
	} {
		s := newConsoleSite(t)
		s.report(c.problems...)
		page := s.get("/")
		if got := countCards(page); got != c.want {
			t.Errorf("%s: got %d cards, want %d", name, got, c.want)
		}
		for _, p := range c.problems {
			wantText(t, page, strings.TrimPrefix(p.GetMessage(), "m"))
		}
	}
}

func TestCardsReplaceCommands(t *testing.T) {
	const web, undo, events = "pools/web", "change/undo?name=pools/web&generation=5&to=4", "events?pool=web"
	held := warning("node.held", web)
	held.HeldDroplets = []string{"pools/web/droplets/web-0"}
	for _, c := range []struct {
		problem  *pb.Condition
		role     pb.Role
		want     []string
		keepsFix bool
	}{
		{critical("pool.down", web), pb.Role_ROLE_ADMIN, []string{undo, "pools/web/logs", "pools/web#droplets", events}, false},
		{critical("pool.errors", web), pb.Role_ROLE_ADMIN, []string{undo, "pools/web/logs?status=5xx", "pools/web#droplets", events}, false},
		{critical("pool.errors", web), pb.Role_ROLE_VIEWER, []string{"pools/web#droplets", events}, false},
		{warning("pool.paused", web), pb.Role_ROLE_ADMIN, []string{"change/resume?name=pools/web", events}, false},
		{warning("pool.paused", web), pb.Role_ROLE_VIEWER, []string{events}, true},
		{warning("rollout.reverted", web), pb.Role_ROLE_ADMIN, []string{"pools/web#releases", events}, false},
		{held, pb.Role_ROLE_ADMIN, []string{"change/confirm?name=pools/web", events}, false},
		{warning("node.drained", "nodes/lb-1"), pb.Role_ROLE_ADMIN, []string{"change/undrain?name=nodes/lb-1", "events?node=lb-1"}, false},
		{critical("token.rejected", ""), pb.Role_ROLE_ADMIN, []string{"events"}, true},
	} {
		s := newConsoleSite(t)
		s.api.answers["GetIdentity"] = &pb.Identity{Name: "token:ann", Role: c.role}
		s.pool.Pause = &pb.Pause{}
		s.report(c.problem)
		cards, _, _ := strings.Cut(s.get("/"), `id="traffic"`)
		if diff := cmp.Diff(c.want, cardLinks(cards)); diff != "" {
			t.Errorf("%s as %v (-want +got):\n%s", c.problem.GetType(), c.role, diff)
		}
		if got := strings.Contains(cards, "doproxy anything"); got != c.keepsFix {
			t.Errorf("%s as %v: shows the command: got %t, want %t", c.problem.GetType(), c.role, got, c.keepsFix)
		}
	}
}

func TestMissingStatisticsJoinTheirNode(t *testing.T) {
	s := newConsoleSite(t)
	s.report(critical("node.silent", "nodes/lb-3"))
	s.api.answers["GetTraffic"] = &pb.GetTrafficResponse{
		Coverage: &pb.Coverage{Partial: true, Missing: []*pb.MissingNode{{Node: "nodes/lb-3"}}, Message: "lb-3 is missing"}}
	page := s.get("/")
	if got := countCards(page); got != 1 {
		t.Errorf("got %d cards, want 1:\n%s", got, page)
	}
	wantText(t, page, "lb-3 is missing")
}

func TestOldDeployIsNoSuspect(t *testing.T) {
	s := newConsoleSite(t)
	s.api.answers["ListGenerations"].(*pb.ListGenerationsResponse).Generations[0].Generation.CompleteTime = s.ago(48 * time.Hour)
	s.report(critical("pool.errors", "pools/web"))
	wantNoText(t, s.get("/"), "Roll back")
}

func TestPausedClusterOnPoolPage(t *testing.T) {
	s := newConsoleSite(t)
	paused := warning("cluster.paused", "")
	s.status.Pause = &pb.Pause{}
	s.report(paused)
	s.api.answers["ListOperations"] = &pb.ListOperationsResponse{Operations: []*pb.Operation{{Name: "operations/pools.web.size",
		Target: "pools/web", Title: "Scaling web to 5 droplets", Conditions: []*pb.Condition{paused}}}}
	page := s.get("/pools/web")
	wantText(t, page, "Waiting for this: Scaling web to 5 droplets", "Resume everything")
	wantNoText(t, page, "doproxy anything")
}

// The API sends no start time for failing requests.
func TestAgeOfErrors(t *testing.T) {
	s := newConsoleSite(t)
	s.report(critical("pool.errors", "pools/web"))
	wantText(t, s.get("/"), "First seen <time")

	s.now = s.now.Add(time.Minute)
	history := &pb.PoolTrafficHistory{}
	for i, ratio := range []float64{1, 0, 0.5, 0.9} {
		history.Points = append(history.Points, &pb.TrafficPoint{Time: s.ago(time.Duration(4-i) * time.Minute),
			Statistics: &pb.TrafficStatistics{RequestsPerSecond: 9, ErrorRatio: ratio}})
	}
	s.api.answers["GetTrafficHistory"] = &pb.GetTrafficHistoryResponse{Step: durationpb.New(time.Minute), Pools: []*pb.PoolTrafficHistory{history}}
	want := []string{history.Points[2].GetTime().AsTime().Format(time.RFC3339)}
	if diff := cmp.Diff(want, matches(s.get("/"), `Started <time datetime="([^"]*)"`)); diff != "" {
		t.Errorf("the start (-want +got):\n%s", diff)
	}
}

func TestPoolsPage(t *testing.T) {
	s := newLargeSite(t, 3)
	for query, want := range map[string]int{"": 200, "?q=p01": 10, "?q=cleanup": 3, "?q=none": 0} {
		if got := strings.Count(s.get("/pools"+query), `<tr data-key="pools/`); got != want {
			t.Errorf("%q lists %d pools, want %d", query, got, want)
		}
	}
	wantText(t, s.get("/pools"), `<a href="pools" aria-current="page">`, `<tbody><tr data-key="pools/p197"`, "site7.test")
	wantText(t, newConsoleSite(t).get("/pools"), "registry.example.com/shop:v3", "$12")

	shared := s.do("GET", "/login", nil, func(r *http.Request) { r.URL.Path = "/pools" })
	wantText(t, shared.Body.String(), `name="next" value="pools"`)
}

// The server offers generations 4 and 2.
func TestRollbackButtons(t *testing.T) {
	s := newConsoleSite(t)
	buttons := func() []string { return matches(s.get("/pools/web"), `href="change/undo\?name=pools/web&amp;([^"]*)"`) }
	if diff := cmp.Diff([]string{"generation=5&to=4", "generation=5&to=4", "generation=5&to=2"}, buttons()); diff != "" {
		t.Errorf("the buttons of a healthy pool (-want +got):\n%s", diff)
	}
	wantText(t, s.get("/pools/web"), "Roll back to generation 4", ">rolled back<", "12 of 12 requests failed", ">complete<")

	for _, me := range []*pb.Identity{{Role: pb.Role_ROLE_VIEWER}, {Role: pb.Role_ROLE_OPERATOR, Pools: []string{"pools/other"}}} {
		s.api.answers["GetIdentity"] = me
		if got := buttons(); got != nil {
			t.Errorf("%v: got the buttons %q, want none", me, got)
		}
	}
}

const rollbackToSecond = "/change/undo?name=pools/web&generation=5&to=2"

// previewRollback returns the form that confirms a rollback.
func previewRollback(s consoleSite) url.Values {
	s.api.answers["UndoRollout"] = &pb.UndoRolloutResponse{RestoredGeneration: 2}
	page := s.get(rollbackToSecond)
	wantText(s.t, page, "Roll back web to generation 2?")
	return url.Values{"request": matches(page, `name="request" value="([^"]+)"`)}
}

func TestRollbackSendsWhatWasPreviewed(t *testing.T) {
	s := newConsoleSite(t)
	s.do("POST", rollbackToSecond, previewRollback(s))
	var got []string
	for _, m := range s.api.requests["UndoRollout"] {
		r := m.(*pb.UndoRolloutRequest)
		got = append(got, fmt.Sprintf("%s from %d to %d, dry run %t, ID %t", r.GetName(), r.GetGeneration(), r.GetToGeneration(),
			r.GetValidateOnly(), r.GetRequestId() != ""))
	}
	want := []string{"pools/web/rollout from 5 to 2, dry run true, ID false", "pools/web/rollout from 5 to 2, dry run false, ID true"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}

func TestRollbackGuards(t *testing.T) {
	s := newConsoleSite(t)
	form := previewRollback(s)
	clear(s.api.requests)
	for name, c := range map[string]struct {
		change func(*http.Request)
		want   int
	}{
		"another site": {func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }, http.StatusForbidden},
		"no cookie":    {func(r *http.Request) { r.Header.Del("Cookie") }, http.StatusUnauthorized},
	} {
		if got := s.do("POST", rollbackToSecond, form, c.change).Code; got != c.want {
			t.Errorf("%s: got status %d, want %d", name, got, c.want)
		}
	}
	wantText(t, s.get("/change/undo?name=pools/web&generation=5&to=x"), "<code>to</code> is &#34;x&#34;, which is not a generation")
	if got := s.api.requests["UndoRollout"]; got != nil {
		t.Errorf("got the requests %v, want none", got)
	}

	for code, want := range map[codes.Code]string{codes.PermissionDenied: "Access denied", codes.Aborted: "The API says no"} {
		s.api.onInvoke = func(m proto.Message) error {
			if _, ok := m.(*pb.UndoRolloutRequest); ok {
				return status.Error(code, "the API says no")
			}
			return nil
		}
		page := s.do("POST", rollbackToSecond, form).Body.String()
		wantText(t, page, want)
		wantNoText(t, page, `name="request"`)
	}
}

// addTraffic adds statistics with errors, and an hour of history with a deploy and a rollback.
func (s consoleSite) addTraffic() {
	rates := &pb.TrafficStatistics{RequestsPerSecond: 1000, AppServerErrorsPerSecond: 456, ProxyServerErrorsPerSecond: 253,
		AppClientErrorsPerSecond: 12, ProxyClientErrorsPerSecond: 11, Connections: 12345,
		P50: durationpb.New(123e6), P95: durationpb.New(1250e6), P99: durationpb.New(12500e6)}
	traffic := &pb.GetTrafficResponse{Total: rates, Pools: []*pb.PoolTraffic{{Pool: "pools/web", Statistics: rates,
		Droplets: []*pb.DropletTraffic{{Droplet: "pools/web/droplets/web-0", Statistics: rates}}}}}
	for _, n := range s.status.GetNodes() {
		traffic.Nodes = append(traffic.Nodes, &pb.NodeTraffic{Node: n.GetName(), Statistics: rates})
	}
	s.api.answers["GetTraffic"] = traffic

	history := &pb.PoolTrafficHistory{Pool: "pools/web", Markers: []*pb.TrafficMarker{
		{Time: s.ago(45 * time.Minute), Kind: pb.TrafficMarker_KIND_DEPLOY, Current: 3, Trigger: "template"},
		{Time: s.ago(30 * time.Minute), Kind: pb.TrafficMarker_KIND_DEPLOY, Current: 4, Trigger: "revert"},
	}}
	for i := range 60 {
		history.Points = append(history.Points, &pb.TrafficPoint{Time: s.ago(time.Duration(60-i) * time.Minute), Statistics: rates})
	}
	s.api.answers["GetTrafficHistory"] = &pb.GetTrafficHistoryResponse{Step: durationpb.New(time.Minute), Total: history.GetPoints(),
		Pools: []*pb.PoolTrafficHistory{history}}
}

func TestChartsCanBeRead(t *testing.T) {
	s := newConsoleSite(t)
	s.addTraffic()
	for _, path := range []string{"/", "/pools/web"} {
		page := s.get(path)
		requests, _, _ := strings.Cut(page, "</figure>")
		if diff := cmp.Diff([]string{"1.2k", "600", "0"}, matches(requests, `class="level"[^>]*>([^<]*)`)); diff != "" {
			t.Errorf("%s: the labels of requests (-want +got):\n%s", path, diff)
		}
		if got := strings.Count(requests, `class="tick"`); got < 4 {
			t.Errorf("%s: got %d labels of time, want at least 4", path, got)
		}
		if diff := cmp.Diff([]string{"deploy", "rollback"}, matches(requests, `<g class="marker (\w+)"`)); diff != "" {
			t.Errorf("%s: markers (-want +got):\n%s", path, diff)
		}
		if diff := cmp.Diff([]string{"45.6% app, 25.3% LB"}, matches(page, `failed"[^>]*>([^<]*)`)); diff != "" {
			t.Errorf("%s: the values in red (-want +got):\n%s", path, diff)
		}
	}
}
