//test:schedule quiet
package consensus

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory/raft/machine"
)

// TestGapAfterSnapshot: a member whose newest snapshot is damaged, so that an older one is
// read that the log does not go on from, has an error and does not end the process.
func TestGapAfterSnapshot(t *testing.T) {
	_, trans := raft.NewInmemTransport("a")
	log, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	m := machine.New()
	sink, err := snapshots.Create(1, 10, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	state, err := m.FSM(nil).Snapshot()
	if err == nil {
		err = state.Persist(sink)
	}
	if err == nil {
		err = log.StoreLog(&raft.Log{Index: 20, Term: 1})
	}
	if err != nil {
		t.Fatal(err)
	}
	conf := Config("a", DefaultSnapshotEntries, hclog.NewNullLogger())
	_, err = Start(conf, m.FSM(nil), log, log, snapshots, trans)
	if err == nil || !strings.Contains(err.Error(), "snapshot") {
		t.Errorf("it starts: %v", err)
	}
	if _, err := ReadConfiguration(conf, m.FSM(nil), log, log, snapshots); err == nil {
		t.Error("its configuration is read")
	}
}
