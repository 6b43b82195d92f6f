package audit_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/server/audit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var keys = inventory.KeysOf("test")

// journal keeps events in memory.
type journal struct {
	mu     sync.Mutex
	events []inventory.Event
}

func (j *journal) Record(e inventory.Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, e)
}

func (j *journal) types() (all []inventory.EventType) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.events {
		all = append(all, e.Type)
	}
	return all
}

// node is a node's disk, and what outlives its agent.
type node struct {
	t       testing.TB
	options audit.Options
	journal *journal

	mu         sync.Mutex
	conditions []inventory.Condition
}

func newNode(t testing.TB) *node {
	n := &node{t: t, journal: &journal{}}
	n.options = audit.Options{
		Node: "lb-1", Path: filepath.Join(t.TempDir(), "audit.log"), Store: inventorytest.NewMemory(), Keys: keys,
		Journal: n.journal, Logger: slog.New(slog.DiscardHandler),
		SetConditions: func(c ...inventory.Condition) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.conditions = c
		},
	}
	return n
}

// run is one life of the agent.
func (n *node) run(during func(*audit.Trail)) {
	n.t.Helper()
	trail := audit.New(n.options)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = trail.Run(ctx)
	}()
	defer func() {
		cancel()
		<-done
	}()
	during(trail)
}

// scale is a call that changes a pool.
func scale(i int) audit.Entry {
	return audit.Entry{
		RequestID: fmt.Sprint("r", i), Identity: "token:ci", Role: "operator", Address: "10.0.0.5", Method: "PoolService.ScalePool",
		Target: "pools/web", Outcome: audit.OutcomeOK,
		Changes: []audit.Change{{Object: "pools/web", Field: "desired", Before: fmt.Sprint(i), After: fmt.Sprint(i + 1)}},
	}
}

func (n *node) record(count int) {
	n.run(func(trail *audit.Trail) {
		for i := range count {
			trail.Record(scale(i))
		}
	})
}

func (n *node) read() string {
	n.t.Helper()
	text, err := os.ReadFile(n.options.Path)
	if err != nil {
		n.t.Fatal(err)
	}
	return string(text)
}

