package releases_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

var failsHalf = dosim.Behaviour{ErrorRate: 0.5}

// startVisitors sends requests that do not wait for each other, with Poisson arrivals. It returns the function that ends them.
func (s site) startVisitors(perSecond float64) (stop func()) {
	var requests sync.WaitGroup
	stopped := make(chan struct{})
	random := rand.New(rand.NewPCG(1, 0))
	requests.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Duration(random.ExpFloat64() / perSecond * float64(time.Second))):
				requests.Go(func() { _ = s.Request(s.Nodes[0], "shop") })
			}
		}
	})
	return func() {
		close(stopped)
		requests.Wait()
	}
}

// awaitPage returns the first page, and the commands in its fix without the program's name.
func (s site) awaitPage(p *pager) (page string, commands []string) {
	s.t.Helper()
	for end := time.Now().Add(5 * time.Minute); p.all() == ""; time.Sleep(time.Second) {
		if time.Now().After(end) {
			s.t.Fatalf("got no page, want one:\n%s", s.shown("status"))
		}
	}
	page = strings.ReplaceAll(p.all(), `\u003e`, ">")
	_, fix, _ := strings.Cut(page, "Fix: ")
	fix, _, _ = strings.Cut(fix, `"`)
	return page, commandsIn(fix)
}

func commandsIn(text string) (commands []string) {
	for _, match := range regexp.MustCompile("`doproxy ([^`]*)`").FindAllStringSubmatch(text, -1) {
		commands = append(commands, match[1])
	}
	return commands
}

// deployBreakingMigration starts a good release, from which on the old one fails half of its requests.
func (s site) deployBreakingMigration() {
	s.expect(0, "deploy shop shop:v2 --no-wait")
	s.Await("the migration has run", func() error {
		if run := s.State().Pools.Get("shop").CurrentRelease(); run.State != "succeeded" {
			return fmt.Errorf("it is %s", run.State)
		}
		return nil
	})
	s.script("shop", "v1", failsHalf)
}

// forRates runs a test with few and with many visitors.
func forRates(t *testing.T, pools string, test func(s site)) {
	t.Helper()
	for _, rate := range []float64{1, 5} {
		t.Run(fmt.Sprint(rate), func(t *testing.T) {
			run(t, pools, func(s site) {
				defer s.startVisitors(rate)()
				test(s)
			})
		})
	}
}

//test:tier core
func TestPageOfABreakingMigrationLetsTheRolloutFinish(t *testing.T) {
	run(t, shop("min: 2, rollout: {min_healthy_time: 1m}"), func(s site) {
		defer s.startVisitors(5)()
		p := s.startPager(pagerDuty)
		s.deployBreakingMigration()

		page, commands := s.awaitPage(p)
		s.wantMatch("page", page, `Only the old droplets fail.*Fix: let the rollout finish`)
		s.wantMatch("card", s.firstCard(), "let the rollout finish")
		s.wantNone(s.firstCard(), "Roll back")
		for _, command := range commands {
			s.expect(0, command)
		}
		s.wantGoodResponses()
	})
}

func TestBreakingMigrationNeverLeadsToAdviceToRollBack(t *testing.T) {
	forRates(t, shop("min: 2"), func(s site) {
		s.deployBreakingMigration()
		for range 90 {
			time.Sleep(2 * time.Second)
			if got := strings.Join(s.problems("status"), ""); strings.Contains(got, "roll back") {
				s.t.Fatalf("got %q, want no advice to roll back", got)
			}
		}

		s.script("shop", "v2", failsHalf) // the old release did no better
		time.Sleep(time.Minute)
		s.wantMatch("status", s.problems("status")[0], "requests fail.*\n  see `doproxy logs")
	})
}

func TestRollbackToABrokenReleaseNamesTheWayBack(t *testing.T) {
	for name, wait := range map[string]func(site){
		"before the new droplets serve": func(site) { time.Sleep(10 * time.Second) },
		"while both serve":              func(s site) { s.awaitVersions("v1", "v1", "v2", "v2") },
		"after the rollout":             func(s site) { s.expect(0, "rollout status shop --follow") },
	} {
		t.Run(name, func(t *testing.T) {
			forRates(t, shop("min: 2"), func(s site) {
				s.deployBreakingMigration()
				s.script("shop", "v1", dosim.Behaviour{ErrorRate: 0.4})
				wait(s)

				output := s.expect(4, "rollback shop", "`doproxy rollback shop --to 2`")
				if commands := commandsIn(output); len(commands) > 0 {
					s.expect(0, commands[len(commands)-1])
				}
				s.wantGoodResponses()
			})
		})
	}
}

func TestRollbackThatFailsFewerRequestsSucceeds(t *testing.T) {
	forRates(t, shop("min: 2"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		time.Sleep(untilFinal)
		s.script("shop", "v1", dosim.Behaviour{ErrorRate: 0.15})
		s.script("shop", "v2", failsAll)
		time.Sleep(time.Minute)
		s.wantMatch("status", s.problems("status")[0], "roll back with `doproxy rollback shop`")
		s.expect(0, "rollback shop")
	})
}

func TestPageOfAnOverloadAtMaxHasTheRecipe(t *testing.T) {
	run(t, shop("min: 2, max: 2, autoscaling: {mode: on, requests_per_second: 4}"), func(s site) {
		p := s.startPager(pagerDuty)
		s.expect(0, "deploy shop shop:v2")
		defer s.startVisitors(14)()
		defer s.failAbove(5, 14)()

		page, commands := s.awaitPage(p)
		s.wantMatch("page", page, `shop: [^.]*requests fail[^.]*\. Needs \d+ droplets but is limited to 2`)
		s.wantMatch("page", page, "Fix: run `doproxy pool show .*If requests still fail then, roll back")
		s.wantMatch("status", s.shown("status"), "raise max in that file")
		if got := s.problems("status"); len(got) != 1 {
			s.t.Errorf("got the problems %q, want one", got)
		}
		if len(commands) != 3 {
			s.t.Fatalf("got the commands %q, want one that writes the file, one that applies it, and the rollback", commands)
		}

		show, name, _ := strings.Cut(commands[0], " > ")
		edited := strings.Replace(s.Doproxy(strings.Fields(show)...), "max: 2", "max: 8", 1)
		s.expect(0, strings.Replace(commands[1], name, s.file(edited), 1))
		time.Sleep(3 * time.Minute)
		s.wantGoodResponses()
	})
}

// failAbove fails the share of a load that exceeds what the serving droplets of v2 can take, until the returned function is called.
func (s site) failAbove(perDroplet, load float64) (stop func()) {
	var updates sync.WaitGroup
	stopped := make(chan struct{})
	updates.Go(func() {
		for {
			s.script("shop", "v2", dosim.Behaviour{ErrorRate: max(0, 1-perDroplet*float64(len(s.servers()))/load)})
			select {
			case <-stopped:
				return
			case <-time.After(5 * time.Second):
			}
		}
	})
	return func() {
		close(stopped)
		updates.Wait()
	}
}
