package agent_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// releaseRig deploys releases of the pool web on a cluster of one node.
type releaseRig struct {
	*agenttest.Cluster
	t *testing.T
}

func runReleases(t *testing.T, test func(c releaseRig)) {
	t.Helper()
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) { test(releaseRig{c, t}) })
}

// apply returns the command that applies the pool with an image and further keys.
func (c releaseRig) apply(image, keys string, flags ...string) []string {
	file := writeFile(c.t, "{name: web, template: {region: nyc3, size: s-1vcpu-1gb, image: "+image+"}, "+
		"backend: {port: 8080, health_path: /health}, "+keys+"}\n")
	return append([]string{"apply", "-f", file, "--timeout", "30m"}, flags...)
}

func (c releaseRig) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Error(err)
	}
}

func (c releaseRig) behave(image string, b dosim.Behaviour) {
	c.check(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{Image: image}, b))
}

func (c releaseRig) pool() *inventory.Pool { return c.State().Pools.Get("web") }

// observe passes the serving droplets, by image, to a function every second until stop is called.
func (c releaseRig) observe(see func(serving map[string][]*inventory.Droplet)) (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-c.Context().Done():
				return
			case <-time.After(time.Second):
			}
			serving := map[string][]*inventory.Droplet{}
			for _, d := range c.LastState().PoolDroplets("web") {
				if d.Phase == inventory.Serving {
					serving[d.Image] = append(serving[d.Image], d)
				}
			}
			see(serving)
		}
	}()
	return func() { done <- struct{}{} }
}

// awaitOnly waits until the pool has exactly so many droplets, all of one image.
func (c releaseRig) awaitOnly(image string, count int) {
	awaitImages(c.Cluster, image, count)
	c.AwaitServing("web", count)
}

func (c releaseRig) hasCondition(kind inventory.EventType) bool {
	return slices.ContainsFunc(c.Conditions(), func(c inventory.Condition) bool { return c.Type == kind })
}

//test:tier full (slow)
func TestReleaseDiesLate(t *testing.T) {
	for name, test := range map[string]struct {
		size     int
		keys     string
		lifetime time.Duration
		most     int  // droplets of the release that may serve
		isPaused bool // otherwise it is rolled back
	}{
		"eight droplets":    {8, "rollout: {}", time.Minute, 6, true},
		"two droplets":      {2, "rollout: {}", time.Minute, 3, true},
		"without healing":   {4, "healing: {off: true}", time.Minute, 3, true},
		"most are replaced": {8, "rollout: {}", 150 * time.Second, 8, true},
		"as a canary":       {4, "rollout: {canary: {duration: 1m, min_requests: 10}}", 40 * time.Second, 1, false},
		"after its canary":  {6, "rollout: {max_surge: 1, canary: {duration: 30s, min_requests: 10}}", 150 * time.Second, 5, false},
	} {
		t.Run(name, func(t *testing.T) {
			runReleases(t, func(c releaseRig) {
				keys := fmt.Sprintf("max: 20, desired: %d, %s", test.size, test.keys)
				c.Doproxy(c.apply(formerImage, keys)...)
				isKilled := map[int64]bool{}
				stop := c.observe(func(serving map[string][]*inventory.Droplet) {
					for _, d := range serving[nextImage] {
						isDue := time.Since(d.Served) >= test.lifetime
						if isDue && !isKilled[d.ID] {
							c.check(c.Cloud.KillApp(c.Context(), int(d.ID)))
						}
						isKilled[d.ID] = isDue
					}
				})
				clients := c.StartClients("web")
				_, errs, exit := c.Try(c.apply(nextImage, keys)...)
				clients.Stop()
				if exit == cli.ExitOK || !strings.Contains(errs, "health check") {
					t.Errorf("apply: exit code %d\n%s", exit, errs)
				}
				if test.isPaused {
					if _, errs, exit := c.Try(c.apply(nextImage, keys)...); exit == cli.ExitOK || !strings.Contains(errs, "fixed template") {
						t.Errorf("second apply: exit code %d\n%s", exit, errs)
					}
				}
				if strings.Contains(keys, "healing") { // nothing replaces the dead droplets automatically
					c.Doproxy("rollout", "undo", "web")
					test.isPaused = false
				}
				c.awaitOnly(formerImage, test.size)
				bought := c.pool().NextOrdinal
				time.Sleep(15 * time.Minute)
				stop()
				if more := c.pool().NextOrdinal - bought; len(isKilled) > test.most || more > 0 {
					t.Errorf("%d droplets of the release served, and %d were created after it failed", len(isKilled), more)
				}
				if c.hasCondition(condition.RolloutFailed) != test.isPaused || (c.pool().Template.Image == nextImage) != test.isPaused {
					t.Errorf("image %s, conditions %+v", c.pool().Template.Image, c.Conditions())
				}
				if test.isPaused { // the cause is gone
					c.Doproxy("rollout", "resume", "web")
					c.awaitOnly(nextImage, test.size)
				}
			})
		})
	}
}

