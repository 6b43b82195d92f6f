package scorecard

import "time"

// renewing returns clients that each hold a request for one of some paths open, and renew it after 20 s.
func renewing(paths ...string) (all []Poller) {
	for _, path := range paths {
		all = append(all, Poller{Clients: 2, Requests: []Request{{Path: path, Patience: 20 * time.Second, MayLeave: true}}})
	}
	return all
}

// leavingClients are healthy sites whose clients leave without a response.
func leavingClients() []*Situation {
	kinds := []Kind{Deploy, NoChange}
	quick := both(Rule{Path: "/live", Takes: 100 * time.Millisecond, UpTo: 2 * time.Second})
	silent := []Rule{{Path: "/live", Takes: forever}}

	reports := paths("/")
	for _, path := range []string{"/reports/sales", "/reports/stock", "/reports/staff"} {
		reports = append(reports, Request{Path: path}, Request{Path: path, Patience: 8 * time.Second, MayLeave: true})
	}

	return []*Situation{
		{
			Name: "long polls that clients always leave", Kinds: []Kind{Deploy, Canary, Shift, NoChange},
			Both: both(silent...), Pollers: renewing("/live/next", "/live/inbox"),
		},
		{
			Name: "Socket.IO falls silent", Kinds: kinds, Both: quick, Shared: silent, Delay: time.Minute,
			Pollers: renewing("/live/socket.io/?transport=polling", "/live/socket.io/?transport=polling&sid=1"),
		},
		{
			Name: "three kinds of long polls with a timeout fall silent", Kinds: kinds, Both: quick, Shared: silent, Delay: time.Minute,
			Backend: "rules: [{path: /live, timeout: 5m}]", Pollers: renewing("/live/next", "/live/inbox", "/live/news"),
		},
		{
			Name: "slow reports at three paths, some cancelled", Kinds: []Kind{Deploy, Shift, NoChange}, Mix: reports, Delay: time.Minute,
			Both: both(Rule{Path: "/reports", Takes: 5 * time.Second, UpTo: 25 * time.Second}),
		},
	}
}
