package fleet

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// TestRestoredBootingWaitsForSilentNodes: a droplet that an older copy of the store has as booting may serve on a node that is silent.
func TestRestoredBootingWaitsForSilentNodes(t *testing.T) {
	down := inventory.ServerState{Health: inventory.Down}
	removed := func(s *scene) { s.pool.Desired, s.pool.Remove = 2, []string{"web-1"} }
	unaddressed := func(s *scene) { s.d.PrivateIPv4, s.Facts.List = netip.Addr{}, nil }
	for _, test := range []struct {
		name  string
		phase inventory.Phase
		set   func(*scene)
		waits string
	}{
		{"is down on the others", inventory.Booting, func(s *scene) { removed(s); s.sees(3, down) }, "web-1 draining"},
		{"has no address on record", inventory.Booting, func(s *scene) { removed(s); unaddressed(s) }, "web-1 draining"},
		{"boots for too long", inventory.Booting, func(s *scene) { s.d.Since = s.d.Created; s.sees(3, down) }, "web-1 draining"},
		{"drains without an address", inventory.Draining, func(s *scene) { removed(s); unaddressed(s) }, "note drain web"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(test.phase)
			s.Facts.Term, s.d.Created = noon.Add(-time.Minute), noon.Add(-time.Hour)
			test.set(s)
			if got := story(Plan(s.Input)); !strings.Contains(got, "web-1 deleting") {
				t.Errorf("while all nodes report: %s", got)
			}
			s.State.Members.Set("lb-4", &inventory.Member{Name: "lb-4", Silent: noon.Add(-time.Minute), Mod: 1})
			if got := story(Plan(s.Input)); !strings.Contains(got, test.waits) || strings.Contains(got, "web-1 deleting") {
				t.Errorf("while one is silent: %s, want %s", got, test.waits)
			}
		})
	}
}

// TestScaleAfterRestoreWaitsForList: droplets that the copy does not know count for the limits once a list shows them, also if somebody has
// scaled the pool before that, and before this leader saw that it was restored.
func TestScaleAfterRestoreWaitsForList(t *testing.T) {
	s := newScene(inventory.Serving)
	s.pool.RestoredAt = noon.Add(-5 * time.Second)
	scalein.AcceptRestore(s.pool)
	s.pool.Desired = 4
	if got := story(Plan(s.Input)); got != "" {
		t.Errorf("at once: %s", got)
	}
	s.Now = noon.Add(time.Minute)
	s.list(s.Now, 1000, 1001, 1002)
	if got := story(Plan(s.Input)); !strings.Contains(got, "create web-3") {
		t.Errorf("after a later list: %s", got)
	}
	if p := Plan(s.Input).Groups[0].Writes[0].Pool; !p.AcceptedRestore.IsZero() {
		t.Error("each later leader would wait, too")
	}
}

// TestDeniedDropletsAreNotAskedForWithEachList: all droplets of a restored copy are gone, and lists come often.
func TestDeniedDropletsAreNotAskedForWithEachList(t *testing.T) {
	s := newScene(inventory.Serving)
	s.d.Since = noon.Add(-time.Hour)
	for id := int64(1000); id < 1003; id++ {
		lookedUp(s.Facts, id, observe.Lookup{Result: observe.NotFound, SentAt: noon.Add(-10 * time.Second)})
	}
	s.list(noon)
	if got := story(Plan(s.Input)); got != "note vanished web" {
		t.Errorf("after ten seconds: %s", got)
	}
	s.Now = noon.Add(time.Minute)
	s.list(s.Now)
	if got := story(Plan(s.Input)); !strings.Contains(got, "get 100") {
		t.Errorf("after a minute: %s", got)
	}
}

// TestRestoredDrainWaitsForHAProxy: the copy has a drain that was taken back since, so that every node is further than its record.
func TestRestoredDrainWaitsForHAProxy(t *testing.T) {
	s := newScene(inventory.Draining)
	s.pool.Desired = 2
	s.sees(3, inventory.ServerState{Health: inventory.Up})
	if got := story(Plan(s.Input)); got != "web-1 deleting id 1001" {
		t.Errorf("when no HAProxy uses it: %s", got)
	}
	s.sees(1, inventory.ServerState{Health: inventory.Up, IsUsed: true})
	if got := story(Plan(s.Input)); got != "" {
		t.Errorf("while one does: %s", got)
	}
}

