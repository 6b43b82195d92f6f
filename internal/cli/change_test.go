package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// watchedChanges counts the watches of operations that responses have named, and those of the present state.
func (f *fake) watchedChanges() (named, present int) {
	for _, req := range sent[*pb.WatchOperationRequest](f) {
		if strings.HasPrefix(req.GetName(), change.OperationName("")) {
			named++
		} else {
			present++
		}
	}
	return named, present
}

// changeCase is a command that waits for a change.
type changeCase struct {
	args    []string
	prepare func(*fake) // may be nil
	exit    int
}

func (c changeCase) run(t *testing.T) (got result, f *fake) {
	inSimulatedTime(t, func(t *testing.T, b *bench) {
		f = b.fake
		f.rollout.answer = rollingOut("progressing", 0)
		f.rollout.course = []*pb.WatchRolloutResponse{watched(rollingOut("progressing", 7)), watched(rollingOut("complete", 10))}
		if c.prepare != nil {
			c.prepare(f)
		}
		got = b.run(append(c.args, "--no-progress", "--timeout", "1m")...)
	})
	return got, f
}

func changeCases(t *testing.T) map[string]changeCase {
	file := filepath.Join(t.TempDir(), "pools.yml")
	text := "ingress: {}\npools: [{name: api, desired: 1, backend: {hosts: [api.test]}, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}]"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	idle := func(f *fake) { f.idle = true }
	protect := func(f *fake) {
		for _, d := range f.droplets {
			d.Protected = true
		}
	}
	pause := func(f *fake) {
		paused := rollingOut("progressing", 7)
		paused.Pause = &pb.RolloutPause{Reason: "request"}
		f.rollout.course[1] = watched(paused)
	}
	return map[string]changeCase{
		"apply":                   {args: []string{"apply", file}},
		"apply that times out":    {args: []string{"apply", file}, prepare: idle, exit: ExitTimeout},
		"restore":                 {args: []string{"restore", "--yes", file}},
		"restore --take-over":     {args: []string{"restore", "--yes", "--take-over", file}},
		"scale":                   {args: []string{"scale", "web=3"}},
		"scale that is blocked":   {args: []string{"scale", "web=1"}, prepare: protect, exit: ExitRefused},
		"rollback":                {args: []string{"rollback", "web"}},
		"rollback that is paused": {args: []string{"rollback", "web"}, prepare: pause, exit: ExitRefused},
	}
}

func TestCommandsFollowTheirOperation(t *testing.T) {
	for name, c := range changeCases(t) {
		t.Run(name, func(t *testing.T) {
			got, f := c.run(t)
			if got.exit != c.exit {
				t.Errorf("exit code %d, want %d\n%s%s", got.exit, c.exit, got.out, got.err)
			}
			if named, present := f.watchedChanges(); named == 0 || present > 0 {
				t.Errorf("got %d watches of the change and %d of the present state, want only the former", named, present)
			}
		})
	}
}

// An unchanged file is sent too, because an earlier run may have stored a change that is not in effect yet.
func TestUnchangedFileIsAwaited(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pools.yml")
	text := `pools: [{name: web, desired: 3, template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64, user_data: "#cloud-config\npackages: [nginx]\n"}}]`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	lacksDroplet := func(f *fake) { f.pools[0].Desired = proto.Int32(3) }

	for _, args := range [][]string{{"apply", "--ask", file}, {"restore", file}} {
		t.Run(args[0], func(t *testing.T) {
			got, f := changeCase{args: args, prepare: lacksDroplet}.run(t)
			if got.exit != ExitTimeout || !strings.Contains(got.out, "Nothing to "+args[0]) {
				t.Errorf("got %+v, want nothing to %s, and a wait that times out", got, args[0])
			}
			if named, present := f.watchedChanges(); named == 0 || present > 0 {
				t.Errorf("got %d watches of the change and %d of the present state, want only the former", named, present)
			}

			checkUnchangedRequest(t, f, args[0])
		})
		t.Run(args[0]+" --no-wait", func(t *testing.T) {
			_, f := changeCase{args: append(args, "--no-wait"), prepare: lacksDroplet}.run(t)
			if req := requested(f, func(m *pb.ApplyRequest) bool { return !m.GetValidateOnly() }); req != nil {
				t.Errorf("got the request %v, want only a dry run", req)
			}
		})
	}
}

// checkUnchangedRequest checks what a command has sent for a file without changes.
func checkUnchangedRequest(t *testing.T, f *fake, command string) {
	t.Helper()
	req := requested(f, func(m *pb.ApplyRequest) bool { return !m.GetValidateOnly() })
	if req.GetEtag() != "p1" {
		t.Fatalf("got the etag %q, want the previewed p1", req.GetEtag())
	}
	if req.GetPool().Desired != nil {
		t.Errorf("got the size %d, want none: it would confirm a scale-in without a prompt", req.GetPool().GetDesired())
	}
	if got, want := req.GetAwaitServingOnly(), command == "restore"; got != want {
		t.Errorf("await_serving_only: got %t, want %t", got, want)
	}
}

// TestStoredFailure runs against an agent that has stored a failure, and whose pool has since recovered.
func TestStoredFailure(t *testing.T) {
	failure := &pb.Operation{Title: "Scaling web", State: pb.Operation_STATE_FAILED, Outcome: api.OutcomeFailed}
	last := proto.CloneOf(failure)
	last.Steps = []*pb.OperationStep{{Kind: string(change.Size), Pool: "web", Result: failure}}
	end := api.WithOutcome(api.SurplusProtected("pools/web", 1, 2), api.OutcomeFailed)
	pool := &pb.Pool{Name: "pools/web", Desired: proto.Int32(1), Serving: 1}
	state := replies{
		"ScalePool": &pb.ScalePoolResponse{Pool: pool, PreviousDesired: 2, Operation: change.OperationName("a")},
		"GetPool":   pool,
	}

	for args, want := range map[string]int{"scale web=1": ExitRefused, "scale web=1 --request-id s1": 0} {
		t.Run(args, func(t *testing.T) {
			b := newBench(t)
			b.serveReplies(state, last, end)
			if got := b.run(strings.Fields(args)...); got.exit != want {
				t.Errorf("exit code %d, want %d\n%s%s", got.exit, want, got.out, got.err)
			}
		})
	}
}
