package agent_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// deployTest runs commands for the pool "web" on a cluster of one node.
type deployTest struct {
	*agenttest.Cluster
	t *testing.T
}

func runDeployTest(t *testing.T, o agenttest.Options, test func(deployTest)) {
	t.Helper()
	o.Nodes = 1
	agenttest.Run(t, o, func(c *agenttest.Cluster) { test(deployTest{c, t}) })
}

// file returns a pool file. fields are those of its container, starting with the image's value.
func (d deployTest) file(fields string) string {
	return writeFile(d.t, "name: web\nmin: 1\ntemplate: {container: {image: "+fields+"}}\n")
}

func (d deployTest) expect(exit int, text string, args ...string) {
	d.t.Helper()
	out, errs, got := d.Try(append(args, "--timeout", "30m")...)
	if got != exit || !strings.Contains(out+errs, text) {
		d.t.Errorf("%v: exit %d, want %d and %q:\n%s%s", args, got, exit, text, out, errs)
	}
}

// expectDigest checks the pool's digest, and that its serving droplets were created with it.
func (d deployTest) expectDigest(want string) {
	d.t.Helper()
	template := d.State().Pools.Get("web").Template
	if got := template.Container.Digest; got != want {
		d.t.Errorf("digest %s, want %s", got, want)
	}
	for _, droplet := range d.State().PoolDroplets("web") {
		if droplet.Phase == inventory.Serving && droplet.TemplateHash != template.Hash() {
			d.t.Errorf("%s serves another template", droplet.Name)
		}
	}
}

//test:tier full (slow)
func TestDeployPinsDigest(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		first, file := d.Registry.Push("shop", registrysim.Image{}), d.file("shop")
		d.expect(0, first, "apply", "-f", file)
		backup := writeFile(t, d.Doproxy("backup", "--allow-incomplete", "-f", "-"))
		d.expect(0, "unchanged", "deploy", "web", "shop")
		second := d.Registry.Push("shop", registrysim.Image{Build: 2})
		d.expect(0, second, "deploy", "web", "shop", "--dry-run")
		d.expect(0, "unchanged", "apply", "-f", file)
		d.Doproxy("scale", "web=2")
		d.expectDigest(first)

		d.expect(0, "rolled out", "deploy", "web", "shop")
		d.expectDigest(second)
		d.expect(0, "shop ("+second[:15]+")", "status")
		d.expect(0, "shop ("+first[:15]+")", "rollout", "history", "web")

		requests := d.Registry.Requests()
		d.Doproxy("restore", "-f", backup, "--yes")
		d.expectDigest(first)
		d.Doproxy("rollout", "undo", "web")
		d.expectDigest(second)
		if d.Registry.Requests() != requests {
			t.Error("restore or undo needed the registry")
		}

		edited := strings.Replace(d.Doproxy("pools", "get", "web", "-o", "yaml"), "image: shop", "image: shop:v3", 1)
		d.Doproxy("apply", "-f", writeFile(t, edited))
		d.expectDigest(d.Registry.Push("shop:v3", registrysim.Image{}))
	})
}

//test:tier full (slow)
func TestApplyAfterDeploy(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1"))
		token := filepath.Join(t.TempDir(), "token")
		d.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "web", "--allow-apply", "--output-file", token)
		second := d.Registry.Push("shop:v2", registrysim.Image{Ports: []uint16{3000}})
		d.expect(0, "3000", "deploy", "web", "shop:v2", "--token-file", token)
		d.expect(8, "web", "deploy", "other", "shop:v2", "--token-file", token)

		d.expect(0, "keeping shop:v2", "apply", "-f", d.file("shop:v1, env: {A: b}"))
		d.expectDigest(second)
		d.expect(0, "set by `doproxy deploy`", "apply", "-f", d.file("shop:v0"), "--dry-run")
		d.expect(0, "unchanged", "apply", "-f", d.file("shop:v2, env: {A: b}"))
		d.expect(0, "returns from shop:v2 to shop:v1", "apply", "-f", d.file("shop:v1"))
		d.expectDigest(d.Registry.Push("shop:v1", registrysim.Image{}))
	})
}

