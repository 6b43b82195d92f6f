package releases_test

import (
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	pagerDuty    = "format: pagerduty, incidents: critical, routing_key: a1234567890123456789012345678901"
	alertmanager = "format: alertmanager, incidents: critical"
	slack        = "format: slack, incidents: warning"
)

// pager is the receiver of the webhook with that name.
type pager struct {
	mu       sync.Mutex
	isDown   bool
	accepted []string
	rejected int
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isDown {
		p.rejected++
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	p.accepted = append(p.accepted, string(body))
}

func (p *pager) setDown(isDown bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isDown = isDown
}

// after waits, and returns the requests of that time.
func (p *pager) after(d time.Duration) (accepted string, rejected int) {
	p.mu.Lock()
	before, rejectedBefore := len(p.accepted), p.rejected
	p.mu.Unlock()
	time.Sleep(d)

	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.accepted[before:], "\n"), p.rejected - rejectedBefore
}

func (p *pager) all() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.accepted, "\n")
}

func (s site) startPager(keys string) *pager {
	p := &pager{}
	s.Serve("10.9.9.9:80", p)
	file := `notifications: {webhooks: [{name: pager, url: "http://10.9.9.9:80/api/v2/alerts", ` + keys + "}]}\n"
	if s.ReservedIP.IsValid() {
		file += "ingress: {reserved_ips: [" + s.ReservedIP.String() + "]}\n"
	}
	s.Doproxy("apply", "-f", s.file(file))
	time.Sleep(time.Second)
	return p
}

// shown returns what a command prints in a terminal.
func (s site) shown(command string) string {
	terminal := terminaltest.New(500)
	s.Type(terminal, terminal, strings.Fields(command)...)
	return terminal.String()
}

func (s site) page(path string) string {
	s.t.Helper()
	html, err := agenttest.NewBrowser(s.Nodes[0].Connect()).Get(path)
	s.check(err)
	return html
}

func (s site) firstCard() string {
	s.t.Helper()
	cards, err := agenttest.NewBrowser(s.Nodes[0].Connect()).Cards("/")
	s.check(err)
	return append(cards, "no card")[0]
}

func (s site) wantMatch(what, got, pattern string) {
	s.t.Helper()
	s.t.Logf("%s:\n%.1500s", what, got)
	if !regexp.MustCompile(pattern).MatchString(got) {
		s.t.Errorf("%s: got %.1500q, want a match of %q", what, got, pattern)
	}
}

//test:tier core
func TestPageHasEffectCauseAndOneFix(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		p := s.startPager(slack)
		s.expect(0, "deploy shop shop:v2")
		s.script("shop", "v2", crashes)
		time.Sleep(45 * time.Second)

		const facts = `clients get errors\. No droplet is healthy\. shop-1 is in a crash loop[^.;]*\. Generation 2 \(shop:v2\) was deployed at [^.;]*`
		s.wantMatch("status", s.problems("status")[0], "^. shop: "+facts+"\n(  \\| .*\n)*  roll back with `doproxy rollback shop`\n")
		s.wantMatch("card", s.firstCard(), facts+"Roll back to generation 1")
		s.wantMatch("page", p.all(), `pool.down shop: clients get errors\. No droplet[^;]*\. Fix: roll back with .doproxy rollback shop."`)
	})
}

func TestRequestsBeforeAPoolFirstServesAreNoOutage(t *testing.T) {
	run(t, shop("min: 0"), func(s site) {
		defer s.StartClients("shop").Stop()
		time.Sleep(20 * time.Second)
		s.wantMatch("before it has droplets", s.Doproxy("status"), "problem: warning pool.empty shop")
		s.expect(0, "scale shop=1 --no-wait")
		time.Sleep(6 * time.Second) // for the next report
		for range 60 {
			time.Sleep(time.Second)
			if status, _, _ := s.Try("status"); strings.Contains(status, "health: critical") {
				s.t.Fatalf("got a critical problem, want none:\n%s", status)
			}
		}

		s.Nodes[0].HAProxy.CutAll(true)
		time.Sleep(20 * time.Second)
		s.wantMatch("after it has served", s.problems("status")[0], "^✗ shop: clients get errors")
	})
}

func TestPageOfASpareLoadBalancerSaysThatClientsAreServed(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 3, ReservedIP: true}, shop("min: 1"), func(s site) {
		p := s.startPager(pagerDuty)
		spare := s.Nodes[1+slices.IndexFunc(s.Nodes[1:], func(n *agenttest.Node) bool { return n != s.Holder() })]
		spare.PowerOff()
		time.Sleep(time.Minute)

		want := spare.Name + ` ?: clients are served\. This load balancer is unresponsive`
		s.wantMatch("page", p.all(), want)
		s.wantMatch("status", s.problems("status")[0], want)
		s.wantMatch("card", s.firstCard(), want)
		s.wantMatch("banner", s.page("/"), `</h1>\s*<p>Clients are served\.</p>`)
	})
}

func TestStuckAddressIsAnOutage(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 3, ReservedIP: true}, shop("min: 1, max: 3"), func(s site) {
		p := s.startPager(slack)
		holder := s.Holder()
		_, err := s.Cloud.SetFault(s.Context(), dosim.Fault{Kind: dosim.FaultError, Status: http.StatusServiceUnavailable})
		s.check(err)
		s.try("scale shop=2 --no-wait")
		holder.HAProxy.SetRunning(false)

		got, _ := p.after(3 * time.Minute)
		for line := range strings.Lines(strings.ReplaceAll(got, `\n`, "\n")) {
			s.wantMatch("page", line, "clients of the reserved IP on "+holder.Name+` get errors\. `)
		}
		s.wantMatch("pages", got, "WARNING")

		s.check(s.Cloud.ClearFaults(s.Context()))
		s.Await("the address has moved", func() error { return s.Request(s.Holder(), "shop") })
		time.Sleep(time.Minute)
		s.wantMatch("after the failover", s.problems("status")[0], holder.Name+`: clients are served\. HAProxy is stopped`)
	})
}

