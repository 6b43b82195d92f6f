package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

// bareNode has no pools in its doproxy.yml, like a node that launch creates for a recovery.
var bareNode = agenttest.Options{Nodes: 1, Configure: func(_ string, f *config.File) { f.Pools = nil }}

// loseEverything empties the store and the nodes' disks, and returns the lost cluster's uid.
func (c secretRig) loseEverything() string {
	uid := c.State().Meta.UID
	for _, n := range c.Nodes {
		n.Stop()
		files, _ := filepath.Glob(filepath.Join(n.Dir(), "*"))
		for _, file := range files {
			os.RemoveAll(file)
		}
	}
	c.Store.Restore(inventorytest.NewMemory().Snapshot())
	for _, n := range c.Nodes {
		n.Start()
	}
	time.Sleep(time.Minute)
	return uid
}

func (c secretRig) rebuild(uid string) { c.Doproxy("rebuild", "--from-cloud", "--uid", uid, "--yes") }

func (c secretRig) checkKept(pool string, want []string) {
	c.t.Helper()
	time.Sleep(15 * time.Minute)
	if got := c.Droplets(pool); !slices.Equal(got, want) {
		c.t.Errorf("pool %s had the droplets %v, and has %v", pool, want, got)
	}
}

func (c secretRig) plainPool(name, backend, userData string) string {
	return writeFile(c.t, "name: "+name+"\ndesired: 2\nbackend: {port: 8080, health_path: /health, "+backend+"}\n"+
		"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64, user_data: '#!/bin/"+userData+"'}\n")
}

//test:tier full (slow)
func TestStaleBackupLacksPoolAndTemplate(t *testing.T) {
	runWithSecrets(t, bareNode, func(c secretRig) {
		c.Doproxy("apply", "-f", c.plainPool("web", "", "v1"))
		backup := writeFile(t, c.Doproxy("backup", "--secrets"))
		web, api := c.plainPool("web", "", "v2"), c.plainPool("api", "hosts: [api.test]", "v1")
		c.Doproxy("apply", "-f", web)
		c.Doproxy("apply", "-f", api)
		c.rebuild(c.loseEverything())

		const diverged = "web-2 and web-3 run another release"
		c.expect(0, diverged, "", "restore --yes -f "+backup)
		c.AwaitServing("web", 2)
		c.checkKept("api", []string{"api-0", "api-1"})
		for _, finding := range []string{diverged, "gets no requests"} {
			c.expect(0, finding, "", "status")
			c.expect(9, finding, "", "verify")
		}
		c.expect(0, diverged, "", "rollout status web")
		c.expect(0, diverged, "", "scale web=3 --dry-run")
		c.Doproxy("apply", "-f", web)
		c.Doproxy("apply", "-f", api)
		c.checkKept("web", []string{"web-2", "web-3"})
		c.Doproxy("verify")
	})
}

//test:tier full (slow)
func TestStaleBackupLacksDeployAndSecret(t *testing.T) {
	runWithSecrets(t, bareNode, func(c secretRig) {
		c.createPool()
		c.Doproxy("apply", "-f", c.poolFile("release_command: [migrate]"))
		backup := writeFile(t, c.Doproxy("backup", "--secrets"))
		const deploy = "deploy shop registry.test/shop:v2 --secrets-file "
		c.expect(0, "", "A=hunter2", deploy+"-")
		c.expect(0, "the backup brings back an earlier version of secret A", "", "restore --dry-run -f "+backup)
		time.Sleep(20 * time.Minute)
		droplets := c.Droplets("shop")
		c.rebuild(c.loseEverything())
		c.Doproxy("apply", "--no-wait", "-f", c.poolFile("registry: {username: ci, password: hunter0}")) // as from the old doproxy.yml

		c.expect(0, "registry.test/shop:v2 instead of registry.test/shop:v1, and other secrets;", "", "restore --yes -f "+backup)
		c.expect(9, deploy+"FILE", "", "verify")
		c.expect(2, "would be reverted", "hunter3", "secret set shop B")
		c.expect(2, "would be reverted", "", "deploy shop registry.test/shop:v3")
		c.checkKept("shop", droplets)
		c.expect(0, "", "A=hunter2", deploy+"-")
		time.Sleep(20 * time.Minute)
		c.checkDroplets("A", "hunter2")
		c.Doproxy("verify")
	})
}

