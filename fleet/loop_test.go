//test:schedule background
package fleet

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeCloud lives in the simulated time of a synctest bubble.
type fakeCloud struct {
	mu       sync.Mutex
	droplets map[int64]*cloud.Droplet
	nextID   int64
	calls    controltest.Calls
	names    []string                                                 // created, in order
	create   func(ctx context.Context, req cloud.CreateRequest) error // nil error: goes on
	lost     func(req cloud.CreateRequest) bool                       // done, and no answer
	boot     time.Duration
}

func newFakeCloud() *fakeCloud {
	return &fakeCloud{droplets: map[int64]*cloud.Droplet{}, nextID: 1, boot: 20 * time.Second,
		calls: controltest.Calls{Latency: 200 * time.Millisecond}}
}

func (c *fakeCloud) Create(ctx context.Context, req cloud.CreateRequest) ([]cloud.Droplet, error) {
	if err := c.calls.Wait(ctx, "create"); err != nil {
		return nil, err
	}
	c.mu.Lock()
	create := c.create
	c.mu.Unlock()
	if create != nil {
		if err := create(ctx, req); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var made []cloud.Droplet
	for _, name := range req.Names {
		id := c.nextID
		c.nextID++
		d := &cloud.Droplet{Droplet: inventory.Droplet{Name: name, Pool: req.Pool, ID: id, Status: "new", Created: time.Now()}}
		c.droplets[id] = d
		c.names = append(c.names, name)
		made = append(made, *d)
	}
	if c.lost != nil && c.lost(req) {
		return nil, cloud.ErrAmbiguous
	}
	return made, nil
}

// see is a droplet as of now. Call it with mu held.
func (c *fakeCloud) see(d *cloud.Droplet) cloud.Droplet {
	if time.Since(d.Created) >= c.boot {
		d.Status = "active"
		d.PrivateIPv4 = netip.AddrFrom4([4]byte{10, 1, byte(d.ID >> 8), byte(d.ID)})
	}
	return *d
}

func (c *fakeCloud) List(ctx context.Context) ([]cloud.Droplet, error) {
	if err := c.calls.Wait(ctx, "list"); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []cloud.Droplet
	for _, d := range c.droplets {
		all = append(all, c.see(d))
	}
	return all, nil
}

func (c *fakeCloud) Get(ctx context.Context, id int64) (cloud.Droplet, error) {
	if err := c.calls.Wait(ctx, "get"); err != nil {
		return cloud.Droplet{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.droplets[id]; d != nil {
		return c.see(d), nil
	}
	return cloud.Droplet{}, cloud.ErrNotFound
}

func (c *fakeCloud) Adopt(ctx context.Context, req cloud.AdoptRequest) error {
	return c.calls.Wait(ctx, "adopt")
}

func (c *fakeCloud) PowerOn(ctx context.Context, _ int64) error { return c.calls.Wait(ctx, "power on") }

func (c *fakeCloud) Delete(ctx context.Context, id int64) error {
	if err := c.calls.Wait(ctx, "delete"); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.droplets[id] == nil {
		return cloud.ErrNotFound
	}
	delete(c.droplets, id)
	return nil
}

// heal lets creates go through again.
func (c *fakeCloud) heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.create = nil
}

func (c *fakeCloud) has() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.droplets)
}

// rig is a cluster with a fake node that finds everything healthy that has an address,
// and a cloud.
type rig struct {
	cluster  *controltest.Cluster
	cloud    *fakeCloud
	sessions atomic.Int64 // that the node reports of a droplet that is draining
}

// newRig returns a cluster with pools; defer its Stop.
func newRig(t *testing.T, pools ...inventory.Pool) *rig {
	r := &rig{cluster: controltest.NewCluster(t), cloud: newFakeCloud()}
	for _, p := range pools {
		r.cluster.Put(r.cluster.Keys.Pool(p.Name), p)
	}
	r.cluster.Go(func(ctx context.Context) { r.node(ctx, "lb-1") })
	return r
}

