package verdict

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
)

func responded(n int, path string, latency time.Duration) []accesslog.Entry {
	return slices.Repeat([]accesslog.Entry{{Pool: "web", Server: "a", Method: "GET", Path: path, Status: 200, Latency: latency}}, n)
}

func abandoned(path string, wait time.Duration, change ...func(*accesslog.Entry)) []accesslog.Entry {
	e := accesslog.Entry{Pool: "web", Server: "a", Method: "GET", Path: path, Status: 400, Latency: -1, Duration: wait, Termination: "CH"}
	for _, change := range change {
		change(&e)
	}
	return []accesslog.Entry{e, e}
}

func TestFindHung(t *testing.T) {
	const quick, long = 20 * time.Millisecond, 5 * time.Second
	page := responded(10, "/orders/1?page=2", quick)
	posted := slices.Clone(page)
	for i := range posted {
		posted[i].Method = "POST"
	}
	post := func(e *accesslog.Entry) { e.Method = "POST" }

	for name, test := range map[string]struct {
		earlier, now []accesslog.Entry
		successes    int64
		want         int
	}{
		"a page hangs":                {page, abandoned("/orders/77?page=1", long), 0, 2},
		"few others succeed":          {page, abandoned("/orders/1?page=1", long), 1, 2},
		"others succeed":              {page, abandoned("/orders/1?page=1", long), 2, 0},
		"a crawler leaves early":      {page, abandoned("/orders/1?page=1", 2*time.Second), 0, 0},
		"nothing has ever responded":  {nil, abandoned("/orders/1?page=1", long), 0, 0},
		"a long poll that was quick":  {responded(10, "/poll?since=1", quick), abandoned("/poll?since=2", long), 0, 0},
		"a path with its own timeout": {responded(10, "/report", quick), abandoned("/report", long), 0, 0},
		"a long poll beside a hang":   {page, slices.Concat(abandoned("/poll", long), abandoned("/orders/1?page=1", long)), 0, 4},
		"many new pages":              {page, slices.Concat(abandoned("/p/one", long), abandoned("/p/two", long), abandoned("/p/three", long)), 0, 6},
		"two unnamed long polls":      {page, slices.Concat(abandoned("/next", long), abandoned("/inbox", long), abandoned("/next", long)), 0, 0},
		"a gRPC call":                 {posted, slices.Concat(abandoned("/a.B/C", long, post), abandoned("/a.B/D", long, post), abandoned("/a.B/E", long, post)), 0, 6},
		"a long poll, always left":    {page, abandoned("/next", time.Minute), 0, 0},
		"a long poll by its query":    {page, abandoned("/orders/1?after=30", time.Minute), 0, 0},
		"a long poll that responds":   {slices.Concat(responded(100, "/", quick), responded(2, "/next", time.Minute)), abandoned("/next", long), 0, 0},
		"a slow pool":                 {slices.Concat(page, responded(2, "/report", time.Minute)), abandoned("/orders/1?page=1", long), 0, 0},
		"one slow response in ten":    {slices.Concat(responded(9, "/", quick), responded(1, "/", time.Minute)), abandoned("/", long), 0, 2},
		"new pages beside known":      {page, slices.Concat(abandoned("/new", long), abandoned("/orders/1?page=1", long)), 0, 4},
		"a stalled upload":            {posted, abandoned("/orders/1?page=1", long, post), 0, 0},
		"a form":                      {posted, abandoned("/orders/1?page=1", long, post, func(e *accesslog.Entry) { e.IsBodyComplete = true }), 0, 2},
		"a stream":                    {page, abandoned("/orders/1?page=1", long, func(e *accesslog.Entry) { e.Latency = quick }), 0, 0},
		"a timeout counts already":    {page, abandoned("/orders/1?page=1", long, func(e *accesslog.Entry) { e.Termination = "sH" }), 0, 0},
		"a split's new target":        {page, abandoned("/orders/1?page=1", long, func(e *accesslog.Entry) { e.Pool = "green" }), 0, 2},
		"another pool":                {page, abandoned("/orders/1?page=1", long, func(e *accesslog.Entry) { e.Pool = "api" }), 0, 0},
	} {
		var h ResponseHistory
		h.Learn(test.earlier, func(string) bool { return true })
		got := h.FindHung(test.now, Period{
			Successes: func(string, string) int64 { return test.successes },
			Peers:     func(pool string) []string { return map[string][]string{"green": {"web"}}[pool] },
			MayBeSlow: func(e *accesslog.Entry) bool { return e.Path == "/report" },
		})
		if len(got) != test.want {
			t.Errorf("%s: got %d failures, want %d", name, len(got), test.want)
		}
	}
}