func TestRestoreWithoutSecretsNamesRemedy(t *testing.T) {
	agenttest.Run(t, bareNode, func(cluster *agenttest.Cluster) {
		c := secretRig{cluster, t}
		c.Doproxy("apply", "-f", c.poolFile(""))
		partial, complete := writeFile(t, c.Doproxy("backup", "--allow-incomplete")), writeFile(t, c.Doproxy("backup", "--secrets"))
		c.rebuild(c.loseEverything())
		c.expect(0, "`doproxy logs --app` fails", "", "restore --yes -f "+partial)
		c.expect(1, "restore a backup made with --secrets", "", "logs shop --app")
		if out := c.expect(0, "", "", "restore --yes -f "+complete); strings.Contains(out, "logs --app") {
			t.Errorf("a complete backup causes the warning:\n%s", out)
		}
		c.Doproxy("logs", "shop", "--app")
		c.Doproxy("verify")
	})
}

//test:tier full (slow)
func TestReleaseTags(t *testing.T) {
	runWithSecrets(t, bareNode, func(c secretRig) {
		c.Doproxy("apply", "-f", c.plainPool("web", "", "v1"))
		own := "doproxy-release:" + c.State().Meta.UID + ":"
		for _, name := range []string{own + "unused", "doproxy-release:other:unused"} {
			c.API.Tags.Create(c.Context(), &godo.TagCreateRequest{Name: name})
		}
		time.Sleep(6*time.Hour + 5*time.Minute)
		tags, _, _ := c.API.Tags.List(c.Context(), nil)
		tags = slices.DeleteFunc(tags, func(tag godo.Tag) bool { return !strings.HasPrefix(tag.Name, "doproxy-release:") })
		if len(tags) != 2 || slices.ContainsFunc(tags, func(tag godo.Tag) bool { return tag.Name == own+"unused" }) {
			t.Errorf("want the tag in use and the other cluster's, got %v", tags)
		}
		for _, tag := range tags {
			c.API.Tags.Delete(c.Context(), tag.Name)
		}
		backup := writeFile(t, c.Doproxy("backup", "--secrets"))
		c.rebuild(c.loseEverything())
		c.expect(0, "web-0 and web-1 run an unknown release", "", "restore --yes -f "+backup)
		c.expect(0, "doproxy rollout restart web", "", "status")
	})
}

// recoverStale leaves pool web with droplets of v2, and the template of v1.
func (c secretRig) recoverStale() {
	c.Doproxy("apply", "-f", c.plainPool("web", "", "v1"))
	backup := writeFile(c.t, c.Doproxy("backup", "--secrets"))
	c.Doproxy("apply", "-f", c.plainPool("web", "", "v2"))
	c.rebuild(c.loseEverything())
	c.Doproxy("restore", "--yes", "-f", backup)
}

func (c secretRig) checkUserData(version string) {
	c.t.Helper()
	c.AwaitServing("web", 2)
	for _, d := range c.ExistingDroplets() {
		if strings.HasPrefix(d.Name, "web-") && d.UserData != "#!/bin/"+version {
			c.t.Errorf("%s has the user data %q, want %s", d.Name, d.UserData, version)
		}
	}
}

//test:tier full (slow)
func TestRolloutReplacesRecoveredDroplets(t *testing.T) {
	runWithSecrets(t, bareNode, func(c secretRig) {
		c.recoverStale()
		if out, _, exit := c.Try("rollout", "undo", "web", "--dry-run"); exit == 0 {
			t.Errorf("it would roll back to a template without user data:\n%s", out)
		}
		v3, clients := c.plainPool("web", "", "v3"), c.StartClients("web")
		c.expect(0, "This change replaces that release", "", "apply --dry-run -f "+v3)
		c.expect(0, "is rolled out", "", "apply --yes -f "+v3)
		c.checkUserData("v3")
		if traffic := clients.Stop(); traffic.Failed > 0 {
			t.Errorf("requests failed: %+v", traffic)
		}

		// The first file after a rebuild may be as stale as a backup.
		c.rebuild(c.loseEverything())
		if out := c.expect(0, "were not replaced", "", "apply -f "+c.plainPool("web", "", "v1")); strings.Contains(out, "rolled out") {
			t.Errorf("a rollout is claimed:\n%s", out)
		}
		droplets := c.Droplets("web")
		c.Doproxy("apply", "-f", v3)
		c.checkKept("web", droplets)
		c.Doproxy("rollout", "undo", "web")
		c.checkUserData("v1")
		c.Doproxy("verify")
	})
}

//test:tier full (slow)
func TestHealingRevertsNoReleaseSilently(t *testing.T) {
	runWithSecrets(t, bareNode, func(c secretRig) {
		c.recoverStale()
		for _, d := range c.State().PoolDroplets("web") {
			c.DeleteDroplet(int(d.ID))
			time.Sleep(15 * time.Minute)
		}
		c.checkUserData("v1")
		c.expect(0, "the recovered droplets are gone", "", "status")
		c.expect(9, "doproxy apply -f FILE", "", "verify")
		c.Doproxy("apply", "-f", c.plainPool("web", "", "v2"))
		c.checkUserData("v2")
		c.Doproxy("verify")
	})
}
