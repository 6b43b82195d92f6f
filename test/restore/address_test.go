package restore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// claimAddress gives the cluster the reserved IP and a pager, and returns the holder.
func (c *rig) claimAddress() *agenttest.Node {
	c.expect(0, "apply --no-wait -f "+c.file(fmt.Sprintf(`ingress: {reserved_ips: [%s]}
notifications: {webhooks: [{name: pager, url: "http://10.9.9.9:80/pager", format: slack, incidents: critical}]}`, c.ReservedIP)))
	c.expect(0, "failover "+c.ReservedIP.String())
	time.Sleep(time.Minute)
	return c.Holder()
}

func TestAddressStaysWithAnotherCluster(t *testing.T) {
	run(t, 1, func(c *rig) {
		holder := c.claimAddress()

		c.assign(c.original)
		time.Sleep(2 * time.Minute)
		c.wantHolder(c.original)
		c.wantPage("doproxy failover " + c.ReservedIP.String())

		c.expect(0, "failover "+c.ReservedIP.String())
		c.wantHolder(holder.Droplet())
		time.Sleep(2 * time.Minute)
		if c.hasCondition(inventory.EventForeignReservedIP) {
			t.Errorf("the condition outlasts the failover: %v", c.Conditions())
		}
	})
}

// The operator switches the old cluster off as soon as the new one has the address.
func TestFailoverLeavesAddressThatWasJustTaken(t *testing.T) {
	run(t, 3, func(c *rig) {
		holder := c.claimAddress()
		if holder == c.Leader() {
			c.expect(0, "failover "+c.ReservedIP.String())
			holder = c.Holder()
		}
		time.Sleep(5 * time.Second)

		c.assign(c.original)
		holder.PowerOff()
		time.Sleep(time.Minute)

		c.wantHolder(c.original)
	})
}

// The old cluster's records still name a holder, which is dead or alive, when its agents return after a rebuild.
func TestReturningClusterLeavesAddress(t *testing.T) {
	for _, isHolderBack := range []bool{true, false} {
		t.Run(fmt.Sprint("the holder returns: ", isHolderBack), func(t *testing.T) {
			run(t, 2, func(c *rig) {
				holder := c.claimAddress()
				for _, n := range c.Nodes {
					n.Crash()
				}
				c.assign(c.original)
				time.Sleep(time.Minute)

				for _, n := range c.Nodes {
					if n != holder || isHolderBack {
						n.Start()
					}
				}
				time.Sleep(2 * time.Minute)

				c.wantHolder(c.original)
				c.wantPage("doproxy failover " + c.ReservedIP.String())
			})
		})
	}
}

func TestAddressReturnsFromDeletedDroplet(t *testing.T) {
	run(t, 1, func(c *rig) {
		holder := c.claimAddress()
		c.assign(c.original)
		time.Sleep(time.Minute)

		c.must(c.DeleteDroplet(c.original))
		time.Sleep(40 * time.Second)

		c.wantHolder(holder.Droplet())
	})
}

func TestAddressLeavesOwnDeadNode(t *testing.T) {
	run(t, 2, func(c *rig) {
		dead := c.claimAddress()
		dead.PowerOff()
		time.Sleep(20 * time.Second)
		survivor := c.Leader()
		c.wantHolder(survivor.Droplet())

		c.assign(dead.Droplet())
		time.Sleep(40 * time.Second)
		c.wantHolder(survivor.Droplet())

		c.assign(c.original)
		time.Sleep(time.Minute)
		c.assign(dead.Droplet())
		time.Sleep(40 * time.Second)
		c.wantHolder(survivor.Droplet())
	})
}

// TestFailoverTakesAddressBack: the operator undoes a move before the leader's next list has shown it.
func TestFailoverTakesAddressBack(t *testing.T) {
	run(t, 1, func(c *rig) {
		holder := c.claimAddress()
		c.assign(c.original)

		c.expect(0, "failover "+c.ReservedIP.String()+" --to "+holder.Name)
		c.wantHolder(holder.Droplet())
	})
}
