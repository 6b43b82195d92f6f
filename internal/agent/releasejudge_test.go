package agent_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// These tests show when working droplets leave for new ones.

const (
	fiveHertz = 200 * time.Millisecond
	hourlyAge = "min: 2, policy: {max_age: 1h}, " + checksHealth
)

func (c guardRig) wantServing(want ...string) {
	c.t.Helper()
	if diff := cmp.Diff(want, c.serving()); diff != "" {
		c.t.Fatalf("serving droplets (-want +got):\n%s\n%s", diff, c.Doproxy("events"))
	}
}

func (c guardRig) awaitOldDrained() {
	c.t.Helper()
	c.until("the old droplets drain", func() bool {
		return !slices.ContainsFunc(c.serving(), func(name string) bool { return slices.Contains(c.old, name) })
	})
}

func (c guardRig) wantWithout(out, text string) {
	c.t.Helper()
	if strings.Contains(out, text) {
		c.t.Errorf("the output has %q:\n%s", text, out)
	}
}

//test:tier full (slow)
func TestBadReplacementForAgeStopsFurtherOnes(t *testing.T) {
	for name, test := range map[string]struct {
		image    dosim.Behaviour
		every    time.Duration
		created  int64
		evidence string
	}{
		"it fails its check, with clients": {failsAll, fiveHertz, 4, "probes"},
		"it fails some requests":           {dosim.Behaviour{ErrorRate: 0.4}, fiveHertz, 4, "requests"},
		"it fails its check":               {failsAll, 0, 4, "probes"},
		"it fails only clients' paths":     {dosim.Behaviour{ErrorRate: 1, HealthPath: "/"}, fiveHertz, 4, "requests"},
	} {
		t.Run(name, func(t *testing.T) {
			keys := hourlyAge
			if test.image.HealthPath != "" {
				keys = strings.Replace(keys, ", health_path: /health", "", 1)
			}
			runGuarded(t, keys, func(c guardRig) {
				c.check(c.Cloud.NextCreates(c.Context(), 2, test.image))
				time.Sleep(58 * time.Minute)
				stop := c.load(test.every)
				time.Sleep(5 * time.Minute)
				stop()
				c.wantServing(c.old...)

				replaceLeader(c.Cluster)
				time.Sleep(10 * time.Minute)
				c.wantCreated("shop", test.created)
				c.expect(0, "status", "replacements are stopped", test.evidence+" failed on the new droplets")

				c.expect(0, "resume shop")
				c.awaitOldDrained()
				c.wantCreated("shop", test.created+2)
			})
		})
	}
}

//test:tier full (slow)
func TestReplacementForAgeThatNeverStartsIsNotBoughtInALoop(t *testing.T) {
	runGuarded(t, hourlyAge, func(c guardRig) {
		c.check(c.Cloud.NextCreates(c.Context(), 20, dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1}}))
		time.Sleep(80 * time.Minute)
		c.wantServing(c.old...)
		if got := c.pool().NextOrdinal; got > 6 {
			t.Errorf("%d droplets were created, want at most 6", got)
		}
		c.expect(0, "status", "replacements are stopped", "unable to start")
	})
}

//test:tier full (slow)
func TestNoReplacementForAgeStartsWhileRequestsFail(t *testing.T) {
	runGuarded(t, hourlyAge, func(c guardRig) {
		time.Sleep(57 * time.Minute)
		defer c.load(fiveHertz)()
		c.script("shop:", failsAll)
		time.Sleep(6 * time.Minute)
		c.wantCreated("shop", 2)

		c.script("shop:", dosim.Behaviour{})
		c.awaitOldDrained()
	})
}

func TestFailedHealthCheckRestartsMinHealthyTime(t *testing.T) {
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitNewServing()
		time.Sleep(3 * time.Second)
		c.script("shop:v2", dosim.Behaviour{Unhealthy: true})
		time.Sleep(18 * time.Second)
		c.script("shop:v2", dosim.Behaviour{})

		recovered := time.Now()
		c.awaitOldDrained()
		if got, want := time.Since(recovered), 30*time.Second; got < want {
			t.Errorf("the old droplets left %s after the failures ended, want at least %s", got, want)
		}
		c.expect(0, "rollout status shop --follow")
	})
}