// An outage that has been found does not end because about as many static files succeed.
func TestHangBesideStaticFiles(t *testing.T) {
	var h ResponseHistory
	h.Learn(responded(10, "/", 0), func(string) bool { return true })
	start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, step := range []struct {
		after     time.Duration
		successes int64
		want      int
	}{{0, 3, 0}, {5 * time.Second, 1, 2}, {10 * time.Second, 3, 2}, {15 * time.Second, 50, 0}, {time.Minute, 3, 0}} {
		got := h.FindHung(abandoned("/", time.Minute, func(e *accesslog.Entry) { e.Time = start.Add(step.after) }), Period{
			Successes: func(string, string) int64 { return step.successes },
			Peers:     func(string) []string { return nil },
			MayBeSlow: func(*accesslog.Entry) bool { return false },
		})
		if len(got) != step.want {
			t.Errorf("after %s: got %d failures, want %d", step.after, len(got), step.want)
		}
	}
}

// A scanner's URLs do not displace an endpoint that keeps responding, and do not grow the history.
func TestResponseHistoryIsBounded(t *testing.T) {
	var h ResponseHistory
	for i := range 5 * maxEndpoints {
		unique := fmt.Sprintf("/%c%c%c", 'a'+i%26, 'a'+i/26%26, 'a'+i/676)
		h.Learn(slices.Concat(responded(1, "/", 0), responded(1, unique, 0)), func(string) bool { return true })
	}

	endpoints := h.pools["web"].endpoints
	if len(endpoints) != maxEndpoints {
		t.Errorf("got %d endpoints, want %d", len(endpoints), maxEndpoints)
	}
	if got := len(endpoints["GET /?"].latest); got != endpointResponses {
		t.Errorf("got %d response times of /, want %d", got, endpointResponses)
	}
}

func TestOneEndpointHangsInARelease(t *testing.T) {
	quick := responded(20, "/orders", 0)
	left := abandoned("/orders", 5*time.Second)
	onOther := abandoned("/orders", 5*time.Second, func(e *accesslog.Entry) { e.Server = "b" })
	onTarget := abandoned("/orders", 5*time.Second, func(e *accesslog.Entry) { e.Pool = "green" })
	web := []string{"web"}
	for name, test := range map[string]struct {
		earlier, now []accesslog.Entry
		baseline     []string
		want         int
	}{
		"a rollout":              {quick, left, web, 2},
		"a canary":               {quick, slices.Concat(quick, onOther), web, 2},
		"a shift":                {quick, onTarget, web, 2},
		"no release":             {quick, left, nil, 0},
		"it mostly responds":     {quick, slices.Concat(quick, left), web, 0},
		"an unnamed long poll":   {slices.Concat(quick, left), onTarget, web, 0},
		"a named long poll":      {responded(20, "/poll", 0), abandoned("/poll", time.Minute), web, 0},
		"an outage long ago":     {slices.Concat(left, quick, quick, quick), left, web, 2},
		"new with this release":  {responded(20, "/", 0), slices.Concat(quick, onOther), web, 0},
		"an agent without a log": {nil, slices.Concat(quick, onOther), web, 0},
	} {
		var h ResponseHistory
		find := func(entries []accesslog.Entry, baseline []string) int {
			h.Learn(entries, func(string) bool { return true })
			return len(h.FindHung(entries, Period{
				Successes: func(string, string) int64 { return 100 },
				Peers:     func(string) []string { return web },
				MayBeSlow: func(*accesslog.Entry) bool { return false },
				Baselines: map[string][]string{"web": baseline, "green": baseline},
			}))
		}

		find(test.earlier, nil)
		for period := range 3 {
			if got := find(test.now, test.baseline); got != test.want {
				t.Errorf("%s, period %d: got %d failures, want %d", name, period, got, test.want)
			}
		}
	}
}