func (r *rig) node(ctx context.Context, name string) {
	wake, cancel := r.cluster.Mirror.Subscribe()
	defer cancel()
	last := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		}
		n := inventory.Node{Name: name, HAProxy: "running", Servers: map[string]inventory.ServerState{}}
		for d := range r.cluster.State().Droplets.Values() {
			n.Applied = max(n.Applied, d.Mod)
			if d.PrivateIPv4.IsValid() && (d.Phase == inventory.Booting || d.Phase == inventory.Draining) {
				st := inventory.ServerState{Health: inventory.Up}
				if d.Phase == inventory.Draining {
					st.Sessions = int(r.sessions.Load())
				}
				n.Servers[d.Name] = st
			}
		}
		n.Seen = n.Applied
		if report := dump(n); report != last {
			last = report
			r.cluster.Put(r.cluster.Keys.Node(name), n)
		}
	}
}

// lead runs the controller under an election until the returned function is called. set
// may be nil.
func (r *rig) lead(node string, store *inventorytest.Memory, set func(*Options)) (resign func()) {
	return r.cluster.Lead(node, store, func() (control.Controller, error) {
		o := Options{Keys: r.cluster.Keys, UID: controltest.UID, Cloud: r.cloud}
		if set != nil {
			set(&o)
		}
		return New(o)
	})
}

func (r *rig) scale(pool string, n int) {
	r.cluster.Update(func(s *inventory.State) (inventory.Guard, inventory.Op) {
		p := *s.Pools.Get(pool)
		p.Desired, p.RestoredAt = n, time.Time{}
		p.ScaleInAllowance = max(0, len(s.PoolDroplets(pool))-n)
		return inventory.Put(r.cluster.Keys, &p)
	})
}

func (r *rig) count(pool string, phase inventory.Phase) (n int) {
	for d := range r.cluster.State().Droplets.Values() {
		if d.Pool == pool && d.Phase == phase {
			n++
		}
	}
	return n
}

func pool(name string, most int) inventory.Pool {
	return inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, HostnamePrefix: name, Max: most}}
}

//test:race
func TestLoopScalesOutAndIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 200))
		var warnings strings.Builder
		r.cluster.Logger = slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
		defer func() {
			r.cluster.Stop()
			if warnings.Len() > 0 {
				t.Errorf("nothing went wrong, and the log says\n%s", warnings.String())
			}
		}()
		defer r.lead("a", r.cluster.Store, nil)()
		time.Sleep(time.Minute)
		r.scale("web", 100)
		took := r.cluster.Until(time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 100 })
		t.Logf("100 droplets serve after %s", took)
		if n := r.cloud.calls.Count("create"); n != 10 {
			t.Errorf("%d create calls for 100 droplets, want 10", n)
		}
		if n := r.cloud.calls.Count("list"); n > 25 {
			t.Errorf("%d list calls", n)
		}
		if n := r.cloud.calls.Count("get"); n != 0 {
			t.Errorf("%d get calls", n)
		}
		lists := r.cloud.calls.Count("list")
		time.Sleep(time.Hour)
		if n := r.cloud.calls.Count("list") - lists; n < 55 || n > 62 {
			t.Errorf("%d list calls in an hour at rest", n)
		}
		r.scale("web", 3)
		took = r.cluster.Until(5*time.Minute, "gone", func() bool { return r.cloud.has() == 3 && r.cluster.State().Droplets.Len() == 3 })
		t.Logf("97 are gone after %s", took)
		if n := r.cloud.calls.Count("delete"); n != 97 {
			t.Errorf("%d delete calls for 97 droplets", n)
		}
	})
}

