package incident

import (
	"path/filepath"
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// A restore that brings an incident back may announce it again. The next one can bring back its first resolution, which is not resent.
func TestResolutionFromBeforeARestoreDoesNotCount(t *testing.T) {
	const key, started, resolved, restored = "outage/pool/web", 60, 90, 1000
	l := &Ledger{Path: filepath.Join(t.TempDir(), "incidents"), Sources: Sources{StoreProblem: func() *inventory.Condition { return nil }}}
	observe := func(revision inventory.Revision, isOpen bool) {
		st := &inventory.State{Revision: revision}
		if isOpen {
			st.Incidents.Set("id", &inventory.Incident{ID: "id", Condition: inventory.Condition{Key: key}, Mod: started})
		}
		l.observe(st)
	}
	wantResolvedBy := func(revision inventory.Revision, want bool) {
		t.Helper()
		e := inventory.Event{Type: condition.IncidentResolved, Parameters: map[string]string{condition.ParameterKey: key}, Mod: revision}
		if got := l.entries[0].isResolvedBy(e); got != want {
			t.Errorf("is it resolved by the event of revision %d? got %t, want %t", revision, got, want)
		}
	}

	observe(started, true)
	observe(resolved, false)
	wantResolvedBy(resolved, true)

	observe(restored, true)
	observe(2*restored, false)
	wantResolvedBy(resolved, false)
	wantResolvedBy(restored+1, true)
}
