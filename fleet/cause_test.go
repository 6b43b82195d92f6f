package fleet

import (
	"maps"
	"slices"
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// The events of creates and deletes say which request they carry out, and so do the records of the droplets.
func TestEventsHaveTheirCause(t *testing.T) {
	cause := &inventory.Cause{Identity: "token:ci", RequestID: "r1"}
	for _, test := range []struct {
		name string
		set  func(s *scene)
		want inventory.EventType
	}{
		{"create", func(s *scene) { s.pool.Desired = 4 }, condition.DropletRequested},
		{"delete", func(s *scene) { s.pool.Remove = []string{"web-1"} }, condition.DropletDraining},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.sees(3, inventory.ServerState{Health: inventory.Up})
			s.pool.Cause = cause
			test.set(s)
			found := false
			for _, g := range Plan(s.Input).Groups {
				for _, e := range g.Events {
					found = found || e.Type == test.want
					if want := map[string]string{"identity": "token:ci", "request_id": "r1"}; e.Type == test.want && !maps.Equal(e.Parameters, want) {
						t.Errorf("%s has the parameters %v", e.Type, e.Parameters)
					}
				}
				if !slices.ContainsFunc(g.Writes, func(w Write) bool { return w.Droplet != nil && w.Droplet.Cause == cause }) {
					t.Errorf("no droplet's record has the cause: %+v", g.Writes)
				}
			}
			if !found {
				t.Error("nothing happened")
			}
		})
	}
}

// A droplet that a rollout makes has the cause of the rollout, not of what its pool wants, and so does the call that creates it.
func TestRolloutIsTheCauseOfItsDroplets(t *testing.T) {
	in := resting(3)
	pool := in.State.Pools.Get("web")
	pool.Cause = &inventory.Cause{Identity: "user:root"}
	cause := &inventory.Cause{Identity: "token:ci", RequestID: "r1"}
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: in.Now})
	in.State.Generations.Set("web/2", &inventory.Generation{Pool: "web", Number: 2, Cause: cause})
	for d := range in.State.Droplets.Values() {
		d.TemplateHash = "older"
	}
	want := "for the rollout of generation 2 by token:ci"
	for _, g := range Plan(in).Groups {
		for _, e := range g.Events {
			if e.Type == condition.DropletRequested && e.Message == want && e.Parameters["identity"] == "token:ci" {
				want = ""
			}
		}
		for _, c := range g.Creates {
			if got := createCause(g.Writes, c); got != cause {
				t.Errorf("the cause of the call is %+v", got)
			}
		}
	}
	if want != "" {
		t.Errorf("no droplet is requested %s", want)
	}
}