// TestLastHeldServerStays: the copy has the only droplet that works as booting, and one node alone reaches it.
func TestLastHeldServerStays(t *testing.T) {
	down := inventory.ServerState{Health: inventory.Down}
	s := newScene(inventory.Booting)
	s.pool.Desired, s.pool.Remove = 2, []string{"web-1"}
	for n := range s.State.Nodes.Values() {
		n.Servers = map[string]inventory.ServerState{"web-0": down, "web-1": down, "web-2": down}
	}
	s.sees(1, inventory.ServerState{Health: inventory.Up})
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-1 draining") {
		t.Errorf("while it gets no requests: %s", got)
	}
	s.State.Nodes.Get("lb-1").Conditions = []inventory.Condition{{Pool: "web", Names: []string{"web-1"}}}
	if got := story(Plan(s.Input)); !strings.Contains(got, "note last web") || strings.Contains(got, "web-1 draining") {
		t.Errorf("while a node holds its server: %s", got)
	}
}

// TestRestoredDeleteWaits: the copy has a droplet as being deleted that was adopted again since, and served.
func TestRestoredDeleteWaits(t *testing.T) {
	s := newScene(inventory.Deleting)
	s.pool.Desired, s.d.Since, s.Facts.Term, s.State.ListedAt = 2, noon.Add(-time.Hour), noon.Add(-5*time.Second), s.d.Mod
	if got := story(Plan(s.Input)); got != "" {
		t.Errorf("as the term begins: %s", got)
	}
	s.Facts.Term = noon.Add(-time.Minute)
	if got := story(Plan(s.Input)); got != "delete 1001" {
		t.Errorf("a minute into it: %s", got)
	}
}

// The copy has a droplet as kept. A rollback may have returned it to service since, which a silent node's HAProxy still follows.
func TestRestoredKeptDropletWaitsForSilentNodes(t *testing.T) {
	s := newScene(inventory.Deleting)
	s.pool.Desired = 2
	s.d.KeptBy, s.d.IsDiscarded = 2, true
	s.Facts.Term = noon.Add(-time.Minute)
	s.State.Members.Set("lb-4", &inventory.Member{Name: "lb-4", Silent: noon.Add(-time.Minute), Mod: 1})
	wantDelete := func(when string, want bool) {
		t.Helper()
		if got := story(Plan(s.Input)); strings.Contains(got, "delete 1001") != want {
			t.Errorf("%s: got %q, want a delete: %t", when, got, want)
		}
	}
	wantDelete("without a restore", true)

	s.State.Restored = 1
	wantDelete("after a restore", false)

	s.Facts.Term = noon.Add(-time.Hour)
	s.State.Members.Set("lb-4", &inventory.Member{Name: "lb-4", Silent: noon.Add(-time.Hour), Mod: 1})
	wantDelete("after the drain deadline", true)
}

// TestRestoredDrainBeginsAnew: the copy has a drain, and reports that it is over. The droplet may have served again since.
func TestRestoredDrainBeginsAnew(t *testing.T) {
	s := newScene(inventory.Draining)
	s.pool.Desired = 2
	s.sees(3, inventory.ServerState{Health: inventory.Up})
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-1 deleting") {
		t.Errorf("with a record that the leader saw being written: %s", got)
	}
	s.State.ListedAt = s.d.Mod
	if got := story(Plan(s.Input)); got != "web-1 draining id 1001" {
		t.Errorf("with one from a listing: %s", got)
	}
}

// TestCopiedRecordWithoutIDDrains: a copy has a droplet as given up before it was made. It was made since, and may have served.
func TestCopiedRecordWithoutIDDrains(t *testing.T) {
	s := newScene(inventory.Deleting)
	s.unmade(noon.Add(-time.Hour))
	s.list(noon, 1000, 1001, 1002)
	s.pool.Desired, s.State.ListedAt = 2, s.d.Mod
	if got := story(Plan(s.Input)); got != "web-1 draining id 1001" {
		t.Error(got)
	}
}

// TestRestoreAwaitsWholeList: a list that lacks a droplet on record may also lack those that a restored store has forgotten.
func TestRestoreAwaitsWholeList(t *testing.T) {
	for ago, mayCreate := range map[time.Duration]bool{observe.MaxListWait / 2: false, 2 * observe.MaxListWait: true} {
		s := newScene(inventory.Serving)
		s.Settings.VanishGuard, s.pool.Desired, s.pool.RestoredAt, s.d.Since = 4, 5, noon.Add(-ago), noon.Add(-time.Hour)
		s.list(noon)
		if got := story(Plan(s.Input)); strings.Contains(got, "requested") != mayCreate {
			t.Errorf("%s after the restore: %s", ago, got)
		}
	}
}

