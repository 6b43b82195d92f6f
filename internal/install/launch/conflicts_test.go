package launch

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

func poolFile(fields string) string {
	return "pools: [{name: web, min: 1, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}, " + fields + "}]\n"
}

func TestLaunchWarnsAsApplyDoes(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	const secure = "backend: {hosts: [shop.example.com], https_only: true}"
	for fields, want := range map[string]string{
		secure: "pool web: backend.https_only",
		"autoscaling: {mode: on, metrics: [{type: cpu, target: 80}]}": "pool web: template.monitoring",
	} {
		if _, errs := w.must("--dry-run", w.file(poolFile(fields))); !strings.Contains(errs, want) {
			t.Errorf("want %q in\n%s", want, errs)
		}
	}
	if _, errs := w.must("--dry-run", w.file(poolFile(secure)+"ingress: {https: {}}")); strings.Contains(errs, "https") {
		t.Errorf("a working file gets a warning:\n%s", errs)
	}
}

func TestLaunchRejectsWhatApplyRejects(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	_, errs, code := w.run(t.Context(), "--yes", w.file(poolFile("backend: {hosts: [a.example.com], redirect_hosts: [a.example.com]}")))
	if code != cli.ExitUsage || !strings.Contains(errs, "redirect loop") {
		t.Errorf("exit code %d: %s", code, errs)
	}
	if droplets, err := w.sim.Droplets(t.Context()); err != nil || len(droplets) > 0 {
		t.Errorf("%d droplets were created: %v", len(droplets), err)
	}
}