func (n *node) write(text string) {
	n.t.Helper()
	if err := os.WriteFile(n.options.Path, []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// head is what the inventory knows of the trail.
func (n *node) head() *inventory.AuditHead {
	n.t.Helper()
	kv, err := inventory.Get(context.Background(), n.options.Store, keys.AuditHead("lb-1"))
	if err != nil {
		n.t.Fatal(err)
	}
	h, err := inventory.Decode[inventory.AuditHead](keys, kv)
	if err != nil {
		n.t.Fatal(err)
	}
	return h
}

func (n *node) verify(known *inventory.AuditHead) audit.Report {
	n.t.Helper()
	report, err := audit.Verify(n.options.Path, known)
	if err != nil {
		n.t.Fatal(err)
	}
	return report
}

func (n *node) wantWhole(entries uint64) {
	n.t.Helper()
	if r := n.verify(n.head()); r.Problem != nil || r.Last != entries {
		n.t.Fatalf("the last entry is %d, want %d: %v", r.Last, entries, r.Problem)
	}
}

func TestEntriesAreLinesOfJSON(t *testing.T) {
	n := newNode(t)
	n.record(3)
	lines := strings.Split(strings.TrimSuffix(n.read(), "\n"), "\n")
	var second struct {
		Sequence int
		Previous string
		audit.Entry
	}
	if err := json.Unmarshal([]byte(lines[1]), &second); err != nil {
		t.Fatal(err)
	}
	if len(lines) != 3 || second.Sequence != 2 || len(second.Previous) != 64 || second.Node != "lb-1" || second.Identity != "token:ci" ||
		second.Changes[0].After != "2" || time.Since(second.Time) > time.Minute {
		t.Errorf("%s", lines)
	}
	info, err := os.Stat(n.options.Path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	n.wantWhole(3)
}

// Whatever is done to the files while the agent does not run is found, at the line where it was done.
func TestTampering(t *testing.T) {
	line := func(text string, i int) string { return strings.SplitAfter(text, "\n")[i] }
	for _, test := range []struct {
		name   string
		change func(text string) string
		at     int
		want   string
		alone  bool // it is found without the inventory
	}{
		{"an entry is changed", func(s string) string { return strings.Replace(s, `"r3"`, `"r9"`, 1) }, 4, "was modified", true},
		{"an entry is removed", func(s string) string { return strings.Replace(s, line(s, 3), "", 1) }, 4, "entry 4 is missing", true},
		{"entries are exchanged", func(s string) string {
			return strings.Replace(s, line(s, 3)+line(s, 4), line(s, 4)+line(s, 3), 1)
		}, 4, "entry 4 is missing", true},
		{"an entry is there twice", func(s string) string { return strings.Replace(s, line(s, 3), line(s, 3)+line(s, 3), 1) }, 5, "inserted", true},
		{"a line is put in", func(s string) string { return strings.Replace(s, line(s, 3), "hello\n"+line(s, 3), 1) }, 4, "invalid audit log entry", true},
		{"the begin is cut", func(s string) string { return strings.Replace(s, line(s, 0), "", 1) }, 1, "entry 1 is missing", true},
		{"the end is cut", func(s string) string { return strings.Replace(s, line(s, 9), "", 1) }, 9, "entry 10 of", false},
		{"the last line is cut", func(s string) string { return s[:len(s)-20] }, 9, "entry 10 of", false},
		{"the last entry is changed", func(s string) string { return strings.Replace(s, `"r9"`, `"r8"`, 1) }, 10, "were replaced", false},
		{"all is removed", func(string) string { return "" }, 0, "entry 10 of", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNode(t)
			n.record(10)
			n.wantWhole(10)
			known := n.head()
			n.write(test.change(n.read()))
			r := n.verify(known)
			if r.Problem == nil || r.Problem.Line != test.at || !strings.Contains(r.Problem.Message, test.want) {
				t.Errorf("found %v, want line %d: %s", r.Problem, test.at, test.want)
			}
			if alone := n.verify(nil); (alone.Problem != nil) != test.alone {
				t.Errorf("without the inventory: %v", alone.Problem)
			}

			// The agent goes on, and the trail stays broken: no restart launders it.
			n.record(3)
			n.record(3)
			if r := n.verify(n.head()); r.Problem == nil {
				t.Error("nothing is wrong any more after the agent ran")
			}
			if !test.alone && !slices.Contains(n.journal.types(), condition.AuditCut) {
				t.Errorf("no event says so: %v", n.journal.types())
			}
		})
	}
}

// A file that somebody wrote anew, with a chain that is right in itself, is not the one that the inventory knows.
func TestReplacedFile(t *testing.T) {
	n, forger := newNode(t), newNode(t)
	n.record(10)
	known := n.head()
	forger.record(1) // otherwise, both files could begin with the same entries in the same millisecond
	forger.record(19)
	n.write(forger.read())
	if r := n.verify(nil); r.Problem != nil {
		t.Errorf("the forgery is bad: %v", r.Problem)
	}
	if r := n.verify(known); r.Problem == nil || r.Problem.Line != 10 || !strings.Contains(r.Problem.Message, "replaced") {
		t.Errorf("found %v", r.Problem)
	}
}

// A machine that takes another's place begins a trail of its own. One that was in the store before does not get away with that.
func TestReplacedMachine(t *testing.T) {
	for name, test := range map[string]struct {
		joins   bool
		droplet int64
		isOther bool
	}{
		"it joins": {joins: true, droplet: 1, isOther: true}, "it is another droplet": {droplet: 2, isOther: true},
		"it was a member": {droplet: 1}, "its droplet is not known": {},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.options.Droplet = 1
			n.record(10)
			if err := os.Remove(n.options.Path); err != nil {
				t.Fatal(err)
			}
			n.options.IsNewMember, n.options.Droplet = test.joins, test.droplet
			n.record(3)
			if isCut := slices.Contains(n.journal.types(), condition.AuditCut); isCut == test.isOther {
				t.Errorf("the trail is said to be cut: %t", isCut)
			}
			if test.isOther {
				n.wantWhole(3)
			}
		})
	}
}

