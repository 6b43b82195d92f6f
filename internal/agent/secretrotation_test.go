package agent_test

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// keyOf returns the ID of the key that encrypts one of the pool's values.
func (c secretRig) keyOf(name string) string {
	id, _ := inventory.ParseEncrypted(secrets.Values(c.State().Pools.Get("shop").Template.Container)[name])
	return id
}

//test:tier full (slow)
func TestRotateSecretKey(t *testing.T) {
	var leakedBackup, laterBackup, current string
	runWithSecrets(t, agenttest.Options{Nodes: 2}, func(c secretRig) {
		c.expect(0, "", "", "apply -f "+c.poolFile(
			"release_command: [migrate], registry: {username: ci, password: hunter0}, secrets: {A: hunter1}"))
		c.expect(0, "", "", "deploy shop registry.test/shop:v2")
		leakedBackup = writeFile(t, c.Doproxy("backup", "--secrets"))
		leaked, clients := c.keyOf("A"), c.StartClients("shop")
		c.expect(0, "Would re-encrypt pool shop and replace its droplets", "", "secret rotate-key --dry-run")
		if _, _, exit := c.Try("secret", "rotate-key"); exit == 0 || c.State().SecretKeys.Len() != 1 || c.keyOf("A") != leaked {
			t.Error("the key was rotated without confirmation")
		}

		c.expect(0, "Re-encrypted pool shop", "y\n", "secret rotate-key")
		c.expect(0, "No pool uses an earlier key", "", "secret rotate-key --resume")
		if c.keyOf("A") == leaked || c.keyOf(secrets.RegistryPassword) == leaked {
			t.Error("the pool still uses the leaked key")
		}
		time.Sleep(3 * time.Minute)
		c.checkDroplets("A", "hunter1")
		c.expect(0, "", "", "deploy shop registry.test/shop:v1 --no-wait")
		c.expect(cli.ExitFailed, "Skipped pool shop: its rollout is not complete", "", "secret rotate-key --yes")
		time.Sleep(3 * time.Minute)
		c.restartWithout()
		c.expect(0, "Re-encrypted pool shop", "", "secret rotate-key --resume --yes")
		time.Sleep(3 * time.Minute)
		current, laterBackup = c.keyOf("A"), writeFile(t, c.Doproxy("backup", "--secrets"))
		if ids := slices.Sorted(c.State().SecretKeys.Keys()); len(ids) != 3 || ids[0] != current {
			t.Errorf("the pool uses %s, but older agents would choose the first of %v", current, ids)
		}
		c.expect(0, "", "", "rollout undo shop --to 1 --with-secrets")
		c.checkDroplets("A", "hunter1")
		c.expect(0, "", "", "restore --yes -f "+leakedBackup)
		if runs := c.ReleaseRuns(); len(runs) != 2 {
			t.Errorf("want one migration for each of two images, got %+v", runs)
		}
		if traffic := clients.Stop(); traffic.Failed > 0 {
			t.Errorf("requests failed: %+v", traffic)
		}
		c.expect(0, "", "hunter2", "secret set shop A")
		if c.keyOf("A") != current {
			t.Error("restoring a backup changed the current key")
		}
		c.checkNotStored()

		c.restartWithout("secret-keys/", "recovery-keys/")
		c.expect(cli.ExitFailed, "cannot be decrypted", "", "secret rotate-key --yes")
	})
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		c.expect(0, "", "", "restore --yes --no-wait -f "+laterBackup)
		c.expect(0, "", "", "restore --yes --no-wait -f "+leakedBackup)
		c.expect(0, "", "hunter2", "secret set shop A")
		if c.keyOf("A") != current {
			t.Error("a new cluster does not use the newest key of its backups")
		}
	})
}

//test:tier full (slow)
func TestRestoreManySecretKeys(t *testing.T) {
	var backup string
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		for range inventory.MaxOps/2 + 1 {
			c.Doproxy("secret", "rotate-key")
			time.Sleep(time.Second)
		}
		c.createPool()
		backup = writeFile(t, c.Doproxy("backup", "--secrets"))
	})
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		c.expect(0, "Restored the key", "", "restore --yes -f "+backup)
		c.checkDroplets("A", "hunter1")
	})
}
