package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/model/condition"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// world runs the real rollout and installers on simulated machines, which go from version "old" to "new".
type world struct {
	Rollout

	mu           sync.Mutex
	machines     []*fakeMachine
	restarts     []string
	irreversible bool
	onProgress   func(line string) // called with mu held
}

type fakeMachine struct {
	w                            *world
	name                         string
	installed, previous, running string
	upAt                         time.Time
	fault                        string // of the new version
	isFinished                   bool
	changedDefaults              []string
}

func inWorld(t *testing.T, name string, test func(t *testing.T, w *world)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{onProgress: func(string) {}}
			w.Options, w.Display = Options{Timeout: 2 * time.Minute, MinHealthy: 10 * time.Second}, w
			w.Status = func(context.Context) (*pb.GetStatusResponse, error) {
				return &pb.GetStatusResponse{Nodes: w.nodes()}, nil
			}
			w.RunStep = func(ctx context.Context, n *pb.Node, step Step, progress func(string)) (Report, error) {
				if ctx.Err() != nil {
					return Report{}, ctx.Err()
				}
				m := w.machines[slices.IndexFunc(w.machines, func(m *fakeMachine) bool { return m.name == nameOf(n) })]
				return RunStep(context.WithoutCancel(ctx), m, step, w.Options, progress)
			}
			for range 3 {
				w.join()
			}
			test(t, w)
		})
	})
}

func (w *world) join() {
	w.machines = append(w.machines, &fakeMachine{w: w, name: fmt.Sprint("lb-", len(w.machines)+1), installed: "old", running: "old"})
}

func (w *world) Set(node, state string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onProgress(node + ": " + state)
}
func (w *world) Done(node, state string)   { w.Set(node, state) }
func (w *world) Failed(node, state string) { w.Set(node, state) }

func (w *world) nodes() (nodes []*pb.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		n := &pb.Node{Name: "nodes/" + m.name, Version: m.running, Haproxy: "running", AppliedRevision: 1, StartTime: timestamppb.New(m.upAt)}
		switch isNew := m.running == "new"; {
		case time.Now().Before(m.upAt) || isNew && m.fault == "does not start":
			n.SilentTime = timestamppb.Now()
		case isNew && m.fault == "crashes repeatedly":
			n.StartTime = timestamppb.New(time.Now().Truncate(7 * time.Second))
		case isNew && m.fault == "breaks HAProxy":
			n.Error = "unknown keyword"
		case isNew && m.fault == "loses a route" || m.fault == "never had the route":
			n.UnreadyReasons = []string{"it does not route requests to pool web"}
		case m.fault == "was replaced":
			n.SilentTime, n.Expelled = timestamppb.Now(), true
		}
		n.Leader = n.SilentTime == nil && !slices.ContainsFunc(nodes, (*pb.Node).GetLeader)
		nodes = append(nodes, n)
	}
	return nodes
}

// expect runs an upgrade, and checks its error and the versions that the nodes end up with.
func (w *world) expect(t *testing.T, failure, versions string) {
	t.Helper()
	r := w.Rollout
	_, err := r.Run(t.Context())
	if (err == nil) != (failure == "") || !strings.Contains(fmt.Sprint(err), failure) {
		t.Errorf("got the error %v, want %q", err, failure)
	}
	for i, want := range strings.Split(versions, ",") {
		if m := w.machines[i]; m.running != want || m.installed != want || m.isFinished != (err == nil && want == "new") {
			t.Errorf("want version %s, got %+v", want, *m)
		}
	}
}

func (m *fakeMachine) Report(context.Context) (Report, error) {
	return Report{
		Version: "new", Installed: m.installed == "new", Running: m.running == "new" && m.installed == "new", Unfinished: m.previous != "",
		Irreversible: m.w.irreversible, Older: m.fault == "is older", ChangedDefaults: m.changedDefaults,
	}, nil
}

