package agent_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// guardRig deploys shop:v2 over shop:v1.
type guardRig struct {
	migrationRig
	old []string // the droplets of v1
}

var (
	failsAll = dosim.Behaviour{ErrorRate: 1, Container: dosim.ContainerBehaviour{Log: "relation users does not exist"}}
	// failsExceptHome passes probes, and health checks of /.
	failsExceptHome = dosim.Behaviour{ErrorRate: 1, HealthPath: "/", Container: failsAll.Container}
)

const checksHealth = "backend: {hosts: [shop.test], health_path: /health}"

func runGuarded(t *testing.T, keys string, test func(c guardRig)) {
	t.Helper()
	runMigrations(t, 3, func(m migrationRig) {
		m.Doproxy("apply", "-f", writeFile(t, "{name: shop, template: {container: {image: 'shop:v1', port: 8080}}, "+keys+"}\n"))
		c := guardRig{migrationRig: m}
		c.old = c.serving()
		test(c)
	})
}

func (c guardRig) serving() []string { return c.Leader().HAProxy.Servers("shop") }

func (c guardRig) script(image string, b dosim.Behaviour) {
	if err := c.Cloud.SetBehaviour(c.Context(), dosim.Selector{UserData: image}, b); err != nil {
		c.t.Fatal(err)
	}
}

// load requests /cart at an interval, or never for 0, until stop is called.
func (c guardRig) load(every time.Duration) (stop func()) {
	end, entry := make(chan struct{}), c.CurrentNodes()[2]
	var client sync.WaitGroup
	client.Go(func() {
		for tick := time.Tick(every); ; {
			select {
			case <-end:
				return
			case <-tick:
				entry.HAProxy.Get(c.Context(), "shop", "/cart")
			}
		}
	})
	return func() { close(end); client.Wait() }
}

func (c guardRig) awaitNewServing() {
	c.until("a new droplet serves", func() bool { return len(c.serving()) > len(c.old) })
}

// wantOnlyOld checks that the original droplets get all traffic back, and keep it.
func (c guardRig) wantOnlyOld() {
	c.t.Helper()
	for _, wait := range []time.Duration{3 * time.Second, 2 * time.Minute} {
		if time.Sleep(wait); !slices.Equal(c.serving(), c.old) {
			c.t.Fatalf("after %s, %v serve, want %v; %+v", wait, c.serving(), c.old, c.Conditions())
		}
	}
}

//test:tier full (slow)
func TestGuardRejectsFailingRelease(t *testing.T) {
	const busy, checksHome = 50 * time.Millisecond, "backend: {hosts: [shop.test]}"
	for name, test := range map[string]struct {
		keys      string
		every     time.Duration
		behaviour dosim.Behaviour
	}{
		"busy":                   {"min: 2, " + checksHealth, busy, failsAll},
		"no traffic":             {"min: 2, " + checksHealth, 0, failsAll},
		"one droplet":            {"min: 1, " + checksHealth, 5 * time.Second, failsAll},
		"short min_healthy_time": {"min: 2, rollout: {min_healthy_time: 1s}, " + checksHealth, 0, failsAll},
		"canary without traffic": {"min: 2, rollout: {canary: {}}, " + checksHealth, 0, failsAll},
		"one at a time":          {"min: 6, rollout: {max_surge: 1}, " + checksHome, busy, failsExceptHome},
		"quiet, and probes pass": {"min: 2, " + checksHome, 5 * time.Second, failsExceptHome},
	} {
		t.Run(name, func(t *testing.T) {
			runGuarded(t, test.keys, func(c guardRig) {
				defer c.load(test.every)()
				c.script("shop:v2", test.behaviour)
				evidence := "probes failed on the new droplets"
				if test.behaviour.HealthPath == "/" { // it passes its check
					evidence = "requests failed on the new droplets"
				}
				c.expect(5, "deploy shop shop:v2", "was rolled back", evidence, failsAll.Container.Log)
				c.wantOnlyOld()
			})
		})
	}
}

func TestGuardRejectsReleaseThatTimesOut(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {min_healthy_time: 1s}, backend: {hosts: [shop.test], timeout: 1500ms}", func(c guardRig) {
		c.script("shop:v2", dosim.Behaviour{Slow: dosim.Duration(1800 * time.Millisecond)})
		c.expect(5, "deploy shop shop:v2", "was rolled back", "no response within 1.5s")
		c.expect(0, "rollout history shop", "no response within 1.5s")
		c.wantOnlyOld()
	})
}