// TestReleaseDiesAfterRollout adds a droplet to a pool whose release has crashed. Its short life must not start an endless series of
// replacements.
//
//test:tier full (slow)
func TestReleaseDiesAfterRollout(t *testing.T) {
	runReleases(t, func(c releaseRig) {
		const keys = "max: 9, desired: 3, rollout: {max_surge: 100%}"
		c.Doproxy(c.apply(formerImage, keys)...)
		isKilled := map[int64]bool{}
		defer c.observe(func(serving map[string][]*inventory.Droplet) {
			for _, d := range serving[nextImage] {
				if !isKilled[d.ID] && time.Since(d.Served) >= 2*time.Minute {
					isKilled[d.ID] = true
					c.check(c.Cloud.KillApp(c.Context(), int(d.ID)))
				}
			}
		})()
		c.Doproxy(c.apply(nextImage, keys)...)
		time.Sleep(5 * time.Minute)
		if out := c.Doproxy("status"); !strings.Contains(out, "doproxy rollback web") {
			t.Errorf("status does not suggest a rollback: %s", out)
		}
		_, errs, exit := c.Try(c.apply(nextImage, keys, "--timeout", "1m")...)
		if exit == cli.ExitOK || !strings.Contains(errs, "not rolled back") || !strings.Contains(errs, "doproxy rollback web") {
			t.Errorf("second apply: exit code %d\n%s", exit, errs)
		}
		before := c.pool().NextOrdinal
		c.Doproxy("scale", "web=4", "--no-wait")
		time.Sleep(20 * time.Minute)
		if created := c.pool().NextOrdinal - before; created > 4 || !c.hasCondition(condition.HealingHeld) {
			t.Errorf("%d droplets were created; conditions %+v", created, c.Conditions())
		}
		c.Doproxy("rollout", "undo", "web")
		c.awaitOnly(formerImage, 4)
	})
}

//test:tier full (slow)
func TestReleaseRollsBackItsNumbers(t *testing.T) {
	const autoscaled = "min: 1, max: 20, autoscaling: {mode: on, target_utilization: 1, stabilization_window: 10s, requests_per_second: "
	for name, test := range map[string]struct{ before, after string }{
		"fewer":           {"max: 20, desired: 6", "max: 20, desired: 3"},
		"more":            {"max: 20, desired: 6", "max: 20, desired: 12"},
		"min and max":     {"min: 6, max: 6", "min: 3, max: 3"},
		"higher capacity": {autoscaled + "100}", autoscaled + "200}"},
		"lower capacity":  {autoscaled + "100}", autoscaled + "50}"},
	} {
		t.Run(name, func(t *testing.T) {
			runReleases(t, func(c releaseRig) {
				const canary = ", rollout: {canary: {}}, policy: {boot_deadline: 3m}"
				c.SetLoad("web", 550, 0)
				c.Doproxy(c.apply(formerImage, test.before+canary)...)
				time.Sleep(3 * time.Minute)
				c.AwaitServing("web", 6)
				spec, droplets, next := c.Doproxy("pools", "get", "web", "-o", "yaml"), c.Droplets("web"), c.pool().NextOrdinal
				c.behave(nextImage, dosim.Behaviour{NoApp: true})
				if _, _, exit := c.Try(c.apply(nextImage, test.after+canary)...); exit == cli.ExitOK {
					t.Error("apply succeeded")
				}
				time.Sleep(2 * time.Minute)
				if now, created := c.Droplets("web"), c.pool().NextOrdinal-next; !slices.Equal(now, droplets) || created != 1 {
					t.Errorf("droplets %v, want %v; %d were created, want only the canary", now, droplets, created)
				}
				if now := c.Doproxy("pools", "get", "web", "-o", "yaml"); now != spec {
					t.Errorf("got\n%s\nwant\n%s", now, spec)
				}
			})
		})
	}
}

