package scorecard

import (
	"regexp"
	"testing"
)

func TestAbandonedRequests(t *testing.T) {
	for _, test := range []struct {
		situation   string
		kind        Kind
		rate        float64
		exit, pages int
		want        string
	}{
		{"pool hangs, clients request events", NoChange, 1, 0, 1, `page at .*hang until their clients give up \(\d+ of \d+\), most often at /api/events`},
		{"API hangs at three paths", NoChange, 1, 0, 1, `page at .*hang until their clients give up`},
		{"long polls fall silent", Deploy, 0, 0, 0, `clients gave up waiting for \d+% of recent requests, most often at /api/messages`},
		{"long polls that clients always leave", Shift, 1, 0, 0, `clients gave up waiting`},
		{"API hangs, clients leave after 5 s", Deploy, 1, 5, 0, `requests failed on the new droplets.* at /api/orders`},
		{"API hangs, clients leave after 5 s", Shift, 1, 1, 0, `requests failed in pool next.* at /api/orders`},
	} {
		run := Run{Situation: Find(test.situation), Kind: test.kind, Rate: test.rate, Seed: 1}
		t.Run(run.String(), func(t *testing.T) {
			log := new(transcript)
			result := Simulate(t, run, log)

			if result.Exit != test.exit {
				t.Errorf("got exit code %d, want %d", result.Exit, test.exit)
			}
			if result.Pages != test.pages {
				t.Errorf("got %d pages, want %d", result.Pages, test.pages)
			}
			if !regexp.MustCompile(test.want).MatchString(log.text.String()) {
				t.Errorf("got no match of %q in:\n%s", test.want, log.text.String())
			}
		})
	}
}
