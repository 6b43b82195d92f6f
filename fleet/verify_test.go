package fleet

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

func TestDifferences(t *testing.T) {
	ago := func(d time.Duration) time.Time { return noon.Add(-d) }
	stray := func(id int64, name, pool string) cloud.Droplet {
		return cloud.Droplet{Droplet: inventory.Droplet{Name: name, Pool: pool, ID: id, Created: ago(time.Hour)}}
	}
	for _, test := range []struct {
		name  string
		phase inventory.Phase
		set   func(s *scene)
		want  string
	}{
		{"none", inventory.Serving, func(s *scene) {}, ""},
		{"no list yet", inventory.Serving, func(s *scene) { s.Facts.List = nil }, ""},
		{"missing", inventory.Serving, func(s *scene) { s.d.Since = ago(time.Hour); s.list(ago(time.Second), 1000, 1002) },
			"droplet.missing web-1"},
		{"missing, new", inventory.Serving, func(s *scene) { s.d.Active = s.d.Since; s.list(ago(time.Second), 1000, 1002) }, ""},
		{"missing, and new only in its phase", inventory.Serving, func(s *scene) { s.list(ago(time.Second), 1000, 1002) }, "droplet.missing web-1"},
		{"untagged", inventory.Serving, func(s *scene) {
			s.d.Since = ago(time.Hour)
			s.list(ago(time.Second), 1000, 1002)
			lookedUp(s.Facts, 1001, observe.Lookup{SentAt: noon, Result: observe.Untagged})
		}, "droplet.untagged web-1"},
		{"requested", inventory.Requested, func(s *scene) { s.unmade(time.Time{}) }, ""},
		{"asked for", inventory.Requested, func(s *scene) { s.unmade(ago(time.Second)) }, ""},
		{"asked for, and there", inventory.Requested, func(s *scene) { s.unmade(ago(time.Second)); s.list(ago(time.Second), 1000, 1001, 1002) },
			""},
		{"unrecorded", inventory.Serving, func(s *scene) { s.also(stray(9, "web-9", "web")) }, "droplet.unrecorded web-9"},
		{"unrecorded, new", inventory.Serving, func(s *scene) {
			c := stray(9, "web-9", "web")
			c.Created = ago(10 * time.Second)
			s.also(c)
		}, ""},
		{"unrecorded, just deleted", inventory.Serving, func(s *scene) {
			s.also(stray(9, "web-9", "web"))
			lookedUp(s.Facts, 9, observe.Lookup{SentAt: noon, Result: observe.NotFound})
		}, ""},
		{"second of a recorded name", inventory.Serving, func(s *scene) { s.also(stray(9, "web-1", "web")) }, "droplet.duplicate web-1"},
		{"two of an unrecorded name", inventory.Serving, func(s *scene) { s.also(stray(8, "web-9", "web")); s.also(stray(9, "web-9", "web")) },
			"droplet.duplicate web-9; droplet.unrecorded web-9"},
		{"another name", inventory.Serving, func(s *scene) { s.Facts.List.Find(1001).Name = "other" }, "droplet.renamed web-1"},
		{"another pool, size and address", inventory.Serving, func(s *scene) {
			c := s.Facts.List.Find(1001)
			c.Pool, c.Size, c.PrivateIPv4 = "api", "s-8vcpu-16gb", netip.Addr{}
		}, "droplet.changed web-1"},
		{"what the answer lacks", inventory.Serving, func(s *scene) {
			c := s.Facts.List.Find(1001)
			*c = cloud.Droplet{Droplet: inventory.Droplet{ID: c.ID, Name: c.Name, Pool: c.Pool}}
		}, ""},
		{"another address", inventory.Serving, func(s *scene) { s.Facts.List.Find(1001).PrivateIPv4 = netip.MustParseAddr("10.9.9.9") },
			"droplet.changed web-1"},
		{"another region", inventory.Serving, func(s *scene) { s.d.Region, s.Facts.List.Find(1001).Region = "nyc3", "ams3" },
			"droplet.changed web-1"},
		{"powered off", inventory.Serving, func(s *scene) { s.Facts.List.Find(1001).Status = "off" }, "droplet.off web-1"},
		{"without its pool's tag", inventory.Serving, func(s *scene) { s.Facts.List.Find(1001).Pool = "" }, "droplet.untagged web-1"},
		{"with an address that cannot be", inventory.Serving, func(s *scene) { s.Facts.List.Find(1001).Problem = "private address 0.0.0.0" },
			"droplet.invalid web-1"},
		{"the cluster's tag deleted", inventory.Serving, func(s *scene) {
			s.d.Since = ago(time.Hour)
			s.list(ago(time.Second))
			lookedUp(s.Facts, 1000, observe.Lookup{SentAt: noon, Result: observe.Retagged})
		}, "droplet.untagged web-0; droplet.untagged web-1; droplet.untagged web-2"},
		{"addresses of one that boots", inventory.Booting, func(s *scene) { s.d.PrivateIPv4 = netip.Addr{} }, ""},
		{"deleting", inventory.Deleting, func(s *scene) {}, ""},
		{"deleting for long", inventory.Deleting, func(s *scene) { s.d.Since = ago(time.Hour) }, "droplet.deleting web-1"},
		{"unknown pool", inventory.Serving, func(s *scene) { s.also(stray(9, "api-9", "api")); s.also(stray(8, "box", "")) },
			"pool.unknown api-9; pool.unknown box"},
		{"pool without a record", inventory.Serving, func(s *scene) { s.d.Pool = "api"; s.Facts.List.Find(1001).Pool = "api" },
			"pool.missing web-1"},
		{"unreadable", inventory.Serving, func(s *scene) { s.State.Unreadable = map[string]string{"/doproxy/c/x": "bad"} },
			"record.unreadable /doproxy/c/x"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(test.phase)
			test.set(s)
			before := dump(s.State)
			var reported []string
			for _, d := range Differences(s.Input) {
				if d.Message == "" {
					t.Errorf("%s says nothing", d.Kind)
				}
				reported = append(reported, string(d.Kind)+" "+d.Subject)
			}
			if got := strings.Join(reported, "; "); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if dump(s.State) != before {
				t.Error("the input was changed")
			}
		})
	}
}