//test:tier full (slow)
func TestNewDropletsStayThroughShortOutage(t *testing.T) {
	runGuarded(t, "min: 2, backend: {hosts: [shop.test], health_path: /health, sticky_cookie: S}", func(c guardRig) {
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitOldDrained()
		c.script("shop:v2", dosim.Behaviour{Unhealthy: true})
		time.Sleep(9 * time.Second)
		c.script("shop:v2", dosim.Behaviour{})

		c.expect(0, "rollout status shop --follow")
		c.wantCreated("shop", 4)
	})
}

//test:tier full (slow)
func TestReleaseThatFailsDefaultHealthCheckFailsSoon(t *testing.T) {
	runGuarded(t, "min: 2, backend: {hosts: [shop.test]}", func(c guardRig) {
		c.script("shop:v2", dosim.Behaviour{Status: 500, Container: failsAll.Container})
		began := time.Now()
		out := c.expect(4, "deploy shop shop:v2", "HTTP status 500", failsAll.Container.Log)
		if got, want := time.Since(began), 2*time.Minute; got > want {
			t.Errorf("the deploy failed after %s, want at most %s", got, want)
		}
		c.wantWithout(out, "0.0.0.0")
	})
}

//test:tier full (slow)
func TestClientsDoNotOutweighProbes(t *testing.T) {
	// Probes request /, which fails. Clients and health checks request /cart, which works.
	failsHome := dosim.Behaviour{ErrorRate: 1, ErrorStatus: 503, HealthPath: "/cart"}
	const keys = "min: 2, backend: {hosts: [shop.test], health_path: /cart}"

	t.Run("with clients", func(t *testing.T) {
		runGuarded(t, keys, func(c guardRig) {
			defer c.load(time.Second)()
			c.script("shop:v2", failsHome)
			c.expect(5, "deploy shop shop:v2", "probes failed")
		})
	})
	t.Run("without clients", func(t *testing.T) {
		runGuarded(t, keys, func(c guardRig) {
			c.script("shop:v2", failsHome)
			c.expect(5, "deploy shop shop:v2", "probes failed", "--skip-guard")
			c.expect(0, "deploy shop shop:v2 --skip-guard")
			c.script("shop:v3", failsHome)
			c.script("shop:v2", dosim.Behaviour{})
			c.expect(5, "deploy shop shop:v3", "probes failed") // the flag was for one deploy
		})
	})
}

func TestBrokenDropletsLeaveAsSoonAsTheFixWorks(t *testing.T) {
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		defer c.load(fiveHertz)()
		c.script("shop:v1", failsAll)
		time.Sleep(20 * time.Second)
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitNewServing()

		began := time.Now()
		c.awaitOldDrained()
		if got, want := time.Since(began), 15*time.Second; got > want {
			t.Errorf("the broken droplets served for another %s, want at most %s", got, want)
		}
		c.expect(0, "rollout status shop --follow")
		c.wantCreated("shop", 4)
	})
}

// Without surge, the new droplets serve before they have passed a probe.
func TestProbesContinueUntilTheyVerify(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {max_surge: 0, max_unavailable: 1}, "+checksHealth, func(c guardRig) {
		c.script("shop:v2", failsAll)
		go func() {
			c.until("a new droplet serves", func() bool {
				return slices.ContainsFunc(c.serving(), func(name string) bool { return !slices.Contains(c.old, name) })
			})
			time.Sleep(3 * time.Second)
			c.script("shop:v2", dosim.Behaviour{})
		}()
		c.wantWithout(c.expect(0, "deploy shop shop:v2", "Success"), "unverified")
	})
}

