package balancers

import (
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

func (w *world) resize() { w.configure(func(s *inventory.Settings) { s.LoadBalancers.Size = large }) }

func (w *world) scale(count int) {
	w.configure(func(s *inventory.Settings) { s.LoadBalancers.Count = count })
}

func (w *world) setDown(name string, isDown bool) {
	w.edit(func() { w.nodes[name].isDown = isDown })
	time.Sleep(2 * time.Second)
}

// TestLeaderKilledAtEveryStep repeats each change with the leader killed before and after each of its writes and calls in turn.
//
//test:tier full (slow)
//test:schedule background
func TestLeaderKilledAtEveryStep(t *testing.T) {
	for name, c := range map[string]struct {
		change         func(*world)
		size           string
		count, creates int
	}{
		"deleted": {func(w *world) { w.destroy("shop-lb-1") }, small, 3, 1},
		"dead":    {func(w *world) { w.setDown("shop-lb-2", true) }, small, 3, 1},
		"resized": {(*world).resize, large, 3, 3},
		"grown":   {func(w *world) { w.scale(5) }, small, 5, 2},
		"shrunk":  {func(w *world) { w.scale(2) }, small, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && c.creates > 1 {
				t.Skip("it repeats the steps of the shorter cases")
			}
			step := 0
			for wasKilled := true; wasKilled && !t.Failed(); {
				step++
				run(t, func(w *world) {
					w.edit(func() { w.steps, w.killAt = 0, step })
					c.change(w)
					w.awaitFull(c.count, c.size)
					w.edit(func() {
						if wasKilled = w.steps >= step; len(w.created) != c.creates {
							w.t.Errorf("killed at step %d: created %v, want %d", step, w.created, c.creates)
						}
					})
				})
			}
			t.Logf("%d steps", step-1)
		})
	}
}

func TestNodeThatReturnsInTimeStays(t *testing.T) {
	run(t, func(w *world) {
		w.setDown("shop-lb-2", true)
		w.awaitCondition("shop-lb-2 is down, and will be replaced at")
		time.Sleep(4 * time.Minute)
		w.setDown("shop-lb-2", false)
		w.expectDroplets(10*time.Minute, "1 2 3")
	})
}

func TestUnreachableNodeThatServesIsKept(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.nodes["shop-lb-2"].isDown, w.nodes["shop-lb-2"].isListening = true, true })
		w.expectDroplets(time.Hour, "1 2 3 4")
		w.awaitCondition("still accepts client connections")
		if store, _ := w.Members(w.t.Context()); len(store.Members) != 3 {
			w.t.Errorf("it keeps its vote: %+v", store.Members)
		}
		if !w.State().IsExpelled("shop-lb-2") {
			w.t.Error("an upgrade would wait for it")
		}
		w.edit(func() { w.nodes["shop-lb-2"].isListening = false })
		w.expectDroplets(2*time.Minute, "1 3 4")
	})
}

func TestBlockers(t *testing.T) {
	limits := func(l inventory.Limits) func(*world) {
		return func(w *world) { w.configure(func(s *inventory.Settings) { s.Limits = l }) }
	}
	const restart = "rolling-restart"
	for message, c := range map[string]struct {
		set, lift func(*world)
		droplets  string
	}{
		"the cluster is paused": {
			func(w *world) { w.Put(w.Keys.Pause(), inventory.Pause{}) }, func(w *world) { w.Delete(w.Keys.Pause()) }, "1 2 3",
		},
		"waiting for the rolling restart": {
			func(w *world) {
				w.Put(w.Keys.Prefix()+restart, inventory.RollingRestart{Steps: []inventory.RestartStep{{Node: "shop-lb-1"}}})
			},
			func(w *world) { w.Delete(w.Keys.Prefix() + restart) }, "1 2 3",
		},
		"limits.creates_hourly (1)": {limits(inventory.Limits{CreatesHourly: new(1)}), limits(inventory.Limits{}), "1 3 4"},
		"manages no reserved IP": {
			func(w *world) { w.configure(func(s *inventory.Settings) { s.Ingress.ReservedIPs = nil }) },
			func(w *world) {
				w.configure(func(s *inventory.Settings) { s.Ingress.ReservedIPs = []netip.Addr{siteAddress} })
			}, "1 2 3",
		},
	} {
		t.Run(message, func(t *testing.T) {
			run(t, func(w *world) {
				c.set(w)
				w.resize()
				w.awaitCondition(message)
				w.expectDroplets(20*time.Minute, c.droplets)
				c.lift(w)
				w.awaitFull(3, large)
			})
		})
	}
}