// A successor may restart before its first entry. From that entry on, its own files are held against the inventory.
func TestSuccessorRestartsWithoutEntries(t *testing.T) {
	for name, replace := range map[string]func(*node){
		"another droplet": func(n *node) {
			n.options.Droplet = 2
			n.record(0)
		},
		"another droplet whose first agent was killed": func(n *node) {
			n.options.Droplet = 2
			n.write("")
		},
		"a new member whose droplet is unknown": func(n *node) {
			n.options.Droplet, n.options.IsNewMember = 0, true
			n.record(0)
			n.options.IsNewMember = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.options.Droplet = 1
			n.record(2)
			n.options.Path = filepath.Join(t.TempDir(), "audit.log")
			replace(n)

			n.record(0)
			if got := n.journal.types(); slices.Contains(got, condition.AuditCut) {
				t.Fatalf("after a restart, got the events %v, want no %s", got, condition.AuditCut)
			}
			if kv, err := inventory.Get(t.Context(), n.options.Store, keys.AuditHead("lb-1")); err != nil || kv.Mod != 0 {
				t.Errorf("got the record %s and the error %v, want neither", kv.Value, err)
			}
			n.record(3)
			n.wantWhole(3)

			n.write("")
			n.record(0)
			if got := n.journal.types(); !slices.Contains(got, condition.AuditCut) {
				t.Errorf("after a truncation, got the events %v, want %s", got, condition.AuditCut)
			}
		})
	}
}

// A disk that moves to another droplet keeps its trail, which stays protected without a new entry.
func TestMovedDiskIsTruncated(t *testing.T) {
	n := newNode(t)
	n.options.Droplet = 1
	n.record(2)
	n.options.Droplet = 2
	n.record(0)
	n.wantWhole(2)

	n.write("")
	n.record(0)
	if got := n.journal.types(); !slices.Contains(got, condition.AuditCut) {
		t.Errorf("got the events %v, want %s", got, condition.AuditCut)
	}
}

// What is done to the file under a running agent does not fit to what it writes next.
func TestTamperingWhileTheAgentRuns(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, path string) error{
		"cut":     func(_ *testing.T, path string) error { return os.Truncate(path, 0) },
		"removed": func(_ *testing.T, path string) error { return os.Remove(path) },
		"appended": func(_ *testing.T, path string) error {
			f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			defer f.Close()
			_, err = f.WriteString("{\"sequence\":6}\n")
			return err
		},
		"replaced": func(t *testing.T, path string) error {
			forger := newNode(t)
			forger.run(func(trail *audit.Trail) {
				for i := range 5 {
					trail.Record(scale(100 + i)) // the same entries at the same moment would be the same file
				}
			})
			return os.Rename(forger.options.Path, path)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.run(func(trail *audit.Trail) {
				for i := range 5 {
					trail.Record(scale(i))
				}
				if err := change(t, n.options.Path); err != nil {
					t.Fatal(err)
				}
				for i := range 5 {
					trail.Record(scale(i))
				}
			})
			if r := n.verify(nil); r.Problem == nil || r.Last != 10 {
				t.Errorf("the last entry is %d: %v", r.Last, r.Problem)
			}
			if len(n.conditions) != 1 || n.conditions[0].Type != condition.AuditCut {
				t.Errorf("conditions %v", n.conditions)
			}
		})
	}
}

