package agent_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// pages is a cluster of one node, and the requests that its webhook got.
type pages struct {
	deployTest
	mu  sync.Mutex
	got []string
}

const chatWebhook = "format: slack, incidents: warning"

func withPages(t *testing.T, o agenttest.Options, webhook string, test func(*pages)) {
	runDeployTest(t, o, func(d deployTest) {
		p := &pages{deployTest: d}
		d.Serve("10.9.9.9:80", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.got = append(p.got, string(body)+r.Header.Get("X-Key"))
		}))
		d.Doproxy("apply", "-f", writeFile(t, "limits: {droplets: 8}\n"+webhookFile(webhook)))
		test(p)
	})
}

func webhookFile(fields string) string {
	return `notifications: {webhooks: [{name: pager, url: "http://10.9.9.9:80/alerts", ` + fields + "}]}\n"
}

// after waits, and returns the requests since its last call.
func (p *pages) after(d time.Duration) (got []string) {
	time.Sleep(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	got, p.got = p.got, nil
	p.t.Log(strings.Join(got, "\n"))
	return got
}

func (p *pages) expectAfter(d time.Duration, patterns ...string) {
	p.t.Helper()
	if got := p.after(d); !slices.EqualFunc(got, patterns, matchesPage) {
		p.t.Errorf("got %d pages, want %q", len(got), patterns)
	}
}

func matchesPage(page, pattern string) bool { return regexp.MustCompile(pattern).MatchString(page) }

//test:tier full (slow)
func TestPagesNameTheCause(t *testing.T) {
	failRequests := func(p *pages) {
		if err := p.Cloud.SetBehaviour(p.Context(), dosim.Selector{UserData: "shop:v2"}, dosim.Behaviour{ErrorRate: 1}); err != nil {
			p.t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		stage                  func(*pages)
		accountLimit           int
		cause, effect, command string
	}{
		"bad deploy": {
			stage: func(p *pages) { p.Doproxy("deploy", "web", "shop:v2", "--skip-guard"); failRequests(p) },
			cause: `[Gg]eneration \d \(shop:v2\) was deployed at`, effect: "requests fail", command: "rollback web",
		},
		"deploy that fails requests": {
			stage: func(p *pages) { failRequests(p); p.Try("deploy", "web", "shop:v2") },
			cause: `shop:v2.*rolled back`, effect: "clients are served|requests fail", command: "rollout",
		},
		"deploy that crashes": {
			stage: func(p *pages) {
				p.SetContainer("shop:v2", dosim.ContainerBehaviour{ExitCode: 3})
				p.Try("deploy", "web", "shop:v2")
			},
			cause: `[Gg]eneration.*exited with code 3`, effect: "clients are served", command: "rollout",
		},
		"crash loop": {
			stage: func(p *pages) { p.SetContainer("shop:v1", dosim.ContainerBehaviour{ExitCode: 3}) },
			cause: "pool.down.*crash loop: the container exited with code 3", effect: "clients get errors", command: "rollback web",
		},
		"failing check": {
			stage: func(p *pages) { p.Nodes[0].HAProxy.CutAll(true) },
			cause: "pool.down.*fails its health check: connection", effect: "clients get errors", command: "rollback web",
		},
		"expired token": {
			stage: func(p *pages) { p.RevokeToken(agenttest.Token) },
			cause: "DigitalOcean rejects the API token", effect: "clients are served", command: "cluster rotate-token",
		},
		"account's droplet limit": {
			stage: func(p *pages) { p.Doproxy("scale", "web=6", "--no-wait") }, accountLimit: 4,
			cause: "droplet limit", effect: "clients are served", command: "resume web",
		},
		"limits.droplets": {
			stage: func(p *pages) {
				p.Doproxy("apply", "-f", writeFile(p.t, "limits: {droplets: 1}\n"+webhookFile(chatWebhook)))
				p.Try("scale", "web=3", "--no-wait")
			},
			cause: "limits.droplets is 1", effect: "clients are served", command: "apply",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPages(t, agenttest.Options{Cloud: dosim.Options{DropletLimit: c.accountLimit}}, chatWebhook, func(p *pages) {
				p.Registry.Push("shop:v1", registrysim.Image{})
				p.Registry.Push("shop:v2", registrysim.Image{Build: 2})
				p.Doproxy("apply", "-f", writeFile(t, "{name: web, min: 1, template: {container: {image: 'shop:v1'}}, backend: {health_path: /health}}"))
				defer p.StartClients("web").Stop()
				c.stage(p)
				lines := strings.Split(strings.Join(p.after(3*time.Minute), `\n`), `\n`)
				if !slices.ContainsFunc(lines, func(line string) bool {
					return matchesPage(line, c.effect) && matchesPage(line, c.cause+".*Since .* UTC.*`doproxy "+c.command)
				}) {
					t.Errorf("no page has %q, %q and %q", c.effect, c.cause, c.command)
				}
				if status, _, _ := p.Try("status"); !matchesPage(status, "problem: .*"+c.cause) { // the web UI shows these problems
					t.Errorf("the status lacks the cause:\n%s", status)
				}
			})
		})
	}
}

func TestPagesDoNotCallFailingDropletsServing(t *testing.T) {
	withPages(t, agenttest.Options{}, chatWebhook, func(p *pages) {
		p.Registry.Push("shop:v1", registrysim.Image{})
		p.Doproxy("apply", "-f", writeFile(t, "{name: web, min: 2, template: {container: {image: 'shop:v1'}}}"))
		p.SetContainer("shop:v1", dosim.ContainerBehaviour{ExitCode: 3})
		p.expectAfter(2*time.Minute, "pool.down.*No droplet is healthy")
		if got, want := p.Doproxy("status", "-o", "json"), "2 of 2 droplets fail their health check"; !strings.Contains(got, want) {
			t.Errorf("got the status %s, want %q in it", got, want)
		}
	})
}

const pagerDutyWebhook = "format: pagerduty, incidents: critical, routing_key: geheim7890123456789012345678901x, headers: {X-Key: geheim-header}"

func TestPagesOfSharedServer(t *testing.T) {
	withPages(t, agenttest.Options{Configure: func(_ string, f *config.File) { f.Pools = nil }}, pagerDutyWebhook, func(p *pages) {
		p.CreateServer("app-0", "app")
		file := webhookFile(pagerDutyWebhook) + "pools:\n"
		for i := range 30 {
			file += "- " + memberPool(fmt.Sprint("site", i), "tag: app", "") + "\n"
		}
		p.Doproxy("apply", "-f", writeFile(t, file))
		p.Nodes[0].HAProxy.CutAll(true)
		p.expectAfter(time.Minute, `"trigger".*30 incidents.*app-0 fails its health check`)
		p.Nodes[0].HAProxy.CutAll(false)
		p.expectAfter(2*time.Minute, `"resolve"`)
	})
}

func TestPagesKeepSecrets(t *testing.T) {
	withPages(t, agenttest.Options{}, pagerDutyWebhook, func(p *pages) {
		backup := p.Doproxy("backup", "--allow-incomplete")
		shown := backup + p.Doproxy("restore", "--yes", "-f", writeFile(t, backup))
		p.Doproxy("webhook", "test", "pager")
		p.expectAfter(0, "geheim789.*geheim-header")
		for fields, want := range map[string]string{
			"format: pagerduty, incidents: info, routing_key: geheim": "32-character",
			"format: alertmanager":                            "incidents",
			"format: ntfy, routing_key: geheim":               "only for format pagerduty",
			"format: ntfy, incidents: info, group: true":      "only for the standard format",
			`format: ntfy, headers: {A: "geheim\nB: c"}`:      "printable ASCII",
			"format: ntfy, headers: {Content-Length: geheim}": "set by doproxy",
		} {
			_, errs, exit := p.Try("apply", "-f", writeFile(t, webhookFile(fields)))
			if shown += errs; exit == 0 || !strings.Contains(errs, want) {
				t.Errorf("%s: exit %d: %s", fields, exit, errs)
			}
		}
		for _, command := range []string{"status -o json", "events", "audit -o json", "store get settings", "webhook list -o json"} {
			shown += p.Doproxy(strings.Fields(command)...)
		}
		if leaks := regexp.MustCompile(".*geheim.*").FindAllString(shown, -1); leaks != nil {
			t.Errorf("secrets are shown: %q", leaks)
		}
	})
}

func TestPagesAreSilenced(t *testing.T) {
	withPages(t, agenttest.Options{}, pagerDutyWebhook, func(p *pages) {
		n := p.Nodes[0]
		p.Doproxy("scale", "web=1")
		p.expect(0, "would be silenced", "silence", "web", "--dry-run")
		for _, args := range []string{"", "shop", "--node lb-9", "web --for 800h", "web --node " + n.Name} {
			_, errs, exit := p.Try(strings.Fields("silence " + args)...)
			if t.Log(errs); exit == 0 {
				t.Errorf("silence %s succeeds", args)
			}
		}
		p.expect(0, "No silences", "silence", "list")
		backup := writeFile(t, strings.ReplaceAll(p.Doproxy("backup", "--allow-incomplete"), "min: 0", "min: 1"))
		p.expect(0, "are silenced until", "silence", "web", "--for", "3m", "--reason", "database upgrade")
		p.Doproxy("apply", "-f", backup)
		p.expect(0, "info alerts.silenced web: alerts are silenced until", "status")
		p.expect(0, "database upgrade", "silence", "list")
		t.Log(p.Doproxy("silence", "list"))
		n.HAProxy.CutAll(true)
		n.Stop()
		n.Start()
		p.expectAfter(2 * time.Minute)
		p.expectAfter(90*time.Second, `/test/outage/pool/web".*"trigger"`)
		p.expect(0, "No silences", "silence", "list")

		p.Doproxy("silence", "web") // the incident is open
		p.expectAfter(time.Minute)
		p.expect(0, "unmuted", "silence", "delete", "web")
		p.expectAfter(time.Minute, `/test/outage/pool/web/\w+".*"trigger"`)
		p.Doproxy("silence", "web")
		n.HAProxy.CutAll(false)
		p.expectAfter(2*time.Minute, `web".*"resolve"`, `web/.*"resolve"`)

		p.Doproxy("silence", "--node", n.Name, "--for", "2m")
		n.HAProxy.SetRunning(false)
		p.expectAfter(90 * time.Second)
		p.expectAfter(time.Minute, "outage/node/"+n.Name)
		n.HAProxy.SetRunning(true)
	})
}

//test:tier full (slow)
func TestPagesDoNotResolveWhatGetsWorse(t *testing.T) {
	// expectEscalation waits for the worse problem, repairs it, and wants the first one resolved only then.
	expectEscalation := func(p *pages, wait time.Duration, first, worse string, repair func()) {
		p.t.Helper()
		resolved := first + " web: resolved"
		if got := strings.Join(p.after(wait), "\n"); !strings.Contains(got, worse) || strings.Contains(got, resolved) {
			p.t.Errorf("want %s, and no resolution of %s", worse, first)
		}
		repair()
		if got := strings.Join(p.after(5*time.Minute), "\n"); !strings.Contains(got, resolved) {
			p.t.Errorf("%s is not resolved after the repair", first)
		}
	}
	t.Run("creates stop", func(t *testing.T) {
		withPages(t, agenttest.Options{Cloud: dosim.Options{DropletLimit: 4}}, chatWebhook, func(p *pages) {
			p.Doproxy("scale", "web=6", "--no-wait")
			expectEscalation(p, time.Hour, "pool.backoff", "pool.stopped", func() {
				p.Doproxy("scale", "web=1", "--no-wait")
				p.Doproxy("resume", "web")
			})
		})
	})
	t.Run("the last server fails", func(t *testing.T) {
		withPages(t, agenttest.Options{Configure: func(_ string, f *config.File) { f.Pools = nil }}, chatWebhook, func(p *pages) {
			p.CreateServer("app-0", "app")
			p.CreateServer("app-1", "app")
			p.Doproxy("apply", "-f", writeFile(t, memberPool("web", "tag: app", "")))
			haproxy := p.Nodes[0].HAProxy
			haproxy.Cut("app-0", true)
			p.expectAfter(3*time.Minute, "WARNING pool.degraded")
			haproxy.CutAll(true)
			expectEscalation(p, 5*time.Minute, "pool.degraded", "pool.down", func() {
				haproxy.CutAll(false)
				haproxy.Cut("app-0", false)
			})
		})
	})
}

func TestApplyWarnsOfLostPages(t *testing.T) {
	withPages(t, agenttest.Options{}, pagerDutyWebhook, func(p *pages) {
		apply := func(fields, want string) {
			t.Helper()
			out, errs, _ := p.Try("apply", "--dry-run", "-f", writeFile(t, "limits: {droplets: 8}\n"+webhookFile(fields)))
			if got := out + errs; !strings.Contains(got, want) || want == "" && strings.Contains(got, "webhook pager") {
				t.Errorf("%s: want %q in:\n%s", fields, want, got)
			}
		}
		apply(pagerDutyWebhook+", types: [pool.down]", "") // a filter follows an outage that changes its type
		apply(pagerDutyWebhook+", types: [pool, node.silent]", "")
		apply(pagerDutyWebhook+", types: [pool.down, pool.errors]", "")

		otherKey := strings.Replace(pagerDutyWebhook, "01x", "01y", 1)
		apply(otherKey, "")
		p.Doproxy("scale", "web=1")
		p.Nodes[0].HAProxy.CutAll(true)
		p.expectAfter(time.Minute, "trigger")
		apply(pagerDutyWebhook, "")
		apply(otherKey, "does not get the open incidents (outage/pool/web)")
	})
}
