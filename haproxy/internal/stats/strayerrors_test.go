package stats

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

func TestErrorsOfCancelledUploads(t *testing.T) {
	reset := abortedLines("web/www-1", "w")
	cancelled := strings.Replace(reset, "SD--", "CD--", 1)
	dropped := strings.Replace(reset, "SD--", "SH--", 1)

	type step struct {
		errors, aborts int64 // HAProxy's totals
		log            string
		want           int64
	}
	for name, steps := range map[string][]step{
		"a cancelled upload":       {{errors: 1, log: cancelled}, {errors: 1, log: cancelled}},
		"beside a reset":           {{errors: 2, aborts: 1, log: reset + cancelled}},
		"more errors than uploads": {{errors: 3, log: cancelled, want: 2}},
		"beside a dropped request": {{errors: 1, log: cancelled + dropped, want: 1}},
		"a cancelled download":     {{errors: 1, log: strings.Replace(cancelled, "POST", "GET", 1), want: 1}},
		"another server's upload":  {{errors: 1, log: strings.Replace(cancelled, "www-1", "www-2", 1), want: 1}},
		"an old upload":            {{errors: 1, log: cancelled}, {errors: 2, log: cancelled, want: 1}},
		"a template without a log": {{errors: 1, want: 1}},
	} {
		var aborts Aborts
		for i, s := range steps {
			totals := runtime.Totals{ResponseErrors: s.errors, Aborts: s.aborts}
			reading := &Reading{
				At: logStart.Add(time.Duration(i+1) * time.Minute), HasAllServers: true,
				Servers: []runtime.Row{{Proxy: "web", Name: "www-1", Key: "web/www-1", Totals: totals}},
			}

			aborts.Correct(map[int]*Reading{1: reading}, func(int) (string, bool) { return s.log, true })

			if got := reading.Servers[0].ResponseErrors; got != s.want {
				t.Errorf("%s, step %d: got %d errors, want %d", name, i, got, s.want)
			}
		}
	}
}
