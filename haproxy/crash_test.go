package haproxy_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"text/template"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// crashVariable holds a crashPlan for the test binary, which is then an agent that
// crashes.
const crashVariable = "DOPROXY_TEST_CRASH"

// crashPlan is what an agent does that crashes: it brings HAProxy to Before, then to
// After, and kills itself on the way.
type crashPlan struct {
	Managed       haproxy.ManagedOptions
	Before, After haproxy.Config
	Point         crashPoint
	FlushInterval time.Duration
	// After this time the agent ends wherever it is; 0: at Point.
	Within time.Duration
	// Certificates are loaded in place of After.
	Certificates []*haproxy.Certificate
}

// crashPoint is a step after which the agent ends. Those from atCheck to atStatus are the
// steps of a reload in their order.
type crashPoint string

const (
	atRender  crashPoint = "before the file is rendered"
	atCheck   crashPoint = "after haproxy -c"
	atReplace crashPoint = "after the file is replaced"
	atReload  crashPoint = "after the reload is asked for"
	atWorker  crashPoint = "after the new worker runs"
	atConfirm crashPoint = "after the reload is confirmed on disk"
	atApplied crashPoint = "after the change is in effect"
	atWritten crashPoint = "after the change is in the file"
	anywhere  crashPoint = "anywhere"
)

func runAgentThatCrashes(text string) {
	var plan crashPlan
	if err := json.Unmarshal([]byte(text), &plan); err != nil {
		panic(err)
	}
	managed, err := haproxy.NewManaged(plan.Managed)
	if err != nil {
		panic(err)
	}
	p := &crashingProcess{Managed: managed, plan: &plan}
	s, err := haproxy.New(haproxy.Options{
		Process: p, AdminSocket: plan.Before.Global.AdminSocket, Binary: plan.Managed.Binary, ConfigFile: plan.Managed.ConfigFile,
		FlushInterval: cmp.Or(plan.FlushInterval, 20*time.Millisecond),
		Template: func() (*template.Template, error) {
			p.reach(atRender)
			return haproxy.ParseTemplate(haproxy.DefaultTemplate())
		},
	})
	if err != nil {
		panic(err)
	}
	go func() { _ = s.Run(context.Background()) }()
	apply := func(cfg haproxy.Config, revision int64) {
		s.Apply(cfg, revision)
		_, _ = s.Wait(context.Background(), func(s haproxy.Status) bool { return s.Applied == revision })
	}
	apply(plan.Before, 1)
	if err := os.WriteFile(armedFile(plan.Managed.ConfigFile), nil, 0o600); err != nil {
		panic(err)
	}
	if plan.Within > 0 {
		time.AfterFunc(plan.Within, endAtOnce)
	}
	if plan.Certificates != nil {
		s.SetCertificates(plan.Certificates, func(map[string]haproxy.CertificateProblem) { endAtOnce() })
		select {}
	}
	apply(plan.After, 2)
	p.reach(atApplied)
	wanted, err := haproxy.Render(nil, plan.After)
	if err != nil {
		panic(err)
	}
	for {
		if file, _ := os.ReadFile(plan.Managed.ConfigFile); bytes.Equal(file, wanted) {
			p.reach(atWritten)
		}
		time.Sleep(time.Millisecond)
	}
}

// armedFile exists when the agent is to crash.
func armedFile(configFile string) string { return configFile + ".armed" }

// endAtOnce ends the program as a crash does.
func endAtOnce() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL); select {} }

// crashingProcess ends the agent at the steps of a reload.
type crashingProcess struct {
	*haproxy.Managed
	plan       *crashPlan
	hasReloads bool
}

func (p *crashingProcess) reach(point crashPoint) {
	if _, err := os.Stat(armedFile(p.plan.Managed.ConfigFile)); err == nil && p.plan.Point == point {
		endAtOnce()
	}
}

func (p *crashingProcess) Reload(ctx context.Context) error {
	p.reach(atReplace)
	if p.plan.Point == atReload {
		conn, err := net.Dial("unix", p.plan.Managed.MasterSocket)
		if err != nil {
			panic(err)
		}
		fmt.Fprintln(conn, "reload")
		endAtOnce()
	}
	err := p.Managed.Reload(ctx)
	p.reach(atWorker)
	p.hasReloads = true
	return err
}

func (p *crashingProcess) Processes(ctx context.Context) (runtime.Processes, error) {
	if p.hasReloads {
		p.reach(atConfirm)
	}
	return p.Managed.Processes(ctx)
}

// An agent that crashes at any step of a change leaves HAProxy, and the file with which it
// would start again, as they were before the change or as they are after it.
//
//test:tier full (slow)
func TestCrashLeavesOneStateOrTheOther(t *testing.T) {
	for _, c := range []struct {
		name       string
		crash      func(*testing.T, crashPoint, bool)
		andHAProxy bool // it is killed after the agent
		points     []crashPoint
	}{
		{"change of servers", crashDuringChange, true, []crashPoint{atApplied, atWritten, anywhere}},
		{"change of routes", crashDuringRouting, true, []crashPoint{atRender, atApplied, atWritten, anywhere}},
		{"change of routes, haproxy lives", crashDuringRouting, false, []crashPoint{atApplied, anywhere}},
		{"reload", crashDuringReload, true, []crashPoint{atRender, atCheck, atReplace, atReload, atWorker, atConfirm, atApplied, anywhere, anywhere}},
		{"reload, haproxy lives", crashDuringReload, false, []crashPoint{atReplace, atReload, atWorker}},
	} {
		for i, point := range c.points {
			t.Run(fmt.Sprintf("%s/%d %s", c.name, i, point), func(t *testing.T) {
				t.Parallel()
				c.crash(t, point, c.andHAProxy)
			})
		}
	}
}

