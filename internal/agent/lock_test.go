package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/test/agenttest"
)

func TestLockAndRestore(t *testing.T) {
	runWithSecrets(t, bareNode, func(c secretRig) {
		const reason = `moving "the" database: {step 1}`
		d := deployTest{c.Cluster, t}
		d.Doproxy("apply", "-f", c.plainPool("web", "", "v1"))
		before := writeFile(t, d.Doproxy("backup", "--secrets"))
		d.Doproxy("rollout", "pause", "web", "--reason", reason, d.operatorToken("alice"))
		during := writeFile(t, d.Doproxy("backup", "--secrets"))

		d.Doproxy("restore", "--yes", "-f", before)
		d.expect(0, "is unlocked", "rollout", "resume", "web")
		d.expect(0, "Nothing to restore", "restore", "--yes", "-f", during)

		c.rebuild(c.loseEverything())
		d.expect(0, "apply ignores the backup's lock of pool web", "apply", "--dry-run", "-f", during)
		d.expect(0, "locked by token:alice", "restore", "--yes", "-f", during)
		d.expect(4, reason, "rollout", "restart", "web")
	})
}

func TestOnlyAdminRestoresALock(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		const saved = "min: 1\nlocks: [{pool: web, caller: 'token:alice', time: '%s'}]"
		d.Doproxy("apply", "-f", d.sizedFile("min: 1"))
		backup := d.sizedFile(fmt.Sprintf(saved, "2000-01-01T00:00:00Z"))
		d.expect(8, "have an admin restore it", "restore", "--yes", "-f", backup, "--token-file", d.pipelineToken())
		d.expect(2, "must be a time", "restore", "--yes", "-f", d.sizedFile(fmt.Sprintf(saved, "noon")))
	})
}

func TestLockIsBackedUpAutomatically(t *testing.T) {
	runWithBucket(t, agenttest.Options{Nodes: 1}, func(c *backupRig) {
		c.enable()
		c.Doproxy("rollout", "pause", "web")
		c.expectCount(2)
		if got, want := c.get(""), "locks:"; !strings.Contains(got, want) {
			t.Errorf("got the backup:\n%s\nwant %q", got, want)
		}
	})
}
