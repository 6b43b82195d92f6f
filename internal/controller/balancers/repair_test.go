package balancers

import (
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

func TestStuckRemovalBlocksNoRepair(t *testing.T) {
	run(t, func(w *world) {
		w.configure(func(s *inventory.Settings) { s.LoadBalancers.ReplaceAfter = inventory.Duration(10 * time.Second) })
		w.scale(4)
		w.awaitFull(4, small)
		_, err := w.admin.SetFault(w.t.Context(), dosim.Fault{Method: http.MethodDelete, Path: "/v2/droplets/*", Kind: dosim.FaultError, Status: 422})
		w.check(err)
		w.setDown("shop-lb-4", true)
		w.scale(3)
		w.awaitCondition("deleting its droplet (last error")
		w.setDown("shop-lb-3", true)
		w.expectDroplets(2*time.Minute, "1 2 3 4 5")
		w.awaitCondition("the removal of load balancer shop-lb-3 is stuck")

		w.resize()
		w.expectCalls("ten minutes with two stuck removals", 250, func() { w.expectDroplets(10*time.Minute, "1 2 3 4 5") })
		if s := w.State(); s.Machines.Changing() != "" || !s.IsExpelled("shop-lb-3") || !s.IsExpelled("shop-lb-4") {
			w.t.Errorf("an upgrade would wait for %+v", s.Machines.ByName)
		}
		w.check(w.admin.ClearFaults(w.t.Context()))
		w.awaitFull(3, large)
	})
}

func TestStuckAdditionYieldsToARepair(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.installTime = map[string]time.Duration{"shop-lb-4": time.Hour} })
		w.configure(func(s *inventory.Settings) {
			s.Ingress.DNS = []inventory.DNSName{{Domain: "shop.test", Name: "www", TTL: 3600}}
		})
		w.resize()
		w.expectDroplets(6*time.Minute, "1 2 3 4")
		w.destroy("shop-lb-3")
		w.expectDroplets(time.Minute, "1 2 5")
	})
}

// Only the first attempt yields to the second repair, so that slow machines are still completed.
//
//test:race
func TestSlowAdditionsCompleteTwoRepairs(t *testing.T) {
	run(t, func(w *world) {
		w.scale(5)
		w.awaitFull(5, small)
		const slow = 8 * time.Minute
		w.edit(func() {
			w.installTime = map[string]time.Duration{"shop-lb-6": slow, "shop-lb-7": slow, "shop-lb-8": slow}
		})
		w.setDown("shop-lb-4", true)
		w.setDown("shop-lb-5", true)
		w.await("second attempt", func() bool { return w.State().Machines.ByName["shop-lb-7"].Phase == inventory.MachineJoining })
		if failed := w.Events(condition.LoadBalancerFailed); len(failed) != 1 || failed[0].Node != "shop-lb-6" {
			w.t.Errorf("want only the first attempt to yield, got %+v", failed)
		}
	})
}

func TestUnreadableFileBuysNothing(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.checkErr = fs.ErrPermission })
		w.awaitCondition("cannot copy its files to a new one: permission denied")
		w.destroy("shop-lb-2")
		w.expectDroplets(20*time.Minute, "1 3")
		w.edit(func() { w.checkErr = nil })
		w.expectDroplets(5*time.Minute, "1 3 4")
	})
}

func TestImageWithoutAptBuysNothing(t *testing.T) {
	run(t, func(w *world) {
		w.configure(func(s *inventory.Settings) { s.LoadBalancers.Image = "fedora-42-x64" })
		w.awaitCondition("has no apt")
		w.edit(func() {
			if len(w.created) > 0 {
				w.t.Errorf("created %v", w.created)
			}
		})
	})
}

func TestRegionOfReplacement(t *testing.T) {
	p := planner{record: inventory.Machines{Cluster: "shop"}}
	p.state, p.seen = inventory.NewState(), &observation{droplets: map[int64]cloud.Droplet{}}
	p.state.Settings = &inventory.Settings{}
	for id, region := range map[int64]string{1: "nyc3", 2: "fra1"} {
		d := cloud.Droplet{Tags: []string{provision.Tag("shop")}, VPC: "vpc-" + region}
		d.ID, d.Region = id, region
		p.seen.droplets[id] = d
		p.state.Nodes.Set(region, &inventory.Node{Name: region, Droplet: id})
	}
	for _, c := range []struct{ configured, lost, want string }{
		{"nyc3", "fra1", "nyc3 vpc-nyc3"}, {"", "nyc3", "nyc3 vpc-nyc3"}, {"", "sgp1", "sgp1 "}, {"", "", "fra1 vpc-fra1"},
	} {
		p.settings.Region = c.configured
		p.state.Members.Set("lost", &inventory.Member{Name: "lost", Region: c.lost})
		if got := p.template(true, inventory.Machine{Name: "lost"}); got.Region+" "+got.VPC != c.want {
			t.Errorf("%+v: got %s %s", c, got.Region, got.VPC)
		}
	}
}

func TestUpdatesNeverHoldUpARepair(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.installErr = errors.New("an update broke sshd") })
		w.destroy("shop-lb-2")
		w.awaitCondition("the last attempt failed")
		w.edit(func() { w.installErr = nil })
		w.awaitFull(3, small)
		w.resize()
		w.awaitFull(3, large)
		w.edit(func() {
			if got, want := slices.Compact(w.updates), []provision.Updates{provision.QuickUpdates, {}, provision.FullUpdates}; !slices.Equal(got, want) {
				w.t.Errorf("updates %v, want %v", got, want)
			}
		})
	})
}

// TestMaxAge begins at midnight. Each drain takes longer than the window is open.
func TestMaxAge(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.nodes["shop-lb-2"].sessions, w.nodes["shop-lb-3"].sessions = 1, 1 })
		w.configure(func(s *inventory.Settings) {
			s.LoadBalancers.MaxAge, s.LoadBalancers.DrainTimeout = new(inventory.Duration(2*time.Hour)), inventory.Duration(15*time.Minute)
			s.LoadBalancers.MaintenanceWindow = &inventory.MaintenanceWindow{Cron: "30 * * * *", Duration: inventory.Duration(10 * time.Minute)}
		})
		w.expectDroplets(145*time.Minute, "1 2 3")
		w.expectDroplets(time.Hour, "1 3 4")
		w.expectDroplets(time.Hour, "1 4 5")
		w.scale(1)
		w.awaitFull(1, small)
		last := w.droplets()
		if time.Sleep(3 * time.Hour); !slices.Equal(w.droplets(), last) {
			w.t.Errorf("a single load balancer was replaced: %v", w.droplets())
		}
	})
}
