package launch

import (
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Apply reports a change of each web pool, which then serves. correction_cluster_test.go has the tests with a real agent.
func (f *fakeCluster) Apply(stream pb.ClusterService_ApplyServer) error {
	for {
		request, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		p := request.GetPool()
		p.Desired = new(p.GetMin())
		p.Serving = p.GetMin()
		if !request.GetValidateOnly() {
			f.s.edit(func() { f.s.pools = []*pb.Pool{p} })
		}
		result := &pb.PoolChange{Pool: p, Changes: []*pb.FieldChange{{Field: "min", Before: "1", After: "4"}}}
		if p.GetWorker() {
			result.Changes = nil
		}
		if err := stream.Send(&pb.ApplyResponse{Object: &pb.ApplyResponse_Pool{Pool: result}}); err != nil {
			return err
		}
	}
}

func (f *fakeCluster) ListEvents(context.Context, *pb.ListEventsRequest) (*pb.ListEventsResponse, error) {
	return &pb.ListEventsResponse{}, nil
}

// failedLaunch returns a world in which the launch of the default file has failed, and that file has been edited since.
func failedLaunch(t *testing.T) *world {
	t.Helper()
	w := newWorld(t, dosim.Options{})
	w.shell.pools = []*pb.Pool{crashedPool()}
	t.Chdir(w.home)
	w.writeDefaultFile(poolFile(""))
	w.inTerminal(cli.ExitRefused)
	w.writeDefaultFile(strings.Replace(poolFile(""), "min: 1", "min: 4", 1))
	return w
}

func (w *world) writeDefaultFile(text string) {
	w.t.Helper()
	if err := os.Rename(w.file(text), "pools.yml"); err != nil {
		w.t.Fatal(err)
	}
}

// inTerminal runs launch without arguments, confirms its plan, and returns the screen.
func (w *world) inTerminal(want int) string {
	w.t.Helper()
	terminal := terminaltest.New(200)
	if got := w.execute(w.t.Context(), yes{terminal}, terminal, terminal, []string{"launch", "--program", "/bin/true"}); got != want {
		w.t.Fatalf("got exit code %d, want %d:\n%s", got, want, terminal)
	}
	return terminal.String()
}

func TestRerunAppliesTheDefaultFileWithItsPrice(t *testing.T) {
	w := failedLaunch(t)
	out, _ := w.must("--dry-run", "-o", "json")
	checkCount(t, out, "pools_cost_hourly_micros", 1)
	w.refuses(cli.ExitUsage, nil, "--yes")

	screen := w.inTerminal(0)
	for _, want := range []string{"pool web: min: 1 → 4", "With 4 droplets", "about $24 a month", "Apply these changes?", "applied to web"} {
		checkCount(t, screen, want, 1)
	}

	_, errs := w.must("--yes", "pools.yml")
	checkCount(t, errs, "keeps its pools", 1)
}

func TestRerunUsesOnlyItsOwnDefaultFile(t *testing.T) {
	w := failedLaunch(t)
	w.writeDefaultFile("pools: 3")
	w.refuses(cli.ExitUsage, nil, "pools.yml:")

	t.Chdir(t.TempDir())
	w.writeDefaultFile(poolFile(""))
	checkCount(t, w.inTerminal(cli.ExitRefused), "pools.yml is not used because the launch did not begin with it", 1)
}

func TestRerunNamesADeletedPool(t *testing.T) {
	w := failedLaunch(t)
	w.shell.edit(func() { w.shell.pools = nil })
	checkCount(t, w.inTerminal(0), "pool web is skipped, because another command has deleted it", 1)
}

func TestRerunDoesNotCallASkippedPoolUnchanged(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	server := httptest.NewServer(registrysim.New(8080))
	defer server.Close()
	w.registry = server.Listener.Addr().String()
	file := strings.Replace(shopFile, "shop:v1", w.registry+"/shop:v1", 1) + linkedWorker

	worker := crashedPool()
	worker.Name = "pools/jobs"
	w.shell.pools = []*pb.Pool{{Name: "pools/shop", Desired: new(int32(2)), Serving: 2}, worker}
	t.Chdir(w.home)
	w.writeDefaultFile(file)
	w.inTerminal(cli.ExitRefused)

	w.writeDefaultFile(strings.Replace(file, "wrong", "right", 1))
	screen := w.inTerminal(cli.ExitRefused)
	checkCount(t, screen, "pool shop is skipped", 1)
	checkCount(t, screen, "changes no pool", 0)
	checkCount(t, screen, "this run applies no change from pools.yml", 1)
}

func TestRecoveryCorrectsNothing(t *testing.T) {
	w := failedLaunch(t)
	w.deleteNamed("doproxy-lb-2", "doproxy-lb-3")
	w.shell.edit(func() { w.shell.hasNoLeader = true })
	for range 2 {
		screen := w.inTerminal(cli.ExitRefused)
		checkCount(t, screen, "To be corrected", 0)
		checkCount(t, screen, "correct the pool's file", 1)
	}
}

func TestRerunFailsIfItCannotCompareTheFile(t *testing.T) {
	w := failedLaunch(t)
	w.shell.edit(func() {
		w.shell.pools[0].Serving = 1
		w.shell.onStatus = func() error { return errors.New("no status") }
	})
	w.mu.Lock()
	w.event = func(what string) error {
		if what == "before POST /v2/tags" { // the plan is made
			w.shell.edit(func() { w.shell.onStatus = nil })
		}
		return nil
	}
	w.mu.Unlock()
	w.refuses(cli.ExitUnavailable, []string{"--dry-run"}, "could not be compared")
	w.refuses(cli.ExitUnavailable, []string{"--yes"}, "pools.yml was not applied", "run the same command again")
}

func TestLaunchFailsWithoutItsLastStatus(t *testing.T) {
	w, _ := launched(t, "--nodes", "1")
	calls := 0
	w.shell.edit(func() { w.shell.onStatus = func() error { calls++; return nil } })
	w.must("--yes", "--nodes", "1")
	w.shell.edit(func() {
		w.shell.onStatus = func() error {
			if calls--; calls <= 0 {
				return errors.New("no status")
			}
			return nil
		}
	})
	w.refuses(cli.ExitFailed, []string{"--yes", "--nodes", "1"}, "stopped reporting its status")
}

func TestTerminalShowsTheLogOnce(t *testing.T) {
	for last, want := range map[string]int{"12:00:07 KeyError": 1, "12:00:07 another KeyError": 2} {
		w := newWorld(t, dosim.Options{})
		t.Chdir(w.home)
		w.writeDefaultFile(poolFile(""))
		p := crashedPool()
		p.Starting = 30 // one fails at each call
		w.shell.pools = []*pb.Pool{p}
		w.shell.onStatus = func() error {
			p.StartFailure = &pb.StartFailure{Log: []string{"12:00:01 KeyError"}, Retrying: true}
			if p.Starting--; p.Starting <= 0 {
				p.StartFailure = &pb.StartFailure{Log: []string{last}}
			}
			return nil
		}
		checkCount(t, w.inTerminal(cli.ExitRefused), "KeyError", want)
	}
}

func TestStatusNamesAnInterruptedLaunch(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	_, errs, _ := w.doproxy(t.Context(), "status")
	checkCount(t, errs, "systemctl", 1)

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	w.event = func(string) error { interrupt(); return nil }
	file := w.file(poolFile(""))
	w.run(ctx, "--yes", file)

	_, errs, _ = w.doproxy(t.Context(), "status")
	checkCount(t, errs, "is unfinished: unless it is still running, resume it with `doproxy launch --name doproxy --nodes 3 "+file+"`", 1)
	checkCount(t, errs, "systemctl", 0)
}
