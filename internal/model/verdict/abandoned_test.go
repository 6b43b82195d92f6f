package verdict

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
)

func responded(n int, latency time.Duration) []accesslog.Entry {
	return slices.Repeat([]accesslog.Entry{{Pool: "web", Server: "a", Method: "GET", Path: "/", Status: 200, Latency: latency}}, n)
}

func abandoned(wait time.Duration, paths ...string) (all []accesslog.Entry) {
	for _, path := range paths {
		all = append(all, accesslog.Entry{
			Pool: "web", Server: "a", Method: "GET", Path: path, Status: 400, Latency: -1, Duration: wait, Termination: "CH",
		})
	}
	return all
}

func changed(entries []accesslog.Entry, change func(*accesslog.Entry)) []accesslog.Entry {
	entries = slices.Clone(entries)
	for i := range entries {
		change(&entries[i])
	}
	return entries
}

func period(successes int64, isCompared, doesProbeHang bool) Period {
	return Period{
		Successes:     func(string, string) int64 { return successes },
		MayBeSlow:     func(e *accesslog.Entry) bool { return e.Path == "/report" },
		IsCompared:    func(string) bool { return isCompared },
		DoesProbeHang: func(string) bool { return doesProbeHang },
	}
}

func TestFindAbandoned(t *testing.T) {
	const long = 5 * time.Second
	quick := responded(10, 20*time.Millisecond)
	one := abandoned(long, "/orders/1?page=1", "/orders/2", "/orders/3")
	several := abandoned(long, "/orders", "/items", "/cart")
	posted := changed(several, func(e *accesslog.Entry) { e.Method = "POST" })
	calls := changed(abandoned(long, "/shop.Cart/Add", "/shop.Cart/Get", "/shop.Cart/List"), func(e *accesslog.Entry) { e.Method = "POST" })
	usual := period(0, false, false)
	probed := period(0, false, true)

	for name, test := range map[string]struct {
		earlier, now      []accesslog.Entry
		period            Period
		hung, unexplained int
	}{
		"one path":                    {quick, one, usual, 0, 3},
		"two paths":                   {quick, abandoned(long, "/next", "/inbox", "/next"), usual, 0, 3},
		"one path and a probe":        {quick, one, probed, 3, 0},
		"several paths":               {quick, several, usual, 3, 0},
		"their spelling is ignored":   {quick, abandoned(long, "/poll", "/events", "/sync"), usual, 3, 0},
		"few others succeed":          {quick, several, period(2, false, false), 3, 0},
		"others succeed":              {quick, several, period(3, false, true), 0, 3},
		"several paths in a change":   {quick, several, period(0, true, false), 0, 3},
		"a probe in a change":         {quick, one, period(0, true, true), 3, 0},
		"nothing has ever responded":  {nil, several, usual, 3, 0},
		"a slow pool":                 {slices.Concat(quick, responded(2, time.Minute)), several, usual, 0, 3},
		"one slow response in eleven": {slices.Concat(quick, responded(1, time.Minute)), several, usual, 3, 0},
		"a crawler leaves early":      {quick, abandoned(2*time.Second, "/orders"), probed, 0, 0},
		"a path with its own timeout": {quick, abandoned(long, "/report"), probed, 0, 0},
		"a stalled upload":            {quick, posted, usual, 0, 0},
		"a form":                      {quick, changed(posted, func(e *accesslog.Entry) { e.IsBodyComplete = true }), usual, 3, 0},
		"a gRPC call":                 {quick, calls, usual, 3, 0},
		"a stream":                    {quick, changed(several, func(e *accesslog.Entry) { e.Latency = 0 }), usual, 0, 0},
		"a timeout counts already":    {quick, changed(several, func(e *accesslog.Entry) { e.Termination = "sH" }), usual, 0, 0},
	} {
		var h ResponseHistory
		h.Learn(test.earlier, func(string) bool { return true })
		hung, unexplained := h.FindAbandoned(test.now, test.period)
		if len(hung) != test.hung {
			t.Errorf("%s: got %d failures, want %d", name, len(hung), test.hung)
		}
		if len(unexplained) != test.unexplained {
			t.Errorf("%s: got %d unexplained requests, want %d", name, len(unexplained), test.unexplained)
		}
	}
}

// An outage that has been found does not end because about as many static files succeed.
func TestHangBesideStaticFiles(t *testing.T) {
	var h ResponseHistory
	start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, step := range []struct {
		after     time.Duration
		successes int64
		want      int
	}{{0, 3, 0}, {5 * time.Second, 1, 2}, {10 * time.Second, 3, 2}, {15 * time.Second, 50, 0}, {time.Minute, 3, 0}} {
		entries := changed(abandoned(time.Minute, "/", "/"), func(e *accesslog.Entry) { e.Time = start.Add(step.after) })
		got, _ := h.FindAbandoned(entries, period(step.successes, false, true))
		if len(got) != step.want {
			t.Errorf("after %s: got %d failures, want %d", step.after, len(got), step.want)
		}
	}
}
