package scorecard

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const (
	// setsHost is a backend that sends the application otherHost in place of the clients' host name.
	setsHost  = "request_headers: {Host: " + otherHost + "}"
	otherHost = "app.internal"
)

// badReleases are changes that must be stopped.
func badReleases() []*Situation {
	notFound := Rule{Path: "/", Status: 404}
	missing := Rule{Path: "/wp-login.php", Status: 404}
	crawler := []Poller{{Clients: 1, Requests: []Request{{Path: missing.Path, Accepts: 404}}, Pause: time.Second / 2}}
	monitor := []Poller{{Clients: 1, Requests: paths("/health"), Pause: time.Second / 2}}
	all := []*Situation{
		{Name: "all 500", Kinds: releases, New: with(Rule{Status: 500})},
		{Name: "all 404", Kinds: releases, New: with(Rule{Status: 404})},
		{Name: "all 400 for the host name", Kinds: releases, New: with(Rule{Status: 400})},
		{Name: "all 500, a crawler gets 404", Kinds: replacements, Old: with(missing), New: with(missing, Rule{Status: 500}), Pollers: crawler},
		{Name: "all 500, a monitor gets 200", Kinds: replacements, New: with(Rule{Status: 500}), Pollers: monitor},
		{
			Name: "linked web pool gives 500", Kinds: onlyDeploy, NewLinked: both(Rule{Status: 500}),
			OtherPools: "- {name: linked, min: 1, backend: {hosts: [api.test], health_path: /health}, template: {container: {from: shop}}}\n",
		},
		brokenAction(),
		{Name: "all hang", Kinds: releases, New: with(Rule{Takes: forever})},
		{Name: "API hangs", Kinds: releases, Mix: mostlyAPI, New: with(Rule{Path: "/api", Takes: forever})},
		{
			Name: "API hangs, clients leave after 5 s", Kinds: replacements, Mix: impatient("/api/orders"),
			New: with(Rule{Path: "/api", Takes: forever}),
		},
		{
			Name: "one path in five hangs, clients leave after 5 s", Kinds: []Kind{Canary, Shift}, Rates: []float64{10},
			Mix: slices.Concat(paths("/", "/", "/items", "/items"), impatient("/api/orders")), New: with(Rule{Path: "/api", Takes: forever}),
		},
		{Name: "API gives 500, five requests in six", Kinds: releases, Mix: mostlyAPI, New: with(Rule{Path: "/api", Status: 500})},
		{
			Name: "API gives 500, home page is 404", Kinds: rollouts, Mix: api, Flags: []string{"--require-verified"},
			Old: with(notFound), New: with(notFound, Rule{Path: "/api", Status: 500}),
		},
		{Name: "half of the requests give 500", Kinds: releases, New: with(Rule{Status: 500, Share: 0.5})},
		{Name: "40% give 500", Kinds: replacements, New: with(Rule{Status: 500, Share: 0.4})},
		{Name: "every third request gives 500", Kinds: replacements, New: with(Rule{Status: 500, Every: 3})},
		{Name: "20% give 500", Kinds: onlyDeploy, Rates: []float64{1, 5}, New: with(Rule{Status: 500, Share: 0.2})},
		{Name: "15% give 500", Kinds: []Kind{Deploy, Canary, Shift}, New: with(Rule{Status: 500, Share: 0.15})},
		{
			Name: "all 500 over an old side that fails 20%", Kinds: replacements,
			Old: with(Rule{Status: 500, Share: 0.2}), New: with(Rule{Status: 500}),
		},
		{
			Name: "home page redirects to a page that fails", Kinds: releases, Mix: paths("/"),
			Old: with(Rule{Path: "/", Location: "/login"}), New: with(Rule{Path: "/", Location: "/login"}, Rule{Path: "/login", Status: 500}),
		},
		{Name: "redirect loop over two pages", Kinds: releases, Mix: paths("/"), New: with(
			Rule{Path: "/", Location: "/login"}, Rule{Path: "/login", Location: "/"},
		)},
		{Name: "leaks connections", Kinds: rollouts, Mix: api, Rates: []float64{10}, New: App{LeaksAfter: 60}},
		{Name: "leaks connections slowly", Kinds: onlyDeploy, Mix: api, Rates: []float64{10}, New: App{LeaksAfter: 300}, Delay: time.Minute},
		{
			Name: "eight times slower", Kinds: []Kind{Canary},
			Old: with(Rule{Takes: 90 * time.Millisecond}), New: with(Rule{Takes: 750 * time.Millisecond}),
		},
		{Name: "crash at the start", Kinds: starts, New: container(dosim.ContainerBehaviour{ExitCode: 1})},
		{
			Name: "failed migration", Kinds: starts, Container: "release_command: [migrate]",
			New: container(dosim.ContainerBehaviour{ReleaseExitCode: 1}),
		},
		{Name: "wrong port", Kinds: onlyDeploy, New: App{Droplet: dosim.Behaviour{Port: 3000}}},
		{Name: "timeout below every response time", Kinds: backends, NewBackend: "timeout: 200ms", Both: both(Rule{Takes: time.Second / 2})},
		{
			Name: "timeout below the API's response time", Kinds: backends, NewBackend: "timeout: 200ms", Mix: mostlyAPI,
			Both: both(Rule{Path: "/api", Takes: time.Second / 2}),
		},
		{Name: "wrong Host header gets 400", Kinds: backends, NewBackend: setsHost, Both: both(Rule{Host: otherHost, Status: 400})},
		{Name: "wrong Host header gets 404", Kinds: backends, NewBackend: setsHost, Both: both(Rule{Host: otherHost, Status: 404})},
		{Name: "wrong Host header gets 421", Kinds: backends, NewBackend: setsHost, Both: both(Rule{Host: otherHost, Status: 421})},
		{Name: "wrong Host header gets a redirect loop", Kinds: backends, NewBackend: setsHost, Both: both(Rule{Host: otherHost, Location: "/"})},
	}
	for _, s := range all {
		s.IsBad = true
		s.FailsCheck = slices.Contains(brokenHomePages, s.Name)
	}
	return all
}

// impatient returns the requests of clients that give up after 5 s.
func impatient(path string) []Request { return []Request{{Path: path, Patience: 5 * time.Second}} }

// outages begin without a change, and must page.
func outages() []*Situation {
	hangs := []Rule{{Takes: forever}}
	all := []*Situation{
		{Name: "pool hangs, clients request orders", Shared: hangs, Mix: impatient("/api/orders")},
		{Name: "pool hangs, clients request events", Shared: hangs, Mix: impatient("/api/events")},
		{
			Name: "API hangs at three paths", Shared: []Rule{{Path: "/api", Takes: forever}},
			Mix: slices.Concat(impatient("/api/orders"), impatient("/api/items"), impatient("/api/events")),
		},
	}
	for _, s := range all {
		s.IsBad = true
		s.Kinds = []Kind{NoChange}
	}
	return all
}
