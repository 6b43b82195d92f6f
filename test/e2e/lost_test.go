package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestAllNodesLost follows docs/disaster-recovery.md, all load balancers are lost, from its
// first line until clients are served by the droplets that were there.
func TestAllNodesLost(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.isLocal = true
	c.ok(0, "scale", "web=4")
	c.follows(4)
	backup, names := filepath.Join(c.dir, "backup.yml"), c.droplets()
	c.ok(0, "backup", "--secrets", "-f", backup)
	c.loseNodes()
	if err := c.admin().ResetCalls(t.Context()); err != nil {
		t.Fatal(err)
	}

	head, err := os.ReadFile(backup)
	if err != nil {
		t.Fatal(err)
	}
	_, uid, _ := strings.Cut(string(head), "# uid: ")
	uid, _, _ = strings.Cut(uid, "\n")
	for i := range c.Nodes {
		c.restart(i)
	}
	eventually(t, "the store begins", func() error {
		if r := c.run(0, "cluster", "init", "--force"); r.code != 0 {
			return fmt.Errorf("%s", r.stderr)
		}
		return nil
	})
	if s, err := c.full(0); err != nil || s.Uid == "" || len(s.Pools) != 1 {
		t.Errorf("just after the store has begun, uid %q, pools %v, %v", s.GetUid(), s.GetPools(), err)
	}
	c.joinStore()
	c.shows(1, "a cluster has begun", func(s *pb.GetStatusResponse) error {
		if s.Uid == "" || s.Leader == "" || len(s.Pools) != 1 {
			return fmt.Errorf("uid %q, leader %q, pools %v", s.Uid, s.Leader, s.Pools)
		}
		return nil
	})
	if r := c.run(0, "rebuild", "--from-cloud", "--uid", "0123456789ab", "--yes"); r.code == 0 || !strings.Contains(r.stderr, uid) {
		t.Errorf("rebuild of a mistyped uid: %+v", r)
	}
	c.ok(0, "rebuild", "--from-cloud", "--uid", uid, "--dry-run")
	if out := c.ok(0, "rebuild", "--from-cloud", "--uid", uid, "--yes"); !strings.Contains(out, "Success: 4 droplets adopted") {
		t.Errorf("rebuild printed %s", out)
	}
	c.ok(0, "restore", "-f", backup, "--yes")
	c.follows(4)
	c.awaitHolder(0, c.entry(0))
	if c.calls("POST", "/v2/droplets")+c.calls("DELETE", "/v2/droplets/{droplet_id}")+c.calls("DELETE", "/v2/droplets") > 0 {
		t.Error("droplets were created or deleted")
	}
	if now := c.droplets(); !slices.Equal(now, names) {
		t.Errorf("droplets were %v and are %v", names, now)
	}
	eventually(t, "nothing differs", func() error {
		if r := c.run(1, "verify"); r.code != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if r := c.run(0, "rebuild", "--from-cloud", "--uid", uid, "--yes"); r.code == 0 {
		t.Errorf("rebuild of a whole inventory: %+v", r)
	}
	c.ok(2, "create", "-n", "1")
	if now := c.droplets(); !slices.Contains(now, "web-4") {
		t.Errorf("the next name is not web-4: %v", now)
	}
	c.follows(5)
}

// loseNodes ends all nodes and deletes what they and their store had on disk.
func (c *cluster) loseNodes() {
	c.t.Helper()
	remove := func(paths ...string) {
		for _, path := range paths {
			if err := os.RemoveAll(path); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	for i, n := range c.Nodes {
		c.killNode(i)
		dir := filepath.Dir(n.AgentConfig)
		remove(filepath.Join(dir, "raft"), filepath.Join(dir, "inventory.json"), n.ConfigFile)
	}
}