func TestLimitsSpareTheReplacementOfADeletedNode(t *testing.T) {
	report := &inventory.Report{Usage: inventory.Usage{Droplets: 5, CostHourly: 95}}
	report.Prices = map[string]inventory.MicroDollars{small: 10}
	for field, limits := range map[string]inventory.Limits{"limits.droplets": {Droplets: new(5)}, "limits.cost_hourly": {CostHourly: 100}} {
		p := planner{settings: inventory.LoadBalancers{Count: 3}}
		p.state = &inventory.State{Report: report, Settings: &inventory.Settings{Limits: limits}}
		extra, _ := p.createBlocker(inventory.Template{Size: small}, false)
		if replacement, _ := p.createBlocker(inventory.Template{Size: small}, true); !strings.Contains(extra, field) || replacement != "" {
			t.Errorf("%s blocks an extra droplet with %q, and a replacement with %q", field, extra, replacement)
		}
	}
}

func TestStalledRestartDoesNotPreventRepair(t *testing.T) {
	for _, phase := range []inventory.RestartPhase{inventory.RestartDraining, inventory.RestartHeld} {
		run(t, func(w *world) {
			w.Put(w.Keys.Prefix()+"rolling-restart", inventory.RollingRestart{Steps: []inventory.RestartStep{{Node: "shop-lb-2", Phase: phase}}})
			w.destroy("shop-lb-2")
			w.expectDroplets(5*time.Minute, "1 3 4")
		})
	}
}

// TestRecoveryDuringReplacement loses the bootstrap key. A machine that has joined stays, and another is replaced without a backoff.
//
//test:race
func TestRecoveryDuringReplacement(t *testing.T) {
	for phase, want := range map[inventory.MachinePhase]string{inventory.MachineBooting: "1 3 5", inventory.MachineJoining: "1 3 4"} {
		run(t, func(w *world) {
			w.destroy("shop-lb-2")
			w.await(string(phase), func() bool { return w.State().Machines.ByName["shop-lb-4"].Phase == phase })
			w.edit(func() {
				w.lostSecret = w.State().Machines.ByName["shop-lb-4"].Bootstrap
				w.endTerm(nil)
			})
			w.expectDroplets(5*time.Minute, want)
			if failed := w.Events(condition.LoadBalancerFailed); len(failed) > 0 {
				w.t.Errorf("%s: %+v", phase, failed)
			}
		})
	}
}

func TestDisabled(t *testing.T) {
	run(t, func(w *world) {
		w.configure(func(s *inventory.Settings) { s.LoadBalancers.Disabled = true })
		w.destroy("shop-lb-2")
		w.expectDroplets(time.Hour, "1 3")
	})
}

func TestDeletedTagChangesNothing(t *testing.T) {
	run(t, func(w *world) {
		w.check(w.account.DeleteTag(w.t.Context(), provision.Tag("shop")))
		w.setDown("shop-lb-2", true)
		w.awaitCondition("no running node's droplet has the tag")
		w.expectDroplets(time.Hour, "1 2 3")
	})
}

func TestBadSettingsDoNotPreventRepair(t *testing.T) {
	run(t, func(w *world) {
		w.check(w.admin.Retire(w.t.Context(), "debian-12-x64"))
		w.configure(func(s *inventory.Settings) {
			s.LoadBalancers.Size, s.LoadBalancers.SSHKeys = "s-none", []string{"4711"}
		})
		w.awaitCondition("the last attempt failed")
		w.expectDroplets(time.Hour, "1 2 3")
		w.destroy("shop-lb-2")
		time.Sleep(5 * time.Minute)
		if len(w.Events(condition.LoadBalancerAdded)) != 1 || len(w.droplets()) != 3 {
			w.t.Errorf("droplets %v: %+v", w.droplets(), w.Report().Conditions)
		}
	})
}