func TestOutageOfASiteComesBeforeItsWorker(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		p := s.startPager(pagerDuty)
		s.script("jobs", "v1", crashes)
		s.script("shop", "v1", dosim.Behaviour{Unhealthy: true})
		time.Sleep(90 * time.Second)

		s.wantMatch("status", s.problems("status")[0], "^✗ shop: clients get errors.*\n  see `doproxy logs --app --pool shop`\n")
		s.wantMatch("card", s.firstCard(), "^ ?shop")
		s.wantMatch("page", p.all(), `"summary":"test: 2 incidents started: CRITICAL pool.down shop`)

		s.wantNone(s.shown("status")+s.shown("droplet list jobs"), "jobs-0 fails its health check: HTTP")
		s.wantNone(s.shown("droplet list jobs")+s.shown("events jobs"), "HTTP status")
		list := s.shown("droplet list shop")
		if got := strings.Count(list, "HTTP status"); got != 1 {
			s.t.Errorf("got the failed check %d times, want it once:\n%s", got, list)
		}
		s.wantNone(list, "doproxy droplet list")
	})
}

func TestUngroupedReceiverGetsASiteBeforeItsWorker(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		s.script("jobs", "v1", crashes)
		s.script("shop", "v1", dosim.Behaviour{Unhealthy: true})
		time.Sleep(time.Minute)
		p := s.startPager(`incidents: critical, secret: "whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE="`) // both incidents now start at the same time
		time.Sleep(time.Minute)
		s.wantMatch("pages", p.all(), `^.*"pools/shop".*\n.*"pools/jobs"`)

		s.script("jobs", "v1", dosim.Behaviour{Container: onApache})
		time.Sleep(10 * time.Minute)
		s.wantMatch("resolution", p.all(), `resolved after .*no worker is running`)
		s.wantNone(p.all(), "no longer in use")
	})
}

func TestFailingReceiverOfIncidentsIsRetriedOften(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		p := s.startPager(alertmanager)
		p.setDown(true)
		s.Nodes[0].HAProxy.CutAll(true)
		time.Sleep(10 * time.Minute)
		if _, got := p.after(5 * time.Minute); got < 10 || got > 20 {
			s.t.Errorf("got %d attempts in five minutes, want 10 to 20", got)
		}

		p.setDown(false)
		got, _ := p.after(30 * time.Second)
		s.wantMatch("alerts", got, "pool.down")
	})
}

func TestSuccessfulWebhookTestEndsTheBackoff(t *testing.T) {
	run(t, shop("min: 1, max: 2"), func(s site) {
		p := s.startPager("format: slack")
		p.setDown(true)
		s.expect(0, "scale shop=2")
		time.Sleep(10 * time.Minute)
		s.try("webhook test pager")
		if _, got := p.after(10 * time.Second); got != 0 {
			s.t.Errorf("got %d attempts after a failed test, want none", got)
		}

		p.setDown(false)
		s.expect(0, "webhook test pager")
		time.Sleep(10 * time.Second)
		s.wantMatch("chat", p.all(), "pool.scaled")
		s.wantNone(s.Doproxy("status"), "problem: warning webhook.failing")
		if got := strings.Count(p.all(), "webhook.test"); got != 1 {
			s.t.Errorf("got the test %d times, want it once", got)
		}
	})
}

func TestPageOfAFailingRollbackHasTheWayBack(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		p := s.startPager(pagerDuty)
		clients := s.StartClients("shop")
		s.expect(0, "deploy shop shop:v2")
		s.script("shop", "v1", failsAll)
		s.try("rollback shop")
		time.Sleep(40 * time.Second)

		const fix = "return to the previous release with `doproxy rollback shop --to 2`"
		s.wantMatch("page", p.all(), "Fix: "+fix)
		s.wantMatch("status", s.problems("status")[0], "^✗ shop: .*\n  "+fix+"\n")
		s.wantMatch("card", s.firstCard(), "Roll back to generation 2")
		s.wantMatch("button", s.page("/"), `change/undo\?name=pools/shop&amp;generation=3&amp;to=2`)
		s.expect(0, "rollback shop --to 2")
		clients.Stop()
		s.wantGoodResponses()
	})
}

func TestPageNeverAdvisesTheReleaseThatFails(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.expect(0, "deploy shop shop:v2")
		time.Sleep(untilFinal)
		s.script("shop", "v2", failsAll)
		time.Sleep(15 * time.Second)
		s.expect(0, "rollback shop --no-wait")
		for range 60 {
			time.Sleep(time.Second)
			s.wantNone(s.shown("status"), "--to 2")
		}
	})
}

func TestFailedMigrationHasOneStateAndOffersARollback(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		p := s.startPager(slack)
		s.script("shop", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{ReleaseExitCode: 3}})
		const fix = "or roll back with `doproxy rollback shop`"
		s.expect(4, "deploy shop shop:v2", fix)
		time.Sleep(90 * time.Second)

		s.wantOneProblem("shop: clients are served. The release command exited", fix)
		s.wantMatch("page", p.all(), `release.failed shop: clients are served\. The release command.*`+fix)
		s.wantNone(s.shown("pool list"), "progressing")
	})
}

func TestKeptWorkersNameTheSource(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.wantMatch("status", s.shown("status"), "jobs: keeps .*`doproxy rollback shop`")
	})
}
