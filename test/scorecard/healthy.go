package scorecard

import (
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// Plain names the situation with which the duration of all others is compared.
const Plain = "plain site"

// slowHome returns a site with one thread per droplet, quick API routes, and a slow home page that one client requests now and then.
func slowHome(name string, droplets int, takes time.Duration) *Situation {
	return &Situation{
		Name: name, Kinds: changes, Droplets: droplets, Mix: api,
		Both:    &App{Threads: 1, Rules: []Rule{{Path: "/", Takes: takes}}},
		Pollers: []Poller{{Clients: 1, Requests: paths("/"), Pause: 30 * time.Second}},
	}
}

// healthySites are good changes to sites whose responses could mislead a judge.
func healthySites() []*Situation {
	return []*Situation{
		{Name: Plain, Kinds: changes},
		{Name: "home page is 404", Kinds: changes, Both: both(Rule{Path: "/", Status: 404}), Mix: api},
		{Name: "home page is 401", Kinds: changes, Both: both(Rule{Path: "/", Status: 401}), Mix: api},
		{Name: "home page moves", Kinds: releases, New: with(Rule{Path: "/", Location: "/welcome"})},
		{
			Name: "home page is removed", Kinds: replacements, BreaksOnlyHome: true,
			New: with(Rule{Path: "/", Status: 404}), Mix: api,
		},
		{
			Name: "unused home page always gives 500", Kinds: changes, BreaksOnlyHome: true,
			Both: both(Rule{Path: "/", Status: 500}), Mix: api,
		},
		{
			Name: "unused home page begins to give 500", Kinds: replacements, BreaksOnlyHome: true,
			New: with(Rule{Path: "/", Status: 500}), Mix: api,
		},
		{Name: "one path always gives 500", Kinds: liveChanges, Both: both(Rule{Path: "/items", Status: 500})},
		{Name: "old side fails too", Kinds: liveChanges, Both: both(Rule{Status: 500, Share: 0.7})},
		{Name: "fix during an outage", Kinds: replacements, Old: with(Rule{Status: 500})},
		{Name: "shared outage of 40 s", Kinds: liveChanges, Shared: []Rule{{From: 8 * time.Second, Until: 48 * time.Second, Status: 500}}},
		{Name: "rate limiter, health exempt", Kinds: changes, Both: &App{Limit: 100}},
		{
			Name: "health checks use up the rate limit", Kinds: []Kind{NoChange}, HealthPath: "/", Both: &App{Limit: 100},
			Delay: 3 * time.Minute,
		},
		{
			Name: "moved path is 404", Kinds: []Kind{RouteMove}, MovedPath: "/api", Mix: api,
			Both: both(Rule{Path: "/api/items"}, Rule{Path: "/api/orders"}, Rule{Path: "/api", Status: 404}),
		},
		slowHome("one thread, home page of 2 s, one droplet", 1, 2*time.Second),
		slowHome("one thread, home page of 2 s, two droplets", 2, 2*time.Second),
		slowHome("one thread, home page of 3 s, one droplet", 1, 3*time.Second),
		slowHome("one thread, home page of 3 s, two droplets", 2, 3*time.Second),
	}
}

// readyAfter returns an application whose health check passes while its pages still give 502.
func readyAfter(d time.Duration) App { return with(Rule{Until: d, Status: 502}) }

// crashesFor returns an application that exits every 5 s at first.
func crashesFor(d time.Duration) App {
	crashes := dosim.ContainerBehaviour{ExitCode: 1, CrashEvery: dosim.Duration(5 * time.Second), Log: "cannot reach the database"}
	return App{Droplet: dosim.Behaviour{Container: crashes}, RecoversAfter: d}
}

// healthyStarts are good releases that need some time before they work well.
func healthyStarts() []*Situation {
	return []*Situation{
		{Name: "closed for 40 s, then slow for 60 s", Kinds: starts, New: with(
			Rule{Path: "/health", Until: 40 * time.Second, Resets: true},
			Rule{Until: 40 * time.Second, Resets: true},
			Rule{Until: 100 * time.Second, Takes: 300 * time.Millisecond, UpTo: 1500 * time.Millisecond},
		)},
		{Name: "health check gives 503 for 70 s", Kinds: starts, New: with(Rule{Path: "/health", Until: 70 * time.Second, Status: 503})},
		{Name: "ready 10 s after its health check", Kinds: starts, New: readyAfter(10 * time.Second)},
		{Name: "ready 15 s after its health check", Kinds: starts, New: readyAfter(15 * time.Second)},
		{
			Name: "ready 15 s late, four droplets, surge of 1", Kinds: rollouts, Droplets: 4, Rollout: "max_surge: 1",
			New: readyAfter(15 * time.Second),
		},
		{
			Name: "three times slower for a minute", Kinds: rollouts, Old: with(Rule{Takes: 50 * time.Millisecond}),
			New: with(Rule{Until: time.Minute, Takes: 150 * time.Millisecond}, Rule{Takes: 50 * time.Millisecond}),
		},
		{Name: "one exit at the start", Kinds: starts, New: crashesFor(time.Second)},
		{Name: "exits for its first 15 s", Kinds: starts, New: crashesFor(15 * time.Second)},
	}
}

// flakySites fail 0.5% of their requests in both releases.
func flakySites() []*Situation {
	flaky := func(name string, droplets int, flaws Flaws) *Situation {
		return &Situation{Name: "0.5% errors, " + name, Kinds: onlyDeploy, Droplets: droplets, Both: &App{Flaws: flaws}}
	}
	return []*Situation{
		{Name: "0.5% errors, independent", Kinds: changes, Both: &App{Flaws: Flaws{Burst: 1}}},
		flaky("bursts of 5", 2, Flaws{Burst: 5}),
		flaky("bursts of 20", 2, Flaws{Burst: 20}),
		flaky("outages of 10 s", 2, Flaws{Outage: 10 * time.Second}),
		flaky("bursts of 5, one droplet", 1, Flaws{Burst: 5}),
		flaky("bursts of 20, one droplet", 1, Flaws{Burst: 20}),
		flaky("outages of 2 s, one droplet", 1, Flaws{Outage: 2 * time.Second}),
		flaky("outages of 10 s, one droplet", 1, Flaws{Outage: 10 * time.Second}),
	}
}
