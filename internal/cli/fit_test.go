package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// fullStatus is the output of `status --all` without traffic.
func fullStatus(st output.Style, now time.Time, res *doproxyv1.GetStatusResponse) string {
	st.Height = 0
	return strings.Join(render.NewStatus(st, now, res, nil).Fitted(), "\n") + "\n"
}

// A status and the progress of work fit any window, and what says most stays.
func TestDisplaysFitTheWindow(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long under the race detector, and computes in one goroutine")
	}
	f := nightmare()
	for i := range 30 {
		p := proto.Clone(f.pools[0]).(*doproxyv1.Pool)
		p.Name, p.CreateBackoff, p.RestoreTime = fmt.Sprintf("pools/p%d", i), nil, nil
		f.pools = append(f.pools, p)
	}
	res, err := f.GetStatus(t.Context(), &doproxyv1.GetStatusRequest{Events: 10})
	if err != nil {
		t.Fatal(err)
	}
	var droplets []*doproxyv1.Droplet
	for range 20 {
		droplets = append(droplets, f.newDroplet(f.pools[0]))
	}
	creation := render.OperationView{Operation: api.CreateOperation(&doproxyv1.Progress{Pool: f.pools[0], Droplets: droplets, Total: 20, Requested: 20, NodesLive: 3, Conditions: []*doproxyv1.Condition{{Message: "droplet limit exceeded"}}})}
	for _, width := range []int{40, 80, 200} {
		for height := 12; height < 120; height++ {
			st := output.Style{Terminal: true, Width: width, Height: height}
			lines := render.NewStatus(st, epoch, res, nil).Screen()
			whole := strings.Join(lines, "\n")
			if len(lines) > height-1 && height > 40 {
				t.Errorf("%dx%d: the status has %d lines", width, height, len(lines))
			}
			if strings.Contains(whole, "DNS NAME") && !strings.Contains(whole, "POOL") {
				t.Errorf("%dx%d: DNS is shown and no pool:\n%s", width, height, whole)
			}
			work := creation.Lines(st, epoch, time.Second, "")
			if len(work) > height-1 || !strings.Contains(strings.Join(work, " "), "blocked") {
				t.Errorf("%dx%d: the progress has %d lines:\n%s", width, height, len(work), strings.Join(work, "\n"))
			}
			for _, line := range work {
				if text.StringWidthWithoutEscSequences(line) > width && width > 60 {
					t.Errorf("%dx%d: too wide: %s", width, height, line)
				}
			}
		}
	}
	st := output.Style{Terminal: true, Width: 80, Height: 50}
	if whole := strings.Join(render.NewStatus(st, epoch, res, nil).Screen(), "\n"); !strings.Contains(whole, "… ") || !strings.Contains(whole+"\n", " more\n") {
		t.Errorf("nobody says how many are missing:\n%s", whole)
	}
}

// A person reads local times, a program UTC.
func TestLocalTimes(t *testing.T) {
	now := epoch.In(time.FixedZone("here", 2*3600))
	for in, want := range map[string]string{
		"paused since 2026-03-01T11:48:00Z (a test)": "paused since 13:48:00 (a test)",
		"not before 2026-03-01T22:30:00.5Z":          "not before 2026-03-02 00:30:00",
		"web-2026-03-01":                             "web-2026-03-01",
	} {
		if got := output.LocalTimes(in, now); got != want {
			t.Errorf("%q became %q, want %q", in, got, want)
		}
	}
	b := newBench(t)
	b.now = func() time.Time { return now }
	b.fake.pools[0].CreateBackoff = &doproxyv1.CreateBackoff{Message: "refused since 2026-03-01T11:48:00Z"}
	if got := b.run("status"); !strings.Contains(got.out, "2026-03-01T11:48:00Z") {
		t.Errorf("on a pipe:\n%s", got.out)
	}
	b.width = 100
	if got := b.run("status"); !strings.Contains(got.out, "13:48:00") || strings.Contains(got.out, "11:48:00Z") {
		t.Errorf("in a terminal:\n%s", got.out)
	}
}

func TestWatchWraps(t *testing.T) {
	st := output.Style{Terminal: true, Width: 60}
	e := &doproxyv1.Event{Type: "pool.applied", Pool: "pools/web", Message: strings.Repeat("word ", 20) + "end"}
	got := render.EventLines(st, e)
	for line := range strings.SplitSeq(got, "\n") {
		if len(line) > 60 {
			t.Errorf("too wide: %s", line)
		}
	}
	if !strings.HasSuffix(got, "end") || strings.Count(got, "word") != 20 {
		t.Errorf("words are missing:\n%s", got)
	}
}

// Where there is no room for columns, an event still says what it is about.
func TestEventsInANarrowTerminal(t *testing.T) {
	e := &doproxyv1.Event{Type: "droplet.serving", Droplet: "pools/web/droplets/web-10", Message: "healthy on 2 of 3 nodes"}
	for width, want := range map[int]string{40: "--:--:--  droplet.serving  web-10  heal…", 80: "--:--:--  droplet.serving            web-10        healthy on 2 of 3 nodes"} {
		if got := render.EventLine(output.Style{Terminal: true, Width: width}, e); got != want {
			t.Errorf("%d columns:\n%s\nwant\n%s", width, got, want)
		}
	}
}

// With `ssh -t HOST doproxy backup >FILE`, a terminal's output is the file.
func TestBackupIsVerbatimInATerminal(t *testing.T) {
	b := newBench(t)
	b.now = func() time.Time { return time.Date(2026, 3, 1, 11, 48, 0, 0, time.UTC) }
	want := b.run("backup", "--allow-incomplete")
	b.width = 100
	if got := b.run("backup", "--allow-incomplete"); got.exit != 0 || got.out != want.out {
		t.Errorf("in a terminal:\n%s\nin a pipe:\n%s", got.out, want.out)
	}
}
