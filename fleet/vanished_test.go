package fleet

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// listless is a cloud whose lists may lack all droplets, and whose gets may fail.
type listless struct {
	*fakeCloud
	isEmpty, failsGets atomic.Bool
}

func (c *listless) Get(ctx context.Context, id int64) (cloud.Droplet, error) {
	if c.failsGets.Load() {
		return cloud.Droplet{}, context.DeadlineExceeded
	}
	return c.fakeCloud.Get(ctx, id)
}

func (c *listless) List(ctx context.Context) ([]cloud.Droplet, error) {
	all, err := c.fakeCloud.List(ctx)
	if c.isEmpty.Load() {
		all = nil
	}
	return all, err
}

// TestLoopUnlistedOrphans: a leader finds droplets without a record in a list, cannot adopt them yet, and then lists lack them.
func TestLoopUnlistedOrphans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		resign := r.lead("a", r.cluster.Store, nil)
		time.Sleep(time.Minute)
		r.scale("web", 5)
		time.Sleep(10 * time.Minute)
		resign()
		for name := range r.cluster.State().Droplets.Keys() {
			r.cluster.Delete(r.cluster.Keys.Droplet("web", name))
		}
		lists := &listless{fakeCloud: r.cloud}
		lists.failsGets.Store(true)
		defer r.lead("b", r.cluster.Store, func(o *Options) { o.Cloud = lists })()
		time.Sleep(10 * time.Second)
		lists.isEmpty.Store(true)
		time.Sleep(5 * time.Minute)
		if n := r.cloud.has(); n != 5 {
			t.Errorf("%d droplets, want 5", n)
		}
		lists.isEmpty.Store(false)
		lists.failsGets.Store(false)
		r.cluster.Until(10*time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 5 })
	})
}

// TestEmptyListLacksUnrecorded: droplets without a record show that an empty list is wrong, as those on record do.
func TestEmptyListLacksUnrecorded(t *testing.T) {
	for name, know := range map[string]func(*scene){
		"this leader had their records": func(s *scene) { s.Facts.Observe(s.State, noon) },
		"a node holds them": func(s *scene) {
			s.State.Nodes.Get("lb-1").Conditions = []inventory.Condition{{Pool: "web", Names: []string{"web-0", "web-1", "web-2"}}}
		},
	} {
		s := newScene(inventory.Serving)
		s.pool.Desired, s.d.Since = 5, noon.Add(-time.Hour)
		know(s)
		s.State.Droplets = inventory.Droplets{}
		s.Facts.Observe(s.State, noon)
		s.list(noon)
		if d := Plan(s.Input); strings.Contains(story(d), "requested") || len(d.Conditions) != 1 || d.Conditions[0].Type != condition.FleetHeld {
			t.Errorf("%s: %s, with the conditions %v", name, story(d), d.Conditions)
		}
	}
}

// TestEmptyListSparesCalls: lists come every few seconds while they are wrong. Droplets that have just been denied are not asked for again
// after each.
func TestEmptyListSparesCalls(t *testing.T) {
	s := newScene(inventory.Serving)
	s.d.Since = noon.Add(-time.Hour)
	s.knows(1000, noon.Add(-7*time.Second), cloud.ErrNotFound)
	s.knows(1001, noon.Add(-6*time.Second), cloud.ErrNotFound)
	s.knows(1002, noon.Add(-5*time.Second), nil)
	s.list(noon)
	if gets := Plan(s.Input).Gets; !slices.Equal(gets, []int64{1002}) {
		t.Errorf("asks for %v, want the one that exists", gets)
	}
}

// TestLoopEmptyListsOutlastTheirDisproof: a create gets no answer while lists are wrongly empty, and then all droplets leave by which that
// showed. The record of the create stays until lists are right, or have been empty for long.
func TestLoopEmptyListsOutlastTheirDisproof(t *testing.T) {
	for _, wrongFor := range []time.Duration{observe.MaxListWait / 2, 2 * observe.MaxListWait} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, pool("web", 30))
			defer r.cluster.Stop()
			r.cloud.lost = func(req cloud.CreateRequest) bool { return len(req.Names) == 1 }
			lists := &listless{fakeCloud: r.cloud}
			defer r.lead("a", r.cluster.Store, func(o *Options) { o.Cloud = lists })()
			time.Sleep(time.Minute)
			r.scale("web", 2)
			time.Sleep(5 * time.Minute)
			lists.isEmpty.Store(true)
			r.scale("web", 3)
			time.Sleep(2 * time.Minute)
			r.scale("web", 0)
			time.Sleep(wrongFor)
			if records := r.cluster.State().Droplets.Len(); r.cloud.has() != 1 || (records == 1) != (wrongFor < observe.MaxListWait) {
				t.Errorf("after %s: %d droplets, %d records", wrongFor, r.cloud.has(), records)
			}
			if lists.isEmpty.Store(false); wrongFor < observe.MaxListWait {
				r.cluster.Until(2*time.Minute, "deleted", func() bool { return r.cloud.has()+r.cluster.State().Droplets.Len() == 0 })
			}
		})
	}
}