//test:tier full (slow)
func TestSharedOutageHoldsTheRollout(t *testing.T) {
	const keys = "min: 2, rollout: {healthy_deadline: 3m}, " + checksHealth
	beginOutage := func(c guardRig, fault dosim.Behaviour) {
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitNewServing()
		c.script("shop:", fault)
	}

	for name, test := range map[string]struct {
		fault dosim.Behaviour
		every time.Duration
		// created includes the new droplets twice if the nodes report the outage, because they are then stopped once.
		created int64
	}{
		"requests fail":      {failsAll, fiveHertz, 6},
		"probes fail":        {failsAll, 0, 4},
		"health checks fail": {dosim.Behaviour{Unhealthy: true}, 0, 6},
	} {
		t.Run(name+", and recover", func(t *testing.T) {
			runGuarded(t, keys, func(c guardRig) {
				defer c.load(test.every)()
				beginOutage(c, test.fault)
				time.Sleep(time.Minute)
				replaceLeader(c.Cluster)
				time.Sleep(time.Minute)
				c.expect(0, "rollout status shop", "the old droplets fail too")

				c.script("shop:", dosim.Behaviour{})
				c.wantWithout(c.expect(0, "rollout status shop --follow"), "unverified")
				c.wantCreated("shop", test.created)
			})
		})
		t.Run(name+" until the deadline", func(t *testing.T) {
			runGuarded(t, keys, func(c guardRig) {
				defer c.load(test.every)()
				beginOutage(c, test.fault)
				c.expect(4, "deploy shop shop:v2", "the old droplets fail too")
				c.expect(4, "deploy shop shop:v2", "the old droplets fail too")

				c.script("shop:", dosim.Behaviour{})
				time.Sleep(30 * time.Second)
				c.wantServing(c.old...)
				c.wantCreated("shop", test.created)
				c.expect(0, "rollout resume shop", "Success")
			})
		})
	}
}

//test:tier full (slow)
func TestFailuresFromBeforeDoNotBlock(t *testing.T) {
	for name, every := range map[string]time.Duration{"requests": fiveHertz, "probes": 0} {
		t.Run(name, func(t *testing.T) {
			runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
				defer c.load(every)()
				c.script("shop:", failsAll)
				time.Sleep(20 * time.Second)
				c.expect(4, "deploy shop shop:v2", "is failing", "stays in effect")
			})
		})
	}
}

//test:tier full (slow)
func TestRequireVerified(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {max_error_rate: 60%}, "+checksHealth, func(c guardRig) {
		defer c.load(20 * time.Millisecond)()
		c.script("shop:v2", dosim.Behaviour{ErrorRate: 0.4})
		c.expect(4, "deploy shop shop:v2 --require-verified", "is failing", "requests failed")
		c.expect(4, "deploy shop shop:v2 --require-verified", "is failing")
		c.expect(4, "deploy shop shop:v2", "is failing")
		c.expect(0, "rollout history shop -o table", "failing")
	})
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		c.expect(2, "deploy shop shop:v2 --require-verified --skip-guard", "--skip-guard")
		c.expect(2, "deploy shop shop:v2 --require-verified --no-wait", "--no-wait")
		c.expect(0, "deploy shop shop:v2 --require-verified", "Success")
		c.expect(0, "deploy shop shop:v3 --skip-guard")
		c.expect(4, "deploy shop shop:v3 --require-verified", "the guard was skipped")
	})
}

//test:tier full (slow)
func TestRollbackToBrokenReleaseFails(t *testing.T) {
	for name, every := range map[string]time.Duration{"requests": fiveHertz, "probes": 0} {
		t.Run(name, func(t *testing.T) {
			runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
				defer c.load(every)()
				c.expect(0, "deploy shop shop:v2")
				working := c.serving()
				c.script("shop:v1", failsAll)

				c.wantWithout(c.expect(4, "rollback shop", name+" failed", "--to 2"), "Success")
				c.expect(4, "rollback shop", "already a rollback", "--to N): 2;")
				time.Sleep(time.Minute)
				c.expect(0, "rollback shop --to 2", "Success")
				c.wantServing(working...)
			})
		})
	}
}