// TestReleaseKeepsCapacity replaces six droplets with three that count double, and rolls that back.
//
//test:tier full (slow)
func TestReleaseKeepsCapacity(t *testing.T) {
	for _, surge := range []string{"1", "25%", "100%"} {
		t.Run(surge, func(t *testing.T) {
			runReleases(t, func(c releaseRig) {
				policy := ", rollout: {max_surge: " + surge + "}"
				c.Doproxy(c.apply(formerImage, "max: 6, desired: 6"+policy)...)
				least := 6
				stop := c.observe(func(serving map[string][]*inventory.Droplet) {
					least = min(least, len(serving[formerImage])+2*len(serving[nextImage]))
				})
				c.Doproxy(c.apply(nextImage, "max: 3, desired: 3"+policy)...)
				c.awaitOnly(nextImage, 3)
				if out := c.Doproxy("rollout", "undo", "web"); !strings.Contains(out, "desired: 3 → 6") {
					t.Errorf("undo: %s", out)
				}
				c.awaitOnly(formerImage, 6)
				stop()
				if created := c.pool().NextOrdinal; least < 6 || created != 6+3+6 {
					t.Errorf("the capacity fell to %d, and %d droplets were created", least, created)
				}
			})
		})
	}
}

func TestReleaseWithManualStartKeepsSize(t *testing.T) {
	runReleases(t, func(c releaseRig) {
		c.Doproxy(c.apply(formerImage, "max: 9, desired: 2")...)
		out := c.Doproxy(c.apply(nextImage, "max: 9, desired: 4, rollout: {start: manual}")...)
		time.Sleep(time.Minute)
		if droplets := c.Droplets("web"); len(droplets) != 2 || strings.Contains(out, "has 4 droplets") {
			t.Errorf("droplets %v, and apply said: %s", droplets, out)
		}
		c.Doproxy("create", "--timeout", "5m")
		c.awaitOnly(formerImage, 3)
		c.Doproxy("scale", "web=5") // a request of its own takes effect immediately, and is not rolled back
		c.awaitOnly(formerImage, 5)
		c.Doproxy("rollout", "undo", "web")
		if desired := c.pool().Desired; desired != 5 {
			t.Errorf("desired is %d after the undo", desired)
		}
	})
}

func TestReleaseKeepsSizeAfterDelete(t *testing.T) {
	runReleases(t, func(c releaseRig) {
		c.Doproxy(c.apply(formerImage, "max: 9, desired: 6")...)
		c.Doproxy(c.apply(nextImage, "max: 9, desired: 3, rollout: {start: manual}")...)
		c.Doproxy("delete", "web-0")
		time.Sleep(time.Minute)
		c.awaitOnly(formerImage, 5)
		c.Doproxy("rollout", "resume", "web")
		c.awaitOnly(nextImage, 2)
	})
}

//test:tier full (slow)
func TestReleaseOnPoolAtZero(t *testing.T) {
	for broken, working := range map[string]string{nextImage: formerImage, formerImage: nextImage, "neither": nextImage} {
		t.Run(broken+" is broken", func(t *testing.T) {
			runReleases(t, func(c releaseRig) {
				c.Doproxy(c.apply(formerImage, "max: 9, desired: 1")...)
				c.Doproxy("scale", "web=0")
				if broken != "neither" {
					c.behave(broken, dosim.Behaviour{NoApp: true})
				}
				out := c.Doproxy(c.apply(nextImage, "max: 9")...) + c.Doproxy("rollout", "status", "web", "--watch")
				if strings.Count(out, "untested") != 2 {
					t.Errorf("no droplet has served: %s", out)
				}
				for range 2 {
					c.Doproxy("scale", "web=2", "--timeout", "5m")
					c.check(c.Request(c.Nodes[0], "web"))
					awaitImages(c.Cluster, working, 2)
					time.Sleep(2 * time.Minute)
					c.Doproxy("scale", "web=0")
					c.AwaitServing("web", 0)
				}
			})
		})
	}
}

//test:tier full (slow)
func TestReleaseOnPoolAtZeroHasCanary(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(releaseRig)
		image   string
		verdict inventory.Verdict
	}{
		"it passes":          {func(releaseRig) {}, nextImage, inventory.VerdictPassed},
		"it fails its check": {func(c releaseRig) { c.behave(nextImage, dosim.Behaviour{ErrorRate: 1}) }, formerImage, ""},
		"it returns errors": {
			func(c releaseRig) { c.behave(nextImage, dosim.Behaviour{ErrorRate: 0.4}) }, formerImage, inventory.VerdictFailed,
		},
		"the old template is broken": {func(c releaseRig) { c.behave(formerImage, dosim.Behaviour{NoApp: true}) }, nextImage, ""},
		"the old image is deleted":   {func(c releaseRig) { c.check(c.Cloud.Retire(c.Context(), formerImage)) }, nextImage, ""},
	} {
		t.Run(name, func(t *testing.T) {
			runReleases(t, func(c releaseRig) {
				const keys = "max: 9, rollout: {canary: {duration: 1m, min_requests: 10}}, policy: {boot_deadline: 3m}"
				c.Doproxy(c.apply(formerImage, keys+", desired: 1")...)
				c.Doproxy("scale", "web=0")
				c.Doproxy(c.apply(nextImage, keys)...)
				generation := c.State().Rollouts.Get("web").Generation
				test.prepare(c)
				c.Doproxy("scale", "web=2", "--no-wait")
				clients := c.StartClients("web")
				time.Sleep(4 * time.Minute)
				c.awaitOnly(test.image, 2)
				clients.Stop()
				var verdict inventory.Verdict
				if a := c.State().Generation("web", generation).Analysis; a != nil && a.Verdict != inventory.VerdictPending {
					verdict = a.Verdict
				}
				if verdict != test.verdict {
					t.Errorf("verdict %q, want %q", verdict, test.verdict)
				}
			})
		})
	}
}

