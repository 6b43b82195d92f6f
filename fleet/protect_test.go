package fleet

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
)

// knows says what DigitalOcean answered when it was asked for the droplet.
func (s *scene) knows(id int64, at time.Time, err error) {
	s.Facts.StartGet(id, noon)
	s.Facts.EndGet(id, answer(at, at, cloud.Droplet{Droplet: inventory.Droplet{ID: id, Name: s.d.Name, Pool: "web"}}, err))
}

// refuses says that DigitalOcean was asked to tag the droplet, and the answer.
func (s *scene) refuses(id int64, why string) {
	s.Facts.StartAdopt(cloud.AdoptRequest{ID: id}, noon)
	s.Facts.EndAdopt(cloud.AdoptRequest{ID: id}, answer(noon, noon, control.None{},
		&cloud.RefusedError{ID: why, Message: "db-1, image debian-12-x64"}))
}

// TestDeletedAreNotAdopted: the record of a droplet vanishes after this leader has had it deleted, and DigitalOcean still shows it.
func TestDeletedAreNotAdopted(t *testing.T) {
	for _, test := range []struct {
		name string
		ago  time.Duration
		err  error
		want string
	}{
		{"deleted", 10 * time.Second, nil, ""},
		{"without an answer", 10 * time.Second, cloud.ErrAmbiguous, ""},
		{"still there long after", time.Minute, nil, "web-1 booting id 1001"},
		{"refused", 10 * time.Second, &cloud.RefusedError{Message: "locked"}, "web-1 booting id 1001"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Deleting)
			s.pool.Desired = 2
			s.State.Droplets.Delete("web-1")
			at := noon.Add(-test.ago)
			s.Facts.StartDelete(1001, at)
			s.Facts.EndDelete(1001, answer(at, at, control.None{}, test.err))
			s.knows(1001, noon, nil)
			if got := story(Plan(s.Input)); !strings.Contains(got, test.want) || test.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestDeletesAreOfTheCluster(t *testing.T) {
	untagged := &cloud.RefusedError{ID: cloud.NotOurs}
	for _, test := range []struct {
		name string
		set  func(s *scene)
		want string
	}{
		{"in a recent list", func(s *scene) {}, "delete 1001"},
		{"an id that no list has", func(s *scene) { s.d.ID = 77 }, "get 77"},
		{"in an old list", func(s *scene) { s.list(noon.Add(-2*time.Minute), 1000, 1001, 1002) }, "get 1001"},
		{"no list yet", func(s *scene) { s.Facts.List = nil }, "get 1001"},
		{"asked for, and the cluster's", func(s *scene) { s.d.ID = 77; s.knows(77, noon, nil) }, "delete 77"},
		{"asked for long ago", func(s *scene) { s.d.ID = 77; s.knows(77, noon.Add(-2*time.Minute), nil) }, "get 77"},
		{"no answer", func(s *scene) { s.d.ID = 77; s.knows(77, noon, cloud.ErrAmbiguous) }, ""},
		{"without the cluster's tag", func(s *scene) { s.d.ID = 77; s.knows(77, noon, untagged) }, "adopt 77; note untagged web-1"},
		{"lost its tag since the list", func(s *scene) { s.knows(1001, noon, untagged) }, "adopt 1001; note untagged web-1"},
		{"not the cluster's", func(s *scene) { s.d.ID = 77; s.knows(77, noon, untagged); s.refuses(77, cloud.NotOptedIn) }, "note foreign web-1"},
		{"a load balancer", func(s *scene) { s.State.Nodes.Get("lb-1").Droplet = 1001 }, "note delete web-1"},
		{"a load balancer that is silent", func(s *scene) {
			s.State.Members = inventory.MapOf(map[string]*inventory.Member{"lb-9": {Name: "lb-9", Droplet: 1001, Joined: noon, Silent: noon}})
		}, "note delete web-1"},
		{"protected", func(s *scene) { s.d.Protected = true }, "note protected web-1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Deleting)
			s.pool.Desired = 2
			test.set(s)
			d := Plan(s.Input)
			if got := story(d); got != test.want {
				t.Errorf("\n got %s\nwant %s", got, test.want)
			}
			if len(d.Adopts) > 0 && d.Adopts[0].Untagged {
				t.Error("a droplet without the pool's tag would be taken")
			}
		})
	}
}

// The list that a delete waits for must not wait until there is room for polls.
func TestTagCheckHasThePriorityOfDeletes(t *testing.T) {
	s := newScene(inventory.Deleting)
	s.pool.Desired, s.d.ID = 2, 77
	s.Budget = allow(1, 0, 0, noon.Add(time.Minute))
	if got := story(Plan(s.Input)); !strings.HasPrefix(got, "get 77") {
		t.Error(got)
	}
}

func TestProtectedDropletsStay(t *testing.T) {
	for _, test := range []struct {
		name  string
		phase inventory.Phase
		set   func(s *scene)
		want  string
	}{
		{"scale-in takes another", inventory.Serving, func(s *scene) {
			s.pool.Desired, s.pool.ScaleInAllowance = 2,
				1
			s.protect("web-2", "web-1")
		},
			"pool(next 3, failures 0, desired 2, remove [], import []); web-0 draining id 1000"},
		{"scale-in of protected ones alone", inventory.Serving, func(
			s *scene) {
			s.pool.Desired, s.pool.ScaleInAllowance = 2, 1
			s.protect("web-0", "web-1", "web-2")
		},
			"note protected web"},
		{"asked away by a record", inventory.Serving, func(s *scene) { s.pool.Desired, s.pool.Remove = 2, []string{"web-1"}; s.protect("web-1") },
			"note protected web-1"},
		{"not healthy in time", inventory.Booting, func(s *scene) {
			s.protect("web-1")
			s.d.Since = noon.Add(-time.Hour)
			s.sees(3, inventory.ServerState{Health: inventory.Down})
		}, "web-1 booting id 1001; note unhealthy web-1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(test.phase)
			test.set(s)
			if got := story(Plan(s.Input)); got != test.want {
				t.Errorf("\n got %s\nwant %s", got, test.want)
			}
		})
	}
}

