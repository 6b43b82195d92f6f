package agent_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli"
)

// shopDroplets counts the droplets of the pool shop at DigitalOcean.
func (c migrationRig) shopDroplets() (n int) {
	for _, d := range c.ExistingDroplets() {
		if strings.HasPrefix(d.Name, "shop-") {
			n++
		}
	}
	return n
}

// wantUntouched checks that a rejected deletion left the pool shop with its min and its two droplets.
func (c migrationRig) wantUntouched() {
	c.t.Helper()
	if got, want := [3]int{c.pool().Min, c.pool().Desired, c.shopDroplets()}, [3]int{2, 2, 2}; got != want {
		c.t.Fatalf("min, desired and droplets: got %v, want %v", got, want)
	}
}

func (c migrationRig) wantDeleted() {
	c.t.Helper()
	c.expect(cli.ExitNotFound, "status shop")
	if got := c.shopDroplets(); got != 0 {
		c.t.Errorf("got %d droplets, want 0", got)
	}
}

func TestPoolDeleteDryRunShowsDropletsInAPipe(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply "+c.file("v1", "min: 2"))
		for _, flags := range []string{"--dry-run", "--dry-run --yes"} {
			c.expect(0, "pool delete shop "+flags, "Would delete pool shop and its 2 droplets.", "needs --delete-droplets")
		}
		if out := c.expect(0, "pool delete shop --dry-run --delete-droplets"); strings.Contains(out, "needs") {
			t.Errorf("got %q, want no advice to pass the flag", out)
		}
		c.wantUntouched()
	})
}

func TestPoolDeleteAsksFirst(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply "+c.file("v1", "min: 2"))
		for _, flags := range []string{"", "--yes"} {
			c.expect(cli.ExitRefused, "pool delete shop "+flags, "`doproxy pool delete shop --delete-droplets`")
		}
		c.expect(0, "pool delete shop --delete-droplets --dry-run", "Would delete pool shop and its 2 droplets.")
		for flag, want := range map[string]int{"--yes": cli.ExitRefused, "--no-progress": cli.ExitFailed, "--delete-droplets": cli.ExitFailed} {
			if _, errs, got := c.TryInTerminal("n\n", "pool", "delete", "shop", flag); got != want {
				t.Errorf("%s: got exit code %d, want %d\n%s", flag, got, want, errs)
			}
		}
		c.wantUntouched()

		out, errs, _ := c.TryInTerminal("y\n", "pool", "delete", "shop")
		for _, want := range []string{"Delete pool shop and its 2 droplets?", "Success: pool shop deleted."} {
			if !strings.Contains(out+errs, want) {
				t.Errorf("got %q, want %q", out+errs, want)
			}
		}
		c.wantDeleted()
	})
}

//test:tier full (slow)
func TestPoolDeleteRespectsGuards(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		const remove = "pool delete shop --delete-droplets"
		c.expect(0, "apply "+c.file("v1", "min: 2"))
		for _, guard := range []struct{ set, fix string }{
			{"droplet protect shop-1", "droplet unprotect shop-1"}, {"pause shop", "resume shop"}, {"pause", "resume"},
		} {
			c.expect(0, guard.set)
			c.expect(cli.ExitRefused, remove, "doproxy "+guard.fix, "nothing was changed")
			c.wantUntouched()
			c.expect(0, guard.fix)
		}

		c.expect(0, "apply "+writeFile(t, linkedWorker))
		c.expect(cli.ExitUsage, remove, "supplies the release of pool jobs")
		c.wantUntouched()
		c.expect(0, "pool delete jobs --delete-droplets")
		c.expect(0, remove)
		c.wantDeleted()
		c.wantRuns("v1 succeeded")
	})
}

