package agent_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestRollout changes a pool's template, follows the rollout and goes back, by the command line.
func TestRollout(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		apply := func(image, policy string, args ...string) string {
			t.Helper()
			file := writeFile(t, "name: web\nmax: 50\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: "+image+"}\n"+
				"backend: {port: 8080, health_path: /health}\nrollout: {max_surge: 100%, min_healthy_time: 1s"+policy+"}\n")
			return c.Doproxy(append([]string{"apply", "-f", file}, args...)...)
		}
		if out := apply(nextImage, "", "--dry-run"); !strings.Contains(out, "Would replace 2 droplets, at most 2 at a time.") {
			t.Errorf("the dry run says %s", out)
		}
		if out := apply(nextImage, ""); !strings.Contains(out, "web is rolled out: generation 2, 2 droplets") {
			t.Errorf("apply: %s", out)
		}
		awaitImages(c, nextImage, 2)
		if out := c.Doproxy("rollout", "undo", "web"); !strings.Contains(out, "image: ubuntu-24-04-x64 → debian-12-x64") {
			t.Errorf("undo: %s", out)
		}
		const undone = "generation 3 is already a rollback; use --to N"
		if _, errs, exit := c.Try("rollout", "undo", "web"); exit != cli.ExitRefused || !strings.Contains(errs, undone) {
			t.Errorf("undo once more: exit code %d\n%s", exit, errs)
		}

		// One that is started by hand waits, and whoever waits for it hears of that.
		if out := apply(nextImage, ", start: manual"); !strings.Contains(out, "doproxy rollout resume web") {
			t.Errorf("apply: %s", out)
		}
		if _, errs, exit := c.Try("rollout", "status", "web", "--watch"); exit != cli.ExitRefused {
			t.Errorf("status --watch: exit code %d\n%s", exit, errs)
		}
		c.Doproxy("rollout", "resume", "web")
		history := c.Doproxy("rollout", "history", "web")
		for _, want := range []string{
			"4: ", "complete, droplets 2: image debian-12-x64 → ubuntu-24-04-x64", "undo: the template of generation 1 again", "\n1: ",
		} {
			if !strings.Contains(history, want) {
				t.Errorf("history lacks %q:\n%s", want, history)
			}
		}
		awaitImages(c, nextImage, 2)
	})
}

// TestRolloutOfPoolThatWantsNone: droplets that a pool wants again before they have left get its new template all the same.
func TestRolloutOfPoolThatWantsNone(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		c.Doproxy("pause", "web")
		c.Doproxy("scale", "web=0", "--no-wait")
		c.Doproxy("apply", "--no-wait", "-f", writeFile(t, "name: web\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: "+nextImage+"}\n"+
			"backend: {port: 8080, health_path: /health}\n"))
		c.Doproxy("scale", "web=2", "--no-wait")
		c.Doproxy("resume", "web")
		awaitImages(c, nextImage, 2)
	})
}