func (s *scene) protect(names ...string) {
	for _, name := range names {
		s.State.Droplets.Get(name).Protected = true
	}
}

func TestImportsThatNeedAWord(t *testing.T) {
	removed := "pool(next 3, failures 0, desired 3, remove [], import [])"
	for _, test := range []struct {
		name string
		set  func(s *scene)
		want string
		kind inventory.EventType
		says string
	}{
		{name: "a load balancer", set: func(s *scene) { s.State.Nodes.Get("lb-1").Droplet = 9 }, want: removed, kind: "import.refused",
			says: "droplet 9: it is load balancer lb-1"},
		{name: "a load balancer by its address", set: func(s *scene) {
			a := netip.MustParseAddr("10.9.0.1")
			s.State.Nodes.Get("lb-1").PrivateIPv4 = a
			s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "lb-1", Pool: "web", ID: 9, PrivateIPv4: a}})
		}, want: removed + "; note stranger 9", kind: "import.refused", says: "droplet 9: it is load balancer lb-1"},
		{name: "without the pool's tag", set: func(s *scene) { s.refuses(9, cloud.NotOptedIn) }, want: removed, kind: "import.unconfirmed",
			says: "droplet 9: db-1, image debian-12-x64"},
		{name: "another cluster's", set: func(s *scene) { s.refuses(9, cloud.NotOurs) }, want: removed, kind: "import.refused",
			says: "droplet 9: db-1"},
		{name: "confirmed after that", set: func(s *scene) {
			s.refuses(9, cloud.NotOptedIn)
			s.pool.ImportUntagged = []int64{9}
			s.Facts.Prune(s.State)
		}, want: "adopt 9"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.pool.Import, s.pool.Desired = []int64{9}, 4
			test.set(s)
			d := Plan(s.Input)
			if got := story(d); got != test.want {
				t.Errorf("\n got %s\nwant %s", got, test.want)
			}
			if test.kind == "" {
				if len(d.Adopts) != 1 || !d.Adopts[0].Untagged {
					t.Errorf("%+v", d.Adopts)
				}
				return
			}
			if e := d.Groups[0].Events; len(e) != 1 || e[0].Type != test.kind || !strings.HasPrefix(e[0].Message, test.says) {
				t.Errorf("%+v", e)
			}
		})
	}
}

// toggleProtection protects a droplet as a server does, or ends that. The world fails if one is deleted that is protected.
func (w *world) toggleProtection() {
	s := w.State()
	names := slices.Sorted(s.Droplets.Keys())
	if len(names) == 0 {
		return
	}
	d := s.Droplets.Get(controltest.Pick(w.World, "of", names...))
	if !d.Protected && (d.Phase.Leaving() || slices.Contains(s.Pools.Get("web").Remove, d.Name)) {
		return // refused
	}
	w.protect(d, !d.Protected)
}