// A crash in the middle of a line leaves its remains, which is no tampering: neither before the agent runs again nor after.
func TestCrashInTheMiddleOfALine(t *testing.T) {
	n := newNode(t)
	n.record(3)
	whole := n.read()
	n.record(1)
	next := strings.TrimPrefix(n.read(), whole)
	for _, length := range []int{1, 20, len(next) / 2, len(next) - 2, len(next) - 1} {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			crashed := newNode(t)
			crashed.write(whole + next[:length])
			isWhole := length == len(next)-1 // only the end of the line is missing
			want := audit.Report{Last: 3, Torn: 1}
			if isWhole {
				want = audit.Report{Last: 4}
			}
			if r := crashed.verify(nil); r.Problem != nil || r.Last != want.Last || r.Torn != want.Torn {
				t.Errorf("after the crash: %+v", r)
			}
			crashed.record(2)
			crashed.record(2)
			if r := crashed.verify(crashed.head()); r.Problem != nil || r.Last != want.Last+4 || r.Torn != want.Torn {
				t.Errorf("after the restart: %+v, %v", r, r.Problem)
			}
		})
	}
}

func TestRotationAndRestartsKeepTheChain(t *testing.T) {
	n := newNode(t)
	n.options.MaxSize, n.options.Files = 2000, 4
	for i := range 30 {
		n.record(i%4 + 1)
		n.wantWhole(n.verify(nil).Last)
	}
	r := n.verify(n.head())
	if r.Last != 73 || r.First < 20 || len(r.Files) != 4 {
		t.Errorf("entries %d to %d in %v", r.First, r.Last, r.Files)
	}
	if err := os.Remove(r.Files[1]); err != nil {
		t.Fatal(err)
	}
	if r := n.verify(nil); r.Problem == nil || !strings.Contains(r.Problem.Message, "missing") {
		t.Errorf("without a file in the middle: %v", r.Problem)
	}
	if err := os.Remove(r.Files[0]); err != nil {
		t.Fatal(err)
	}
	if r := n.verify(nil); r.Problem == nil || !strings.Contains(r.Problem.Message, "missing") {
		t.Errorf("without the first files: %v", r.Problem)
	}
}

// A full disk fails no call. What waited is written when there is room, and the chain holds.
func TestFullDisk(t *testing.T) {
	if os.Getenv("DOPROXY_TEST_FULL_DISK") == "" { // the limit below is the whole process's
		test := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFullDisk$")
		test.Env = append(os.Environ(), "DOPROXY_TEST_FULL_DISK=1")
		if out, err := test.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	signal.Ignore(syscall.SIGXFSZ) // with it the write fails, as on a full disk: some bytes are written, and then none
	defer signal.Reset(syscall.SIGXFSZ)
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before) }()
	n := newNode(t)
	n.run(func(trail *audit.Trail) {
		for size := uint64(1000); size < 4000; size += 333 {
			if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: size, Max: before.Max}); err != nil {
				t.Fatal(err)
			}
			for i := range 10 {
				trail.Record(scale(i))
			}
		}
		n.mu.Lock()
		if len(n.conditions) != 1 || n.conditions[0].Type != condition.AuditFailing {
			t.Errorf("conditions %v", n.conditions)
		}
		n.mu.Unlock()
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
			t.Fatal(err)
		}
		trail.Record(scale(0))
	})
	if len(n.conditions) != 0 {
		t.Errorf("conditions %v", n.conditions)
	}
	if r := n.verify(n.head()); r.Problem != nil || r.Last != 101 || r.Torn == 0 || r.Missed != 0 {
		t.Errorf("%+v, %v", r, r.Problem)
	}
}

// A trail that cannot be written at all holds up no call, and says what it lacks when it can.
func TestNoFolder(t *testing.T) {
	n := newNode(t)
	folder := filepath.Join(filepath.Dir(n.options.Path), "missing")
	n.options.Path = filepath.Join(folder, "audit.log")
	n.run(func(trail *audit.Trail) {
		for i := range 10_100 {
			trail.Record(scale(i))
		}
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
	})
	if r := n.verify(n.head()); r.Problem != nil || r.Last != 10_000 || r.Missed != 100 {
		t.Errorf("%+v, %v", r, r.Problem)
	}
}

