package scalein

import (
	"cmp"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestOlderRecordKeepsServing: an older copy of the inventory lacks the id or the address of a droplet that serves.
func TestOlderRecordKeepsServing(t *testing.T) {
	address := netip.MustParseAddr("10.0.0.1")
	with := func(d inventory.Droplet) *inventory.State {
		s := &inventory.State{}
		s.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}, Desired: 1})
		d.Name, d.Pool = "web-0", "web"
		s.Droplets.Set(d.Name, &d)
		return s
	}
	last := with(inventory.Droplet{Phase: inventory.Serving, ID: 1, PrivateIPv4: address})
	for _, test := range []struct {
		name string
		now  inventory.Droplet
		held bool
	}{
		{"requested", inventory.Droplet{Phase: inventory.Requested}, true},
		{"booting without an address", inventory.Droplet{Phase: inventory.Booting, ID: 1}, true},
		{"booting", inventory.Droplet{Phase: inventory.Booting, ID: 1, PrivateIPv4: address}, true},
		{"another droplet of the name", inventory.Droplet{Phase: inventory.Booting, ID: 2, PrivateIPv4: address}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, holds := KeepServing(last, with(test.now), func(*inventory.Droplet) string { return inventory.Unchecked })
			d := got.Droplets.Get("web-0")
			if serves := d.Phase == inventory.Serving && d.ID == 1 && d.PrivateIPv4 == address; serves != test.held || len(holds) > 0 != test.held {
				t.Errorf("it is %s with id %d at %s; held: %v", d.Phase, d.ID, d.PrivateIPv4, holds)
			}
		})
	}
}

// TestServersHeldByOthers: a node that was away when a droplet came gets its server from the report of one that holds it.
func TestServersHeldByOthers(t *testing.T) {
	var before, lost inventory.State
	lost.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}, Desired: 1})
	before.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", Phase: inventory.Serving, ID: 1})
	finding := func(health string) func(*inventory.Droplet) string {
		return func(*inventory.Droplet) string { return health }
	}
	kept, holds := KeepServing(&before, &lost, finding(inventory.Up))
	if offered := ToReport(&lost, kept, holds, finding(inventory.Unchecked)); len(offered) > 0 {
		t.Error("a droplet is offered that may be long gone")
	}
	reported := lost
	reported.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", Held: ToReport(&lost, kept, holds, finding(inventory.Up))})

	var last *inventory.State
	for i, step := range []struct {
		state         *inventory.State
		health        string
		serves, holds bool
	}{
		{&reported, inventory.Unchecked, true, false},
		{&reported, inventory.Down, true, false},
		{&reported, inventory.Up, true, true},
		{&lost, inventory.Up, true, true},
		{&lost, inventory.Down, false, false},
	} {
		last, holds = KeepServing(last, step.state, finding(step.health))
		if serves := last.Droplets.Get("web-0") != nil; serves != step.serves || len(holds) > 0 != step.holds {
			t.Errorf("step %d: it has the server: %t, and holds %v", i, serves, holds)
		}
	}
}