func (w *world) unprotect() {
	for d := range w.State().Droplets.Values() {
		if d.Protected {
			w.protect(d, false)
		}
	}
}

func (w *world) protect(d *inventory.Droplet, protected bool) {
	next := *d
	next.Protected = protected
	w.Put(w.Keys.Droplet(d.Pool, d.Name), next)
}

// TestLastDropletOfOneNodeStays: most nodes find the only droplet down, and the clients of the third still get answers from it.
func TestLastDropletOfOneNodeStays(t *testing.T) {
	for nodes, leaves := range map[int]bool{0: true, 1: false} {
		s := newScene(inventory.Serving)
		s.pool.Desired, s.pool.Remove = 2, []string{"web-1"}
		s.State.Droplets.Get("web-0").Phase, s.State.Droplets.Get("web-2").Phase = inventory.Booting, inventory.Booting
		s.sees(3, inventory.ServerState{Health: inventory.Down})
		s.sees(nodes, inventory.ServerState{Health: inventory.Up})
		if got := story(Plan(s.Input)); strings.Contains(got, "web-1 draining") != leaves {
			t.Errorf("up on %d nodes: %s", nodes, got)
		}
	}
}

// TestLastDropletToStayIsUp: requests name both droplets that may serve. Two nodes are silent, and the third finds the second one down.
func TestLastDropletToStayIsUp(t *testing.T) {
	s := newScene(inventory.Serving)
	s.pool.Desired, s.pool.Remove = 1, []string{"web-0", "web-1"}
	s.State.Droplets.Get("web-2").Phase = inventory.Booting
	s.sees(1, inventory.ServerState{Health: inventory.Down})
	for _, n := range s.State.SortedNodes() {
		s.State.Members.Set(n.Name, &inventory.Member{Name: n.Name})
	}
	s.State.Nodes = inventory.MapOf(map[string]*inventory.Node{"lb-1": s.State.Nodes.Get("lb-1")})
	if got := story(Plan(s.Input)); strings.Contains(got, "web-0 draining") || !strings.Contains(got, "web-1 draining") {
		t.Errorf("want web-0 to stay: %s", got)
	}
}

// TestLastDropletLeavesWithItsPool: a droplet leaves because none is wanted. If that write is late, somebody may want one by then.
func TestLastDropletLeavesWithItsPool(t *testing.T) {
	s := newScene(inventory.Serving)
	s.pool.Desired, s.pool.Remove = 0, []string{"web-0", "web-1", "web-2"}
	d := Plan(s.Input)
	if len(d.Groups) != 1 || !strings.Contains(story(d), "pool(") || strings.Count(story(d), "draining") != 3 {
		t.Errorf("want one transaction with the pool, have %d: %s", len(d.Groups), story(d))
	}
}

// TestLastServingDropletStays: a request does not leave clients without a droplet while others are still to take its place.
func TestLastServingDropletStays(t *testing.T) {
	for _, test := range []struct {
		name   string
		others inventory.ServerState
		phase  inventory.Phase
		wanted int
		leaves bool
	}{
		{"another serves", inventory.ServerState{Health: inventory.Up}, inventory.Serving, 2, true},
		{"others are down", inventory.ServerState{Health: inventory.Down}, inventory.Serving, 2, false},
		{"others are not checked yet", inventory.ServerState{Health: inventory.Unchecked}, inventory.Serving, 2, false},
		{"others boot", inventory.ServerState{Health: inventory.Unchecked}, inventory.Booting, 2, false},
		{"none is wanted", inventory.ServerState{Health: inventory.Down}, inventory.Serving, 0, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.pool.Desired, s.pool.Remove = test.wanted, []string{"web-1"}
			for _, name := range []string{"web-0", "web-2"} {
				s.State.Droplets.Get(name).Phase = test.phase
				for n := range s.State.Nodes.Values() {
					n.Servers[name] = test.others
				}
			}
			if got := strings.Contains(story(Plan(s.Input)), "web-1 draining"); got != test.leaves {
				t.Errorf("it leaves: %t, want %t: %s", got, test.leaves, story(Plan(s.Input)))
			}
		})
	}
}
