package agent_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/test/agenttest"
)

// pipeline runs commands as a CI job does.
type pipeline struct {
	*agenttest.Cluster
	t *testing.T
}

// file writes pool web with two droplets of an image. Each pair of edits replaces a text by the next.
func (p pipeline) file(image string, edits ...string) string {
	return writeFile(p.t, strings.NewReplacer(edits...).Replace(fmt.Sprintf(`pools:
- name: web
  desired: 2
  max: 50
  template: {region: nyc3, size: s-1vcpu-1gb, image: %s}
  backend: {port: 8080, health_path: /health}
  rollout: {min_healthy_time: 5s, healthy_deadline: 2m}
`, image)))
}

// expect runs a command and checks its exit code. A failure must have the text in its error, since CI jobs may hide progress.
func (p pipeline) expect(exit int, text, command string, args ...string) {
	p.t.Helper()
	out, errs, got := p.Try(slices.Concat([]string{"--no-progress", "--timeout", "20m"}, strings.Fields(command), args)...)
	said := errs
	if exit == cli.ExitOK {
		said += out
	}
	if got != exit || !strings.Contains(oneLine(said), text) || strings.Contains(errs, "--timeout 20m") {
		p.t.Errorf("doproxy %s: exit code %d, want %d and %q\n%s%s", command, got, exit, text, out, errs)
	}
}

// expectTwice also runs the command again, like a job that is retried.
func (p pipeline) expectTwice(exit int, text, command string, args ...string) {
	p.t.Helper()
	p.expect(exit, text, command, args...)
	p.expect(exit, text, command, args...)
}

// meanwhile runs another user's command five seconds from now. The result waits for it.
func (p pipeline) meanwhile(command string, args ...string) (wait func()) {
	var other sync.WaitGroup
	other.Go(func() {
		time.Sleep(5 * time.Second)
		p.expect(cli.ExitOK, "", command, args...)
	})
	return other.Wait
}

func (p pipeline) behave(image string, b dosim.Behaviour) {
	if err := p.Cloud.SetBehaviour(context.Background(), dosim.Selector{Image: image}, b); err != nil {
		p.t.Fatal(err)
	}
}

