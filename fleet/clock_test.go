package fleet

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// The leader's wall clock is set, by minutes or hours, while droplets boot and drain:
// no deadline passes early or late, and the limit on creates holds.
func TestLoopWallClockIsSet(t *testing.T) {
	for _, step := range []time.Duration{-3 * time.Hour, -time.Hour, -5 * time.Minute, 5 * time.Minute, time.Hour, 3 * time.Hour} {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { stepWallClock(t, step) })
		})
	}
}

func stepWallClock(t *testing.T, step time.Duration) {
	var ahead atomic.Int64
	wall := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	r := newRig(t, pool("web", 50))
	defer r.cluster.Stop()
	r.cluster.Put(r.cluster.Keys.Settings(), inventory.Settings{Limits: inventory.Limits{CreatesHourly: new(6)}})
	r.cluster.Wall = wall
	defer r.lead("a", r.cluster.Store, nil)()
	time.Sleep(time.Minute)

	r.scale("web", 4)
	r.cluster.Until(10*time.Second, "asked for", func() bool { return r.cloud.has() == 4 })
	ahead.Store(int64(step))
	r.cluster.Until(time.Minute, "serving", func() bool { return r.count("web", inventory.Serving) == 4 })
	if n := r.cloud.calls.Count("create") + r.cloud.calls.Count("delete"); n != 1 {
		t.Errorf("%d creates and deletes for four droplets", n)
	}

	r.sessions.Store(1)
	r.scale("web", 3)
	r.cluster.Until(10*time.Second, "draining", func() bool { return r.count("web", inventory.Draining) == 1 })
	ahead.Store(0)
	took := r.cluster.Until(10*time.Minute, "gone", func() bool { return r.cloud.has() == 3 })
	if within := time.Duration(inventory.Policy{}.WithDefaults().DrainDeadline); took < within*9/10 || took > within*11/10+10*time.Second {
		t.Errorf("a drain with a session took %s, and may take %s", took, within)
	}
	r.sessions.Store(0)

	ahead.Store(int64(step))
	r.scale("web", 10)
	r.cluster.Until(time.Minute, "as many as the limit lets", func() bool { return r.cloud.has() == 5 })
	time.Sleep(40 * time.Minute)
	if n := r.cloud.has(); n != 5 {
		t.Errorf("%d droplets, of which one more than the limit lets be created within an hour", n)
	}
	r.cluster.Until(30*time.Minute, "created an hour later", func() bool { return r.cloud.has() > 5 })
}

// Records of a leader whose clock was wrong.
func TestPlanTimesOfAnotherClock(t *testing.T) {
	for _, test := range []struct {
		name  string
		phase inventory.Phase
		set   func(*scene)
		want  string
	}{
		{"boots since an hour ago, as this term begins", inventory.Booting,
			func(s *scene) { s.Facts.Term, s.d.Since = noon.Add(-10*time.Second), noon.Add(-time.Hour) }, ""},
		{"drains since an hour ago, and this term is shorter than a drain", inventory.Draining, func(s *scene) {
			s.pool.Desired, s.Facts.Term, s.d.Since = 2, noon.Add(-4*time.Minute), noon.Add(-time.Hour)
			s.sees(3, inventory.ServerState{Sessions: 1})
		}, ""},
		{"drains since in an hour", inventory.Draining, func(s *scene) {
			s.pool.Desired, s.Facts.Term, s.d.Since = 2, noon.Add(-6*time.Minute), noon.Add(time.Hour)
			s.sees(3, inventory.ServerState{Sessions: 1})
		}, "web-1 deleting id 1001"},
		{"creates wait until tomorrow", inventory.Serving, func(s *scene) { s.pool.Failures, s.pool.RetryAt = 1, noon.Add(24*time.Hour) },
			"pool(next 3, failures 1, desired 3, remove [], import [])"},
		{"creates of tomorrow", inventory.Serving, func(s *scene) { s.pool.Creates = []inventory.Count{{Time: noon.Add(24 * time.Hour), N: 2}} },
			"pool(next 3, failures 0, desired 3, remove [], import [])"},
		{"the clock was set", inventory.Serving, func(s *scene) { s.Ahead = -time.Hour }, "note clock"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(test.phase)
			test.set(s)
			d := Plan(s.Input)
			if got := story(d); got != test.want {
				t.Errorf("\n got %s\nwant %s", got, test.want)
			}
			for _, g := range d.Groups {
				for _, w := range g.Writes {
					if w.Pool == nil {
						continue
					}
					if wait := w.Pool.RetryAt.Sub(noon); wait > 5*time.Minute {
						t.Errorf("creates wait for %s", wait)
					}
					if c := w.Pool.Creates; len(c) > 0 && (c[0].N != 2 || !c[0].Time.Equal(noon)) {
						t.Errorf("creates %v", c)
					}
				}
			}
		})
	}
}

// A delete that the cloud took is not sent again before a list shows the droplet
// still there.
func TestDeleteIsRepeatedAfterALook(t *testing.T) {
	s := newScene(inventory.Deleting)
	s.pool.Desired, s.d.Since = 2, noon.Add(-10*time.Minute)
	s.Facts.StartDelete(1001, noon.Add(-5*time.Minute))
	s.Facts.EndDelete(1001, answer(noon.Add(-5*time.Minute), noon.Add(-5*time.Minute), control.None{}, nil))
	if d := Plan(s.Input); len(d.Deletes) != 0 || len(d.Gets) != 1 {
		t.Fatalf("before a list: %s", story(d))
	}
	s.Facts.StartGet(1001, noon)
	s.Facts.EndGet(1001, answer(noon.Add(-time.Second), noon, s.Facts.List.All[1], nil))
	if d := Plan(s.Input); len(d.Deletes) != 1 || strings.Contains(story(d), "get") {
		t.Errorf("it is still there: %s", story(d))
	}
}
