package releases_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

var (
	problemPattern = regexp.MustCompile(`(?m)^[✗▲x!] .*\n(?:  .*\n)*`)
	agePattern     = regexp.MustCompile(` for \d\w+:`)
)

// problems returns the warnings and critical problems that a command shows in a terminal, without their ages.
func (s site) problems(command string) []string {
	terminal := terminaltest.New(500)
	s.Type(terminal, terminal, strings.Fields(command)...)
	s.t.Logf("$ doproxy %s\n%s", command, terminal)
	return problemPattern.FindAllString(agePattern.ReplaceAllString(terminal.String(), ":"), -1)
}

// wantOneProblem checks that every command shows the same single problem, which has some parts.
func (s site) wantOneProblem(parts ...string) {
	s.t.Helper()
	want := s.problems("status")
	s.wantTexts("status", want, parts)
	for _, command := range []string{"pool list", "pool get shop"} {
		s.wantList(command, s.problems(command), want...)
	}
	for _, command := range []string{"droplet list shop", "status shop"} { // they add details of droplets
		s.wantTexts(command, s.problems(command), strings.Split(strings.Join(want, ""), "\n"))
	}
}

// wantTexts checks that there is one text for each list of parts, and that it has them.
func (s site) wantTexts(what string, got []string, want ...[]string) {
	s.t.Helper()
	if len(got) != len(want) {
		s.t.Errorf("%s shows %d problems, want %d:\n%s", what, len(got), len(want), strings.Join(got, "\n"))
		return
	}
	for i, parts := range want {
		for _, part := range parts {
			if !strings.Contains(got[i], part) {
				s.t.Errorf("%s shows %q, want %q in it", what, got[i], part)
			}
		}
	}
}

func (s site) wantCards(path string, want ...[]string) {
	s.t.Helper()
	cards, err := agenttest.NewBrowser(s.Nodes[0].Connect()).Cards(path)
	s.check(err)
	s.wantTexts("the page "+path, cards, want...)
}

//test:tier core
func TestFailedRolloutIsOneProblemEverywhere(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", crashes)
		s.try("deploy shop shop:v2")
		time.Sleep(2 * time.Second)
		s.wantOneProblem("in pool shop failed", "apply a fixed template, roll back with `doproxy rollback shop`", "cannot start")
		for _, path := range []string{"/", "/pools/shop"} {
			s.wantCards(path, []string{"in pool shop failed", "cannot start", "Roll back to generation 1", "Logs"})
		}
	})
}

func TestPausedRolloutSaysWhy(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "rollout restart shop --no-wait")
		s.expect(0, "rollout pause shop")
		s.wantOneProblem("The rollout is paused: it was paused manually")
		s.expect(0, "status -o json", `"shop: clients are served. The rollout is paused: it was paused manually"`)
	})
	run(t, shop("min: 1, rollout: {start: manual}"), func(s site) {
		s.try("deploy shop shop:v2 --no-wait")
		s.wantOneProblem("The rollout is paused: rollouts of this pool are started manually")
	})
}

func TestOutageHasItsCauseEverywhere(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v1", crashes)
		s.script("shop", "v2", crashes)
		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(3 * time.Minute)
		s.wantOneProblem("shop: clients get errors. No droplet is healthy. shop-0 is in a crash loop", "(shop:v2) was deployed")
	})
}

func TestTwoFailedReleasesGetTwoCards(t *testing.T) {
	const blog = "- {name: blog, min: 2, backend: {hosts: [blog.test]}, template: {tags: [is-blog], container: {image: 'shop:v3', port: 8080}}}"
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		s.script("shop", "v2", crashes)
		s.script("blog", "v3", dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 2, Log: "no such module"}})
		s.try("deploy shop shop:v2")
		s.try("apply -f " + s.file("pools:\n"+blog))

		ofShop := []string{"shop: clients are served. Release 2 (shop:v2, by ", ") was rolled back", "cannot start", "Logs", "jobs: "}
		for range 20 { // blog alternates between a backoff and new attempts
			time.Sleep(5 * time.Second)
			s.wantCards("/", []string{"blog: ", "o droplet", "exited with code 2", "no such module", "Logs"}, ofShop)
		}
		s.wantCards("/pools/jobs", ofShop)
		s.wantList("pool list", s.problems("pool list"), s.problems("status")...)
	})
}

