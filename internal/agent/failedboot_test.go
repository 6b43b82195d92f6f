package agent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

var crashingImage = dosim.ContainerBehaviour{ExitCode: 2, Log: "booting\x1b\a\u202e\nKeyError: DATABASE_URL"}

//test:tier full (slow)
func TestFailedBootExplainsItself(t *testing.T) {
	for name, tt := range map[string]struct {
		behaviour dosim.Behaviour
		keys      string
		exit      int
		within    time.Duration
		want      []string
	}{
		"crash": {dosim.Behaviour{Container: crashingImage}, "", cli.ExitRefused, time.Minute,
			[]string{"exited with code 2", "  | booting\n  | KeyError: DATABASE_URL\n"}},
		"crashing canary": {dosim.Behaviour{Container: crashingImage}, "rollout: {canary: {}}", cli.ExitStale, time.Minute,
			[]string{"exited with code 2", "  | KeyError"}},
		"pull": {dosim.Behaviour{Container: dosim.ContainerBehaviour{PullError: "no space left"}}, "", cli.ExitRefused, time.Minute,
			[]string{"  | no space left"}},
		"wrong port": {dosim.Behaviour{Port: 3000, Container: dosim.ContainerBehaviour{Log: "listening on :3000"}}, "", cli.ExitRefused,
			12 * time.Minute, []string{"connection refused", "  | listening on :3000"}},
		"no page": {dosim.Behaviour{Status: 404, Container: dosim.ContainerBehaviour{Log: "no route"}}, "", cli.ExitRefused, 2 * time.Minute,
			[]string{"status 404 for Host: shop.test; set backend.health_path", "  | no route"}},
		"no page yet": {dosim.Behaviour{Status: 404}, "policy: {boot_deadline: 3m}", cli.ExitRefused, 4 * time.Minute,
			[]string{"not healthy within 3m"}},
		"stall": {dosim.Behaviour{Unhealthy: true, Status: 500, Container: dosim.ContainerBehaviour{Log: "no database"}},
			"rollout: {healthy_deadline: 1m}, policy: {boot_deadline: 3m}", cli.ExitTimeout, 3 * time.Minute, []string{"  | no database"}},
		"no unit": {dosim.Behaviour{Container: dosim.ContainerBehaviour{NoUnit: true}}, "", cli.ExitRefused, 12 * time.Minute,
			[]string{"not healthy within 10m", "does not respond", "firewalls"}},
	} {
		t.Run(name, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.Doproxy("apply", "-f", c.file("v1", "desired: 2, "+tt.keys))
				c.check(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{UserData: "shop:v2"}, tt.behaviour))
				ci, began := c.asCI(), time.Now()
				c.expect(tt.exit, "deploy shop shop:v2"+ci, tt.want...)
				if took := time.Since(began); took > tt.within {
					t.Errorf("the deploy failed after %s, want at most %s", took, tt.within)
				}
				c.wantHealing("v1")
				c.expect(0, "rollout status shop"+ci, tt.want...)
				c.expect(0, "deploy shop shop:v3 --no-wait")
				if out := c.Doproxy("rollout", "status", "shop"); strings.Contains(out, tt.want[0]) {
					t.Errorf("the next release shows the old failure:\n%s", out)
				}
			})
		})
	}
}

// TestRestartsStopRollout crashes serving containers too briefly for their health checks to fail.
//
//test:tier full (slow)
func TestRestartsStopRollout(t *testing.T) {
	for keys, exit := range map[string]int{"": cli.ExitRefused, "rollout: {canary: {}}": cli.ExitStale} {
		runMigrations(t, 1, func(c migrationRig) {
			c.startV2(keys, dosim.ContainerBehaviour{})
			c.until("v2 serves", func() bool { return len(c.Nodes[0].HAProxy.Servers("shop")) > 2 })
			time.Sleep(5 * time.Second)
			c.SetContainer("shop:v2", crashingImage)
			time.Sleep(3 * time.Second)
			c.SetContainer("shop:v2", dosim.ContainerBehaviour{})
			c.expect(exit, "rollout status shop --watch --generation 2", "served and then", "  | KeyError")
			if exit == cli.ExitRefused {
				c.expect(0, "rollout resume shop")
			}
		})
	}
}

//test:tier full (slow)
func TestBackupOmitsFailedRelease(t *testing.T) {
	for _, b := range []dosim.ContainerBehaviour{crashingImage, brokenMigration} {
		runMigrations(t, 1, func(c migrationRig) {
			const notice = "has the release that serves"
			c.startV2("", b)
			c.expect(cli.ExitRefused, "deploy shop shop:v2")
			time.Sleep(time.Minute)
			if out := c.expect(0, "backup --secrets", notice, "shop:v1"); strings.Contains(out, "shop:v2") {
				t.Errorf("the backup has the failed release:\n%s", out)
			}
			c.expect(0, "rollout undo shop")
			if out := c.expect(0, "backup --secrets", "shop:v1"); strings.Contains(out, notice) {
				t.Error("the backup has the notice after the rollback")
			}
		})
	}
}

//test:tier full (slow)
func TestFailedFirstBoot(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.SetContainer("shop:v1", crashingImage)
		c.SetContainer("shop:v2", crashingImage)
		c.expect(cli.ExitRefused, "apply -f "+c.file("v1", "desired: 2"), "  | KeyError")
		time.Sleep(10 * time.Minute)
		c.expect(cli.ExitRefused, "deploy shop shop:v2", "  | KeyError")
		c.expect(0, "deploy shop shop:v3")
	})
}

func TestOneFailedBootDoesNotStopRollout(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.file("v1", "desired: 3"))
		c.check(c.Cloud.NextCreates(c.Context(), 1, dosim.Behaviour{Container: dosim.ContainerBehaviour{PullError: "timeout"}}))
		c.expect(0, "deploy shop shop:v2")
	})
}
