package cli

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/audit"
)

type noJournal struct{}

func (noJournal) Record(inventory.Event) {}

// writeTrail writes a trail of lb1 with three entries, and has the inventory know its end.
func (b *bench) writeTrail() (path string) {
	b.t.Helper()
	keys, store := inventory.KeysOf("default"), inventorytest.NewMemory()
	path = filepath.Join(b.t.TempDir(), "audit.log")
	trail := audit.New(audit.Options{
		Node: "lb1", Path: path, Store: store, Keys: keys, Journal: noJournal{}, Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(b.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = trail.Run(ctx)
	}()
	for range 3 {
		trail.Record(audit.Entry{Identity: "user:root", Method: "ClusterService.Pause", Outcome: audit.OutcomeOK})
	}
	cancel()
	<-done
	kv, err := inventory.Get(b.t.Context(), store, keys.AuditHead("lb1"))
	if err != nil || kv.Mod == 0 {
		b.t.Fatalf("the inventory knows no end: %v", err)
	}
	b.fake.raw = append(b.fake.raw, &doproxyv1.Record{Key: kv.Key, Value: kv.Value})
	return path
}

func TestAuditVerify(t *testing.T) {
	b := newBench(t)
	path := b.writeTrail()
	got := b.run("audit", "verify", path, "--node", "lb1")
	if got.exit != ExitOK || !strings.HasPrefix(got.out, "Success: entries 1 to 3 of lb1 are intact") || got.err != "" {
		t.Errorf("%+v", got)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.SplitAfter(string(text), "\n")
	if err := os.WriteFile(path, []byte(lines[0]+lines[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	got = b.run("audit", "verify", path, "--node", "lb1")
	if got.exit != ExitDiffers || got.out != "" || !strings.Contains(got.err, path+":2: entry 3 of") {
		t.Errorf("cut: %+v", got)
	}
	var report struct {
		Compared bool
		Problem  *audit.Problem
	}
	if got = b.run("audit", "verify", path, "--node", "lb1", "-o", "json"); json.Unmarshal([]byte(got.out), &report) != nil ||
		!report.Compared || report.Problem.Line != 2 {
		t.Errorf("as JSON: %+v", got)
	}

	// Without an agent the files are checked among themselves.
	b.stop()
	got = b.run("audit", "verify", path)
	if got.exit != ExitOK || !strings.Contains(got.err, "cannot compare the end of the log with the inventory") {
		t.Errorf("without an agent: %+v", got)
	}
	b.start()
	if got = b.run("audit", "verify", path+"x"); got.exit != ExitNotFound {
		t.Errorf("no file: %+v", got)
	}
}

func TestEventsCommand(t *testing.T) {
	b := newBench(t)
	b.want(0, "2026-03-01T11:00:00Z droplet.serving auto-nginx-0: serving on 3/3 nodes\n2026-03-01T11:59:00Z node.elected lb1: leads\n", "", "events")
	b.fake.events = append(b.fake.events, &doproxyv1.Event{
		Id: "01C", Time: timestamppb.New(epoch), Type: "audit.call", Node: "nodes/lb1", Message: "token:ci called PoolService.ScalePool",
		Parameters: map[string]string{"identity": "token:ci"},
	})
	b.want(0, "2026-03-01T12:00:00Z audit.call lb1: token:ci called PoolService.ScalePool\n", "", "events", "--by", "token:ci", "--since", "1d", "--node", "lb1")
	sent := b.fake.calls[len(b.fake.calls)-1].(*doproxyv1.ListEventsRequest).GetFilter()
	if sent.GetTypes()[0] != "audit" || sent.GetNode() != "nodes/lb1" || !sent.GetStartTime().AsTime().Equal(epoch.Add(-24*time.Hour)) {
		t.Errorf("the filter is %v", sent)
	}
	b.fake.events = []*doproxyv1.Event{
		{Id: "01D", Time: timestamppb.New(epoch), Type: "pool.scaled", Pool: "pools/web", Message: "wanted: 1 → 2, by request", Parameters: map[string]string{"identity": "token:ci"}},
		{Id: "01E", Time: timestamppb.New(epoch), Type: "droplet.requested", Pool: "pools/web", Droplet: "pools/web/droplets/web-1", Parameters: map[string]string{"identity": "token:ci"}},
		{Id: "01F", Time: timestamppb.New(epoch), Type: "audit.call", Message: "token:ci called", Parameters: map[string]string{"identity": "token:ci"}},
	}
	b.want(0, "2026-03-01T12:00:00Z pool.scaled web: wanted: 1 → 2, by request (for token:ci)\n"+
		"2026-03-01T12:00:00Z droplet.requested web-1: (for token:ci)\n2026-03-01T12:00:00Z audit.call cluster: token:ci called\n", "", "events")
	var answer struct{ Events []struct{ ID string } }
	if got := b.run("events", "--audit", "-o", "json"); json.Unmarshal([]byte(got.out), &answer) != nil || len(answer.Events) != 3 {
		t.Errorf("%+v", got)
	}
}

func TestAuditAcknowledge(t *testing.T) {
	b := newBench(t)
	b.fake.cutTrail = "entry 7 is missing"
	b.want(0, "Acknowledged for lb1: entry 7 is missing.\n", "", "audit", "acknowledge")
	b.want(0, "The audit log of lb1 is intact: nothing to acknowledge.\n", "", "audit", "acknowledge")
	b.want(0, "{\n  \"node\": \"nodes/lb1\",\n  \"acknowledged\": \"\"\n}\n", "", "audit", "acknowledge", "-o", "json")
}
