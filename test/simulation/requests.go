package simulation

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// requests are what people ask for.
var requests = []kind{
	{10, func(w *world) (string, func()) {
		n := w.random.IntN(8)
		return fmt.Sprintf("scale %s=%d", w.target.name, n), func() { w.scale(w.target, n) }
	}},
	{6, func(w *world) (string, func()) {
		n := 1 + w.random.IntN(2)
		return fmt.Sprintf("create --pool %s -n %d", w.target.name, n), func() { w.create(w.target, n) }
	}},
	{6, func(w *world) (string, func()) {
		state := w.State()
		droplets := slices.DeleteFunc(slices.Clone(state.PoolDroplets(w.target.name)), func(d *inventory.Droplet) bool {
			return d.Phase.Leaving() || slices.Contains(state.Pools.Get(d.Pool).Remove, d.Name)
		})
		if len(droplets) == 0 {
			return "", nil
		}
		name := droplets[w.random.IntN(len(droplets))].Name
		return "delete " + name, func() { w.delete(w.target, name) }
	}},
	{2, func(w *world) (string, func()) { return w.ask("pause") }},
	{4, func(w *world) (string, func()) { return w.ask("resume") }},
	{2, func(w *world) (string, func()) { return w.ask("reload", "--all") }},
	{2, func(w *world) (string, func()) { return w.ask("node", "drain", w.anyNode().Name, "--no-wait") }},
	{4, func(w *world) (string, func()) { return w.ask("node", "undrain", w.anyNode().Name) }},
}

// rollouts replace the pool's droplets.
var rollouts = []kind{
	{3, func(w *world) (string, func()) { return w.ask("rollout", "restart", w.target.name, "--no-wait") }},
	{4, (*world).applyImage},
}

// applyImage gives the pool another template.
func (w *world) applyImage() (string, func()) {
	image := []string{"debian-12-x64", "ubuntu-24-04-x64"}[w.random.IntN(2)]
	return "apply image " + image + " to " + w.target.name, func() {
		w.applyPool(w.target.name, func(spec *inventory.PoolSpec) {
			spec.Template.Image = image
			if w.followsLoad && spec.Name == pool && !w.has("autoscaling") {
				spec.Min, spec.Autoscaling = 0, nil
			}
		})
	}
}

// file returns a file with a text.
func (w *world) file(text string) string {
	file := filepath.Join(w.t.TempDir(), "doproxy.yml")
	w.must(os.WriteFile(file, []byte(text), 0o600))
	return file
}

func (w *world) anyNode() *agenttest.Node {
	nodes := w.CurrentNodes()
	return nodes[w.random.IntN(len(nodes))]
}

// try runs a command, which may fail or take too long, and says whether it went well.
func (w *world) try(args ...string) bool {
	if !slices.ContainsFunc(w.CurrentNodes(), (*agenttest.Node).IsRunning) {
		return false
	}
	if args[0] == "rollout" || args[0] == "rebalance" {
		w.allowReplacement(args...)
	}
	if slices.Equal(args, []string{"rollout", "resume", pool, "--no-wait"}) {
		w.locked(func() { w.resumes++ })
	}
	w.isRequesting.Store(true)
	defer w.isRequesting.Store(false)
	_, errs, exit := w.Try(append(args, "--timeout", "20s")...)
	if exit != cli.ExitOK {
		w.t.Logf("%9s  … which failed: %s", w.Elapsed(), errs)
	}
	return exit == cli.ExitOK
}

func (w *world) ask(args ...string) (string, func()) {
	return fmt.Sprint(args), func() { w.try(args...) }
}

// scale asks for a size.
func (w *world) scale(p *poolModel, n int) {
	w.request(p, func(int) int { return n }, "scale", fmt.Sprintf("%s=%d", p.name, n), "--no-wait")
}

// create requests more droplets.
func (w *world) create(p *poolModel, n int) {
	w.change(p, n, "create", "--pool", p.name, "-n", strconv.Itoa(n), "--no-wait")
}

// change asks for more droplets or fewer.
func (w *world) change(p *poolModel, by int, args ...string) {
	w.request(p, func(before int) int {
		if before+by < 0 && !p.isAutoscaled { // a surplus droplet was deleted
			return 0
		}
		return before + by
	}, args...)
}

// delete requests a droplet's removal. If the request is slow and the removal has begun for another reason, the pool keeps its size.
func (w *world) delete(p *poolModel, name string) {
	began, by := time.Now(), -1
	if w.State().Pools.Get(p.name).RunningRelease().Runner == name { // docs/containers.md: this aborts the command, and the size stays
		by = 0
	}
	w.mu.Lock()
	if by == 0 {
		w.reached[DeleteOfRunner] = true
		p.purchases.earnEach(1)
	}
	before := slices.Clone(p.mayWant)
	w.mu.Unlock()
	if w.change(p, by, "delete", name, "--no-wait"); time.Since(began) < time.Second {
		return
	}
	state := w.LastState()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch d := state.Droplets.Get(name); {
	case d == nil || d.ReasonType == inventory.ReasonSurplus:
		p.mayWant = append(p.mayWant, before...)
	case d.Phase.Leaving() && !slices.Contains(state.Pools.Get(p.name).Remove, name):
		p.mayWant, w.reached[DeleteOfReplaced] = before, true
	}
}

// request asks for another size of the pool. If that fails, it may be on record all the same.
func (w *world) request(p *poolModel, size func(before int) int, args ...string) {
	w.mu.Lock()
	var after []int
	for _, n := range p.mayWant {
		after = append(after, size(n))
	}
	p.mayWant = append(p.mayWant, after...)
	p.purchases.size = max(p.purchases.size, slices.Max(after))
	p.purchases.earnEach(max(0, slices.Max(after)-slices.Min(p.mayWant)))
	p.wanted = min(p.wanted, slices.Min(p.mayWant)) // a size may last for less than the time between two checks
	if p.mayBeEmpty() {
		for id := range w.serving {
			if w.poolOf[id] == p {
				w.dismissed[id] = time.Now()
			}
		}
	}
	w.mu.Unlock()
	if w.try(args...) {
		w.mu.Lock()
		p.mayWant = after
		w.mu.Unlock()
	}
	if w.has("runbooks") { // a rollback may follow before the next check
		state := w.State()
		w.locked(func() { w.noteSizingChanges(state) })
	}
}