func TestDeployRejectsBadImages(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1"))
		d.Registry.Push("shop:typo", registrysim.Image{Status: http.StatusNotFound})
		d.Registry.Push("shop:busy", registrysim.Image{Status: http.StatusTooManyRequests})
		d.Registry.Push("shop:arm", registrysim.Image{Architecture: "arm64"})
		d.Registry.SetPassword("private.test", "right")
		before := d.State().Pools.Get("web").Template.Hash()
		for image, want := range map[string]string{
			"shop:typo": "not found", "shop:arm": "--platform linux/amd64", "private.test/shop": "is private", "Shop": "lowercase",
		} {
			d.expect(2, want, "deploy", "web", image)
			d.expect(2, want, "apply", "-f", d.file(image))
		}
		d.expect(4, "rate limit", "deploy", "web", "shop:busy")
		d.Doproxy("apply", "-f", writeFile(t, `pools:
  - {name: script, min: 0, backend: {hosts: [a.test]}, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, user_data: "#!/bin/sh"}}
  - {name: own, backend: {hosts: [b.test]}, members: {tag: own}}`), "--no-wait")
		d.expect(2, "add it to the pool's file", "deploy", "script", "shop:v1")
		d.expect(4, "own", "deploy", "own", "shop:v1")
		d.expect(3, "wbe", "deploy", "wbe", "shop:v2")
		d.expect(2, "denied access", "deploy", "web", "private.test/shop", "--username", "ci", "--password-file", writeFile(t, "wrong"))
		d.expect(2, "is empty", "deploy", "web", "private.test/shop", "--username", "ci", "--password-file", "-")
		if p := d.State().Pools.Get("web"); p.Template.Hash() != before || p.NextOrdinal != 1 {
			t.Errorf("the pool changed: %+v", p)
		}
	})
}

func TestUnpublishedPortsAreRejected(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1, port: 8080, env: {PORT: 3000}")) // a proxy in the container may forward to PORT
		file := func(backend, container string) string {
			return writeFile(t, "{name: shop, min: 0, backend: {hosts: [a.test], "+backend+"}, template: {container: {image: shop, "+container+"}}}")
		}
		d.expect(2, "backend.health_port: 9090", "apply", "-f", file("health_port: 9090", ""))
		d.expect(2, "variable PORT", "apply", "-f", file("", "env: {PORT: 3000}"))
		d.expect(0, "created", "apply", "-f", file("health_port: 8080", "env: {PORT: 8080}"))
		d.expect(2, "variable PORT", "secret", "set", "shop", "-f", writeFile(t, "PORT=3000"))
		d.expect(0, "changed", "secret", "set", "shop", "-f", writeFile(t, "PORT=8080"))
		d.expect(2, "backend.health_port: 8080", "deploy", "shop", "shop:v2", "--port", "3000")
	})
}

func TestRotateRegistryPassword(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Registry.SetPassword("private.test", "first")
		file := d.file("private.test/shop:v1, registry: {username: ci, password_file: " + writeFile(t, "first\n") + "}")
		d.Doproxy("apply", "-f", file)
		d.expect(0, "unchanged", "apply", "-f", file)
		d.expect(0, "unchanged", "apply", "-f", d.file("private.test/shop:v1"))
		d.Doproxy("deploy", "web", "private.test/shop:v2")

		d.Registry.SetPassword("private.test", "second")
		d.expect(2, "expired", "deploy", "web", "private.test/shop:v2")
		d.expect(0, "registry.password", "deploy", "web", "private.test/shop:v2", "--username", "ci", "--password-file", writeFile(t, "second"))
		if created := d.State().Pools.Get("web").NextOrdinal; created != 2 {
			t.Errorf("%d droplets were created, want none for the new password", created)
		}
		d.expect(0, "ignoring the file's password", "apply", "-f", file)
		d.expect(2, "denied access", "apply", "-f", d.file("private.test/shop:v1, registry: {username: ci, password: wrong}"))
		d.Doproxy("rollout", "undo", "web")
		d.expect(0, "unchanged", "deploy", "web", "private.test/shop:v1")
		d.expect(2, "is private", "apply", "-f", d.file("private.test/shop:v1, registry: {}"))
	})
}