// TestLoopRecordsVanishAsCreateIsSent: no plan has seen on record that the droplets were asked for. They count all the same.
func TestLoopRecordsVanishAsCreateIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		defer r.lead("a", r.cluster.Store, func(o *Options) {
			o.Cloud = &forgetful{fakeCloud: r.cloud, forget: func(name string) { r.cluster.Delete(r.cluster.Keys.Droplet("web", name)) }}
		})()
		time.Sleep(time.Minute)
		r.scale("web", 5)
		r.cluster.Until(5*time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 5 })
		if n := r.cloud.has(); n != 5 {
			t.Errorf("%d droplets, want 5", n)
		}
	})
}

// forgetful is a cloud whose first create has the records of its droplets vanish, before it is under way.
type forgetful struct {
	*fakeCloud
	once   sync.Once
	forget func(name string)
}

func (c *forgetful) Create(ctx context.Context, req cloud.CreateRequest) ([]cloud.Droplet, error) {
	c.once.Do(func() {
		for _, name := range req.Names {
			c.forget(name)
		}
	})
	return c.fakeCloud.Create(ctx, req)
}

// TestLoopVanishedRecords: the store loses all records of droplets while no list shows these. No others are created in their places.
func TestLoopVanishedRecords(t *testing.T) {
	for _, test := range []struct {
		name  string
		age   time.Duration // of the droplets
		empty time.Duration // how long lists have been empty
	}{
		{"while they are created", 100 * time.Millisecond, 0},
		{"before a list shows them", time.Second, time.Second},
		{"while lists are wrong", 10 * time.Minute, 2 * time.Minute},
		{"and then lists are wrong", 10 * time.Minute, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, pool("web", 30))
				defer r.cluster.Stop()
				lists := &listless{fakeCloud: r.cloud}
				defer r.lead("a", r.cluster.Store, func(o *Options) { o.Cloud = lists })()
				time.Sleep(time.Minute)
				r.scale("web", 5)
				time.Sleep(test.age - test.empty)
				lists.isEmpty.Store(true)
				time.Sleep(test.empty)
				for name := range r.cluster.State().Droplets.Keys() {
					r.cluster.Delete(r.cluster.Keys.Droplet("web", name))
				}
				time.Sleep(5 * time.Minute)
				if n := r.cloud.has(); n != 5 {
					t.Errorf("%d droplets, want 5", n)
				}
				lists.isEmpty.Store(false)
				r.cluster.Until(2*time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 5 })
				if n := r.cloud.has(); n != 5 {
					t.Errorf("%d droplets in the end, want 5", n)
				}
			})
		})
	}
}

// TestEmptyListLacksUnidentified: a list had a droplet of the name of a create without an answer, but not its tags. The next one is empty,
// and no droplet on record shows that to be wrong.
func TestEmptyListLacksUnidentified(t *testing.T) {
	s := newScene(inventory.Requested)
	s.unmade(noon.Add(-time.Hour))
	s.pool.Desired = 1
	s.State.Droplets.Delete("web-0")
	s.State.Droplets.Delete("web-2")
	s.list(noon.Add(-time.Second))
	s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-1", ID: 77}, Problem: "no tags"})
	s.Facts.UpdateIndex(s.State, noon)
	s.list(noon)
	s.Facts.Observe(s.State, noon)
	if got := story(Plan(s.Input)); got != "get 77" {
		t.Errorf("got %q, want a get of it and no second create", got)
	}
}

// TestEmptyListAfterPartialOne: the droplets have left that showed lists to be wrong. A create without an answer is not repeated at once.
func TestEmptyListAfterPartialOne(t *testing.T) {
	for ago, isRepeated := range map[time.Duration]bool{observe.MaxListWait / 2: false, 2 * observe.MaxListWait: true} {
		s := newScene(inventory.Requested)
		s.unmade(noon.Add(-time.Hour))
		s.pool.Desired = 1
		s.list(noon.Add(-ago))
		s.Facts.RecordListTrust(Plan(s.Input).listTrust)
		s.State.Droplets.Delete("web-0")
		s.State.Droplets.Delete("web-2")
		s.list(noon.Add(-time.Second))
		s.list(noon)
		if got := story(Plan(s.Input)); strings.Contains(got, "create web-1") != isRepeated {
			t.Errorf("%s after the partial list: %s", ago, got)
		}
	}
}

// TestEmptyListIsAskedAgain: the pool has no other droplet that would show an empty list to be wrong. A create without an answer is
// repeated only after the third list that should have had its droplet.
func TestEmptyListIsAskedAgain(t *testing.T) {
	s := newScene(inventory.Requested)
	s.unmade(noon.Add(-30 * time.Minute))
	s.pool.Desired, s.Facts.List = 1, nil
	s.State.Droplets.Delete("web-0")
	s.State.Droplets.Delete("web-2")
	s.list(s.d.Asked.Add(time.Second))
	for lists := 1; lists <= 3; lists++ {
		s.Now = s.Now.Add(time.Second)
		s.list(s.Now)
		if got := story(Plan(s.Input)); strings.Contains(got, "create web-1") != (lists == 3) {
			t.Errorf("after %d empty lists: %s", lists, got)
		}
	}
}