//test:tier full (slow)
func TestReleaseAfterImageWasDeleted(t *testing.T) {
	grow := func(c releaseRig) { c.Doproxy("scale", "web=4", "--no-wait") }
	first := func(c releaseRig) int { return int(c.State().Droplets.Get("web-0").ID) }
	for name, prepare := range map[string]func(releaseRig){
		"the pool grows":    grow,
		"a droplet is down": func(c releaseRig) { c.check(c.Cloud.KillApp(c.Context(), first(c))) },
		"a droplet is lost": func(c releaseRig) { c.check(c.DeleteDroplet(first(c))) },
		"the canary's first create fails": func(c releaseRig) {
			grow(c)
			_, err := c.Cloud.SetFault(c.Context(), dosim.Fault{Method: http.MethodPost, Path: "/v2/droplets",
				Body: map[string]any{"image": nextImage}, Kind: dosim.FaultCapacity, Count: 1})
			c.check(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runReleases(t, func(c releaseRig) {
				const keys = "max: 9, rollout: {canary: {duration: 30s, min_requests: 10}}"
				c.Doproxy(c.apply(formerImage, keys+", desired: 2")...)
				c.check(c.Cloud.Retire(c.Context(), formerImage))
				prepare(c)
				time.Sleep(3 * time.Minute)
				clients := c.StartClients("web")
				c.Doproxy(c.apply(nextImage, keys)...)
				clients.Stop()
				c.awaitOnly(nextImage, c.pool().Desired)
				for _, flag := range []string{"--dry-run", "--no-wait"} {
					_, errs, exit := c.Try("rollout", "undo", "web", flag)
					if exit != cli.ExitRefused || !strings.Contains(errs, "template.image") || c.pool().Template.Image != nextImage {
						t.Errorf("undo %s: exit code %d\n%s", flag, exit, errs)
					}
				}
			})
		})
	}
}

//test:tier full (slow)
func TestReleaseWithRejectedDelete(t *testing.T) {
	for _, status := range []int{http.StatusUnprocessableEntity, http.StatusInternalServerError} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			runReleases(t, func(c releaseRig) {
				c.Doproxy(c.apply(formerImage, "max: 9, desired: 3")...)
				_, err := c.Cloud.SetFault(c.Context(), dosim.Fault{Method: http.MethodDelete, Kind: dosim.FaultError, Status: status,
					Path: fmt.Sprint("/v2/droplets/", c.State().Droplets.Get("web-0").ID), Message: "the droplet is locked"})
				c.check(err)
				if out, errs, exit := c.Try(c.apply(nextImage, "max: 9, desired: 3")...); exit != cli.ExitOK || !strings.Contains(out+errs, "is locked") {
					t.Errorf("apply: exit code %d\n%s%s", exit, out, errs)
				}
				awaitImages(c.Cluster, nextImage, 3)
				if out, _, _ := c.Try("status"); !c.hasCondition(condition.DropletRefused) || !strings.Contains(out, "the droplet is locked") {
					t.Errorf("status: %s", out)
				}
				c.check(c.Cloud.ClearFaults(c.Context()))
				c.awaitOnly(nextImage, 3)
			})
		})
	}
}

//test:tier full (slow)
func TestNodesThatCannotCheckDoNotVote(t *testing.T) {
	for name, disable := range map[string]func(*agenttest.Node){
		"one is unresponsive": (*agenttest.Node).Crash,
		"two reject changes":  func(n *agenttest.Node) { n.HAProxy.RefuseChanges(errors.New("unknown keyword")) },
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
				c.Nodes[1].HAProxy.RefuseChanges(errors.New("unknown keyword"))
				disable(c.Nodes[2])
				time.Sleep(time.Minute)
				c.Doproxy("scale", "web=2", "--no-wait")
				time.Sleep(2 * time.Minute)
				if servers := c.Nodes[0].HAProxy.Servers("web"); len(servers) != 2 {
					t.Errorf("the working node sends requests to %v", servers)
				}
			})
		})
	}
}