//test:tier full (slow)
func TestRollbackThatLeavesSiteDownFails(t *testing.T) {
	for name, prepare := range map[string]func(c guardRig){
		"just after a fix": func(c guardRig) {
			c.script("shop:v1", failsAll)
			c.expect(0, "deploy shop shop:v2")
		},
		"during an outage": func(c guardRig) {
			c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
			c.awaitNewServing()
			c.script("shop:", failsAll)
			time.Sleep(30 * time.Second)
		},
		"with no droplet to replace": func(c guardRig) {
			c.script("shop:v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{PullError: "denied"}})
			c.expect(4, "deploy shop shop:v2")
			c.script("shop:v1", failsAll)
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
				defer c.load(fiveHertz)()
				prepare(c)
				c.wantWithout(c.expect(4, "rollback shop", "fails most of its requests"), "Success")
			})
		})
	}
}

// A rollback that replaces no droplet ends before a quiet site has had enough requests for a verdict.
func TestRollbackThatLeavesQuietSiteDownFails(t *testing.T) {
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		c.script("shop:v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1}})
		c.expect(4, "deploy shop shop:v2")
		c.script("shop:v1", failsAll)
		stop := c.load(time.Second)
		time.Sleep(2 * time.Minute)
		stop()
		time.Sleep(3 * time.Second)

		c.wantWithout(c.expect(4, "rollback shop", "fails most of its requests"), "--to 2")
	})
}

//test:tier full (slow)
func TestSecondDeployInheritsOutage(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {healthy_deadline: 90s}, "+checksHealth, func(c guardRig) {
		defer c.load(fiveHertz)()
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitNewServing()
		c.script("shop:", failsAll)
		time.Sleep(30 * time.Second)
		c.expect(4, "deploy shop shop:v3", "fail")

		c.script("shop:v4", dosim.Behaviour{})
		c.expect(0, "deploy shop shop:v4", "Success")
	})
}

//test:tier full (slow)
func TestRepeatedRollbackJoins(t *testing.T) {
	runGuarded(t, "min: 2, rollout: {keep_previous: 0s}, "+checksHealth, func(c guardRig) {
		c.expect(0, "deploy shop shop:v2")
		c.expect(0, "rollback shop --no-wait")
		c.expect(0, "rollback shop --to 1 --no-wait")
		c.expect(0, "rollback shop", "Success", "generation 3")
		c.expect(4, "rollback shop", "nothing to undo")
	})
}

//test:tier full (slow)
func TestDeployReusesKeptDroplets(t *testing.T) {
	for name, keys := range map[string]string{"defaults": "min: 2", "at max": "min: 2, max: 2", "canary": "min: 2, rollout: {canary: {duration: 10s}}"} {
		t.Run(name, func(t *testing.T) {
			runGuarded(t, keys+", "+checksHealth, func(c guardRig) {
				defer c.load(20 * time.Millisecond)()
				c.expect(0, "deploy shop shop:v2")
				time.Sleep(10 * time.Second)
				c.expect(0, "deploy shop shop:v1", "Success")
				c.wantServing(c.old...)
				c.wantCreated("shop", 4)
			})
		})
	}
}

//test:tier full (slow)
func TestReusedDropletsAreJudged(t *testing.T) {
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		c.expect(0, "deploy shop shop:v2")
		c.script("shop:v1", failsAll)
		c.old = c.serving()
		c.expect(5, "deploy shop shop:v1", "was rolled back")
		c.wantOnlyOld()
	})
}

func TestPoolAtItsMaxKeepsDroplets(t *testing.T) {
	runGuarded(t, "min: 2, max: 2, "+checksHealth, func(c guardRig) {
		c.expect(0, "deploy shop shop:v2")
		time.Sleep(time.Minute)
		c.expect(0, "rollback shop")
		c.wantServing(c.old...)
	})
}

//test:tier full (slow)
func TestHistoryHasEachOutcome(t *testing.T) {
	runGuarded(t, "min: 1, "+checksHealth, func(c guardRig) {
		c.script("shop:v2", failsAll)
		c.expect(5, "deploy shop shop:v2")
		time.Sleep(time.Minute) // otherwise the next deploy races the leader, and may supersede the rollback
		c.expect(0, "deploy shop shop:v3 --no-wait")
		c.expect(0, "deploy shop shop:v4")
		c.expect(0, "rollback shop")

		// A row of the table may wrap.
		got := strings.Join(strings.Fields(c.Doproxy("rollout", "history", "shop", "-o", "table")), " ")
		want := regexp.MustCompile(`undo: .*; rolled back: by request .* shop:v3 [^;]*; superseded.* revert: .* generation 1 again ` +
			`[^;]*; rolled back: \d+ of \d+ probes failed`)
		if !want.MatchString(got) {
			t.Errorf("got %s\nwant %s", got, want)
		}
	})
}

