package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/released"
)

// TestOlderCluster: the command line of this version follows its work to the end on a cluster of the latest release.
//
//test:schedule idle
//test:part old-releases
func TestOlderCluster(t *testing.T) {
	t.Parallel()
	c := startWith(t, program(t, released.Newest().Program("doproxy")), "--desired", "2")
	c.follows(2)
	follow := func(last string, args ...string) {
		t.Helper()
		if out := c.ok(0, args...); !strings.HasSuffix(out, last+"\n") {
			t.Errorf("doproxy %s:\n%swant at the end %q", strings.Join(args, " "), out, last)
		}
	}
	want := func(names ...string) {
		t.Helper()
		if got := c.droplets(); !slices.Equal(got, names) {
			t.Errorf("there are %v, want %v", got, names)
		}
	}
	follow(" created and added to backend.", "create", "-n", "1")
	want("web-0", "web-1", "web-2")
	follow("Success: web has 4 droplets, all serving.", "scale", "web=4")
	want("web-0", "web-1", "web-2", "web-3")
	follow(" deleted and removed from backend.", "delete", "web-1")
	want("web-0", "web-2", "web-3")
	follow("Success: web has 1 droplet, which is serving.", "scale", "web=1")
	want("web-0")

	spec := strings.Replace(c.ok(0, "pools", "get", "web", "-o", "yaml"), "    backend:\n", "    backend:\n      fall: 4\n", 1)
	drained := c.background(0, "node", "drain", c.Nodes[2].Name) // until clients have forgotten its address, as long as the change takes
	follow("Success: web has 1 droplet, which is serving.", "apply", "-f", c.file("pool.yml", withNewImage(spec)))
	want("web-4")
	if r := <-drained; r.code != 0 || !strings.HasSuffix(r.stdout, "is drained and safe to restart.\n") {
		t.Errorf("doproxy node drain: %+v", r)
	}

	address := c.entry(0)
	for _, i := range []int{0, 1} {
		follow("Success: "+address+" is on "+c.Nodes[i].Name+".", "failover", address, "--to", c.Nodes[i].Name)
	}
	follow("", "failover", address)

	follow("Success: web has 2 droplets, all serving.", "restore", "--yes", "-f",
		c.file("backup.yml", strings.Replace(c.ok(0, "backup", "--allow-incomplete"), "desired: 1", "desired: 2", 1)))

	scale := []string{"scale", "web=1", "--request-id", "s1"}
	c.ok(0, "droplet", "protect", "web-4", "web-5")
	if r := <-c.background(0, scale...); r.code != 4 {
		t.Errorf("doproxy scale with protected droplets: got %+v, want the exit code 4", r)
	}
	c.ok(0, "droplet", "unprotect", "web-5")
	follow("Success: web has 1 droplet, which is serving.", scale...)
}
