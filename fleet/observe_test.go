package fleet

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// listed changes what the list has of each droplet with one of these ids.
func (s *scene) listed(change func(*cloud.Droplet), ids ...int64) {
	for _, id := range ids {
		change(s.Facts.List.Find(id))
	}
}

// answers has a get, sent after the list, say the same as the list.
func (s *scene) answers(ids ...int64) {
	for _, id := range ids {
		lookedUp(s.Facts, id, observe.Lookup{SentAt: noon, Result: observe.Found, Droplet: *s.Facts.List.Find(id)})
	}
}

// TestWhatAnAnswerLacksIsNoNews: nor is what one list has otherwise for many.
func TestWhatAnAnswerLacksIsNoNews(t *testing.T) {
	serve, boot := inventory.Serving, inventory.Booting
	ago := func(d time.Duration) time.Time { return noon.Add(-d) }
	elsewhere := func(c *cloud.Droplet) { c.PrivateIPv4 = netip.AddrFrom4([4]byte{10, 9, 9, byte(c.ID)}) }
	nothing := func(c *cloud.Droplet) {
		*c = cloud.Droplet{Droplet: inventory.Droplet{ID: c.ID, Name: c.Name, Pool: c.Pool}}
	}
	for _, test := range []struct {
		name  string
		phase inventory.Phase
		set   func(s *scene)
		want  string
		then  string // address and status of web-1 afterwards
	}{
		{"nothing but names", serve, func(s *scene) { s.listed(nothing, 1000, 1001, 1002) }, "note unaddressed web", "10.0.0.1 active"},
		{"nothing but names, and a get says the same", serve, func(s *scene) { s.listed(nothing, 1001); s.answers(1001) },
			"note unaddressed web", "10.0.0.1 active"},
		{"another address", serve, func(s *scene) { s.listed(elsewhere, 1001) }, "get 1001", "10.0.0.1 active"},
		{"another address, confirmed", serve, func(s *scene) { s.listed(elsewhere, 1001); s.answers(1001) }, "web-1 serving id 1001",
			"10.9.9.233 active"},
		{"another address, denied", serve, func(s *scene) {
			s.answers(1001)
			s.listed(elsewhere, 1001)
		}, "", "10.0.0.1 active"},
		{"another address, and a get from before the list", serve, func(s *scene) {
			s.listed(elsewhere, 1001)
			s.answers(1001)
			g := *s.view().Lookup(1001)
			g.SentAt = ago(time.Minute)
			lookedUp(s.Facts, 1001, g)
		}, "get 1001", "10.0.0.1 active"},
		{"other addresses for two of three", serve, func(s *scene) { s.listed(elsewhere, 1000, 1001); s.answers(1000, 1001) },
			"note changed web", "10.0.0.1 active"},
		{"other addresses for two of three, to be repaired", serve, func(s *scene) {
			s.listed(elsewhere, 1000, 1001)
			s.answers(1000, 1001)
			requestVerify(s.Facts, inventory.Verify{ID: "1", Repair: true}, ago(time.Minute))
		}, "web-0 serving id 1000; web-1 serving id 1001", "10.9.9.233 active"},
		{"powered off", serve, func(s *scene) { s.listed(func(c *cloud.Droplet) { c.Status = "off" }, 1001) },
			"get 1001; note droplet.off web-1", "10.0.0.1 active"},
		{"powered off, confirmed", serve, func(s *scene) {
			s.listed(func(c *cloud.Droplet) { c.Status = "off" }, 1001)
			s.answers(1001)
		}, "web-1 serving id 1001; note droplet.off web-1", "10.0.0.1 off"},
		{"resized and moved", serve, func(s *scene) {
			s.d.Size, s.d.Region = "s-1vcpu-1gb", "nyc3"
			s.listed(func(c *cloud.Droplet) { c.Size, c.Region, c.Pool = "s-8vcpu-16gb", "ams3", "api" }, 1001)
		}, "note droplet.moved web-1; note droplet.resized web-1; note droplet.retagged web-1", "10.0.0.1 active"},
		{"the pool's tag is gone", serve, func(s *scene) { s.listed(func(c *cloud.Droplet) { c.Pool = "" }, 1001) },
			"adopt 1001; note untagged web-1", "10.0.0.1 active"},
		{"a problem", serve, func(s *scene) {
			s.listed(func(c *cloud.Droplet) { c.PrivateIPv4, c.Problem = netip.Addr{}, "private address 0.0.0.0" }, 1001)
		}, "note problem 1001; note unaddressed web", "10.0.0.1 active"},

		{"active, and its address is late", boot, func(s *scene) {
			s.d.PrivateIPv4 = netip.Addr{}
			s.listed(func(c *cloud.Droplet) { c.PrivateIPv4 = netip.Addr{} }, 1001)
		}, "get 1001", "invalid IP active"},
		{"active, and only the public address is reported", boot, func(s *scene) {
			s.d.PrivateIPv4 = netip.Addr{}
			s.listed(func(c *cloud.Droplet) {
				c.PrivateIPv4, c.PublicIPv4, c.Created = netip.Addr{}, netip.MustParseAddr("203.0.113.1"), ago(time.Minute)
			}, 1001)
		}, "get 1001", "invalid IP active"},
		{"active, and a get tells its address", boot, func(s *scene) {
			s.d.PrivateIPv4 = netip.Addr{}
			s.answers(1001)
			s.listed(func(c *cloud.Droplet) { c.PrivateIPv4 = netip.Addr{} }, 1001)
		}, "web-1 booting id 1001", "10.0.0.1 active"},

		{"without a record, in a list with another address", serve, func(s *scene) {
			s.answers(1001)
			s.listed(elsewhere, 1001)
			s.State.Droplets.Delete("web-1")
		}, "pool(next 3, failures 0, desired 3, remove [], import []); web-1 booting id 1001", "10.0.0.1 active"},
		{"without a record, and a get from before it had an address", serve, func(s *scene) {
			s.listed(elsewhere, 1001)
			s.State.Droplets.Delete("web-1")
			lookedUp(s.Facts, 1001, observe.Lookup{SentAt: ago(30 * time.Second), Result: observe.Found, Droplet: cloud.Droplet{
				Droplet: inventory.Droplet{ID: 1001, Name: "web-1", Pool: "web", Status: "new"}}})
		}, "get 1001", "10.0.0.1 active"},

		{"a stranger with a problem", serve, func(s *scene) {
			s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-7", Pool: "web", ID: 7}, Problem: "price -1"})
		}, "get 7; note problem 7", "10.0.0.1 active"},
		{"a second of a name with a problem", serve, func(s *scene) {
			s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-1", Pool: "web", ID: 7}, Problem: "price -1"})
		}, "get 7; note problem 7", "10.0.0.1 active"},
		{"a number at the end of all", serve, func(s *scene) {
			s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-9223372036854775806", Pool: "web", ID: 7}})
		}, "note problem 7", "10.0.0.1 active"},
		{"a number too far ahead, imported", serve, func(s *scene) {
			s.pool.Import, s.pool.Desired = []int64{7}, 4
			s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-20261217", Pool: "web", ID: 7}})
			s.answers(7)
		}, "pool(next 3, failures 0, desired 4, remove [], import [7]); web-20261217 booting id 7", "10.0.0.1 active"},
		{"an entry without an id", serve, func(s *scene) {
			s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-7", Pool: "web"}, Problem: "id -5"})
		}, "note problem 0", "10.0.0.1 active"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(test.phase)
			test.set(s)
			d := Plan(s.Input)
			if got := story(d); got != test.want {
				t.Errorf("\n got %s\nwant %s", got, test.want)
			}
			after := s.d
			for _, g := range d.Groups {
				for _, w := range g.Writes {
					if w.Droplet != nil && w.Droplet.Name == "web-1" {
						after = w.Droplet
					}
				}
			}
			if got := fmt.Sprint(after.PrivateIPv4, " ", after.Status); got != test.then {
				t.Errorf("afterwards %s, want %s", got, test.then)
			}
			if after.PublicIPv4.IsValid() {
				t.Errorf("reached at %s", after.PublicIPv4)
			}
		})
	}
}