func TestKeepServing(t *testing.T) {
	state := func(pool bool, phases ...inventory.Phase) *inventory.State {
		s := &inventory.State{}
		if pool {
			s.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}})
		}
		for i, phase := range phases {
			if phase != "" {
				name := inventory.DropletName("web", int64(i))
				s.Droplets.Set(name, &inventory.Droplet{Name: name, Pool: "web", Phase: phase, ID: int64(i + 1), Served: time.Unix(1, 0)})
			}
		}
		return s
	}
	const serving, booting, draining, deleting = inventory.Serving, inventory.Booting, inventory.Draining, inventory.Deleting
	wanting := func(s *inventory.State, desired int, remove ...string) *inventory.State {
		s.Pools.Get("web").Desired, s.Pools.Get("web").Remove = desired, remove
		return s
	}
	confirmed := func(s *inventory.State, names ...string) *inventory.State {
		s.Confirms = inventory.MapOf(map[string]*inventory.Confirm{"web": {Pool: "web", Names: names}})
		return s
	}
	neverServed := func(s *inventory.State) *inventory.State {
		s.Droplets.Get("web-0").Served = time.Time{}
		return s
	}
	for _, test := range []struct {
		name      string
		last, now *inventory.State
		down      string
		unchecked string
		held      string
		pools     int
		serving   int
	}{
		{name: "nothing changed", last: state(true, serving, serving), now: state(true, serving, serving), pools: 1, serving: 2},
		{name: "one of two drained", last: state(true, serving, serving), now: wanting(state(true, serving, draining), 2), pools: 1, serving: 1},
		{name: "deleting", last: state(true, serving, draining), now: state(true, serving, deleting), pools: 1, serving: 1},
		{name: "gone after its drain", last: state(true, serving, deleting), now: state(true, serving), pools: 1, serving: 1},
		{name: "all records vanished", last: state(true, serving, serving), now: state(true), held: "web-0 web-1", pools: 1, serving: 2},
		{name: "vanished, and confirmed", last: state(true, serving, serving), now: confirmed(state(true), "web-0"), held: "web-1", pools: 1, serving: 1},
		{name: "vanished and down", last: state(true, serving, serving), now: state(true), down: "web-0", held: "web-1", pools: 1, serving: 1},
		{name: "vanished while it drains", last: state(true, serving, draining), now: wanting(state(true), 1), held: "web-0 web-1", pools: 1, serving: 1},
		{name: "and the other one is down", last: state(true, serving, draining), now: wanting(state(true), 1), down: "web-0", held: "web-1", pools: 1, serving: 1},
		{name: "it drained without having served", last: neverServed(state(true, draining)), now: state(true), unchecked: "web-0", pools: 1},
		{name: "found again", last: state(true, serving, serving), now: state(true, booting, serving), held: "web-0", pools: 1, serving: 2},
		{name: "the pool's record vanished", last: state(true, serving, serving), now: state(false, serving, serving), held: "web-0 web-1", pools: 1, serving: 2},
		{name: "an empty pool was deleted", last: state(true), now: state(false)},
		{name: "first picture", now: state(true, serving), pools: 1, serving: 1},

		{name: "two of three sent away without a request", last: state(true, serving, serving, serving), now: wanting(state(true, serving, draining, deleting), 3), held: "web-1 web-2", pools: 1, serving: 3},
		{name: "the last sent away without a request", last: state(true, serving), now: wanting(state(true, draining), 1), held: "web-0", pools: 1, serving: 1},
		{name: "two of three, by a request to scale", last: state(true, serving, serving, serving), now: wanting(state(true, serving, draining, draining), 1), pools: 1, serving: 1},
		{name: "two of three, by name", last: state(true, serving, serving, serving), now: wanting(state(true, serving, draining, draining), 3, "web-1", "web-2"), pools: 1, serving: 1},
		{name: "two of three, confirmed", last: state(true, serving, serving, serving), now: confirmed(wanting(state(true, serving, draining, draining), 3), "web-1", "web-2"), pools: 1, serving: 1},
		{name: "two of three, one of them down", last: state(true, serving, serving, serving), now: wanting(state(true, serving, deleting, deleting), 3), down: "web-2", held: "web-1", pools: 1, serving: 2},
		{name: "an older copy has another one serve", last: state(true, "", serving), now: wanting(state(true, serving, draining), 1), unchecked: "web-0", held: "web-1", pools: 1, serving: 2},
		{name: "the other one is down", last: state(true, serving, serving), now: wanting(state(true, serving, draining), 1), down: "web-0", held: "web-1", pools: 1, serving: 2},
		{name: "the last one, and none is wanted", last: state(true, serving), now: state(true, draining), pools: 1},
		{name: "replaced while a new one boots", last: state(true, serving, serving), now: wanting(state(true, serving, draining, booting), 2), pools: 1, serving: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, holds := KeepServing(test.last, test.now, func(d *inventory.Droplet) string {
				return cmp.Or(map[string]string{test.down: inventory.Down, test.unchecked: inventory.Unchecked}[d.Name], inventory.Up)
			})
			var names []string
			for _, h := range holds {
				names = append(names, h.Names...)
			}
			n := 0
			for d := range got.Droplets.Values() {
				if d.Phase == serving {
					n++
				}
			}
			if strings.Join(names, " ") != test.held || got.Pools.Len() != test.pools || n != test.serving {
				t.Errorf("held %v, %d pools, %d serving; want %s, %d, %d", names, got.Pools.Len(), n, test.held, test.pools, test.serving)
			}
		})
	}
}
