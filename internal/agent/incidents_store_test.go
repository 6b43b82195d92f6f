package agent_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory/inventorytest"
)

func (c *storePages) rejectCommits(count int) {
	for _, n := range c.Nodes {
		n.Store.FailCommits(count, inventorytest.Before)
	}
}

// wantAddressEvents waits, and checks the actions that the pager gets for outage/address. It returns their bodies.
func (c *storePages) wantAddressEvents(want ...string) string {
	c.t.Helper()
	time.Sleep(90 * time.Second)
	bodies := slices.DeleteFunc(c.take("/pager"), func(body string) bool { return !strings.Contains(body, "outage/address") })
	var got []string
	for _, body := range bodies {
		var m struct {
			Action string `json:"event_action"`
		}
		c.decode(body, &m)
		got = append(got, m.Action)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("got %q for outage/address, want %q", got, want)
	}
	return strings.Join(bodies, "\n")
}

//test:tier full (slow)
func TestSiteThatFailsWhileTheStoreIsReadOnlyPages(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.rejectCommits(math.MaxInt)
		c.wantText(c.awaitPage(), "responds with status 200")
		c.holder.HAProxy.SetRunning(false)
		time.Sleep(12 * time.Second)
		c.holder.HAProxy.SetRunning(true)
		c.wantAddressEvents()

		c.holder.HAProxy.SetRunning(false)
		c.wantText(c.wantAddressEvents("trigger"), c.ReservedIP.String()+" does not respond", "doctl compute reserved-ip-action assign")
		status, _, _ := c.Try("status")
		c.wantText(status, "are the last known state", "reports are stale")
		_, stderr, _ := c.Try("failover", c.ReservedIP.String(), "--to", c.third.Name)
		c.wantText(oneLine(stderr), c.moveTo(c.third))
		if strings.Contains(oneLine(stderr), "traffic is not affected") {
			t.Errorf("failover printed %q, want no claim about traffic", stderr)
		}

		c.holder.HAProxy.SetRunning(true)
		c.wantAddressEvents("resolve")
	})
}

//test:tier full (slow)
func TestAddressPageOutlivesItsSender(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.rejectCommits(math.MaxInt)
		c.awaitPage()
		c.holder.HAProxy.SetRunning(false)
		c.wantAddressEvents("trigger")

		c.Nodes[0].PowerOff() // the first node sends
		c.wantAddressEvents()
		c.rejectCommits(0)
		c.wantAddressEvents("resolve")
	})
}

//test:tier full (slow)
func TestAddressThatTheStorePageReportsDoesNotPageAgain(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.loseStore()
		c.holder.SetFirewalled(true)
		c.wantAddressEvents()
	})
}

//test:tier full (slow)
func TestWipedStoreNamesRebuild(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		c.DeleteRecords("")
		c.wantText(c.awaitPage(), "wiped", "`doproxy rebuild`")
		status, _, _ := c.Try("status")
		c.wantText(status, "`doproxy rebuild`")
	})
}
