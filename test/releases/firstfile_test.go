package releases_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// firstFile is a cluster of one node in nyc3, whose pool web is the catch-all.
type firstFile struct{ site }

func runFirstFile(t *testing.T, test func(f firstFile)) {
	t.Helper()
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) { test(firstFile{site{c, c.T()}}) })
}

// container writes the pool shop with some keys of its container.
func (f firstFile) container(keys string) string {
	return f.file("{name: shop, min: 1, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:v1', " + keys + "}}}")
}

// prints runs a command, checks how often its output has a text, and returns the output.
func (f firstFile) prints(want int, text string, args ...string) string {
	f.t.Helper()
	out, errs, _ := f.Try(args...)
	if got := strings.Count(out+errs, text); got != want {
		f.t.Errorf("%s: got %q %d times, want %d:\n%s%s", args[0], text, got, want, out, errs)
	}
	return out + errs
}

//test:tier core
func TestVolumesAreNotKept(t *testing.T) {
	runFirstFile(t, func(f firstFile) {
		f.Registry.Push("shop:v1", registrysim.Image{Volumes: []string{"/var/www/html", "/tmp"}})
		f.Registry.Push("shop:v2", registrysim.Image{Volumes: []string{"/data"}})
		f.Registry.Push("shop:v3", registrysim.Image{Volumes: []string{"/tmp", "/var/log/nginx"}})

		f.prints(1, `"/var/www/html" is not kept`, "apply", f.container(""), "--dry-run")
		f.Registry.Push("shop:v1", registrysim.Image{})
		f.prints(0, "is not kept", "apply", f.container(""))
		f.AwaitServing("shop", 1)
		f.prints(1, `"/data" is not kept`, "deploy", "shop", "shop:v2", "--dry-run")
		f.prints(0, "is not kept", "deploy", "shop", "shop:v3", "--dry-run")
		f.prints(1, "managed database", "apply", f.container("volumes: ['data:/data']"))
		f.prints(0, "port_detected", "apply", f.container("privileged: true"))
	})
}

func TestTwoPorts(t *testing.T) {
	runFirstFile(t, func(f firstFile) {
		const differs = "PORT differs from port"
		f.prints(1, differs, "apply", f.container("port: 8080, env: {PORT: '3000'}"), "--dry-run")
		f.prints(0, differs, "apply", f.container("port: 8080, secrets: {PORT: '8080'}"), "--dry-run")
		if got := f.prints(1, differs, "apply", f.container("port: 8080, secrets: {PORT: '31337'}")); strings.Contains(got, "31337") {
			t.Errorf("got %s, want no secret in it", got)
		}

		f.prints(1, differs, "deploy", "shop", "shop:v2", "--dry-run") // the secret is stored now
		f.prints(0, differs, "deploy", "shop", "shop:v2", "--dry-run", "--port", "31337")
		f.prints(1, differs, "apply", "--dry-run",
			f.file("{name: admin, min: 1, backend: {hosts: [admin.test]}, template: {container: {from: shop, port: 81}}}"))
		f.prints(0, differs, "apply", "--dry-run", f.file("{name: jobs, min: 1, worker: true, template: {container: {from: shop}}}"))
	})
}

func TestShellSyntax(t *testing.T) {
	runFirstFile(t, func(f firstFile) {
		for _, command := range []string{`[gunicorn, -b, "0.0.0.0:$PORT", app]`, `[npm, run, migrate, "&&", npm, start]`, `["bundle exec sidekiq"]`} {
			f.prints(1, "[sh, -c, ", "apply", f.container("command: "+command), "--dry-run")
		}
		f.prints(0, "shell", "apply", f.container(`command: [sh, -c, "migrate && exec serve $PORT"]`), "--dry-run")
	})
}

func TestPoolInAnotherRegion(t *testing.T) {
	runFirstFile(t, func(f firstFile) {
		const regions = "fra1 is unreachable from the load balancers in nyc3"
		file := func(backend string) string {
			return f.file("{name: shop, min: 1, backend: {hosts: [shop.test], " + backend + "}, template: {region: fra1, container: {image: shop}}}")
		}
		f.prints(1, regions, "apply", file(""), "--dry-run")
		f.prints(0, regions, "apply", file("remote_address: private"), "--dry-run")
		f.prints(1, regions, "apply", file(""), "--no-wait")

		time.Sleep(2 * time.Minute)
		if err := f.CheckServing("shop", 1); err == nil {
			t.Error("got a serving droplet, want none without a peering")
		}
		f.prints(1, "warning template.unpeered shop: pool shop: "+regions, "status")
		f.prints(1, regions, "verify")

		f.PeerRegion("fra1")
		f.AwaitServing("shop", 1)
		time.Sleep(10 * time.Second)
		f.prints(0, regions, "verify")
		f.prints(0, regions, "apply", file(""), "--dry-run")
	})
}

func TestForgottenWorkerKey(t *testing.T) {
	runFirstFile(t, func(f firstFile) {
		f.prints(1, "`worker: true`", "apply", f.file("{name: jobs, min: 1, template: {container: {image: shop, command: [sidekiq]}}}"))

		f.check(f.Cloud.SetBehaviour(f.Context(), dosim.Selector{}, dosim.Behaviour{Port: 1})) // nothing listens on the pool's port
		out, errs, _ := f.Try("apply", f.container("command: [sidekiq]"), "--timeout", "2m")
		if !strings.Contains(out+errs, "`worker: true`") {
			t.Errorf("got %s%s, want `worker: true` in it", out, errs)
		}
	})
}

func TestApplyDefaultsToPoolsFile(t *testing.T) {
	t.Chdir(t.TempDir())
	runFirstFile(t, func(f firstFile) {
		f.check(os.Rename(f.container(""), "pools.yml"))
		f.prints(1, "Would create shop-", "apply", "--dry-run")
		f.prints(0, "Would create", "apply", "--dry-run", "-f", "") // as from an unset variable
		f.prints(0, "Would create", "apply", "--dry-run", "")
		f.prints(1, "FILE is missing", "restore", "--dry-run")
	})
}
