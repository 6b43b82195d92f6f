package restore_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

const (
	secretPool = `{name: shop, min: 1, backend: {hosts: [shop.test]},
    template: {region: nyc3, container: {image: "shop:v1", port: 8080, secrets: {KEY: hunter22}}}}`
	linkedWorker = `{name: jobs, worker: true, min: 1, template: {region: nyc3, container: {from: shop, command: [work]}}}`
	plainPool    = `{name: blog, min: 1, backend: {hosts: [blog.test]}, template: {region: nyc3, container: {image: "blog:v1", port: 8080}}}`
	pager        = `notifications: {webhooks: [{name: pager, url: "http://10.9.9.9:80/pager", format: slack}]}` + "\n"
)

func poolList(pools ...string) string { return "pools:\n  - " + strings.Join(pools, "\n  - ") + "\n" }

// withRollout returns secretPool with keys of its rollout section.
func withRollout(keys string) string {
	return strings.Replace(secretPool, "min: 1", "min: 1, rollout: {"+keys+"}", 1)
}

func (c *rig) wantPools(want ...string) {
	c.t.Helper()
	if got := slices.Sorted(c.State().Pools.Keys()); !slices.Equal(got, want) {
		c.t.Errorf("got the pools %q, want %q", got, want)
	}
}

func (c *rig) wantImage(want string, pools ...string) {
	c.t.Helper()
	for _, pool := range pools {
		if got := c.State().Pools.Get(pool).Template.Container.Image; got != want {
			c.t.Errorf("pool %s has the image %s, want %s", pool, got, want)
		}
	}
}

// newestBackup returns the content of the last automatic backup.
func (c *rig) newestBackup() string {
	return c.Doproxy("backup", "download", folderURL, "--recovery-key", c.keyFile, "-f", "-")
}

func (c *rig) enableBackups() {
	clear(c.objects)
	c.expect(0, "backup enable "+folderURL+" --recovery-key "+c.keyFile)
}

func TestIncompleteBackupIsNoSuccess(t *testing.T) {
	run(t, 1, func(c *rig) {
		file := filepath.Join(t.TempDir(), "b.yml")
		c.expect(0, "apply -f "+c.file(poolList(plainPool)))
		c.expect(0, "backup -f "+file, "Success")

		c.expect(0, "apply -f "+c.file(poolList(secretPool)))
		c.expect(cli.ExitRefused, "backup -f "+file, "pool shop", "--secrets", "--allow-incomplete")
		if text, _ := os.ReadFile(file); !strings.Contains(string(text), "shop:v1") {
			t.Errorf("got the file %s, want one with the pool shop", text)
		}
		c.expect(cli.ExitRefused, "backup", "shop:v1")
		if out := c.Doproxy("backup", "--allow-incomplete", "-f", file); strings.HasPrefix(out, "Success") {
			t.Errorf("got %q for an incomplete backup", out)
		}

		c.expect(0, "restore --yes -f "+file, "Nothing to restore") // the cluster still has the secret
		c.expect(0, "backup --secrets -f "+file, "Success")
	})
}

func TestIncompleteBackupRestoresCompletePools(t *testing.T) {
	const (
		script = `{name: old, min: 1, backend: {hosts: [old.test], port: 8080},
    template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64, user_data: "#!/bin/sh"}}`
		splitter = `{name: blue, min: 1, backend: {hosts: [blue.test], split: [{pool: shop, weight: 0}]},
    template: {region: nyc3, container: {image: "blog:v1", port: 8080}}}`
	)
	var backup string
	run(t, 1, func(c *rig) {
		c.expect(0, "apply -f "+c.file("limits: {droplets: 33}\n"+pager+poolList(secretPool, linkedWorker, plainPool, script, splitter)))
		backup, _, _ = c.Try("backup")
	})
	run(t, 1, func(c *rig) {
		file := c.file(backup)
		c.expect(cli.ExitRefused, "restore --dry-run -f "+file, "pool shop")
		c.expect(cli.ExitUsage, "restore --take-over --yes -f "+file, "--secrets") // clients would lose the other pools
		c.wantPools()

		for range 2 {
			c.expect(cli.ExitRefused, "restore --yes -f "+file, "pool shop", "pool jobs", "pool old", "pool blue", "notifications", "--secrets")
			c.wantPools("blog")
			c.must(c.CheckServing("blog", 1))
		}
		c.expect(0, "backup", "droplets: 33")
	})
}

