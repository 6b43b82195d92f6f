package fleet

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestDrainNamesSilentNode: a droplet that waits for a node that went silent says which node, until when, and what to do; an
// operator who forgets that node ends the wait.
func TestDrainNamesSilentNode(t *testing.T) {
	s := newScene(inventory.Draining)
	s.pool.Desired = 2
	s.sees(3, inventory.ServerState{})
	for _, name := range []string{"lb-1", "lb-2", "lb-3", "lb-4"} {
		s.State.Members.Set(name, &inventory.Member{Name: name, Joined: noon.Add(-time.Hour), Mod: 1})
	}
	silent := *s.State.Members.Get("lb-4")
	silent.Silent = noon.Add(-time.Minute)
	s.State.Members.Set("lb-4", &silent)
	lastSeen(s.Facts, "lb-4", silent.Silent)
	s.Facts.Observe(s.State, noon.Add(-time.Minute))

	d := Plan(s.Input)
	if len(d.Conditions) != 1 {
		t.Fatalf("it waits without a word: %s", story(d))
	}
	note := d.Conditions[0]
	if want := "lb-4 stopped reporting, and its HAProxy may still be serving: web-1 drains until 12:"; !strings.HasPrefix(note.Message, want) {
		t.Errorf("got %q, want %q", note.Message, want)
	}
	if !strings.Contains(note.Fix, "`doproxy node delete lb-4`") || note.Pool != "web" {
		t.Errorf("pool %q, fix %q", note.Pool, note.Fix)
	}

	s.State.Members.Delete("lb-4")
	s.Facts.Observe(s.State, noon)
	if got := story(Plan(s.Input)); got != "web-1 deleting id 1001" {
		t.Errorf("after the node is forgotten: %s", got)
	}
}

// TestLostMembersAreNotForgotten: records of nodes that are lost all at once are no reason to take a silent node for gone.
func TestLostMembersAreNotForgotten(t *testing.T) {
	s := newScene(inventory.Draining)
	s.pool.Desired = 2
	s.sees(3, inventory.ServerState{})
	s.State.Members.Set("lb-1", &inventory.Member{Name: "lb-1"})
	s.State.Members.Set("lb-4", &inventory.Member{Name: "lb-4"})
	lastSeen(s.Facts, "lb-4", noon)
	s.Facts.Observe(s.State, noon)
	s.State.Members = inventory.Map[string, *inventory.Member]{}
	s.Facts.Observe(s.State, noon)
	s.State.Members.Set("lb-1", &inventory.Member{Name: "lb-1"}) // a node that lives writes its own again
	s.Facts.Observe(s.State, noon)
	if got := story(Plan(s.Input)); got != "note drain web" {
		t.Error(got)
	}
}

// TestSilentSinceLastHeard: a node that had nothing new to say for an hour was heard until its report went missing.
func TestSilentSinceLastHeard(t *testing.T) {
	s := newScene(inventory.Serving)
	s.State.Members.Set("lb-9", &inventory.Member{Name: "lb-9", Joined: noon.Add(-2 * time.Hour), Mod: 1})
	s.State.Nodes.Set("lb-9", &inventory.Node{Name: "lb-9"})
	s.Facts.Observe(s.State, noon.Add(-time.Hour))
	s.State.Nodes.Delete("lb-9")
	s.Facts.Observe(s.State, noon)
	s.Facts.Observe(s.State, noon.Add(time.Minute))
	if since := s.view().LastSeen("lb-9"); !since.Equal(noon) {
		t.Errorf("silent since %s, want %s", since, noon)
	}
}

// TestNodeThatLeavesIsForgotten: a node that was to leave goes from the record once it is silent, and others stay there as silent.
func TestNodeThatLeavesIsForgotten(t *testing.T) {
	s := newScene(inventory.Serving)
	s.sees(3, inventory.ServerState{})
	for _, name := range []string{"lb-1", "lb-4", "lb-5"} {
		s.State.Members.Set(name, &inventory.Member{Name: name, Joined: noon.Add(-time.Hour), Mod: 1})
	}
	s.State.Members.Get("lb-1").Leaving = noon.Add(-time.Minute) // its agent still runs
	s.State.Members.Get("lb-4").Leaving = noon.Add(-time.Minute)
	lastSeen(s.Facts, "lb-4", noon.Add(-time.Second))
	lastSeen(s.Facts, "lb-5", noon.Add(-time.Second))
	changed := map[string]bool{}
	for _, g := range Plan(s.Input).Groups {
		for _, w := range g.Writes {
			if w.Member != nil {
				changed[w.Member.Name] = w.Delete
			}
		}
	}
	if want := map[string]bool{"lb-4": true, "lb-5": false}; !maps.Equal(changed, want) {
		t.Errorf("deleted: %v, want %v", changed, want)
	}
}

// TestSilenceByAnotherClock: since when a node is silent was written by a leader whose clock may have been wrong. Its HAProxy is waited for
// all the same.
func TestSilenceByAnotherClock(t *testing.T) {
	s := newScene(inventory.Draining)
	s.pool.Desired = 2
	s.sees(3, inventory.ServerState{})
	within := time.Duration(inventory.Policy{}.WithDefaults().DrainDeadline)
	s.Facts.Term = noon.Add(-within + time.Second)
	s.State.Members.Set("lb-4", &inventory.Member{Name: "lb-4", Silent: noon.Add(-time.Hour), Mod: 1})
	if got := story(Plan(s.Input)); got != "note drain web" {
		t.Errorf("when the term has almost lasted for the drain deadline: %s", got)
	}
	s.Facts.Term = noon.Add(-within)
	if got := story(Plan(s.Input)); got != "web-1 deleting id 1001" {
		t.Errorf("after it: %s", got)
	}
}