// TestEmptyList: one get by id tells a deleted tag from a token of another account.
func TestEmptyList(t *testing.T) {
	all := []int64{1000, 1001, 1002}
	say := func(s *scene, state observe.LookupResult, ids ...int64) {
		for _, id := range ids {
			lookedUp(s.Facts, id, observe.Lookup{SentAt: noon, Result: state})
		}
	}
	for _, test := range []struct {
		name string
		set  func(s *scene)
		want string
		held string
		says string // a part of the first condition
	}{
		{"not asked yet", func(s *scene) {}, "get 1000; note vanished web", "", "looked up by id"},
		{"the tag is lost", func(s *scene) { say(s, observe.Untagged, 1000) }, "get 1001; get 1002; adopt 1000; note tag; note untagged web-0", "",
			"tag was deleted"},
		{"the tag is lost, all are asked", func(s *scene) { say(s, observe.Untagged, all...) },
			"adopt 1000; adopt 1001; adopt 1002; note tag; note untagged web-0; note untagged web-1; note untagged web-2", "", "restoring it on"},
		{"the list is wrong", func(s *scene) { say(s, observe.Found, 1000) }, "note vanished web", "", "lookups by id find them"},
		{"one is gone", func(s *scene) { say(s, observe.NotFound, 1000) }, "get 1001; note vanished web", "web-0 web-1 web-2", "right account"},
		{"another account", func(s *scene) { say(s, observe.NotFound, all...) }, "note vanished web", "web-0 web-1 web-2", "right account"},
		{"another account, one asked away", func(s *scene) { say(s, observe.NotFound, all...); s.pool.Desired, s.pool.ScaleInAllowance = 2, 1 },
			"web-2 draining id 1002; note vanished web", "web-0 web-1 web-2", "right account"},
		{"destroyed, and confirmed", func(s *scene) { say(s, observe.NotFound, all...); s.confirm("web-0", "web-1", "web-2") },
			"web-0 deleting id 1000; web-1 deleting id 1001; web-2 deleting id 1002", "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			for d := range s.State.Droplets.Values() {
				d.Since = noon.Add(-time.Hour)
			}
			s.list(noon.Add(-time.Second))
			test.set(s)
			d := Plan(s.Input)
			got := story(d)
			if got = strings.ReplaceAll(got, "pool(next 3, failures 0, desired 2, remove [], import []); ", ""); got != test.want {
				t.Errorf("\n got %s\nwant %s", got, test.want)
			}
			if got := strings.Join(held(d), " "); got != test.held {
				t.Errorf("held %q, want %q", got, test.held)
			}
			if test.says != "" && !strings.Contains(noteOf(d, d.Conditions[0].Key), test.says) {
				t.Errorf("says %q", noteOf(d, d.Conditions[0].Key))
			}
		})
	}
}