// Who is refused again and again fills neither the file nor the cluster's events.
func TestRefusedCallsAreSummedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		const minutes, each = 30, 200
		n.run(func(trail *audit.Trail) {
			for range minutes {
				for i := range each {
					trail.Record(audit.Entry{Address: fmt.Sprintf("10.0.%d.1", i), Method: "PoolService.ScalePool", Outcome: "UNAUTHENTICATED"})
					trail.Record(audit.Entry{Identity: "token:view", Method: "PoolService.DeletePool", Outcome: "PERMISSION_DENIED"})
				}
				time.Sleep(time.Minute)
			}
			trail.Record(scale(1))
		})
		calls, events := 0, 0
		for _, e := range n.journal.events {
			if e.Type == inventory.EventCallRefused {
				var count int
				fmt.Sscan(e.Parameters["count"], &count)
				calls, events = calls+count, events+1
			}
		}
		if calls != 2*minutes*each || events > 100 {
			t.Errorf("%d calls in %d events", calls, events)
		}
		calls = 0
		for line := range strings.Lines(n.read()) {
			var e audit.Entry
			if err := json.Unmarshal([]byte(line), &e); err != nil {
				t.Fatal(err)
			}
			calls += max(e.Count, 1)
		}
		if lines := strings.Count(n.read(), "\n"); calls != 2*minutes*each+1 || lines > 2500 {
			t.Errorf("%d calls in %d lines", calls, lines)
		}
	})
}

// The inventory learns of the last entry while the agent runs, so that a crash leaves little that could be cut.
func TestHeadIsPublishedWhileRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.run(func(trail *audit.Trail) {
			for i := range 3 {
				trail.Record(scale(i))
				time.Sleep(15 * time.Second)
				if h := n.head(); h.Sequence != uint64(i+1) {
					t.Errorf("the inventory knows entry %d", h.Sequence)
				}
			}
		})
	})
}

func BenchmarkRecord(b *testing.B) {
	n := newNode(b)
	n.run(func(trail *audit.Trail) {
		b.ReportAllocs()
		for b.Loop() {
			trail.Record(scale(1))
		}
	})
	if n.read() == "" {
		b.Error("nothing was written")
	}
}

// Syslog gets each line as the file has it.
// TestForgottenNodes: what the inventory knows of a node's trail outlives the node by a year, and that of a node which is there stays.
func TestForgottenNodes(t *testing.T) {
	n := newNode(t)
	for name, age := range map[string]int{"old": 400, "new": 300, "quiet": 400} {
		head := &inventory.AuditHead{Node: name, Sequence: 7, Hash: "ab", Time: time.Now().AddDate(0, 0, -age)}
		if _, err := n.options.Store.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, head, 0)}}); err != nil {
			t.Fatal(err)
		}
	}
	quiet := inventory.Overwrite(keys, &inventory.Member{Name: "quiet"}, 0)
	if _, err := n.options.Store.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{quiet}}); err != nil {
		t.Fatal(err)
	}
	n.record(1)
	l, err := n.options.Store.List(t.Context(), keys.AuditHead(""))
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, kv := range l.KVs {
		left = append(left, strings.TrimPrefix(kv.Key, keys.AuditHead("")))
	}
	if want := []string{"lb-1", "new", "quiet"}; !slices.Equal(left, want) {
		t.Errorf("there are the trails of %v, want %v", left, want)
	}
}

func TestSyslog(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	n := newNode(t)
	n.options.Syslog = "udp://" + server.LocalAddr().String()
	n.record(1)
	if err := server.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	packet := make([]byte, 4096)
	size, _, err := server.ReadFrom(packet)
	if got := string(packet[:size]); err != nil || !strings.Contains(got, "doproxy-audit") || !strings.HasSuffix(got, n.read()) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestCheckSyslog(t *testing.T) {
	for address, isGood := range map[string]bool{
		"local": true, "udp://10.0.0.9:514": true, "tcp://log.example.com:601": true, "tcp://[2001:db8::1]:601": true,
		"": false, "10.0.0.9:514": false, "udp://10.0.0.9": false, "http://10.0.0.9:80": false, "udp://:514": false, "udp://a:1/b": false,
	} {
		if err := audit.CheckSyslog(address); (err == nil) != isGood {
			t.Errorf("%q: %v", address, err)
		}
	}
}