func TestDifferencesAreBounded(t *testing.T) {
	s := newScene(inventory.Serving)
	for i := range 2 * 500 {
		s.Facts.List.All = append(s.Facts.List.All, cloud.Droplet{Droplet: inventory.Droplet{Name: fmt.Sprintf("x-%d", i), ID: int64(i + 5000)}})
	}
	s.Facts.List = observe.NewList(s.Facts.List.Sent, s.Facts.List.All)
	if all := Differences(s.Input); len(all) != 500+1 || all[500].Subject != strconv.Itoa(500) {
		t.Errorf("%d differences, the last %s", len(all), dump(all[len(all)-1]))
	}
}

func TestVerifyLooksAtOnceAndTellsOnce(t *testing.T) {
	s := newScene(inventory.Serving)
	s.State.Verify = &inventory.Verify{ID: "019", Time: noon}
	s.Facts.StartDelete(7, noon)
	s.Facts.EndDelete(7, answer(noon, noon, control.None{}, cloud.ErrAmbiguous))
	s.Facts.StartList(noon.Add(-time.Second))
	s.Facts.EndList(answer[[]cloud.Droplet](noon, noon, nil, cloud.ErrAmbiguous)) // it is tried again at once all the same
	s.Facts.Observe(s.State, noon)
	if d := Plan(s.Input); !d.List {
		t.Error("no list after one that failed")
	}
	s.State.Verify.ID, s.State.Verify.Repair = "01A", true
	s.Facts.Observe(s.State, noon)
	if s.view().Deletion(7).Attempts != 0 {
		t.Error("a repair waits for the delay of a delete")
	}
	d := Plan(s.Input)
	if !d.List || d.Verified != "" {
		t.Fatalf("list %v, verified %q on a list from before", d.List, d.Verified)
	}
	s.Facts.StartList(noon)
	s.Now = noon.Add(time.Second)
	if d = Plan(s.Input); d.List {
		t.Error("a second list while one is under way")
	}
	s.list(noon, 1000, 1002)
	s.d.Since = noon.Add(-time.Hour)
	if d = Plan(s.Input); d.Verified != "01A" || len(d.Differences) != 1 {
		t.Fatalf("verified %q: %s", d.Verified, dump(d.Differences))
	}
	s.Facts.EndVerify(d.Verified)
	s.Facts.Observe(s.State, s.Now)
	if d = Plan(s.Input); d.Verified != "" || d.List {
		t.Errorf("reported again: %q", d.Verified)
	}
}

func TestHurryKeepsTheCloudsLimit(t *testing.T) {
	f := NewFacts(noon)
	f.StartGet(1, noon)
	f.EndGet(1, answer(noon, noon, cloud.Droplet{}, cloud.ErrAmbiguous))
	f.StartAdopt(cloud.AdoptRequest{ID: 2}, noon)
	f.EndAdopt(cloud.AdoptRequest{ID: 2}, answer(noon, noon, control.None{}, cloud.ErrAmbiguous))
	f.StartList(noon)
	f.EndList(answer[[]cloud.Droplet](noon, noon, nil, &cloud.ThrottledError{Until: noon.Add(time.Minute)}))
	lookedUp(f, 3, observe.Lookup{SentAt: noon, Result: observe.NotFound})
	f.ResetBackoff()
	view := observe.NewView(observe.Input{State: new(inventory.State)}, f)
	if view.Lookup(1).Failures != 0 || view.Tagging(2).Attempts != 0 || view.API.List.Failures != 0 {
		t.Error("a delay is left")
	}
	if f.ThrottledUntil.IsZero() || view.Lookup(3).Result != observe.NotFound {
		t.Error("what is known is lost")
	}
}