func TestContainerPoolInNodeConfiguration(t *testing.T) {
	configure := func(_ string, f *config.File) {
		f.Pools[0].Min, f.Pools[0].Template = 1, inventory.Template{Container: &inventory.Container{Image: "shop:v1"}}
	}
	runDeployTest(t, agenttest.Options{Configure: configure}, func(d deployTest) {
		time.Sleep(10 * time.Second)
		d.AwaitServing("web", 1)
		d.expectDigest(d.Registry.Push("shop:v1", registrysim.Image{}))
		d.Doproxy("deploy", "web", "shop:v2")
		d.Skip(time.Second)
		d.expect(0, "unchanged", "deploy", "web", "shop:v2")
	})
}

func TestDeployReplacesAdoptedDroplets(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1"))
		for _, image := range []string{"shop:v1", "shop:v2"} {
			d.DeleteRecords("droplets/")
			time.Sleep(5 * time.Minute)
			if !d.State().HasAdopted("web") {
				t.Error("no droplet was adopted")
			}
			d.expect(0, "rolled out", "deploy", "web", image)
			d.expectDigest(d.Registry.Push(image, registrysim.Image{}))
		}
	})
}

func TestDeployToVariants(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", writeFile(t, "name: web\nmin: 2\npolicy: {placement: shares}\n"+
			"template: {region: nyc3, variants: [{name: small}, {size: s-2vcpu-4gb}], container: {image: shop:v1}}"))
		d.expect(0, "rolled out", "deploy", "web", "shop:v2")
		time.Sleep(time.Minute)
		for _, hash := range d.State().Pools.Get("web").Template.Hashes() {
			if !slices.ContainsFunc(d.State().PoolDroplets("web"), func(droplet *inventory.Droplet) bool { return droplet.TemplateHash == hash }) {
				t.Errorf("no droplet has the template %s", hash)
			}
		}
	})
}

// TestDeployOfTen counts the droplets that boot together.
//
//test:tier full (slow)
func TestDeployOfTen(t *testing.T) {
	const boot = 2 * time.Minute
	for name, test := range map[string]struct {
		limits, rollout, want string
		account               int // DigitalOcean's limit, which includes the load balancer
	}{
		"default":       {want: "[10]"},
		"canary":        {rollout: "canary: {duration: 30s}", want: "[1 9]"},
		"limit":         {limits: "droplets: 15", want: "[5 5]"},
		"account":       {account: 16, want: "[5 5]"},
		"tight account": {account: 13, want: "[2 2 2 2 2]"},
		"explicit":      {rollout: "max_surge: 25%", want: "[3 3 3 1]"},
	} {
		t.Run(name, func(t *testing.T) {
			runDeployTest(t, agenttest.Options{Cloud: dosim.Options{BootDelay: boot, DropletLimit: test.account}}, func(d deployTest) {
				d.Doproxy("apply", "-f", writeFile(t, fmt.Sprintf(
					"limits: {%s}\npools: [{name: web, min: 10, rollout: {%s}, template: {container: {image: shop:v1}}}]", test.limits, test.rollout)))
				if name == "canary" {
					for range 10 {
						defer d.StartClients("web").Stop()
					}
				}
				start := time.Now()
				d.expect(0, "rolled out", "deploy", "web", "shop:v2")
				t.Logf("the deploy took %s", time.Since(start))
				var waves []int
				var last time.Time
				for _, droplet := range d.State().WithoutKept().PoolDroplets("web") {
					if droplet.Served.Sub(last) > boot {
						waves, last = append(waves, 0), droplet.Served
					}
					waves[len(waves)-1]++
				}
				if got := fmt.Sprint(waves); got != test.want {
					t.Errorf("droplets booted in waves of %s, want %s", got, test.want)
				}
			})
		})
	}
}
