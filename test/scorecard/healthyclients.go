package scorecard

import (
	"slices"
	"time"
)

// longPolls returns four clients that each hold one request open.
func longPolls(r Request) []Poller { return []Poller{{Clients: 4, Requests: []Request{r}}} }

// healthyClients are good changes to sites whose clients could mislead a judge.
func healthyClients() []*Situation {
	polls := longPolls(Request{Path: "/api/messages?after=1"})
	pollsOf25s := Rule{Path: "/api/messages", Takes: 25 * time.Second}
	scan := append(slices.Repeat([]Request{{Path: "/wp-login.php", Accepts: 404}}, 3), Request{Path: "/cgi-bin", Accepts: 500})

	return []*Situation{
		openTabs(),
		{
			Name: "calls of 5 to 25 s, some cancelled", Kinds: liveChanges, NewBackend: "timeout: 45s",
			Both: both(Rule{Path: "/api/chat", Takes: 5 * time.Second, UpTo: 25 * time.Second}),
			Mix:  append(paths("/", "/api/chat", "/api/chat", "/api/chat"), Request{Path: "/api/chat", Patience: 8 * time.Second, MayLeave: true}),
		},
		{
			Name: "streamed responses, some cancelled", Kinds: onlyDeploy,
			Both: both(Rule{Path: "/api/chat", Takes: 500 * time.Millisecond, UpTo: 4 * time.Second}),
			Mix: []Request{
				{Path: "/"},
				{Path: "/api/chat", Holds: 20 * time.Second},
				{Path: "/api/chat", Holds: 20 * time.Second, Patience: 3 * time.Second, MayLeave: true},
			},
		},
		{Name: "event streams", Kinds: onlyDeploy, Pollers: longPolls(Request{Path: "/live", Holds: 30 * time.Second})},
		{
			Name: "slow uploads and downloads", Kinds: onlyDeploy,
			Both: both(Rule{Path: "/upload", Takes: 10 * time.Second, UpTo: 25 * time.Second}),
			Mix:  append(paths("/", "/upload"), Request{Path: "/download", Holds: 40 * time.Second}),
		},
		{Name: "long polls of 25 s", Kinds: liveChanges, NewBackend: "timeout: 45s", Both: both(pollsOf25s), Pollers: polls},
		{
			Name: "long polls of 55 s", Kinds: replacements, Backend: "timeout: 5m", Pollers: polls,
			Both: both(Rule{Path: "/api/messages", Takes: 55 * time.Second}),
		},
		{
			Name: "release adds long polls", Kinds: replacements, New: with(pollsOf25s),
			Pollers: []Poller{{Clients: 4, Requests: paths("/api/messages?after=1"), Pause: 2 * time.Second}},
		},
		{
			Name: "long polls fall silent", Kinds: []Kind{Deploy, NoChange},
			Both:    both(Rule{Path: "/api/messages", Takes: 100 * time.Millisecond, UpTo: 4 * time.Second}),
			Shared:  []Rule{{Path: "/api/messages", Takes: forever}},
			Pollers: longPolls(Request{Path: "/api/messages?after=1", Patience: 20 * time.Second, MayLeave: true}),
		},
		{
			Name: "scanner whose every fourth request gets 500", Kinds: liveChanges,
			Both:    both(Rule{Path: "/wp-login.php", Status: 404}, Rule{Path: "/cgi-bin", Status: 500}),
			Pollers: []Poller{{Clients: 1, Requests: slices.Repeat(scan, 5), Pause: 10 * time.Second}},
		},
		{
			Name: "intentional 503 to a poller", Kinds: liveChanges, Both: both(Rule{Path: "/api/export", Status: 503}),
			Pollers: []Poller{{Clients: 1, Requests: []Request{{Path: "/api/export", Accepts: 503}}, Pause: 1500 * time.Millisecond}},
		},
		{
			Name: "open page with a broken widget", Kinds: liveChanges, Both: both(Rule{Path: "/widget", Status: 500}),
			Pollers: []Poller{{Clients: 1, Requests: paths("/items", "/widget"), Pause: 3 * time.Second}},
		},
	}
}
