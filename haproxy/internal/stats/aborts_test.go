package stats

import (
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

var logStart = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// abortedLines returns a line for each letter: w for a whole response, and c for one that was cut off. A line comes a second after the
// one before, and a dot is a second without one.
func abortedLines(server, letters string) (log string) {
	const format = "<134>1 %s lb haproxy 1 - web response=100 split=web 192.0.2.1:1 [01/Jan/2027:00:00:00.000] doproxy %s " +
		"0/0/0/1/2 200 %d - - SD-- 1/1/0/0/0 0/0 \"POST / HTTP/1.1\"\n"
	for i, letter := range letters {
		if arrived, isLine := map[rune]int{'w': 100, 'c': 99}[letter]; isLine {
			log += fmt.Sprintf(format, logStart.Add(time.Duration(i)*time.Second).Format(time.RFC3339), server, arrived)
		}
	}
	return log
}

func TestAbortsAfterWholeResponses(t *testing.T) {
	type step struct {
		requests, aborts int64  // HAProxy's totals
		own, others      string // the letters of the server's lines, and the lines of others
		isUnreadable     bool
		want             int64
	}
	for name, steps := range map[string][]step{
		"whole and cut":            {{aborts: 3, own: "wcw", want: 1}},
		"each line once":           {{aborts: 2, own: "cw", want: 1}, {aborts: 3, own: "cww", want: 1}, {aborts: 4, own: "cwwc", want: 2}},
		"a log that is ahead":      {{aborts: 1, own: "wc", want: 1}, {aborts: 2, own: "wc", want: 1}},
		"uncounted whole lines":    {{aborts: 1, own: "wwcww", want: 1}},
		"old uncounted lines":      {{aborts: 1, own: "w"}, {aborts: 1, own: "wc...."}, {aborts: 2, own: "wc....w"}},
		"a sample":                 {{aborts: 400, own: "wwwc", want: 100}},
		"a sample of the pool":     {{aborts: 9, others: abortedLines("web/www-2", "w")}},
		"the server's own sample":  {{aborts: 9, own: "c", others: abortedLines("web/www-2", "w"), want: 9}},
		"another pool's lines":     {{aborts: 1, others: abortedLines("api/www-1", "w"), want: 1}},
		"a template without a log": {{aborts: 2, want: 2}},
		"an unreadable log":        {{aborts: 2, own: "wc....", isUnreadable: true}, {aborts: 2, own: "wc.....", want: 1}},
		"cleared counters":         {{requests: 9, aborts: 2, own: "ww"}, {requests: 1, aborts: 1, own: "wwc", want: 1}},
	} {
		var aborts Aborts
		for i, s := range steps {
			totals := runtime.Totals{Requests: s.requests, Aborts: s.aborts, ResponseErrors: s.aborts}
			reading := &Reading{
				At: logStart.Add(time.Duration(len(s.own)) * time.Second), HasAllServers: true,
				Servers: []runtime.Row{{Proxy: "web", Name: "www-1", Key: "web/www-1", Totals: totals}},
			}
			readLog := func(int) (string, bool) { return abortedLines("web/www-1", s.own) + s.others, !s.isUnreadable }

			// Neither a worker that does not respond nor a reading of other servers may lose what is known.
			aborts.Correct(map[int]*Reading{1: nil}, readLog)
			aborts.Correct(map[int]*Reading{1: {}}, readLog)
			aborts.Correct(map[int]*Reading{1: reading}, readLog)

			want := runtime.Totals{Requests: s.requests, Aborts: s.want, ResponseErrors: s.want}
			if got := reading.Servers[0].Totals; got != want {
				t.Errorf("%s, step %d: got %+v, want %+v", name, i, got, want)
			}
		}
	}
}

func TestSplitCountsOnlyResponsesThatWereCutOff(t *testing.T) {
	var logs ResponseLogs
	logs.Read(1, abortedLines("web/www-1", "wc"))

	if got := logs.splits[splitSide{"web", "web"}].ResponseErrors; got != 1 {
		t.Errorf("got %d failures, want 1", got)
	}
}
