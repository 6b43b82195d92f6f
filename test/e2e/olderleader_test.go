package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/released"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestOlderLeader: one node of a cluster of the oldest released version is upgraded, and another one leads. What the new node promises is
// kept: the pause of one pool, and the protection of a droplet. What the older nodes do not know is refused, by the new node and by
// the command line, and the status names it if such a node comes later.
//
//test:tier release
//test:part old-releases
func TestOlderLeader(t *testing.T) {
	t.Parallel()
	oldest, current := program(t, released.Oldest().Program("doproxy")), program(t, "doproxy")
	c := startWith(t, oldest, "--desired", "2")
	c.follows(2)
	leader := c.leader(0)
	newer, third := (leader+1)%3, (leader+2)%3
	c.replaceAgent(current, newer)

	c.ok(newer, "pause", "web")
	c.ok(newer, "scale", "web=3", "--no-wait")
	c.shows(newer, "the older leader keeps the pause", func(s *pb.GetStatusResponse) error {
		if s.Leader != "nodes/"+c.Nodes[leader].Name {
			t.Fatalf("%s leads", s.Leader)
		}
		if !slices.ContainsFunc(s.Conditions, func(c *pb.Condition) bool { return c.Type == "pool.paused" }) {
			return fmt.Errorf("%v", s.Conditions)
		}
		return nil
	})
	if got := c.droplets(); len(got) != 2 {
		t.Errorf("the paused pool has %v", got)
	}
	c.ok(newer, "resume", "web")
	c.follows(3)
	c.ok(newer, "protect", "web-2") // the newest leaves first, unless it is protected
	c.ok(newer, "scale", "web=2", "--wait")
	if got := c.droplets(); !slices.Equal(got, []string{"web-0", "web-2"}) {
		t.Errorf("with web-2 protected, %v stay", got)
	}

	spec := c.ok(newer, "pools", "get", "web", "-o", "yaml")
	file := c.file("pool.yml", strings.Replace(spec, "    backend:\n", "    backend:\n      slow_start: 1s\n", 1))
	for i, want := range map[int]string{
		newer: "ignores backend.slow_start of pool web, runs on " + c.Nodes[min(leader, third)].Name,
		third: "does not support",
	} {
		if r := c.run(i, "apply", "--no-wait", "-f", file); r.code == 0 || !strings.Contains(r.stderr, want) || !strings.Contains(r.stderr, "nothing was changed") {
			t.Errorf("%s: %+v, want %q", c.Nodes[i].Name, r, want)
		}
	}
	c.replaceAgent(current, leader)
	c.replaceAgent(current, third)
	eventually(t, "all nodes know it", func() error {
		if r := c.run(newer, "apply", "--no-wait", "-f", file); r.code != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	c.replaceAgent(oldest, third)
	c.says(newer, "ignores backend.slow_start of pool web, runs on "+c.Nodes[third].Name)
}