// TestNewLeaderAwaitsWholeList: the last leader may have known of droplets without a record, which only a whole list shows to this one.
func TestNewLeaderAwaitsWholeList(t *testing.T) {
	for name, c := range map[string]struct {
		term             time.Duration
		hadWhole, awaits bool
	}{
		"a new leader":           {term: observe.MaxListWait / 2, awaits: true},
		"after a whole list":     {term: observe.MaxListWait / 2, hadWhole: true},
		"wrong lists for longer": {term: 2 * observe.MaxListWait},
	} {
		s := newScene(inventory.Serving)
		s.Facts.Term, s.pool.Desired = noon.Add(-c.term), 4
		if c.hadWhole {
			s.list(s.Facts.Term, 1000, 1001, 1002)
			s.Facts.RecordListTrust(Plan(s.Input).listTrust)
		}
		s.list(noon, 1000, 1001)
		d := Plan(s.Input)
		isReported := slices.ContainsFunc(d.Conditions, func(c inventory.Condition) bool { return strings.Contains(c.Message, "until it is complete") })
		if got := story(d); strings.Contains(got, "create") == c.awaits || isReported != c.awaits {
			t.Errorf("%s: %s; conditions %v", name, got, d.Conditions)
		}
	}
}

// TestRestoreByClockBehind: the node that found the store restored has a clock that is behind the leader's.
func TestRestoreByClockBehind(t *testing.T) {
	s := newScene(inventory.Serving)
	s.Facts.Term, s.pool.Desired, s.pool.RestoredAt = noon.Add(-time.Second), 4, noon.Add(-time.Hour)
	s.list(noon, 1000, 1001, 1002)
	if got := story(Plan(s.Input)); strings.Contains(got, "create") || strings.Contains(got, "recovered") {
		t.Errorf("before lists show the newest droplets: %s", got)
	}
}

// TestLoopInheritsUnrecorded: the records vanish under one leader, and no list or record shows the droplets to the next one.
func TestLoopInheritsUnrecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		lists := &listless{fakeCloud: r.cloud}
		resign := r.lead("a", r.cluster.Store, func(o *Options) { o.Cloud = lists })
		time.Sleep(time.Minute)
		lists.isEmpty.Store(true)
		lists.failsGets.Store(true)
		r.scale("web", 5)
		r.cluster.Until(time.Minute, "booting", func() bool { return r.count("web", inventory.Booting) == 5 })
		for name := range r.cluster.State().Droplets.Keys() {
			r.cluster.Delete(r.cluster.Keys.Droplet("web", name))
		}
		for _, next := range []string{"b", "c"} {
			time.Sleep(10 * time.Second)
			resign()
			resign = r.lead(next, r.cluster.Store, func(o *Options) { o.Cloud = lists })
		}
		defer resign()
		time.Sleep(10 * time.Minute)
		lists.isEmpty.Store(false)
		lists.failsGets.Store(false)
		if n := r.cloud.has(); n != 5 {
			t.Errorf("%d droplets, want 5", n)
		}
		r.cluster.Until(10*time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 5 })
		r.cluster.Until(time.Minute, "all on record", func() bool { return len(r.cluster.State().Report.Unrecorded) == 0 })
	})
}

// untagging is a cloud whose answers about droplets lack their tags.
type untagging struct{ *listless }

func (c untagging) List(ctx context.Context) ([]cloud.Droplet, error) {
	all, err := c.listless.List(ctx)
	for i := range all {
		all[i].Pool, all[i].Problem = "", "the answer lacks its tags"
	}
	return all, err
}

// TestLoopListedOnceWithoutRecord: a create gets no answer, its record vanishes, lists show its droplet without tags, and then are empty.
// These do not show that it was never created.
func TestLoopListedOnceWithoutRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, pool("web", 30))
		defer r.cluster.Stop()
		r.cloud.lost = func(cloud.CreateRequest) bool { return true }
		lists := &listless{fakeCloud: r.cloud}
		lists.failsGets.Store(true)
		defer r.lead("a", r.cluster.Store, func(o *Options) { o.Cloud = untagging{lists} })()
		time.Sleep(time.Minute)
		r.scale("web", 1)
		time.Sleep(10 * time.Second)
		r.cluster.Delete(r.cluster.Keys.Droplet("web", "web-0"))
		time.Sleep(10 * time.Second)
		lists.isEmpty.Store(true)
		time.Sleep(4 * time.Minute)
		if n := r.cloud.has(); n != 1 {
			t.Errorf("%d droplets, want 1", n)
		}
	})
}
