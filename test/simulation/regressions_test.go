package simulation_test

import (
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var search = flag.Uint64("regressions", 0, "how many seeds may be lived through until one finds a fault that was put back")

// regression is a bug that doproxy had, or would have without one of its rules.
type regression struct {
	name string
	// seed is known to find it with these features. If it no longer does, others are tried.
	seed     uint64
	features string
	edits    []edit
}

// edit puts a bug back by replacing right with wrong.
type edit struct{ file, right, wrong string }

var regressions = []regression{
	{"create_is_repeated_too_early", 5, "none", []edit{
		{"fleet/internal/observe/listtrust.go", "sent.After(v.CreateVisibleAt(asked))", "!sent.IsZero()"},
	}},
	{"list_without_tags_is_believed", 5, "none", []edit{
		{"fleet/internal/observe/state.go", "!v.isListedWithoutPool(d)", "true"},
	}},
	{"empty_list_is_believed", 115, "none", []edit{
		{"fleet/internal/observe/listtrust.go", "v.ListTrust != ListComplete", "false"},
	}},
	{"silent_node_is_not_awaited", 7, "none", []edit{
		{"fleet/internal/lifecycle/phases.go", "len(unresponsive) == 0", "true"},
	}},
	{"droplet_is_deleted_while_in_haproxy", 24, "none", []edit{
		{"fleet/internal/lifecycle/phases.go", "isRemoved && !pr.view.MayBeRestored(d)", "!pr.view.MayBeRestored(d)"},
	}},
	{"last_serving_droplet_leaves", 2, "none", []edit{
		{"fleet/internal/disrupt/evict.go", "keepLastServing(p.Pool, candidates)", "candidates"},
	}},
	{"last_draining_droplet_does_not_return", 8, "none", []edit{
		{"fleet/plan.go", "pool.With(capacity.ReuseLast(pool))", "pool"},
	}},
	{"unchecked_counts_as_up", 9, "none", []edit{
		{"fleet/internal/observe/nodes.go", "return v.Up\n", "return v.Up + v.unchecked\n"},
	}},
	{"unchecked_counts_as_down", 1, "none", []edit{
		{"fleet/internal/observe/nodes.go", "return v.Down\n", "return v.Down + v.unchecked\n"},
	}},
	{"drain_ends_by_another_clock", 142, "none", []edit{
		{"fleet/internal/observe/clock.go", "timing.Later(v.RecordedTime(since), v.Term).Add(within)", "v.Deadline(since, within)"},
	}},
	{"leader_writes_without_fence", 13, "none", []edit{
		{"election/term.go", "append(guards, t.Fence())", "guards"},
	}},
	{"vanished_records_leave_haproxy", 10, "none", []edit{
		{"inventory/scalein/servers.go", "if last == nil {", "if true {"},
	}},
	{"cut_off_node_keeps_address", 102, "none", []edit{
		{"internal/model/eligibility/compare.go", "len(g) == 0", "true"},
	}},
	{"offline_node_keeps_address", 20, "networks", []edit{
		{"internal/model/eligibility/uplink.go", "address == fails && api == fails", "false"},
	}},
	{"leader_without_api_stays", 1, "networks", []edit{
		{"internal/model/eligibility/uplink.go", "own == nil || checkAPI(s, own) != fails", "true"},
	}},
	{"address_goes_to_node_without_servers", 11, "none", []edit{
		{"internal/model/eligibility/node.go", "!n.lag.joinedAt.IsZero() && !n.isLagExcused", "false"},
	}},
	{"late_crash_is_bought_for_ever", 16, "releases", []edit{
		{"internal/model/release/health.go", "len(crashed) < m.crashLimit()", "true"},
	}},
	{"lost_tag_uses_up_the_budget", 3, "tags", []edit{
		{"fleet/internal/observe/facts.go", `isListed && f.List.Sent.After(c.tagging.Sent) && entry.Pool != ""`, "isListed && entry.ID == id"},
		{"fleet/internal/calls/shares.go", "n <= left/requestsEach", "true"},
	}},
	{"recovery_loses_certificates", 3003000, "runbooks,certificates", []edit{
		{"node/heldcertificates.go", "} else if h.isUnwanted {", "} else {"},
		{"node/certificates.go", "if !c.holdsWildcardFor(name) {", "if false {"},
	}},
	{"lost_incident_stays_open", 3003100, "runbooks,incidents", []edit{
		{"internal/controller/incident/ledger.go", "len(due) == 0", "true"},
	}},
	{"foreign_firewall_is_deleted", 3003200, "neighbors", []edit{
		{"internal/controller/firewall/rules.go", "admitsBalancers || containsFold(uids, uid)", "admitsBalancers || true"},
	}},
	{"release_command_is_repeated", 3003302, "containers", []edit{
		{"internal/controller/release/command.go", "inventory.ReleaseUnverified, nil, r.Runner", "inventory.ReleasePending, nil, r.Runner"},
	}},
	{"last_member_is_removed", 3003403, "members", []edit{
		{"fleet/internal/members/plan.go", "case mayRemove ||", "case mayRemove || true ||"},
	}},
	{"shift_continues_to_dead_pool", 74, "splits", []edit{
		{"internal/model/shift/shift.go", "Shift.Candidate); o != nil", "Shift.Candidate); false"},
		{"internal/model/shift/shift.go", "next.Weights); obstacle != nil", "next.Weights); false"},
	}},
	{"broken_upgrade_stays", 3003604, "upgrades", []edit{
		{"internal/install/upgrade/installer.go", "case !state.Unfinished:", "case true:"},
	}},
	{"adopted_droplet_proves_another_release", 20270108101, "neighbors,releases,tags,linked", []edit{
		{"internal/model/release/group.go", "!slices.Contains(diverged, d)", "len(diverged) >= 0"},
	}},
	{"restored_record_names_another_release", 20270108010, "balancers,variants,errors,networks", []edit{
		{"fleet/internal/capacity/variants.go", "agrees(c.Release, running", `agrees("", running`},
	}},
	{"balancer_is_deleted_with_its_ip", 3003702, "balancers", []edit{
		{"internal/controller/balancers/choose.go", "toRemove, inventory.MachineDraining", "toRemove, inventory.MachineDeleting"},
		{"internal/controller/balancers/remove.go", "member != nil && member.Drained.IsZero()", "false"},
	}},
}

// directTests names the test in package fleet for each regression that 300 seeds miss.
var directTests = map[string]string{
	"last_serving_droplet_leaves":           "TestLastHeldServerStays",
	"restored_record_names_another_release": "TestCopyFromBeforeTheCreateOfAnotherRelease",
}

// TestRegressions: each fault that is put back is found. Without -regressions it checks only that they can be put back.
func TestRegressions(t *testing.T) {
	for _, r := range regressions {
		t.Run(r.name, func(t *testing.T) {
			overlay := r.overlay(t)
			if *search == 0 {
				return
			}
			if test, ok := directTests[r.name]; ok {
				findByTest(t, test, overlay)
				return
			}
			r.findBySeed(t, overlay)
		})
	}
}

// findByTest checks that a test fails with the bug, and passes without it.
func findByTest(t *testing.T, test, overlay string) {
	for file, want := range map[string]string{overlay: "--- FAIL: " + test, "": "--- PASS: " + test} {
		run := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay="+file, "-v", "-run=^"+test+"$", "../../fleet")
		if out, _ := run.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Fatalf("%s: got\n%s\nwant %q", run, out, want)
		}
	}
	t.Logf("%s of package fleet finds it", test)
}