func TestFailedMigrationIsOneProblemOfItsGroup(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{ReleaseExitCode: 3, ReleaseLog: "no such column"}})
		s.try("deploy shop shop:v2")
		time.Sleep(10 * time.Second)
		parts := []string{"The release command exited with code 3", "no such column", "jobs waits for pool shop"}
		s.wantOneProblem(parts...)
		s.wantCards("/", parts)
		s.expect(0, "status", "problem: warning release.failed shop", "problem: warning release.blocked jobs")
	})
}

// addPager adds a webhook, without which no incident is recorded.
func (s site) addPager() {
	s.Serve("10.9.9.9:80", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Doproxy("apply", "-f", s.file(`notifications: {webhooks: [{name: pager, url: "http://10.9.9.9:80", format: slack, incidents: info}]}`))
}

// pagedFix returns the fix of a pool's open incident.
func (s site) pagedFix(kind inventory.EventType, pool string) string {
	for i := range s.State().Incidents.Values() {
		if i.Condition.Type == kind && i.Condition.Pool == pool {
			return i.Condition.Fix
		}
	}
	return "no incident"
}

func (s site) wantPagedFix(kind inventory.EventType, pool, want string) {
	s.t.Helper()
	if got := s.pagedFix(kind, pool); !strings.Contains(got, want) {
		s.t.Errorf("the page for %s of %s has the fix %q, want %q in it", kind, pool, got, want)
	}
}

func TestReleaseThatNeverServed(t *testing.T) {
	run(t, strings.Replace(shop("min: 1"), ", release_command: [migrate]", "", 1), func(s site) {
		s.addPager()
		s.script("shop", "v2", crashes)
		s.try("deploy shop shop:v2")
		time.Sleep(70 * time.Second)
		s.wantPagedFix(inventory.EventPoolBackoff, "shop", "`doproxy rollout resume shop`")

		s.script("shop", "v1", failsAll)
		clients := s.StartClients("shop")
		time.Sleep(20 * time.Second)
		cards, err := agenttest.NewBrowser(s.Nodes[0].Connect()).Cards("/")
		s.check(err)
		for _, got := range []string{s.problems("status")[0], cards[0]} {
			if !strings.Contains(got, "requests fail") || strings.Contains(strings.ToLower(got), "generation") {
				s.t.Errorf("got %q, want failing requests, and no generation as their cause or fix", got)
			}
		}
		clients.Stop()

		s.script("shop", "v1", works)
		s.try("rollback shop")
		s.expect(0, "logs --app --pool shop", "cannot start")
	})
}

func TestRollbackOfAGroupHasOneFix(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		s.addPager()
		s.script("jobs", "v2", crashes)
		s.try("deploy shop shop:v2")
		time.Sleep(5 * time.Second)
		s.wantPagedFix(condition.RolloutReverted, "jobs", "`doproxy rollout status shop`")
	})
}

func TestNewPoolBesideACatchAll(t *testing.T) {
	const blog = "{name: blog, min: 1, backend: {hosts: [blog.test]}, template: {tags: [is-blog], container: {image: 'shop:v3', port: 8080}}}"
	run(t, shop("min: 1"), func(s site) {
		s.Doproxy("scale", "web=1") // the catch-all
		const fix = "a fixed image or configuration, or retry now with"
		s.script("blog", "v3", crashes)
		s.expect(4, "apply -f "+s.file(blog), fix)
		for range 6 { // backoffs and new attempts
			time.Sleep(5 * time.Second)
			s.wantTexts("status", s.problems("status"), []string{fix})
			s.wantCards("/", []string{fix, "stay with pool web"})
		}

		s.check(s.Cloud.SetSoldOut(s.Context(), dosim.SoldOut{Size: s.State().Pools.Get("blog").Template.Size, Listed: true}))
		time.Sleep(3 * time.Minute)
		s.wantCards("/", []string{"no droplet is serving yet. Creates are in backoff", "template.size"})
		s.wantTexts("status", s.problems("status"), []string{"template.size"})
		s.expect(0, "logs --app --pool blog", "cannot start")
	})
}