func TestDeployIgnoresCorrectedBackend(t *testing.T) {
	runGuarded(t, "min: 2, "+checksHealth, func(c guardRig) {
		c.script("shop:v2", dosim.Behaviour{HealthPath: "/up"})
		go func() {
			time.Sleep(time.Minute)
			c.Doproxy("apply", "--no-wait", "--at-once", "-f", writeFile(t,
				"{name: shop, min: 2, template: {container: {image: 'shop:v1', port: 8080}}, backend: {hosts: [shop.test], health_path: /up}}"))
		}()
		c.expect(0, "deploy shop shop:v2", "Success")
	})
}

func TestRemovingSplitDoesNotTakeSiteDown(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		file := func(split string) string {
			return writeFile(t, "pools:\n- {name: blue, min: 0, template: {container: {image: 'shop:v1'}}, backend: {hosts: [a.test]"+split+"}}\n"+
				"- {name: green, min: 1, template: {container: {image: 'shop:v2'}}, backend: {target_only: true}}")
		}
		c.Doproxy("apply", "-f", file(", split: [{pool: green, weight: 100}]"))

		c.expect(4, "apply -f "+file(""), "pool blue has no healthy droplet", "scale it up first")
		if got, want := c.State().Pools.Get("blue").SplitWeights(), (inventory.SplitWeights{"green": 100}); !cmp.Equal(got, want) {
			t.Errorf("weights: got %v, want %v", got, want)
		}
		c.expect(0, "scale blue=1")
		c.expect(0, "apply -f "+file(""))
	})
}

// twoVariants has one droplet of each, unless one is sold out.
const twoVariants = `name: shop
min: %d
template:
  container: {image: 'shop:v1', port: 8080}
  variants:
    - {name: large, region: fra1, size: s-4vcpu-8gb}
    - {name: small, region: fra1, size: s-2vcpu-4gb}
policy: {placement: shares}
` + checksHealth + "\n"

//test:tier full (slow)
func TestBadReplacementStopsRebalance(t *testing.T) {
	runMigrations(t, 3, func(m migrationRig) {
		c := guardRig{migrationRig: m}
		c.check(c.Cloud.SetSoldOut(c.Context(), dosim.SoldOut{Size: "s-4vcpu-8gb", Region: "fra1"}))
		c.PeerRegion("fra1")
		c.Doproxy("apply", "-f", writeFile(t, fmt.Sprintf(twoVariants, 2)))
		c.old = c.serving()
		c.check(c.Cloud.SetSoldOut(c.Context()))
		created := c.pool().NextOrdinal

		defer c.load(fiveHertz)()
		c.check(c.Cloud.NextCreates(c.Context(), 5, failsAll))
		c.Doproxy("rebalance", "shop", "--no-wait")
		time.Sleep(10 * time.Minute)

		c.wantServing(c.old...)
		c.expect(0, "status", "replacements are stopped", "probes failed on the new droplets")
		if got, want := c.pool().NextOrdinal, created+1; got != want {
			t.Errorf("the next ordinal is %d, want %d after one replacement", got, want)
		}
	})
}

//test:tier full (slow)
func TestRebalanceOfPoolAtZeroEnds(t *testing.T) {
	runMigrations(t, 3, func(m migrationRig) {
		c := guardRig{migrationRig: m}
		c.PeerRegion("fra1")
		c.Doproxy("apply", "-f", writeFile(t, fmt.Sprintf(twoVariants, 0)))
		defer c.load(fiveHertz)()
		time.Sleep(time.Minute)

		c.Doproxy("rebalance", "shop", "--no-wait")
		time.Sleep(time.Minute)
		if got := c.pool().Rebalance; got != nil {
			t.Errorf("the rebalance is %+v, want it complete:\n%s", got, c.Doproxy("status"))
		}
	})
}
