package agent_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/inventory"
)

func (c migrationRig) reports(kind inventory.EventType) bool {
	return slices.ContainsFunc(c.Conditions(), func(x inventory.Condition) bool { return x.Type == kind })
}

//test:tier full (slow)
func TestRuntimeVersionReplacesNoDroplet(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		wantStored := func(when string, want int) {
			t.Helper()
			if got := c.pool().Template.Container.RuntimeVersion; got != want {
				t.Errorf("%s: got runtime_version %d, want %d", when, got, want)
			}
		}
		// A backup of an earlier version has no runtime_version.
		file := writeFile(t, "pools: [{name: shop, desired: 2, backend: {hosts: [shop.test]}, rollout: {keep_previous: 0s}, "+
			"template: {container: {image: 'shop:v1', port: 8080}}}]\n")
		c.Doproxy("restore", "--yes", "-f", file)
		c.AwaitServing("shop", 2)
		wantStored("after a restore", 1)

		c.wantSameDroplets(func() {
			c.ChangePool("shop", func(p *inventory.Pool, _ []*inventory.Droplet) {
				p.Template.Container = new(*p.Template.Container)
				p.Template.Container.RuntimeVersion = 0
			})
			c.expect(0, "apply -f "+file, "unchanged")
		})
		wantStored("after an unchanged file", 0)
		c.wantHealing("v1")

		c.Doproxy("deploy", "shop", "shop:v2")
		wantStored("after a deploy", 1)
	})
}

func TestContainerSettingsAreChecked(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		apply := func(keys string) string {
			return "apply -f " + writeFile(t, "{name: shop, min: 0, backend: {hosts: [shop.test]}, template: {container: {image: shop, port: 80, "+keys+"}}}\n")
		}
		c.expect(cli.ExitUsage, apply("memory: 512"), "memory", "such as 512m")
		c.expect(cli.ExitUsage, apply("memory: 1m"), "at least 16m")
		c.expect(0, apply(`memory: none, init: false, entrypoint: [""]`))
		if got := c.pool().Template.Container; got.Init == nil || *got.Init || len(got.Entrypoint) != 1 || got.MemoryMiB() >= 0 {
			t.Errorf("stored %+v", got)
		}
		c.expect(0, apply(`memory: none, entrypoint: [""]`), "init")
		for command, want := range map[string]string{
			"run shop sh": "POOL -- COMMAND", "run shop -- sh": "no serving droplet", "exec web -- sh": "no template.container",
			"exec shop --droplet web-0 -- sh": "is not in pool shop",

			"run shop -- echo  --after-an-empty-argument": "no serving droplet",
		} {
			if _, errs, exit := c.Try(strings.Split(command, " ")...); exit != cli.ExitUsage || !strings.Contains(errs, want) {
				t.Errorf("%s: exit code %d, %s", command, exit, errs)
			}
		}
	})
}

func TestOOMKillsAreReported(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.file("v1", "desired: 1"))
		for _, kills := range []int{2, 0} {
			c.SetContainer("shop:v1", dosim.ContainerBehaviour{OOMKills: kills})
			c.until("the condition follows the kills", func() bool { return c.reports("droplet.out_of_memory") == (kills > 0) })
		}
		c.SetContainer("shop:v2", dosim.ContainerBehaviour{OOMKills: 5, ExitCode: 137})
		c.expect(cli.ExitRefused, "deploy shop shop:v2", "ran out of memory", "template.container.memory")
	})
}

//test:tier full (slow)
func TestDeletionWaitsForOneOffCommands(t *testing.T) {
	t.Run("a deploy, until it ends", func(t *testing.T) {
		runMigrations(t, 3, func(c migrationRig) {
			c.Doproxy("apply", "-f", c.file("v1", "desired: 1, rollout: {keep_previous: 0s}"))
			c.SetContainer("shop:v1", dosim.ContainerBehaviour{Busy: true})
			c.expect(cli.ExitTimeout, "deploy shop shop:v2", "podman stop")
			c.Leader().Crash()
			if time.Sleep(3 * time.Minute); c.containers("v1", "stopped") != 1 || !c.reports("droplet.busy") {
				t.Fatalf("the droplet did not wait: %+v", c.Conditions())
			}
			c.SetContainer("shop:v1", dosim.ContainerBehaviour{})
			c.expect(0, "rollout status shop --watch")
			c.until("it is deleted", func() bool { return c.containers("v1", "stopped") == 0 })
		})
	})
	t.Run("a scale-in, for an hour", func(t *testing.T) {
		runMigrations(t, 1, func(c migrationRig) {
			c.Doproxy("apply", "-f", writeFile(t, "{name: shop, worker: true, desired: 1, template: {container: {image: 'shop:v1'}}}\n"))
			c.SetContainer("shop:v1", dosim.ContainerBehaviour{Busy: true, StopTime: dosim.Duration(9 * time.Hour)})
			c.expect(cli.ExitTimeout, "scale shop=0", "podman stop")
			if time.Sleep(38 * time.Minute); c.containers("v1", "stopped") != 1 {
				t.Fatal("the droplet did not wait, or its worker outlived the drain deadline")
			}
			t.Log(c.Try("status"))
			if time.Sleep(4 * time.Minute); c.containers("v1", "stopped") != 0 {
				t.Fatal("the droplet still waits")
			}
		})
	})
}
