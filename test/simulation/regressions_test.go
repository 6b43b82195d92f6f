package simulation_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var search = flag.Uint64("regressions", 0, "how many seeds may be lived through until one finds a fault that was put back")

// regression is a fault that doproxy had, or would have without one of its rules. It comes back when right is replaced by wrong.
type regression struct{ name, file, right, wrong string }

var regressions = []regression{
	{"create_is_repeated_too_early", "fleet/internal/observe/listtrust.go", "sent.After(v.CreateVisibleAt(asked))", "!sent.IsZero()"},
	{"list_without_tags_is_believed", "fleet/internal/observe/state.go", "!v.isListedWithoutPool(d)", "true"},
	{"empty_list_is_believed", "fleet/internal/observe/listtrust.go", "v.ListTrust != ListComplete", "false"},
	{"silent_node_is_not_awaited", "fleet/internal/lifecycle/phases.go", "len(unresponsive) > 0", "false"},
	{"droplet_is_deleted_while_in_haproxy", "fleet/internal/lifecycle/phases.go", "pr.view.MayBeRestored(d) || !pr.view.Nodes.IsRemoved(d)", "pr.view.MayBeRestored(d)"},
	{"last_serving_droplet_leaves", "fleet/internal/disrupt/evict.go", "keepLastServing(p.Pool, candidates)", "candidates"},
	{"last_draining_droplet_does_not_return", "fleet/plan.go", "pool.With(capacity.ReuseLast(pool))", "pool"},
	{"unchecked_counts_as_up", "fleet/internal/observe/nodes.go", "return v.Up\n", "return v.Up + v.unchecked\n"},
	{"unchecked_counts_as_down", "fleet/internal/observe/nodes.go", "return v.Down\n", "return v.Down + v.unchecked\n"},
	{"drain_ends_by_another_clock", "fleet/internal/observe/clock.go", "Later(v.RecordedTime(since), v.Term).Add(within)", "v.Deadline(since, within)"},
	{"leader_writes_without_fence", "election/term.go", "append(guards, t.Fence())", "guards"},
	{"vanished_records_leave_haproxy", "inventory/scalein/servers.go", "if last == nil {", "if true {"},
	{"cut_off_node_keeps_address", "ingress/reach.go", "node != nil && s.IsCutOff(node)", "false"},
	{"address_goes_to_node_without_servers", "ingress/fitness.go", "!h.catchingUp.IsZero() && !servesWithout(p.State, st.node)", "false"},
}

// TestRegressions: each fault that is put back is found. Without -regressions it checks only that they can be put back.
func TestRegressions(t *testing.T) {
	for _, r := range regressions {
		t.Run(r.name, func(t *testing.T) {
			overlay := r.overlay(t)
			if *search == 0 {
				return
			}
			program := filepath.Join(t.TempDir(), "simulation.test")
			build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", program)
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			const atOnce = 6
			for from := *first; from < *first+*search; from += atOnce {
				if seed, failure := live(t, program, fmt.Sprint(from), atOnce); seed != "" {
					if _, without := live(t, os.Args[0], seed, 1); without != "" {
						t.Fatalf("also without the fault, %s", without)
					}
					t.Log(failure)
					return
				}
			}
			t.Errorf("none of %d seeds finds it: the simulation lacks a kind of event or a check", *search)
		})
	}
}

var brokenPromise = regexp.MustCompile(`seed (\d+) fails.*`)

// live has a program of these tests live through some histories, and returns the first failure; empty if there is none.
func live(t *testing.T, program, from string, count int) (seed, failure string) {
	out, err := exec.CommandContext(t.Context(), program, "-test.run=Histories", "-seed="+from, fmt.Sprint("-seeds=", count)).CombinedOutput()
	if found := brokenPromise.FindStringSubmatch(string(out)); found != nil {
		return found[1], found[0]
	} else if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return "", ""
}

// overlay returns a file for the flag -overlay of the go command, which has the fault.
func (r regression) overlay(t *testing.T) string {
	source, err := filepath.Abs(filepath.Join("../..", r.file))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(source)
	if n := strings.Count(string(text), r.right); err != nil || n != 1 {
		t.Fatalf("%s has %q %d times, want once: say in regressions where that rule is now (%v)", r.file, r.right, n, err)
	}
	changed, overlay := filepath.Join(t.TempDir(), "changed.go"), filepath.Join(t.TempDir(), "overlay.json")
	replace, _ := json.Marshal(map[string]any{"Replace": map[string]string{source: changed}}) // strings can be marshalled
	for file, data := range map[string]string{changed: strings.Replace(string(text), r.right, r.wrong, 1), overlay: string(replace)} {
		if err := os.WriteFile(file, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return overlay
}