// findBySeed checks that a history fails with the bug, and passes without it.
func (r regression) findBySeed(t *testing.T, overlay string) {
	program := filepath.Join(t.TempDir(), "simulation.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", program)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	selected := "-features=" + r.features
	found := runHistories(t, program, r.seed, 1, selected)
	if found == nil {
		t.Logf("seed %d no longer finds it", r.seed)
		found = findFailure(t, program, *first, *search, selected)
	}
	if found == nil {
		t.Fatalf("none of %d seeds finds it: add a kind of event or a check, or name its test in directTests", *search)
	}

	if without := runHistories(t, os.Args[0], found.seed, 1, selected); without != nil {
		t.Fatalf("also without the bug, %s", without.message)
	}
	t.Logf("SEED=%d FLAGS=%s: %s", found.seed, selected, found.message)
}

// overlay returns a file for the flag -overlay of the go command, which has the bug.
func (r regression) overlay(t *testing.T) string {
	write := func(name string, data []byte) string {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	changed := map[string]string{}
	for _, e := range r.edits {
		source, err := filepath.Abs(filepath.Join("../..", e.file))
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(cmp.Or(changed[source], source))
		if n := strings.Count(string(text), e.right); err != nil || n != 1 {
			t.Fatalf("%s has %q %d times, want once: say in regressions where that rule is now (%v)", e.file, e.right, n, err)
		}
		changed[source] = write("changed.go", []byte(strings.Replace(string(text), e.right, e.wrong, 1)))
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": changed}) // strings can be marshalled
	return write("overlay.json", overlay)
}