//test:race
func TestLoopHungCreateHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 20), pool("api", 20))
		defer r.cluster.Stop()
		r.cloud.create = func(ctx context.Context, req cloud.CreateRequest) error {
			if req.Pool != "web" {
				return nil
			}
			<-ctx.Done()
			return fmt.Errorf("%w: %w", cloud.ErrAmbiguous, ctx.Err())
		}
		defer r.lead("a", r.cluster.Store, nil)()
		time.Sleep(time.Second)
		r.scale("web", 2)
		time.Sleep(time.Second)
		r.scale("api", 3)
		took := r.cluster.Until(29*time.Second, "serving", func() bool { return r.count("api", inventory.Serving) == 3 })
		t.Logf("api serves after %s", took)
		r.scale("api", 1)
		r.cluster.Until(10*time.Second, "gone", func() bool { return r.cloud.has() == 1 })
		// The names that hung are asked for again only after they had time to appear.
		if n := r.cloud.calls.Count("create"); n != 2 {
			t.Errorf("%d create calls, want 2", n)
		}
		r.cloud.heal()
		r.cluster.Until(2*time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 2 })
		if want := []string{"api-0", "api-1", "api-2", "web-0", "web-1"}; !slices.Equal(slices.Sorted(slices.Values(r.cloud.names)), want) {
			t.Errorf("created %v", r.cloud.names)
		}
	})
}

//test:race
func TestLoopTakesUpWhatGotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		r.cloud.lost = func(cloud.CreateRequest) bool { return true }
		defer r.lead("a", r.cluster.Store, nil)()
		time.Sleep(time.Second)
		r.scale("web", 20)
		r.cluster.Until(time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 20 })
		if n := r.cloud.calls.Count("create"); n != 2 || r.cloud.has() != 20 {
			t.Errorf("%d create calls, %d droplets", n, r.cloud.has())
		}
	})
}

func TestLoopRefusedBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		r.cloud.create = func(context.Context, cloud.CreateRequest) error {
			return &cloud.RefusedError{Status: 422, ID: "unprocessable_entity", Message: "creating this/these droplet(s) will exceed your " +
				"droplet limit"}
		}
		defer r.lead("a", r.cluster.Store, func(o *Options) { o.Settings.StopAfter = -1 })()
		time.Sleep(time.Second)
		r.scale("web", 5)
		time.Sleep(time.Hour)
		// 5 s, 10 s, … 5 min: seven in the first ten minutes, then one every five.
		if n := r.cloud.calls.Count("create"); n < 12 || n > 20 {
			t.Errorf("%d create calls in an hour of refusals", n)
		}
		p := r.cluster.State().Pools.Get("web")
		d := r.cluster.State().Droplets.Get("web-0")
		if want := "creating this/these droplet(s) will exceed your droplet limit"; p.Reason != want || d.Reason != want || p.NextOrdinal != 5 {
			t.Errorf("pool %s, droplet %s", dump(p), dump(d))
		}
		r.cloud.heal()
		r.cluster.Until(8*time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 5 })
		// The pool is written after its droplets.
		r.cluster.Until(time.Second, "cleared of its failures", func() bool {
			p := r.cluster.State().Pools.Get("web")
			return p.Failures == 0 && p.Reason == "" && p.RetryAt.IsZero()
		})
	})
}

// The next try comes when the pool's record says so, which `status` shows.
func TestLoopRetriesWhenItSays(t *testing.T) {
	for name, refusal := range map[string]func() error{
		"refused": func() error {
			return &cloud.RefusedError{Status: 422, ID: "unprocessable_entity", Message: "no capacity"}
		},
		"throttled": func() error { return &cloud.ThrottledError{Until: time.Now().Add(90 * time.Second)} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, pool("web", 30))
				defer r.cluster.Stop()
				var tries atomic.Int32
				r.cloud.create = func(context.Context, cloud.CreateRequest) error {
					try := tries.Add(1)
					due := r.cluster.State().Pools.Get("web").RetryAt
					if late := time.Since(due); !due.IsZero() && (late < 0 || late > time.Second) {
						t.Errorf("try %d comes %v after the time on record", try, late)
					}
					return refusal()
				}
				defer r.lead("a", r.cluster.Store, func(o *Options) { o.Settings.StopAfter = -1 })()
				time.Sleep(time.Second)
				r.scale("web", 1)
				time.Sleep(time.Hour)
				if tries.Load() < 10 {
					t.Errorf("it was tried %d times in an hour", tries.Load())
				}
			})
		})
	}
}