// TestGuardStopsMidway: a release breaks after it has replaced a droplet.
//
//test:tier full (slow)
func TestGuardStopsMidway(t *testing.T) {
	runGuarded(t, "min: 4, rollout: {max_surge: 1}, "+checksHealth, func(c guardRig) {
		defer c.load(100 * time.Millisecond)()
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.until("an old droplet drains", func() bool { return !slices.Contains(c.serving(), c.old[0]) })
		c.script("shop:v2", failsAll)
		c.expect(5, "rollout status shop --watch", "was rolled back")
		time.Sleep(3 * time.Minute)
		for _, name := range c.old[1:] {
			if !slices.Contains(c.serving(), name) {
				t.Errorf("%s was removed", name)
			}
		}
		for range 8 {
			if body, err := c.Leader().HAProxy.Get(c.Context(), "shop", "/"); !strings.Contains(body, "Version: v1") {
				t.Errorf("after the rollback: %q, %v", body, err)
			}
		}
	})
}

func TestGuardSurvivesLeaderChange(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {min_healthy_time: 5s}, "+checksHealth, func(c guardRig) {
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitNewServing()
		c.script("shop:v2", failsAll)
		c.Leader().Crash()
		time.Sleep(time.Minute)
		c.wantOnlyOld()
	})
}

func TestGuardPausesFailingRestart(t *testing.T) {
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		if err := c.Cloud.NextCreates(c.Context(), 2, failsAll); err != nil {
			t.Fatal(err)
		}
		c.expect(4, "rollout restart shop", "probes failed on the new droplets", failsAll.Container.Log)
		c.wantOnlyOld()
	})
}

//test:tier full (slow)
func TestGuardDoesNotSlowGoodRelease(t *testing.T) {
	for _, every := range []time.Duration{0, 100 * time.Millisecond} {
		took := map[string]time.Duration{}
		for _, guard := range []string{"rollback", "none"} {
			runGuarded(t, fmt.Sprintf("min: 2, rollout: {guard: %s}, %s", guard, checksHealth), func(c guardRig) {
				defer c.load(every)()
				began := time.Now()
				if strings.Contains(c.expect(0, "deploy shop shop:v2", "Success"), "unverified") {
					t.Error("the release is unverified")
				}
				took[guard] = time.Since(began)
			})
		}
		if took["rollback"] > took["none"]+time.Second {
			t.Errorf("with a request every %s, the deploy took %v", every, took)
		}
	}
}

// TestGuardIgnoresSharedOutage: the database fails just as the new droplets begin to serve.
//
//test:tier full (slow)
func TestGuardIgnoresSharedOutage(t *testing.T) {
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		defer c.load(100 * time.Millisecond)()
		go func() {
			c.awaitNewServing()
			c.script("shop:", failsAll)
		}()
		if strings.Contains(c.expect(4, "deploy shop shop:v2", "the old droplets fail too"), "Success") {
			t.Error("the command reports success, while every request fails")
		}
	})
}

// Too few requests fail for a rollback, but too many for "Success".
//
//test:tier full (slow)
func TestGuardReportsPartialFailure(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {max_error_rate: 60%}, "+checksHealth, func(c guardRig) {
		defer c.load(20 * time.Millisecond)()
		failsSome := failsAll
		failsSome.ErrorRate = 0.42
		c.script("shop:v2", failsSome)
		if out := c.expect(4, "deploy shop shop:v2", "is failing", "requests failed"); strings.Contains(out, "Success") {
			t.Errorf("the command reports success:\n%s", out)
		}
	})
}

//test:tier full (slow)
func TestGuardReportsUnverifiedRelease(t *testing.T) {
	runGuarded(t, "min: 1, backend: {tcp_port: 6379, access: [{allow: [0.0.0.0/0, '::/0']}]}", func(c guardRig) {
		c.expect(0, "deploy shop shop:v2", "The release is unverified: it got too few requests")
		c.expect(0, "rollout status shop", "unverified")
		time.Sleep(time.Minute)
		c.expect(0, "events", "generation 2 is unverified")
	})
}

//test:tier full (slow)
func TestGuardRespectsOperator(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {guard: none}, "+checksHealth, func(c guardRig) {
		c.script("shop:v2", failsAll)
		c.expect(0, "deploy shop shop:v2")
	})
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		defer c.load(100 * time.Millisecond)()
		c.expect(0, "deploy shop shop:v2")
		c.script("shop:v1", failsAll)
		c.expect(4, "rollout undo shop", "fails most of its requests")
		time.Sleep(time.Minute)
		if g := c.State().PoolGenerations("shop")[0]; g.Trigger != inventory.TriggerUndo {
			t.Errorf("the undo was reversed: %+v", g)
		}
	})
}