// One pool's release crashes, and that of two linked pools has not started.
func TestBackupHasServingRelease(t *testing.T) {
	backups := map[string]string{}
	run(t, 1, func(c *rig) {
		c.expect(0, "apply -f "+c.file(poolList(withRollout("start: manual"), linkedWorker, plainPool)))
		c.enableBackups()
		c.SetContainer("blog:v2", dosim.ContainerBehaviour{ExitCode: 2})
		c.expect(cli.ExitRefused, "deploy blog blog:v2")
		c.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(5 * time.Minute)
		c.wantImage("blog:v2", "blog")
		c.wantImage("shop:v2", "shop", "jobs")

		backups["manual"] = c.Doproxy("backup", "--secrets")
		c.expect(0, "verify --repair")
		time.Sleep(time.Minute)
		backups["automatic"] = c.newestBackup()
	})
	for name, backup := range backups {
		t.Run(name, func(t *testing.T) {
			if strings.Contains(backup, "shop:v2") || strings.Contains(backup, "blog:v2") {
				t.Fatalf("the backup has a release that does not serve:\n%s", backup)
			}
			run(t, 1, func(c *rig) {
				c.expect(0, "restore --yes -f "+c.file(backup))
				c.wantImage("blog:v1", "blog")
				c.wantImage("shop:v1", "shop", "jobs")
			})
		})
	}
}

// No spec changes when a rollout completes.
func TestAutomaticBackupFollowsRollout(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.expect(0, "apply -f "+c.file(poolList(withRollout("start: manual"))))
		c.enableBackups()
		c.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(10 * time.Minute)
		if got := c.newestBackup(); strings.Contains(got, "shop:v2") {
			t.Errorf("the backup has a release that has not started:\n%s", got)
		}

		c.expect(0, "rollout resume shop")
		time.Sleep(10 * time.Minute)
		if got := c.newestBackup(); !strings.Contains(got, "shop:v2") {
			t.Errorf("the backup lacks the release that serves:\n%s", got)
		}
	})
}

func TestBackupOfEmptyPoolHasLatestRelease(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.expect(0, "apply -f "+c.file(poolList(strings.Replace(plainPool, "min: 1", "min: 0, desired: 1", 1))))
		c.expect(0, "scale blog=0")
		c.expect(0, "deploy blog blog:v2")

		c.expect(0, "backup", "blog:v2")
	})
}

func TestCopyStartsNoWorkerAndNoJob(t *testing.T) {
	const autoscaled = `{name: mail, worker: true, min: 1, max: 3, template: {region: nyc3, container: {from: shop, command: [mail]}},
    autoscaling: {mode: "on", schedules: [{name: always, cron: "* * * * *", duration: 1h, min: 2}]}}`
	for _, flags := range []string{"--copy", ""} {
		t.Run(flags, func(t *testing.T) {
			run(t, 1, func(c *rig) {
				c.respondAt(originalNode)
				file := c.editedBackup("pools:\n", poolList(linkedWorker, autoscaled),
					"port: 8080, ", `port: 8080, jobs: [{name: charge, cron: "* * * * *", time_zone: Europe/Berlin, command: [charge]}]`)

				c.expect(0, "restore --yes "+flags+" -f "+file, "doproxy scale jobs", "doproxy job run shop charge")
				time.Sleep(5 * time.Minute)
				if got := slices.Concat(c.Droplets("jobs"), c.Droplets("mail")); len(got) > 0 {
					t.Errorf("got the workers %q, want none", got)
				}
				if got := c.JobRuns(); len(got) > 0 {
					t.Fatalf("got %d runs of the job, want none", len(got))
				}

				c.expect(0, "scale jobs 1")
				c.expect(0, "job run shop charge")
				c.expect(0, "restore --take-over --yes -f "+file)
				c.AwaitServing("mail", 2)
				time.Sleep(3 * time.Minute)
				if got := c.JobRuns(); len(got) < 2 {
					t.Errorf("got %d runs of the job after the take-over, want it to run every minute", len(got))
				}
			})
		})
	}
}
