package releases_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// printedCommand returns the arguments of the only doproxy command in a notification.
func (s site) printedCommand(page string) string {
	s.t.Helper()
	commands := map[string]bool{}
	var command string
	for _, match := range regexp.MustCompile("[`']doproxy ([^`']+)[`']").FindAllStringSubmatch(page, -1) {
		command = match[1]
		commands[command] = true
	}
	if len(commands) != 1 {
		s.t.Fatalf("got the commands %v, want one in the page %q", commands, page)
	}
	return command
}

// visit requests a path several times, with a pause after each request.
func (s site) visit(path string, times int, pause time.Duration) {
	for range times {
		_, _ = s.Nodes[0].HAProxy.Get(s.Context(), "shop", path) // the caller has scripted the response
		time.Sleep(pause)
	}
}

// wantNotifications counts the incidents that have started, of which one request may carry several.
func (s site) wantNotifications(p *pager, want int) {
	s.t.Helper()
	if got := strings.Count(p.all(), "WARNING") + strings.Count(p.all(), "CRITICAL"); got != want {
		s.t.Errorf("got %d notifications, want %d:\n%s", got, want, p.all())
	}
}

//test:tier core
func TestFewFailuresAtOnePathAreAWarning(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		p := s.startPager(pagerDuty)
		s.visit("/", 10, time.Second)
		s.script("shop", "v1", failsAll)
		s.visit("/contact", 6, 6*time.Second)

		s.wantMatch("status", s.Doproxy("status"), `problem: warning pool.few_errors shop.*6 requests to /contact have failed`)
		time.Sleep(5 * time.Minute)
		s.wantMatch("pages", p.all(), "^$")
	})
}

func TestLastingFailuresPageAndTheFixShowsTheirCause(t *testing.T) {
	const cause = "cannot connect to the database"
	for name, test := range map[string]struct {
		path  string
		times int
		pause time.Duration
	}{
		"many at one path":     {"/contact", 60, time.Second},
		"one a minute":         {"/contact", 6, time.Minute},
		"few at the home page": {"/", 6, 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 0, max: 2"), func(s site) {
				p := s.startPager(pagerDuty)
				s.script("shop", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{Log: cause}}) // it logs only at its start
				s.expect(0, "scale shop=2")
				time.Sleep(time.Minute)
				s.script("shop", "v1", failsAll)
				s.visit(test.path, test.times, test.pause)
				time.Sleep(time.Minute)

				s.wantMatch("page", p.all(), `100% of requests fail with 5xx from the application \(\d+ of \d+\), most often at `+test.path)
				s.expect(0, s.printedCommand(p.all()), cause)
			})
		})
	}
}

// The simulated cluster's store is etcd. TestLostNodeOnRaftHasOneFix in test/e2e has the integrated one.
func TestLostNodeHasOneFixForItsStore(t *testing.T) {
	options := agenttest.Options{Nodes: 3, ReservedIP: true}
	runWith(t, options, shop("min: 1, max: 3, autoscaling: {mode: advise, requests_per_second: 50}"), func(s site) {
		p := s.startPager(slack)
		time.Sleep(time.Minute)
		lost := s.Holder()
		lost.PowerOff()
		time.Sleep(150 * time.Second)

		s.wantNotifications(p, 1)
		s.wantMatch("page", p.all(), "The reserved IP "+s.ReservedIP.String()+" has moved to "+s.Holder().Name)
		s.wantNone(s.Doproxy("status", "-o", "json"), "member delete")

		s.expect(0, s.printedCommand(p.all()), lost.Name)
		time.Sleep(time.Minute)
		s.wantMatch("status", s.Doproxy("status"), "health: healthy")
		s.wantGoodResponses()
	})
}

func TestFailingCloudAPISaysWhatWaits(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		p := s.startPager(slack)
		_, err := s.Cloud.SetFault(s.Context(), dosim.Fault{Kind: dosim.FaultError, Status: http.StatusServiceUnavailable})
		s.check(err)
		time.Sleep(3 * time.Minute)

		const want = `(?s)DigitalOcean's API returns 503\. Scaling, healing and failover wait.*https://status\.digitalocean\.com`
		s.wantMatch("page", p.all(), want)
		s.wantMatch("status", s.problems("status")[0], want)
		s.wantNone(p.all(), "doproxy status")
	})
}

// tagOneDroplet gives one of shop's droplets a tag of its own, and returns that.
func (s site) tagOneDroplet() string {
	s.t.Helper()
	const tag = "chosen"
	_, _, err := s.API.Tags.Create(s.Context(), &godo.TagCreateRequest{Name: tag})
	s.check(err)
	droplet := godo.Resource{ID: fmt.Sprint(s.State().PoolDroplets("shop")[0].ID), Type: godo.DropletResourceType}
	_, err = s.API.Tags.TagResources(s.Context(), tag, &godo.TagResourcesRequest{Resources: []godo.Resource{droplet}})
	s.check(err)
	return tag
}

func TestSymptomsOfOneCauseMakeOneNotification(t *testing.T) {
	outOfMemory := dosim.Behaviour{Container: dosim.ContainerBehaviour{OOMKills: 3, ExitCode: 137}}
	for name, test := range map[string]struct {
		keys          string
		want          string
		notifications int // 0 is any number, because events are sent in batches
	}{
		"incidents": {slack, "ran out of memory", 1},
		"a filter":  {slack + ", types: [droplet.crash_loop]", "crash loop", 1},
		"events":    {"format: slack, types: [droplet.crash_loop, droplet.out_of_memory]", "(?s)memory.*crash loop|crash loop.*memory", 0},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2, healing: {off: true}"), func(s site) {
				p := s.startPager(test.keys)
				s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{Tag: s.tagOneDroplet()}, outOfMemory))
				time.Sleep(3 * time.Minute)

				s.wantMatch("chat", p.all(), test.want)
				s.wantNone(p.all(), "CRITICAL")
				if test.notifications > 0 {
					s.wantNotifications(p, test.notifications)
				}
			})
		})
	}
}