//test:race
func TestLoopHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		r.cloud.calls.Latency = 2 * time.Second
		stop := r.lead("a", r.cluster.Store, nil)
		time.Sleep(10 * time.Second)
		r.scale("web", 20)
		time.Sleep(time.Second) // two creates are under way
		stop()
		synctest.Wait() // the mirror has it
		if r.count("web", inventory.Booting) != 20 {
			t.Errorf("a planned end left creates without their outcome: %s", dump(r.cluster.State().Droplets))
		}
		defer r.lead("b", r.cluster.Store, nil)()
		r.cluster.Until(time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 20 })
		if n := r.cloud.calls.Count("create"); n != 2 {
			t.Errorf("%d create calls", n)
		}
	})
}

//test:race
func TestLoopDeposedCreatesNothingTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		r.cloud.calls.Latency = 3 * time.Second
		first := r.cluster.Store.Connect()
		defer r.lead("a", first, nil)()
		time.Sleep(20 * time.Second)
		defer r.lead("b", r.cluster.Store, nil)()
		r.scale("web", 20)
		time.Sleep(time.Second)
		first.Partition() // the leader is cut off while its creates are under way
		r.cluster.Until(5*time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 20 })
		time.Sleep(10 * time.Minute)
		if n := r.cloud.has(); n != 20 {
			t.Errorf("%d droplets", n)
		}
	})
}

// TestLoopWrongListStaysWrong: a create gets no answer while lists are empty, and then the droplet leaves that showed them to be wrong.
func TestLoopWrongListStaysWrong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 3))
		defer r.cluster.Stop()
		r.cloud.lost = func(req cloud.CreateRequest) bool { return req.Names[0] == "web-1" }
		lists := &listless{fakeCloud: r.cloud}
		defer r.lead("a", r.cluster.Store, func(o *Options) { o.Cloud = lists })()
		time.Sleep(time.Second)
		r.scale("web", 1)
		time.Sleep(5 * time.Minute)
		lists.isEmpty.Store(true)
		r.scale("web", 2)
		time.Sleep(5 * time.Minute)
		lists.isEmpty.Store(false)
		r.scale("web", 0)
		time.Sleep(time.Second)
		if d := r.cluster.State().Droplets.Get("web-1"); d == nil {
			t.Error("the record of web-1 is gone before a list has shown that there is no such droplet")
		}
		r.cluster.Until(5*time.Minute, "all are gone", func() bool { return r.cloud.has() == 0 })
	})
}

// TestLoopRestsWhileAPoolWaits: a pool that waits for a limit is planned no more often than one that has what it wants.
func TestLoopRestsWhileAPoolWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 200))
		defer r.cluster.Stop()
		r.cluster.Put(r.cluster.Keys.Settings(), inventory.Settings{Limits: inventory.Limits{Droplets: new(50)}})
		var plans atomic.Int64
		defer r.cluster.Lead("a", r.cluster.Store, func() (control.Controller, error) {
			o := Options{Keys: r.cluster.Keys, UID: controltest.UID, Cloud: r.cloud, Settings: Settings{}.WithDefaults()}
			return newController(o, func(in Input) Decision { plans.Add(1); return Plan(in) }), nil
		})()
		time.Sleep(time.Minute)
		count := func(desired int) int64 {
			r.scale("web", desired)
			r.cluster.Until(time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == min(desired, 50) })
			time.Sleep(5 * time.Minute)
			before := plans.Load()
			time.Sleep(time.Hour)
			return plans.Load() - before
		}
		content, waiting := count(50), count(60)
		t.Logf("%d plans in an hour with all that is wanted, %d while ten wait", content, waiting)
		if waiting > content+content/10 {
			t.Errorf("%d plans in an hour while droplets wait for a limit, %d otherwise", waiting, content)
		}
	})
}