func TestFailedSetupIsDeletedAndRetried(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.installErr = errors.New("apt is broken") })
		w.resize()
		w.awaitCondition("the last attempt failed: gave up installing HAProxy and doproxy (last error: apt is broken)")
		w.expectDroplets(0, "1 2 3")
		w.edit(func() { w.installErr = nil })
		w.awaitFull(3, large)
	})
}

func TestLateCreateIsDeleted(t *testing.T) {
	run(t, func(w *world) {
		_, err := w.admin.SetFault(w.t.Context(), dosim.Fault{Method: http.MethodPost, Path: "/v2/droplets", Kind: dosim.FaultError})
		w.check(err)
		w.destroy("shop-lb-2")
		w.awaitCondition("the last attempt failed")
		w.check(w.admin.ClearFaults(w.t.Context()))
		w.awaitFull(3, small)
		w.create("shop-lb-4")
		w.expectDroplets(15*time.Minute, "1 3 5")
	})
}

//test:race
func TestDrainWaitsAndYieldsToALoss(t *testing.T) {
	run(t, func(w *world) {
		time.Sleep(time.Hour)
		w.edit(func() { w.nodes["shop-lb-2"].sessions = 1 })
		w.scale(2)
		w.expectDroplets(4*time.Minute, "1 2 3")
		w.awaitCondition("waiting for its connections to close")
		w.destroy("shop-lb-3")
		w.awaitFull(2, small)
		w.expectDroplets(0, "1 2")
		w.scale(1)
		w.expectDroplets(6*time.Minute, "1")
	})
}

func TestImageRollout(t *testing.T) {
	run(t, func(w *world) {
		const image = "debian-13-x64"
		w.configure(func(s *inventory.Settings) { s.LoadBalancers.Image = image })
		w.expectDroplets(30*time.Minute, "4 5 6")
		w.awaitFull(3, small)
		droplets, err := w.account.Tagged(w.t.Context(), provision.Tag("shop"))
		w.check(err)
		for _, d := range droplets {
			if d.Image != image {
				w.t.Errorf("%s has the image %s", d.Name, d.Image)
			}
		}
		if alarms := append(w.Events(condition.LoadBalancerBlocked), w.Events(condition.LoadBalancerKept)...); len(alarms) > 0 {
			w.t.Errorf("a planned change needs action: %+v", alarms)
		}
	})
}

// TestOlderClusterOptsIn replaces a node that was lost earlier, and keeps the others although their image is not the default.
func TestOlderClusterOptsIn(t *testing.T) {
	runUnmanaged(t, func(w *world) {
		time.Sleep(time.Minute)
		w.check(w.account.DeleteDroplet(w.t.Context(), w.State().Members.Get("shop-lb-2").Droplet))
		w.expectCalls("before the opt-in", 0, func() { w.expectDroplets(time.Hour, "1 3") })
		w.scale(3)
		w.awaitFull(3, small)
		w.expectDroplets(time.Hour, "1 3 4")
	})
}

func (w *world) expectCalls(what string, most int, during func()) {
	w.t.Helper()
	w.check(w.admin.ResetCalls(w.t.Context()))
	during()
	calls, err := w.admin.Calls(w.t.Context())
	w.check(err)
	if w.t.Logf("%s: %d API calls", what, calls.Total); calls.Total > most {
		w.t.Errorf("want at most %d: %+v", most, calls.Calls)
	}
}

func TestAPICalls(t *testing.T) {
	run(t, func(w *world) {
		w.expectCalls("an hour at rest", 24, func() { time.Sleep(time.Hour) })
		w.expectCalls("a node is down for a minute", 36, func() {
			w.setDown("shop-lb-2", true)
			time.Sleep(time.Minute)
			w.setDown("shop-lb-2", false)
		})
		w.expectCalls("a replacement", 60, func() {
			w.destroy("shop-lb-2")
			w.awaitFull(3, small)
		})
		w.expectCalls("a drain of five minutes", 40, func() {
			w.edit(func() { w.nodes["shop-lb-3"].sessions, w.nodes["shop-lb-4"].sessions = 1, 1 })
			w.scale(2)
			w.awaitFull(2, small)
		})
	})
}