// TestCopyFromBeforeTheCreate: the record has the template of the time when its name was chosen, and the droplet was made of a later one.
func TestCopyFromBeforeTheCreate(t *testing.T) {
	for image, isAdopted := range map[string]bool{"present": false, "one that the copy does not know": true} {
		s := newScene(inventory.Requested)
		s.unmade(time.Time{})
		s.pool.Template.Image, s.State.ListedAt = "present", s.d.Mod
		s.d.Image, s.d.TemplateHash = "former", "of the former"
		s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-1", Pool: "web", ID: 1001, Image: image}})
		d := Plan(s.Input).Groups[0].Writes[0].Droplet
		if d.ID != 1001 || d.Image != image || d.Adopted != isAdopted || (d.TemplateHash == s.pool.Template.Hash()) == isAdopted {
			t.Errorf("%s: on record is %+v", image, d)
		}
	}
}

// TestCopyFromBeforeTheCreateOfAnotherRelease: the releases have the same region, size and image, so only the label tells them apart.
func TestCopyFromBeforeTheCreateOfAnotherRelease(t *testing.T) {
	for tag, isStored := range map[string]bool{"stored": true, "unknown": false} {
		s := newScene(inventory.Requested)
		s.unmade(time.Time{})
		s.State.ListedAt = s.d.Mod
		earlier := &inventory.Generation{Pool: "web", Number: 1, Template: s.pool.Template}
		earlier.Template.Tags = []string{"stored"}
		s.State.Generations.Set(inventory.GenerationName("web", 1), earlier)

		actual := s.pool.Template
		actual.Tags = []string{tag}
		label := running.LabelOf(actual).String()
		s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-1", Pool: "web", ID: 1001, Release: label}})

		type origin struct{ Hash, Release string }
		want := origin{Release: label}
		if isStored {
			want = origin{Hash: actual.Hash()}
		}
		d := Plan(s.Input).Groups[0].Writes[0].Droplet
		if got := (origin{d.TemplateHash, d.Release}); got != want {
			t.Errorf("%s release: got %+v, want %+v", tag, got, want)
		}
	}
}

// TestCreateWaitsAfterRebuild: the first lists may omit droplets that the lost store had requested.
func TestCreateWaitsAfterRebuild(t *testing.T) {
	for ago, isCreated := range map[time.Duration]bool{5 * time.Second: false, 90 * time.Second: true} {
		s := newScene(inventory.Requested)
		s.unmade(time.Time{})
		s.State.Meta.Rebuilt = noon.Add(-ago)
		if got := story(Plan(s.Input)); strings.Contains(got, "create web-1") != isCreated {
			t.Errorf("%s after the rebuild: %s", ago, got)
		}
	}
}

// TestCopiedRequestWaitsForList: the copy has a droplet as waiting, and no name was taken since. Its create may have been sent all the same.
func TestCopiedRequestWaitsForList(t *testing.T) {
	for restores, isCreated := range map[int]bool{0: true, 1: false} {
		s := newScene(inventory.Requested)
		s.unmade(time.Time{})
		s.Facts.Term, s.State.Restored, s.State.ListedAt = noon.Add(-5*time.Second), restores, s.d.Mod
		s.Facts.Observe(s.State, noon)
		if got := story(Plan(s.Input)); strings.Contains(got, "create web-1") != isCreated {
			t.Errorf("at once, after %d restores: %s", restores, got)
		}
		s.Now = noon.Add(time.Minute)
		s.list(s.Now, 1000, 1002)
		if got := story(Plan(s.Input)); !strings.Contains(got, "create web-1") {
			t.Errorf("after a later list: %s", got)
		}
	}
}

// TestHeldServerWithoutAddressServes: the copy has a droplet as booting and without an address, and a node holds its server.
func TestHeldServerWithoutAddressServes(t *testing.T) {
	removed := func(s *scene) { s.pool.Desired, s.pool.Remove = 2, []string{"web-1"} }
	for _, test := range []struct {
		name   string
		phase  inventory.Phase
		set    func(*scene)
		unheld string
	}{
		{"is outdated", inventory.Booting, func(s *scene) {
			s.d.TemplateHash = "older"
			s.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: noon})
		}, "web-1 deleting"},
		{"boots for too long", inventory.Booting, func(s *scene) { s.d.Since = s.d.Created }, "web-1 deleting"},
		{"is named", inventory.Booting, removed, "web-1 deleting"},
		{"has no id", inventory.Requested, func(s *scene) { removed(s); s.unmade(noon.Add(-time.Second)) }, "web-1 deleting"},
		{"drains", inventory.Draining, removed, "web-1 deleting"},
		{"is to be deleted", inventory.Deleting, removed, "delete 1001"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(test.phase)
			s.d.PrivateIPv4, s.Facts.List.Find(1001).PrivateIPv4 = netip.Addr{}, netip.Addr{}
			test.set(s)
			if got := story(Plan(s.Input)); !strings.Contains(got, test.unheld) {
				t.Errorf("while no node holds it: %s", got)
			}
			s.State.Nodes.Get("lb-1").Conditions = []inventory.Condition{{Pool: "web", Names: []string{"web-1"}}}
			if got := story(Plan(s.Input)); strings.Contains(got, test.unheld) || strings.Contains(got, "web-1 draining") {
				t.Errorf("while one does: %s", got)
			}
		})
	}
}

