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
		return fmt.Sprintf("scale web=%d", n), func() { w.scale(n) }
	}},
	{6, func(w *world) (string, func()) {
		n := 1 + w.random.IntN(2)
		return fmt.Sprintf("create -n %d", n), func() { w.change(n, "create", "-n", strconv.Itoa(n), "--no-wait") }
	}},
	{6, func(w *world) (string, func()) {
		state := w.State()
		droplets := slices.DeleteFunc(slices.Clone(state.PoolDroplets(pool)), func(d *inventory.Droplet) bool {
			return d.Phase.Leaving() || slices.Contains(state.Pools.Get(pool).Remove, d.Name)
		})
		if len(droplets) == 0 {
			return "", nil
		}
		name := droplets[w.random.IntN(len(droplets))].Name
		return "delete " + name, func() { w.delete(name) }
	}},
	{2, func(w *world) (string, func()) { return w.ask("pause") }},
	{4, func(w *world) (string, func()) { return w.ask("resume") }},
	{2, func(w *world) (string, func()) { return w.ask("reload", "--all") }},
	{2, func(w *world) (string, func()) { return w.ask("node", "drain", w.anyNode().Name, "--no-wait") }},
	{4, func(w *world) (string, func()) { return w.ask("node", "undrain", w.anyNode().Name) }},
}

// rollouts replace the pool's droplets.
var rollouts = []kind{
	{3, func(w *world) (string, func()) { return w.ask("rollout", "restart", pool, "--no-wait") }},
	{4, (*world).applyImage},
}

// applyImage gives the pool another template.
func (w *world) applyImage() (string, func()) {
	image := []string{"debian-12-x64", "ubuntu-24-04-x64"}[w.random.IntN(2)]
	return "apply image " + image, func() { w.try("apply", "--no-wait", "-f", w.file(poolWith(image))) }
}

// poolWith returns the text of a file that defines the pool with an image. Its max stays: a lower one would lower what it wants.
func poolWith(image string) string {
	return fmt.Sprintf("pools:\n- name: %s\n  max: 50\n  template:\n    region: nyc3\n    size: s-1vcpu-1gb\n    image: %s\n"+
		"  backend:\n    port: 8080\n    health_path: /health\n", pool, image)
}

// file returns a file with a text.
func (w *world) file(text string) string {
	file := filepath.Join(w.t.TempDir(), "doproxy.yml")
	w.must(os.WriteFile(file, []byte(text), 0o600))
	return file
}

func (w *world) anyNode() *agenttest.Node { return w.Nodes[w.random.IntN(len(w.Nodes))] }

// try runs a command, which may fail or take too long, and says whether it went well.
func (w *world) try(args ...string) bool {
	if !slices.ContainsFunc(w.Nodes, (*agenttest.Node).IsRunning) {
		return false
	}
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
func (w *world) scale(n int) {
	w.request(func(int) int { return n }, "scale", fmt.Sprintf("%s=%d", pool, n), "--no-wait")
}

// change asks for more droplets or fewer.
func (w *world) change(by int, args ...string) {
	w.request(func(before int) int { return before + by }, args...)
}

// delete requests a droplet's removal. If the request is slow and the removal has begun for another reason, the pool keeps its size.
func (w *world) delete(name string) {
	began := time.Now()
	w.mu.Lock()
	before := slices.Clone(w.mayWant)
	w.mu.Unlock()
	if w.change(-1, "delete", name, "--no-wait"); time.Since(began) < time.Second {
		return
	}
	state := w.LastState()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch d := state.Droplets.Get(name); {
	case d == nil || d.ReasonType == inventory.ReasonSurplus:
		w.mayWant = append(w.mayWant, before...)
	case d.Phase.Leaving() && !slices.Contains(state.Pools.Get(pool).Remove, name):
		w.mayWant, w.reached[DeleteOfReplaced] = before, true
	}
}

// request asks for another size of the pool. If that fails, it may be on record all the same.
func (w *world) request(size func(before int) int, args ...string) {
	w.mu.Lock()
	var after []int
	for _, n := range w.mayWant {
		after = append(after, size(n))
	}
	w.mayWant = append(w.mayWant, after...)
	w.wanted = min(w.wanted, slices.Min(w.mayWant)) // a size may last for less than the time between two checks
	if slices.Contains(w.mayWant, 0) {
		for id := range w.serving {
			w.dismissed[id] = time.Now()
		}
	}
	w.mu.Unlock()
	if w.try(args...) {
		w.mu.Lock()
		w.mayWant = after
		w.mu.Unlock()
	}
}