// TestExitCodeContract checks that a waiting command exits 0 only when the cluster serves what was requested, whoever requested it and
// however often, and that any other exit names the reason. Each case starts with two serving droplets.
//
//test:tier full (slow)
func TestExitCodeContract(t *testing.T) {
	const apply, watch, refused = "apply -f", "rollout status web --watch", "connection refused"
	for name, run := range map[string]func(p pipeline){
		"a release that another job started": func(p pipeline) {
			p.Doproxy("apply", "--no-wait", "-f", p.file(nextImage))
			p.expect(cli.ExitOK, "generation 2", apply, p.file(nextImage))
			for _, d := range p.State().PoolDroplets("web") {
				if d.Image != nextImage {
					p.t.Errorf("apply has returned, and %s still has %s", d.Name, d.Image)
				}
			}
			p.expect(cli.ExitOK, "unchanged", apply, p.file(nextImage))
		},
		"a release that never gets healthy, then resume": func(p pipeline) {
			p.behave(nextImage, dosim.Behaviour{NoApp: true})
			p.expectTwice(cli.ExitTimeout, refused, "apply --timeout 35s -f", p.file(nextImage))
			p.expectTwice(cli.ExitTimeout, refused, apply, p.file(nextImage))
			p.expect(cli.ExitTimeout, refused, "restore --yes -f", p.file(nextImage))
			p.expect(cli.ExitTimeout, refused, watch)
			p.expect(cli.ExitTimeout, refused, "follow pools.web.rollout")
			p.behave(nextImage, dosim.Behaviour{})
			p.Doproxy("resume", "web")
			p.expect(cli.ExitOK, "", watch)
		},
		"a rejected image": func(p pipeline) {
			if err := p.Cloud.Retire(context.Background(), nextImage); err != nil {
				p.t.Fatal(err)
			}
			p.expectTwice(cli.ExitRefused, "image", apply, p.file(nextImage))
			p.expect(cli.ExitOK, "", "rollout undo web")
			p.expect(cli.ExitOK, "rolled back", "apply --dry-run -f", p.file(nextImage))
		},
		"a failed canary": func(p pipeline) {
			p.behave(nextImage, dosim.Behaviour{ErrorRate: 1})
			defer p.StartClients("web").Stop()
			file := p.file(nextImage, "rollout: {", "rollout: {canary: {}, ")
			p.expect(cli.ExitStale, "canary", apply, file)
			p.expectTwice(cli.ExitStale, "canary", watch)
			p.expect(cli.ExitOK, "", watch+" --generation 3")
			p.expect(cli.ExitOK, "failed as generation 2", "apply --dry-run -f", file)
			p.expect(cli.ExitStale, "canary", apply, file)
			p.expect(cli.ExitOK, "", apply, p.file(formerImage))
		},
		"a limit stalls a rollout, and is raised": func(p pipeline) {
			p.expectTwice(cli.ExitTimeout, "limits.droplets", apply, p.file(nextImage, "pools:", "limits: {droplets: 2}\npools:"))
			p.expect(cli.ExitOK, "generation 2", apply, p.file(nextImage, "pools:", "limits: {droplets: 3}\npools:"))
		},
		"a limit stalls a rollout, which then needs no surge": func(p pipeline) {
			p.expect(cli.ExitTimeout, "limits.droplets", apply, p.file(nextImage, "pools:", "limits: {droplets: 2}\npools:"))
			p.expect(cli.ExitOK, "generation 2", apply, p.file(nextImage, "rollout: {", "rollout: {max_surge: 0, max_unavailable: 1, "))
		},
		"a surge droplet fills the limit": func(p pipeline) {
			p.behave(nextImage, dosim.Behaviour{NoApp: true})
			p.expect(cli.ExitTimeout, refused, apply, p.file(nextImage, "pools:", "limits: {droplets: 3}\npools:"))
			p.expect(cli.ExitTimeout, "limits.droplets", "create --timeout 20s")
			p.expect(cli.ExitTimeout, "limits.droplets", "scale web=3 --timeout 20s")
		},
		"the surge droplet of a paused rollout fills the limit": func(p pipeline) {
			defer p.meanwhile("rollout pause web")()
			p.expect(cli.ExitRefused, "resume", apply, p.file(nextImage, "pools:", "limits: {droplets: 3}\npools:"))
			p.expect(cli.ExitFailed, "pool web", "create") // it keeps that droplet, and creates none
			p.AwaitServing("web", 3)
		},
		"the first droplets fail their check": func(p pipeline) {
			file := p.file(formerImage, "name: web", "name: api\n  policy: {boot_deadline: 2m}", "port: 8080", "paths: [/api], port: 81")
			p.expectTwice(cli.ExitTimeout, refused, "apply --timeout 30s -f", file)
			p.expect(cli.ExitTimeout, refused, "rollout status api --watch --timeout 5s")
			p.expect(cli.ExitOK, refused+" on port 81", "status")
			p.expect(cli.ExitOK, refused+" on port 81", "events")
			p.expectTwice(cli.ExitRefused, refused, "apply --timeout 1h -f", file)
		},
		"the application is down": func(p pipeline) {
			p.behave(formerImage, dosim.Behaviour{NoApp: true})
			time.Sleep(15 * time.Second)
			p.expect(cli.ExitTimeout, refused, apply, p.file(formerImage))
			p.expect(cli.ExitTimeout, refused, "scale web=2")
			p.expect(cli.ExitTimeout, refused, watch)
		},
		"maintenance while the application is down": func(p pipeline) {
			p.behave(formerImage, dosim.Behaviour{NoApp: true})
			time.Sleep(15 * time.Second)
			p.expectTwice(cli.ExitOK, "", "apply --timeout 10s -f", p.file(formerImage, "port:", "maintenance: {enabled: true}, port:"))
		},
		"HAProxy rejects the backend": func(p pipeline) {
			for _, n := range p.Nodes {
				n.HAProxy.RefuseBackends(func(b haproxy.Backend) bool { return b.Balance == "random" })
			}
			p.expectTwice(cli.ExitRefused, "HAProxy", "apply --at-once -f", p.file(formerImage, "port:", "balance: random, port:"))
			p.expectTwice(cli.ExitRefused, "HAProxy", apply, p.file(formerImage, "web", "api", "port:", "paths: [/api], port:"))
		},
		"a manual start": func(p pipeline) {
			p.expectTwice(cli.ExitOK, "doproxy rollout resume web", apply, p.file(nextImage, "rollout: {", "rollout: {start: manual, "))
			p.expect(cli.ExitRefused, "doproxy rollout resume web", watch)
		},
		"a paused rollout": func(p pipeline) {
			defer p.meanwhile("rollout pause web --reason incident")()
			p.expectTwice(cli.ExitRefused, "incident", apply, p.file(nextImage))
			p.expect(cli.ExitOK, "incident", apply, p.file(nextImage, "max: 50", "max: 40"))
			p.expect(cli.ExitOK, "", "rollout resume web")
		},
		"a paused pool": func(p pipeline) {
			p.Doproxy("pause", "web", "--reason", "incident")
			p.expectTwice(cli.ExitOK, "incident", apply, p.file(formerImage, "max: 50", "max: 40"))
			p.expectTwice(cli.ExitTimeout, "incident", apply, p.file(nextImage))
			p.expect(cli.ExitOK, "incident", apply, p.file(nextImage, "port:", "balance: random, port:"))
			for _, n := range p.Nodes {
				if got := n.HAProxy.Backend("web").Balance; got != "random" {
					p.t.Errorf("apply has returned, and %s still balances by %q", n.Name, got)
				}
			}
			p.Doproxy("resume", "web")
			p.expect(cli.ExitOK, "", watch)
		},
		"a paused pool is scaled in during a rollout": func(p pipeline) {
			p.Doproxy("pause", "web", "--reason", "incident")
			p.expect(cli.ExitTimeout, "incident", apply, p.file(nextImage))
			p.expectTwice(cli.ExitTimeout, "incident", "scale web=1 --timeout 20s")
			p.expect(cli.ExitOK, "droplets are left: the pool or the cluster is paused", "status")
			p.Doproxy("resume", "web")
			p.expect(cli.ExitOK, "", watch)
		},
		"a file wakes a pool with an untested template": func(p pipeline) {
			p.Doproxy("scale", "web=0")
			p.behave(nextImage, dosim.Behaviour{NoApp: true})
			p.expect(cli.ExitOK, "untested", apply, p.file(nextImage, "desired: 2", "desired: 0"))
			p.expectTwice(cli.ExitTimeout, refused, apply, p.file(nextImage))
		},
		"a canary without traffic outlasts the timeout": func(p pipeline) {
			file := p.file(nextImage, "rollout: {", "rollout: {canary: {}, guard: none, ") // a guard would take the canary's place
			p.expectTwice(cli.ExitTimeout, "generation 2 canary", "apply --timeout 1m -f", file)
			p.expect(cli.ExitOK, "has 3 droplets serving", "scale web=2")
		},
		"an undeletable droplet fills max": func(p pipeline) {
			fault := dosim.Fault{Method: http.MethodDelete, Path: "/v2/droplets/*", Kind: dosim.FaultError, Status: http.StatusUnprocessableEntity}
			if _, err := p.Cloud.SetFault(p.Context(), fault); err != nil {
				p.t.Fatal(err)
			}
			p.expectTwice(cli.ExitTimeout, "max is 2", apply, p.file(nextImage, "max: 50", "max: 2"))
			p.expect(cli.ExitTimeout, "is still billed", apply, p.file(nextImage, "max: 50", "max: 2"))
			p.expect(cli.ExitOK, "generation 2", apply, p.file(nextImage))
		},
		"a paused cluster": func(p pipeline) {
			p.Doproxy("pause", "--reason", "incident")
			p.expect(cli.ExitTimeout, "incident", apply, p.file(nextImage))
			p.Doproxy("resume")
			p.expect(cli.ExitOK, "", watch)
		},
		"another job lowers the size": func(p pipeline) {
			defer p.meanwhile("scale web=3 --no-wait")()
			p.expect(cli.ExitStale, "desired", "scale web=5")
			defer p.meanwhile("scale web=3 --no-wait")()
			p.expect(cli.ExitStale, "desired", apply, p.file(formerImage, "desired: 2", "desired: 5"))
		},
		"another job adds droplets": func(p pipeline) {
			defer p.meanwhile("scale web=+1")()
			p.expect(cli.ExitOK, "", "scale web=+1")
		},
		"another job replaces the backend": func(p pipeline) {
			defer p.meanwhile(apply, p.file(formerImage, "port:", "balance: first, port:"))()
			p.expect(cli.ExitStale, "backend", apply, p.file(formerImage, "port:", "balance: random, port:"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{Nodes: 2}, func(c *agenttest.Cluster) {
				p := pipeline{c, t}
				p.Doproxy("apply", "-f", p.file(formerImage))
				run(p)
			})
		})
	}
}

// TestApplyNamesWhatTheFileHides checks that apply mentions a pool that the file omits, and a max that is too low for the load.
func TestApplyNamesWhatTheFileHides(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		p := pipeline{c, t}
		const autoscaled = "min: 1\n  autoscaling: {mode: on, requests_per_second: 10}"
		p.Doproxy("apply", "-f", p.file(formerImage, "desired: 2", autoscaled))
		p.SetLoad("web", 60, 1)
		time.Sleep(10 * time.Minute)
		const needs = "needs 8 droplets, but max is 3"
		p.expect(cli.ExitOK, needs, "apply --dry-run -f", p.file(formerImage, "desired: 2", autoscaled, "max: 50", "max: 3"))

		other := p.file(formerImage, "web", "api", "port:", "paths: [/api], port:")
		p.expect(cli.ExitOK, "not in the file: web", "apply --dry-run -f", other)
		p.expect(cli.ExitOK, "not in the file: web", "apply -f", other)
	})
}