// crashDuringChange crashes while a server gets weight.
func crashDuringChange(t *testing.T, point crashPoint, andHAProxy bool) {
	r := newRig(t)
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	after := r.cfg
	after.Backends = slices.Clone(r.cfg.Backends)
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100), b.server(0)}
	after.Backends[0].Servers = []haproxy.Server{a.server(100), b.server(100)}
	r.crash(after, point, andHAProxy, "www-1=100 www-2=0", "www-1=100 www-2=100", func() (string, error) {
		states, err := r.servers()
		return describe(states), err
	})
}

// crashDuringRouting crashes while requests for a path are given to another backend.
func crashDuringRouting(t *testing.T, point crashPoint, andHAProxy bool) {
	crashWhileRouting(t, point, andHAProxy, false)
}

// crashDuringReload does so too, with a change that takes a reload.
func crashDuringReload(t *testing.T, point crashPoint, andHAProxy bool) {
	crashWhileRouting(t, point, andHAProxy, true)
}

func crashWhileRouting(t *testing.T, point crashPoint, andHAProxy, reloads bool) {
	r := newRig(t)
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	other := r.cfg.Backends[0]
	other.Name, other.Paths, other.Servers = "other", []string{"/old"}, []haproxy.Server{newApp(t, "www-2").server(100)}
	r.cfg.Backends = append(r.cfg.Backends, other)
	after := r.cfg
	after.Backends = slices.Clone(r.cfg.Backends)
	after.Backends[1].Paths = []string{"/new"}
	if reloads {
		after.Backends[1].MaxConn = 1000
	}
	r.crash(after, point, andHAProxy, "www-1", "www-2", func() (string, error) { return r.get("/new") })
}

// crash has an agent crash on the way from r.cfg to another configuration, and checks what
// HAProxy is left with. observe returns what can be seen of its state: before, or wanted.
func (r *rig) crash(after haproxy.Config, point crashPoint, andHAProxy bool, before, wanted string, observe func() (string, error)) {
	r.t.Helper()
	r.managed.Logger = nil
	plan := crashPlan{Managed: r.managed, Before: r.cfg, After: after, Point: point}
	switch point {
	case atApplied:
		plan.FlushInterval = time.Hour // the file is behind
	case atCheck:
		plan.Managed.Binary = checkThatKills(r)
	case anywhere:
		plan.Within = time.Duration(rand.Int64N(int64(120 * time.Millisecond)))
	}
	r.crashAgent(plan)
	if andHAProxy {
		r.restartHAProxy()
	}
	r.eventually("one state or the other", func() error {
		state, err := observe()
		if err == nil && state != before && state != wanted {
			err = fmt.Errorf("haproxy has %q, want %q or %q", state, before, wanted)
		}
		return err
	})
	r.cfg = after
	r.start()
	r.apply()
	r.eventually("what is wanted", func() error {
		state, err := observe()
		if err == nil && state != wanted {
			err = fmt.Errorf("haproxy has %q, want %q", state, wanted)
		}
		return err
	})
	if _, err := os.Stat(r.managed.ConfigFile + ".unconfirmed"); err == nil {
		r.t.Error("the reload is still unconfirmed")
	}
}

// restartHAProxy kills HAProxy and starts it with the file on disk, as its supervisor
// would.
func (r *rig) restartHAProxy() {
	r.t.Helper()
	m, err := haproxy.NewManaged(r.managed)
	if err != nil {
		r.t.Fatal(err)
	}
	defer m.Close()
	var p runtime.Processes
	r.eventually("haproxy's master", func() (err error) { // it may be in the middle of a reload
		p, err = m.Processes(r.t.Context())
		return err
	})
	_ = syscall.Kill(p.MasterPID, syscall.SIGKILL)
	r.eventually("the end of haproxy", func() error {
		if runtime.IsAlive(p.MasterPID) || runtime.IsAlive(p.WorkerPID) {
			return fmt.Errorf("%+v", p)
		}
		return nil
	})
	if err := m.Start(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
}

// crashAgent runs an agent until it has crashed.
func (r *rig) crashAgent(plan crashPlan) {
	r.t.Helper()
	text, err := json.Marshal(plan)
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	agent := exec.CommandContext(ctx, os.Args[0])
	agent.Env = append(os.Environ(), crashVariable+"="+string(text))
	out, err := agent.CombinedOutput()
	if ctx.Err() != nil || agent.ProcessState.Exited() {
		r.t.Fatalf("the agent did not crash: %v\n%s", err, out)
	}
}

// checkThatKills returns a program that does what HAProxy does and then kills the agent
// that has it check a file.
func checkThatKills(r *rig) string {
	program := filepath.Join(r.dir, "haproxy")
	script := fmt.Sprintf("#!/bin/sh\nif [ \"$1\" != -c ]; then exec %s \"$@\"; fi\n%s \"$@\"; result=$?\nif [ -e %s ]; then kill -9 $PPID; fi\nexit $result\n",
		r.binary, r.binary, armedFile(r.managed.ConfigFile))
	if err := os.WriteFile(program, []byte(script), 0o700); err != nil {
		r.t.Fatal(err)
	}
	return program
}