//test:tier full (slow)
func TestPoolDeleteWhateverThePoolDoes(t *testing.T) {
	for name, c := range map[string]struct{ keys, before string }{
		"autoscaled":    {"min: 2, autoscaling: {mode: on, requests_per_second: 10}", "scale shop 4"},
		"scheduled":     {`autoscaling: {mode: on, schedules: [{name: always, cron: "* * * * *", duration: 1h, min: 2}]}`, "scale shop 2"},
		"kept droplets": {"min: 2, rollout: {keep_previous: 1h}", "deploy shop shop:v2"},
		"in a rollout":  {"min: 2", "deploy shop shop:v2 --no-wait"},
	} {
		t.Run(name, func(t *testing.T) {
			runMigrations(t, 1, func(rig migrationRig) {
				rig.SetLoad("shop", 30, 1)
				rig.expect(0, "apply "+rig.file("v1", c.keys))
				rig.expect(0, c.before)
				rig.expect(0, "pool delete shop --delete-droplets --json", `"deleted": "pools/shop"`)
				rig.wantDeleted()
			})
		})
	}
}

// TestPoolDeleteWarnsOfExposureFirst checks that the only prompt follows the warning, while the droplets still serve.
//
//test:tier full (slow)
func TestPoolDeleteWarnsOfExposureFirst(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		locked := `access: [{basic_auth: {a: "$2y$05$` + strings.Repeat("a", 53) + `"}}]`
		c.Doproxy(applyBackends(t, "ingress: {trusted_proxies: [192.0.2.99]}",
			"site hosts: [b.test]", "admin hosts: [b.test], paths: [/admin], port: 8080, "+locked)...)
		c.expect(0, "scale admin 1")
		for _, answer := range []string{"n\n", "y\n"} {
			_, errs, exit := c.TryInTerminal(answer, "pool", "delete", "admin")
			if before, _, _ := strings.Cut(errs, "[y/N]"); !strings.Contains(before, "b.test/admin will be public") {
				t.Errorf("answer %q: got %q, want the warning before the prompt", answer, errs)
			}
			if got, want := exit == 0, answer == "y\n"; got != want {
				t.Errorf("answer %q: deleted: got %t, want %t\n%s", answer, got, want, errs)
			}
		}
	})
}

//test:tier full (slow)
func TestPoolDeleteResumes(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply "+c.file("v1", "min: 2"))
		_, errs, _ := c.Try("pool", "delete", "shop", "--delete-droplets", "--timeout", "100ms")
		if want := "to finish, run `doproxy pool delete shop --delete-droplets` again"; !strings.Contains(errs, want) {
			t.Errorf("got %q, want %q", errs, want)
		}
		c.expect(0, "pool delete shop --delete-droplets")
		c.wantDeleted()
	})
}

//test:tier full (slow)
func TestPoolDeleteLeavesExistingServers(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		e.expect("status shop", 0, "app-1")
		e.expect("pool delete shop --delete-droplets --yes", cli.ExitRefused, "still get requests")
		e.expect("drain app-0 --force", 0, "")
		e.expect("drain app-1 --force", 0, "")
		before := e.writes.Load()
		e.expect("pool delete shop --delete-droplets --yes", 0, "pool shop deleted")
		if got := e.writes.Load() - before; got != 0 {
			t.Errorf("got %d changes at DigitalOcean, want 0", got)
		}
	})
}

// TestGuessedCommandsOnACluster has the guesses that the CLI's own fake does not support.
func TestGuessedCommandsOnACluster(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply "+c.file("v1", "min: 1"))
		id := strconv.FormatInt(c.State().Droplets.Get("shop-0").ID, 10)
		for command, want := range map[string]string{
			"droplet show shop-0":          "shop-0 (pvt ip",
			"droplet show shop-0 -o table": "price_hourly",
			"droplet show --json " + id:    `"hostname": "shop-0"`,
			"releases shop":                "1: ",
			"restart shop --dry-run":       "would replace all droplets",
			"logs shop --app --tail 3":     "",
		} {
			c.expect(0, command, want)
		}
		c.expect(cli.ExitUsage, "logs --tail 99999", "99999 is out of range")
		c.expect(cli.ExitNotFound, "droplet show shpo-0", "did you mean shop-0?")
	})
}
