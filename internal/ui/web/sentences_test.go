package web_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestPoolEventsNameTheirDroplets(t *testing.T) {
	s := newContainerSite(t)
	s.api.answers["ListEvents"] = &pb.ListEventsResponse{Events: []*pb.Event{
		{Id: "1", Time: s.ago(0), Type: "droplet.deleted", Pool: "pools/web", Droplet: "pools/web/droplets/web-77", Message: "down on most nodes"}}}
	wantText(t, s.get("/pools/web"), "down on most nodes", ">web-77<")
}

func TestScalePreviews(t *testing.T) {
	hold := &pb.SizeOverride{Size: 2, Source: "request", ExpireTime: newSite(t).ago(-time.Hour)}
	for _, c := range []struct {
		before, after int32
		override      *pb.SizeOverride
		want          []string
	}{
		{1, 2, nil, []string{"Scale web to 2?", "web would grow from 1 to 2 droplets."}},
		{5, 2, nil, []string{"Scale web to 2?", "web would shrink from 5 to 2 droplets."}},
		{2, 2, nil, []string{"Scale web to 2?", "The desired size of web would stay at 2 droplets."}},
		{5, 5, hold, []string{"Keep at least 2 droplets in web for an hour?", "The desired size of web would stay at 5 droplets.",
			"The autoscaler can add droplets, but cannot go below 2 until the override ends."}},
	} {
		s := newContainerSite(t)
		s.api.answers["ScalePool"] = &pb.ScalePoolResponse{PreviousDesired: c.before, Override: c.override,
			Pool: &pb.Pool{Name: "pools/web", Desired: new(c.after)}}

		got := matches(s.get("/change/scale?name=pools/web&size=2"), `<(?:h1|li)>([^<]*)<`)
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("from %d to %d (-want +got):\n%s", c.before, c.after, diff)
		}
	}
}

func TestRollbackPreviewHasSentences(t *testing.T) {
	s := newContainerSite(t)
	s.api.answers["UndoRollout"] = &pb.UndoRolloutResponse{Rollout: &pb.Rollout{Name: "pools/web/rollout"},
		Warnings: []*pb.PoolWarning{{Field: "template", Message: "restores an old secret"}},
		Changes:  []*pb.FieldChange{{Field: "template.container.image", Before: "shop:v2", After: "shop:v1"}}}
	wantText(t, s.get("/change/undo?name=pools/web"), "<li>Warning: web: template: restores an old secret",
		"<code>template.container.image</code> would change from shop:v2 to shop:v1.")
}

// A browser that rejects a number shows no way to raise the bound.
func TestSizeFieldHasTheRecipeForMax(t *testing.T) {
	page := newContainerSite(t).get("/pools/web")
	wantText(t, page, "doproxy pool show web -o yaml &gt; pool.yml", "doproxy apply pool.yml")
	if got := matches(page, `<input id="wanted"[^>]*(max="\d+")`); got != nil {
		t.Errorf("got a field with %q, want no bound", got)
	}
}

func TestLogsPageSkipsNoHeadingLevel(t *testing.T) {
	got := matches(newContainerSite(t).get("/pools/web/logs"), `<(h\d)`)
	if diff := cmp.Diff([]string{"h1", "h2", "h3", "h3"}, got); diff != "" {
		t.Errorf("headings (-want +got):\n%s", diff)
	}
}

func TestOutageBannerDoesNotReassure(t *testing.T) {
	s := newConsoleSite(t)
	wantText(t, s.get("/"), "traffic across")
	s.status.Pools[0].TrafficProblem = critical("pool.errors", "pools/web")
	s.report(s.status.Pools[0].TrafficProblem)
	wantText(t, s.get("/"), "get errors.")
	wantNoText(t, s.get("/"), "traffic across")
}

func TestCardStartsWithItsOpenIncident(t *testing.T) {
	const started, resolved = "incident.started", "incident.resolved"
	for name, c := range map[string]struct {
		events          []string
		condition, pool string
		want            time.Duration
	}{
		"open":              {[]string{started}, "pool.errors", "pools/web", 90 * time.Second},
		"in its other form": {[]string{started}, "pool.down", "pools/web", 90 * time.Second},
		"open again":        {[]string{started, resolved, started}, "pool.errors", "pools/web", 90 * time.Second},
		"resolved":          {[]string{started, resolved}, "pool.errors", "pools/web", 20 * time.Second},
		"of another pool":   {[]string{started}, "pool.errors", "pools/api", 20 * time.Second},
		"of another kind":   {[]string{started}, "job.failed", "pools/web", 20 * time.Second},
	} {
		s := newConsoleSite(t)
		stamp := func(age time.Duration) string { return s.ago(age).AsTime().Format(time.RFC3339) }
		failing := critical("pool.errors", "pools/web")
		failing.StartTime = s.ago(20 * time.Second)
		s.report(failing)
		list := &pb.ListEventsResponse{}
		for _, kind := range c.events {
			list.Events = append(list.Events, &pb.Event{Type: kind, Pool: c.pool,
				Parameters: map[string]string{"key": "k", "condition": c.condition, "since": stamp(90 * time.Second)}})
		}
		slices.Reverse(list.Events) // as the page asks
		s.api.answers["ListEvents"] = list

		if diff := cmp.Diff([]string{stamp(c.want)}, matches(s.get("/"), `Started <time datetime="([^"]*)"`)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