// TestRestoreAwaitsCreatesInFlight: a create that the restore has erased can take effect until its timeout, and be listed even later.
func TestRestoreAwaitsCreatesInFlight(t *testing.T) {
	for age, want := range map[time.Duration]bool{45 * time.Second: false, 65 * time.Second: true} {
		s := newScene(inventory.Serving)
		s.pool.Desired, s.pool.AcceptedRestore = 4, noon.Add(-age)
		if got := story(Plan(s.Input)); strings.Contains(got, "create web-3") != want {
			t.Errorf("%s after the restore: %q", age, got)
		}
	}
}

// TestRestoreDelaysEveryCreate: pools share the limits, so one that shows no sign of a restore must wait for unlisted droplets too.
func TestRestoreDelaysEveryCreate(t *testing.T) {
	for name, restore := range map[string]func(*scene){
		"another pool shows it": func(s *scene) {
			spec := inventory.PoolSpec{Name: "api", HostnamePrefix: "api", Max: 1}
			s.State.Pools.Set("api", &inventory.Pool{PoolSpec: spec, RestoredAt: noon.Add(-5 * time.Second)})
		},
		"no pool shows it": func(s *scene) {
			s.Facts.Term, s.State.Restored = noon.Add(-5*time.Second), 1
			s.Facts.Observe(s.State, noon)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.pool.Desired = 4
			restore(s)
			if d := Plan(s.Input); creates(d) != 0 {
				t.Errorf("immediately: %s", story(d))
			}
			s.Now = noon.Add(time.Minute)
			s.list(s.Now, 1000, 1001, 1002)
			if d := Plan(s.Input); creates(d) != 1 {
				t.Errorf("after a later list: %s", story(d))
			}
		})
	}
}

// TestRestoredRequestFindsHeldDroplet: the droplet has lost the cluster's tag, so only a node knows that it was created.
func TestRestoredRequestFindsHeldDroplet(t *testing.T) {
	s := newScene(inventory.Requested)
	held := *s.d
	s.unmade(time.Time{})
	s.State.Nodes.Get("lb-1").Held = []*inventory.Droplet{&held}
	if d := Plan(s.Input); creates(d) != 0 || !strings.Contains(story(d), "id 1001") {
		t.Error(story(d))
	}
}

// TestSizeSetAfterRebuildIsTrusted: a surplus, such as a promoted canary, then does not mark the pool as stale.
func TestSizeSetAfterRebuildIsTrusted(t *testing.T) {
	for ago, leaves := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
		s := newScene(inventory.Serving)
		s.State.Meta.Rebuilt, s.pool.Desired, s.pool.DesiredAt = noon.Add(-10*time.Minute), 2, noon.Add(-ago)
		if got := story(Plan(s.Input)); (got == "web-2 draining id 1002") != leaves {
			t.Errorf("with a size from %s ago: %s", ago, got)
		}
	}
}

// TestLookupBackoffOutlastsLists: each list that omits a droplet is a new reason to look it up.
func TestLookupBackoffOutlastsLists(t *testing.T) {
	for name, isRecorded := range map[string]bool{"recorded": true, "its record has vanished": false} {
		t.Run(name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.d.Since = noon.Add(-time.Hour)
			s.Facts.Observe(s.State, noon)
			if !isRecorded {
				s.State = new(*s.State)
				s.State.Droplets.Delete(s.d.Name)
				s.Facts.Observe(s.State, noon)
			}
			for range 3 {
				s.knows(s.d.ID, noon, cloud.ErrAmbiguous)
			}
			for _, after := range []time.Duration{time.Second, time.Minute} {
				s.Now = noon.Add(after)
				s.list(s.Now, 1000, 1002)
				s.Facts.Prune(s.State)
				if got := story(Plan(s.Input)); strings.Contains(got, "get 1001") != (after == time.Minute) {
					t.Errorf("after %s: %s", after, got)
				}
			}
		})
	}
}

// TestRestoredBootingDrains: the nodes' reports are restored too, so they do not show that the droplet has served since.
func TestRestoredBootingDrains(t *testing.T) {
	s := newScene(inventory.Booting)
	s.pool.Desired = 2
	s.pool.Remove = []string{"web-1"}
	s.sees(3, inventory.ServerState{Health: inventory.Down})
	s.State.Restored = 1
	s.State.ListedAt = s.d.Mod

	if got, want := story(Plan(s.Input)), "web-1 draining"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
