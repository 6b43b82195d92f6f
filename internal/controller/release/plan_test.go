package release

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/inventory"
)

// Whole rollouts are tested in internal/agent. These are the situations that a simulated cluster does not reach.

// waitingPool returns a pool whose droplets web-0 and web-1 wait for its release command.
func waitingPool() input {
	now := time.Unix(1e9, 0)
	in := input{began: now, now: now, state: &inventory.State{Meta: new(inventory.Meta)}, seen: map[string]observation{}}
	in.pool = &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}, Desired: 2, Created: now}
	in.pool.Template.Container = &inventory.Container{Image: "shop", Digest: "sha256:1", ReleaseCommand: []string{"migrate"}}
	for i := range byte(2) {
		d := &inventory.Droplet{Name: fmt.Sprint("web-", i), Pool: "web", Phase: inventory.Booting, Since: now,
			Created: now.Add(time.Duration(i)), PrivateIPv4: netip.AddrFrom4([4]byte{127, 0, 0, 1 + i})}
		in.state.Droplets.Set(d.Name, d)
		in.seen[d.Name] = observation{heard: now, response: response{status: unit.Status{State: unit.Waiting, ReleaseID: in.pool.CurrentRelease().ID}}}
	}
	return in
}

func runRequests(d decision) (names []string) {
	for _, r := range d.requests {
		if r.action == unit.RunRelease {
			names = append(names, r.droplet.Name)
		}
	}
	return names
}

func TestOnlyTheStoredRunnerIsAsked(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(input)
		want   []string
	}{
		"unchanged":      {func(input) {}, []string{"web-0"}},
		"address reused": {func(in input) { in.droplets()[1].PrivateIPv4 = in.droplets()[0].PrivateIPv4 }, nil},
		"being deleted":  {func(in input) { in.droplets()[0].Phase = inventory.Deleting }, nil},
		"disk rebuilt": {func(in input) {
			o := in.seen["web-0"]
			o.hasRun = true
			in.seen["web-0"] = o
		}, nil},
	} {
		in := waitingPool()
		first := plan(in)
		if len(first.requests) > 0 || len(first.droplets) != 1 || first.pool.RunningRelease().Runner != "web-0" || len(in.pool.Releases) > 0 {
			t.Fatalf("the first plan must only record the runner: %+v", first)
		}
		in.pool = first.pool
		tt.change(in)
		if got := runRequests(plan(in)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: asked %q, want %q", name, got, tt.want)
		}
	}
}

func TestRetryWaitsUntilThePreviousRunnerIsGone(t *testing.T) {
	in := waitingPool()
	in.droplets()[0].Phase = inventory.Deleting
	in.pool.SetRelease(inventory.Release{ID: in.pool.CurrentRelease().ID, State: inventory.ReleasePending, Since: in.now, Runner: "web-0"})
	if d := plan(in); d.pool != nil || !strings.Contains(d.droplets[0].Boot.Message, "deletion of web-0") {
		t.Errorf("while web-0 exists: %+v", d)
	}
	in.state.Droplets.Delete("web-0")
	if d := plan(in); d.pool == nil || d.pool.RunningRelease().Runner != "web-1" {
		t.Errorf("after its deletion: %+v", d)
	}
}

func TestOldReleasesAreDroppedUnlessNeeded(t *testing.T) {
	in := waitingPool()
	old := &inventory.Container{Image: "old", ReleaseCommand: []string{"migrate"}}
	in.state.Generations.Set("web/1", &inventory.Generation{Pool: "web", Number: 1, Template: inventory.Template{Container: old}})
	in.pool.SetRelease(inventory.Release{ID: old.ReleaseID(), State: inventory.ReleaseSucceeded})
	for i := range 2 * keptReleases {
		in.pool.SetRelease(inventory.Release{ID: fmt.Sprint(i), State: inventory.ReleaseFailed, Log: []string{"error"}})
	}
	if p := plan(in).pool; len(p.Releases) != keptReleases+1 || !p.IsReleased(old) || p.Releases[1].Log != nil {
		t.Errorf("kept %+v", p.Releases)
	}
}

// TestReleaseIDIsStable guards upgrades: a version that computed other IDs would run every pool's command again.
func TestReleaseIDIsStable(t *testing.T) {
	c := inventory.Container{Image: "shop:v1", Digest: "sha256:1", Port: 80, Command: []string{"serve"}, ReleaseTimeout: 1,
		ReleaseCommand: []string{"migrate"}, Env: map[string]string{"A": "1"}, Secrets: map[string]string{"B": "2"}}
	if got := c.ReleaseID(); got != "a89b226ee578feb5" {
		t.Errorf("got %s", got)
	}
}

func TestExcerpt(t *testing.T) {
	for log, want := range map[string]string{
		"migrated|up|error|up|error|up|error": "migrated|up|error",
		"a|b|c":                               "a|b|c",
		"error|up|error|up|error":             "up|error",
		"a\tb\r\n\x1b\u009b\u202e":            "a b  ",
	} {
		if got := strings.Join(excerpt(linesOf(strings.Split(log, "|"))), "|"); got != want {
			t.Errorf("%q: got %q, want %q", log, got, want)
		}
	}
	var long []string
	for i := range 100 {
		long = append(long, fmt.Sprint(i, strings.Repeat("€", 8000)))
	}
	got := excerpt(linesOf(long))
	if text := strings.Join(got, "\n"); len(text) > maxLogBytes || !utf8.ValidString(text) || !strings.HasPrefix(got[len(got)-1], "99€") {
		t.Errorf("got %d bytes: %q", len(text), text)
	}
}

func TestSilentUnitIsExplainedBeforeTheDeadline(t *testing.T) {
	for name, test := range map[string]struct {
		boot inventory.Boot
		want string
	}{
		"never heard": {inventory.Boot{Message: "starting up", IsUnheard: true}, "does not respond"},
		"explained":   {inventory.Boot{Message: "pulling the image"}, "pulling the image"},
	} {
		in := waitingPool()
		d := in.droplets()[0]
		d.Since = in.now.Add(-time.Hour)
		d.Boot = &test.boot
		if got := in.silentBoot(d, observation{}).Message; !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q in it", name, got, test.want)
		}
	}
}