// TestGoneAndStillListed: the word that a droplet is gone is asked for again when
// lists go on to show it, once a list.
func TestGoneAndStillListed(t *testing.T) {
	s := newScene(inventory.Serving)
	s.list(noon.Add(-time.Second), 1000, 1001, 1002, 1007)
	lookedUp(s.Facts, 1007, observe.Lookup{SentAt: noon.Add(-time.Hour), Result: observe.NotFound})
	if got := story(Plan(s.Input)); got != "get 1007" {
		t.Fatal(got)
	}
	s.Facts.StartGet(1007, noon)
	s.Facts.EndGet(1007, answer(noon, noon, cloud.Droplet{}, cloud.ErrNotFound))
	if got := story(Plan(s.Input)); got != "" {
		t.Errorf("after the same answer: %s", got)
	}
	s.Facts.StartGet(1007, noon)
	s.Facts.EndGet(1007, answer(noon.Add(time.Second), noon, *s.Facts.List.Find(1007), nil))
	if got := story(Plan(s.Input)); got != "pool(next 8, failures 0, desired 3, remove [], import []); web-7 booting id 1007" {
		t.Errorf("it exists: %s", got)
	}
}

// TestDeletedWhileListIsDoubted: DigitalOcean has accepted to delete a droplet and knows it no more. That it is gone needs no list.
func TestDeletedWhileListIsDoubted(t *testing.T) {
	for _, isAccepted := range []bool{true, false} {
		in := resting(5)
		d := in.State.Droplets.Get("web-1")
		d.Phase, d.Since = inventory.Deleting, in.Now.Add(-time.Minute)
		in.State.Pools.Get("web").Desired = 4
		if isAccepted {
			in.Facts.StartDelete(d.ID, in.Now.Add(-time.Minute))
			in.Facts.EndDelete(d.ID, answer(in.Now.Add(-time.Minute), in.Now.Add(-time.Minute), control.None{}, nil))
		}
		in.Facts.StartList(in.Now)
		in.Facts.EndList(answer[[]cloud.Droplet](in.Now, in.Now, nil, nil))
		in.Facts.StartGet(d.ID, in.Now)
		in.Facts.EndGet(d.ID, answer(in.Now, in.Now, cloud.Droplet{}, cloud.ErrNotFound))
		in.Now = in.Now.Add(time.Second)
		plan := Plan(in)
		isForgotten := slices.ContainsFunc(plan.Groups, func(g Group) bool {
			return slices.ContainsFunc(g.Writes, func(w Write) bool { return w.Delete && w.Droplet != nil && w.Droplet.Name == d.Name })
		})
		if isForgotten != isAccepted || slices.Contains(plan.Gets, d.ID) {
			t.Errorf("delete accepted: %t; its record goes: %t, and it is asked for again: %v", isAccepted, isForgotten, plan.Gets)
		}
	}
}
