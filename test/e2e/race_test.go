package e2e

import "testing"

// TestClusterUnderRaceDetector takes agents on etcd through concurrent requests, a reload, a change of the leader and a rollout. Clusters
// in simulated time cannot run under the detector. reportCrashes fails the test if a log has a data race.
//
//test:schedule quiet (the detector slows the agents several times)
func TestClusterUnderRaceDetector(t *testing.T) {
	raced := program(t, "doproxy-race")
	c := startWith(t, raced, "--store", "etcd", "--desired", "0")
	c.createContainerPool(raced)
	c.follows(2)
	defer startLoad(t, c.Nodes, 20).end()

	for _, command := range []<-chan result{c.background(0, "create"), c.background(1, "create"), c.background(2, "reload", "--all")} {
		if got := <-command; got.code != 0 {
			t.Fatalf("got %+v, want exit code 0", got)
		}
	}
	c.follows(4)

	leader := c.leader(0)
	c.killed(leader)
	c.restartWith(raced, leader)
	c.ok((leader+1)%len(c.Nodes), "scale", "web=2")
	c.follows(2)

	c.deployAndKeep()
	c.ok(0, "rollout", "undo", "web")
	c.follows(2)
}