func (m *fakeMachine) Check(context.Context) error {
	if m.fault == "rejects the configuration" {
		return errors.New(m.fault)
	}
	return nil
}

func (m *fakeMachine) Swap() error {
	if m.installed != "new" {
		m.previous, m.installed = m.installed, "new"
	}
	return nil
}
func (m *fakeMachine) Restore() error                       { m.installed = m.previous; return nil }
func (m *fakeMachine) DiscardPrevious() error               { m.previous = ""; return nil }
func (m *fakeMachine) CleanUp() error                       { return m.DiscardPrevious() }
func (m *fakeMachine) RunsInstalled(context.Context) bool   { return m.running == m.installed }
func (m *fakeMachine) Finish(context.Context) (bool, error) { m.isFinished = true; return false, nil }
func (m *fakeMachine) kill()                                { m.running, m.upAt = m.installed, time.Now().Add(3*time.Second) }

func (m *fakeMachine) Restart(context.Context, *pb.Node) error {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.w.restarts = append(m.w.restarts, m.name)
	m.kill()
	return nil
}

func (m *fakeMachine) Observe(context.Context) (View, error) {
	return View{Nodes: m.w.nodes(), Store: &pb.Store{Node: "nodes/" + m.name}}, nil
}

func TestChangedDefaultsAreAnnouncedOnceBeforeAnyRestart(t *testing.T) {
	for name, isDryRun := range map[string]bool{"upgrade": false, "dry run": true} {
		inWorld(t, name, func(t *testing.T, w *world) {
			w.DryRun = isDryRun
			w.machines[0].changedDefaults = []string{"a", "b"}
			w.machines[1].changedDefaults = []string{"a"}
			var got []string
			w.Announce = func(change string) { got = append(got, fmt.Sprintf("%s after %d restarts", change, len(w.restarts))) }

			if _, err := w.Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			if want := []string{"a after 0 restarts", "b after 0 restarts"}; !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestRollout(t *testing.T) {
	inWorld(t, "twice", func(t *testing.T, w *world) {
		w.expect(t, "", "new,new,new")
		w.expect(t, "", "new,new,new")
		if want := []string{"lb-2", "lb-3", "lb-1"}; !slices.Equal(w.restarts, want) {
			t.Errorf("restarted %v, want %v", w.restarts, want)
		}
	})
	inWorld(t, "dry run", func(t *testing.T, w *world) {
		w.DryRun = true
		w.expect(t, "", "old,old,old")
	})
	inWorld(t, "one node", func(t *testing.T, w *world) {
		w.Only = []string{"lb-9"}
		w.expect(t, `--node "lb-9"`, "old,old,old")
		w.Only = []string{"lb-3"}
		w.expect(t, "", "old,old,new")
	})
	inWorld(t, "a node joins", func(t *testing.T, w *world) {
		w.onProgress = func(line string) {
			if line == "lb-3: healthy" {
				w.join()
			}
		}
		w.expect(t, "", "new,new,new,new")
	})
	inWorld(t, "a node is being added", func(t *testing.T, w *world) {
		joins := time.Now().Add(5 * time.Minute)
		w.Status = func(context.Context) (*pb.GetStatusResponse, error) {
			if time.Now().Before(joins) {
				return &pb.GetStatusResponse{Nodes: w.nodes(), Conditions: []*pb.Condition{{Type: string(condition.LoadBalancerChanging)}}}, nil
			}
			if len(w.machines) == 3 {
				w.join()
			}
			return &pb.GetStatusResponse{Nodes: w.nodes()}, nil
		}
		w.expect(t, "", "new,new,new,new")
	})
	inWorld(t, "a node is down", func(t *testing.T, w *world) {
		w.machines[2].upAt = time.Now().Add(time.Hour)
		w.expect(t, "lb-3 is unresponsive; no node was changed", "old,old,old")
		w.Force = true
		w.expect(t, "", "new,new,new")
	})
	inWorld(t, "problems that are not the new version's", func(t *testing.T, w *world) {
		w.machines[1].fault, w.machines[2].fault = "never had the route", "was replaced"
		w.expect(t, "", "new,new,old")
	})
	inWorld(t, "a connection is lost", func(t *testing.T, w *world) {
		runStep, until := w.RunStep, time.Now().Add(3*time.Minute)
		w.RunStep = func(ctx context.Context, n *pb.Node, step Step, progress func(string)) (Report, error) {
			if step == StepSwitch && nameOf(n) == "lb-3" && time.Now().Before(until) {
				return Report{}, ErrSSH
			}
			return runStep(ctx, n, step, progress)
		}
		w.expect(t, "lb-3: SSH failed", "old,new,old")
		w.expect(t, "", "new,new,new")
	})
}

func TestRollback(t *testing.T) {
	for fault, failure := range map[string]string{
		"does not start":            "unresponsive; the upgrade was rolled back",
		"crashes repeatedly":        "stay healthy for 10s; the upgrade was rolled back",
		"breaks HAProxy":            "unknown keyword; the upgrade was rolled back",
		"loses a route":             "pool web; the upgrade was rolled back",
		"rejects the configuration": "no node was changed",
	} {
		for i := range 3 {
			inWorld(t, fault, func(t *testing.T, w *world) {
				w.machines[i].fault = fault
				w.expect(t, failure, "old,old,old")
			})
		}
	}
	inWorld(t, "an upgraded node fails later", func(t *testing.T, w *world) {
		w.onProgress = func(line string) {
			if line == "lb-3: healthy" {
				w.machines[1].fault = "does not start"
			}
		}
		w.expect(t, "lb-2 is unresponsive; the upgrade was rolled back", "old,old,old")
	})
	inWorld(t, "no restart risks the quorum", func(t *testing.T, w *world) {
		w.onProgress = func(line string) {
			if line == "lb-2: healthy" {
				w.machines[0].upAt = time.Now().Add(time.Hour)
			}
		}
		w.expect(t, "the rollback is incomplete on lb-2", "old")
		if len(w.restarts) != 1 {
			t.Errorf("restarted %v while lb-1 was down", w.restarts[1:])
		}
	})
	inWorld(t, "installed manually", func(t *testing.T, w *world) {
		w.machines[1].installed, w.machines[1].fault = "new", "does not start"
		w.expect(t, "no previous binary", "old,new,old")
	})
	inWorld(t, "new storage format", func(t *testing.T, w *world) {
		w.irreversible, w.machines[2].fault = true, "does not start"
		w.expect(t, "cannot be rolled back", "old,new,new")
	})
}

// TestEveryStep kills the leader, or interrupts the command, at each line of progress.
func TestEveryStep(t *testing.T) {
	for step, isReached := 1, true; isReached; step++ {
		at := func(w *world, act func()) {
			lines := 0
			w.onProgress = func(string) {
				if lines++; lines == step {
					isReached = true
					act()
				}
			}
		}
		isReached = false
		inWorld(t, "interrupt", func(t *testing.T, w *world) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			at(w, cancel)
			first := w.Rollout
			_, _ = first.Run(ctx)
			w.expect(t, "", "new,new,new")
			if len(w.restarts) != 3 {
				t.Errorf("restarted %v", w.restarts)
			}
		})
		inWorld(t, "kill", func(t *testing.T, w *world) {
			at(w, func() {
				if step <= 6 { // the concurrent checks read the versions
					w.machines[0].upAt = time.Now().Add(3 * time.Second)
				} else {
					w.machines[0].kill()
				}
			})
			w.expect(t, "", "new,new,new")
		})
	}
}

func TestDowngradeMustBeRequested(t *testing.T) {
	inWorld(t, "one node is newer", func(t *testing.T, w *world) {
		w.machines[2].fault = "is older"
		w.expect(t, "downgrade; no node was changed", "old,old,old")
		w.MayDowngrade = true
		w.expect(t, "", "new,new,new")
	})
}
