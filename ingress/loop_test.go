//test:schedule background
package ingress

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeCloud lives in the simulated time of a synctest bubble.
type fakeCloud struct {
	mu      sync.Mutex
	holders map[netip.Addr]int64
	records map[int64]cloud.DNSRecord
	nextID  int64
	calls   controltest.Calls
	assign  func(ctx context.Context, a netip.Addr, droplet int64) error // nil error: goes on
	lost    bool                                                         // creates are done, and not answered
	blind   bool                                                         // gets of one address fail
}

func (c *fakeCloud) ReservedIPs(ctx context.Context) (all []cloud.ReservedIP, err error) {
	if err := c.calls.Wait(ctx, "list"); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for a, d := range c.holders {
		all = append(all, cloud.ReservedIP{Address: a, Droplet: d})
	}
	return all, nil
}

func (c *fakeCloud) ReservedIP(ctx context.Context, a netip.Addr) (cloud.ReservedIP, error) {
	if err := c.calls.Wait(ctx, "get"); err != nil {
		return cloud.ReservedIP{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blind {
		return cloud.ReservedIP{}, cloud.ErrAmbiguous
	}
	d, ok := c.holders[a]
	if !ok {
		return cloud.ReservedIP{}, cloud.ErrNotFound
	}
	return cloud.ReservedIP{Address: a, Droplet: d}, nil
}

func (c *fakeCloud) Assign(ctx context.Context, a netip.Addr, droplet int64) error {
	if err := c.calls.Wait(ctx, "assign"); err != nil {
		return err
	}
	c.mu.Lock()
	assign := c.assign
	c.mu.Unlock()
	if assign != nil {
		if err := assign(ctx, a, droplet); err != nil {
			return err
		}
	}
	c.set(a, droplet)
	return nil
}

func (c *fakeCloud) set(a netip.Addr, droplet int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.holders[a] = droplet
}

func (c *fakeCloud) at(a netip.Addr) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.holders[a]
}

func (c *fakeCloud) Records(ctx context.Context, domain, name string) ([]cloud.DNSRecord, error) {
	if err := c.calls.Wait(ctx, "records"); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.records)), nil
}

func (c *fakeCloud) CreateRecord(ctx context.Context, domain string, r cloud.DNSRecord) (cloud.DNSRecord, error) {
	if err := c.calls.Wait(ctx, "create"); err != nil {
		return r, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextID++
	r.ID = c.nextID
	c.records[r.ID] = r
	if c.lost {
		return cloud.DNSRecord{}, cloud.ErrAmbiguous
	}
	return r, nil
}

func (c *fakeCloud) SetTTL(ctx context.Context, domain string, r cloud.DNSRecord) error {
	return c.calls.Wait(ctx, "ttl")
}

func (c *fakeCloud) DeleteRecord(ctx context.Context, domain string, id int64) error {
	if err := c.calls.Wait(ctx, "delete"); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.records[id]; !ok {
		return cloud.ErrNotFound
	}
	delete(c.records, id)
	return nil
}

func (c *fakeCloud) data() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []string
	for _, r := range c.records {
		all = append(all, r.Data)
	}
	slices.Sort(all)
	return all
}

// rig is a cluster of three nodes, and a cloud.
type rig struct {
	cluster *controltest.Cluster
	cloud   *fakeCloud
}

// newRig returns a cluster with settings; defer its Stop.
func newRig(t *testing.T, settings inventory.Ingress) *rig {
	r := &rig{cluster: controltest.NewCluster(t),
		cloud: &fakeCloud{holders: map[netip.Addr]int64{}, records: map[int64]cloud.DNSRecord{},
			calls: controltest.Calls{Latency: 200 * time.Millisecond}}}
	r.cluster.Budget = new(cloud.Budget)
	r.cluster.Put(r.cluster.Keys.Settings(), inventory.Settings{Ingress: settings})
	for i := range 3 {
		name := fmt.Sprintf("lb-%d", i+1)
		r.cluster.Put(r.cluster.Keys.Member(name), inventory.Member{Name: name})
		r.report(name, "running")
	}
	for _, a := range settings.ReservedIPs {
		r.cloud.holders[a] = 0
	}
	return r
}

func (r *rig) report(name, haproxy string) {
	i := name[len(name)-1] - '0'
	r.cluster.Put(r.cluster.Keys.Node(name), inventory.Node{Name: name, HAProxy: haproxy, Droplet: 10 + int64(i),
		PublicIPv4: netip.AddrFrom4([4]byte{192, 0, 2, i})})
}

func (r *rig) vanish(name string) { r.cluster.Delete(r.cluster.Keys.Node(name)) }

// lead runs the controller under an election until the returned function is called.
func (r *rig) lead(node string) (resign func()) {
	return r.cluster.Lead(node, r.cluster.Store, func() (control.Controller, error) {
		return New(Options{Keys: r.cluster.Keys, UID: controltest.UID, Reserved: r.cloud, DNS: r.cloud})
	})
}

func (r *rig) verified(a netip.Addr, node string) func() bool {
	return func() bool {
		as := r.cluster.State().Assignments.Get(a)
		return as != nil && as.Node == node && !as.Verified.IsZero()
	}
}

var twoIPs = inventory.Ingress{ReservedIPs: []netip.Addr{ip7, ip8}}

func TestLoopAssignsAndFailsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, twoIPs)
		defer r.cluster.Stop()
		defer r.lead("a")()
		r.cluster.Until(5*time.Second, "assigned", func() bool { return r.verified(ip7, "lb-1")() && r.verified(ip8, "lb-2")() })
		time.Sleep(time.Minute)
		assigns := r.cloud.calls.Count("assign")
		r.report("lb-1", "failed")
		// 300 ms of hysteresis, and the call's own 200 ms.
		took := r.cluster.Until(600*time.Millisecond, "moved", func() bool { return r.cloud.at(ip7) == 13 })
		t.Logf("HAProxy failed: moved after %s", took)
		r.cluster.Until(time.Second, "verified", r.verified(ip7, "lb-3"))
		r.report("lb-1", "running")
		time.Sleep(10 * time.Minute)
		if n := r.cloud.calls.Count("assign") - assigns; n != 1 || r.cloud.at(ip7) != 13 {
			t.Errorf("%d assigns, it is at %d", n, r.cloud.at(ip7))
		}
		r.vanish("lb-3")
		took = r.cluster.Until(300*time.Millisecond, "moved", func() bool { return r.cloud.at(ip7) == 11 })
		t.Logf("a report gone: moved after %s", took)
		lists := r.cloud.calls.Count("list")
		time.Sleep(time.Hour)
		if n := r.cloud.calls.Count("list") - lists; n < 115 || n > 125 {
			t.Errorf("%d lists in an hour at rest", n)
		}
	})
}

func TestLoopNewLeaderMovesWhatTheLastHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, twoIPs)
		defer r.cluster.Stop()
		stop := r.lead("a")
		r.cluster.Until(5*time.Second, "assigned", r.verified(ip7, "lb-1"))
		stop()
		r.vanish("lb-1")
		time.Sleep(time.Second)
		began := time.Now()
		defer r.lead("b")()
		r.cluster.Until(600*time.Millisecond, "moved", func() bool { return r.cloud.at(ip7) == 13 })
		t.Logf("moved %s after the term began", time.Since(began))
	})
}

func TestLoopHungAssignHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, twoIPs)
		defer r.cluster.Stop()
		r.cloud.assign = func(ctx context.Context, a netip.Addr, _ int64) error {
			if a != ip7 {
				return nil
			}
			<-ctx.Done()
			return fmt.Errorf("%w: %w", cloud.ErrAmbiguous, ctx.Err())
		}
		defer r.lead("a")()
		r.cluster.Until(2*time.Second, "assigned", r.verified(ip8, "lb-2"))
		r.cloud.mu.Lock()
		r.cloud.assign = nil
		r.cloud.mu.Unlock()
		r.cluster.Until(12*time.Second, "assigned", r.verified(ip7, "lb-1"))
	})
}

func TestLoopRefusedGoesElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, twoIPs)
		defer r.cluster.Stop()
		r.cloud.assign = func(_ context.Context, _ netip.Addr, droplet int64) error {
			if droplet == 11 {
				return &cloud.RefusedError{Status: 422, ID: "unprocessable_entity", Message: "must be in the same region"}
			}
			return nil
		}
		defer r.lead("a")()
		r.cluster.Until(3*time.Second, "assigned", r.verified(ip7, "lb-3"))
		time.Sleep(time.Minute)
		if n := r.cloud.calls.Count("assign"); n != 3 {
			t.Errorf("%d assigns", n)
		}
	})
}

func TestLoopRepairsAndVerifies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, twoIPs)
		defer r.cluster.Stop()
		defer r.lead("a")()
		r.cluster.Until(5*time.Second, "assigned", r.verified(ip7, "lb-1"))
		time.Sleep(3 * time.Second)
		r.cloud.set(ip7, 0)
		r.cluster.Put(r.cluster.Keys.Verify(), inventory.Verify{ID: "v1", Time: time.Now()})
		r.cluster.Until(time.Second, "reported", func() bool {
			return r.cluster.Report().Verified == "v1" && len(r.cluster.Report().Differences) == 1
		})
		r.cluster.Until(2*time.Second, "repaired", func() bool { return r.cloud.at(ip7) == 11 })
		r.cluster.Put(r.cluster.Keys.Pause(), inventory.Pause{Since: time.Now()})
		time.Sleep(time.Second)
		r.cloud.set(ip7, 0)
		time.Sleep(5 * time.Minute)
		conditions := r.cluster.Report().Conditions
		if r.cloud.at(ip7) != 0 || len(conditions) != 1 || time.Since(conditions[0].Since) < 4*time.Minute {
			t.Errorf("while paused: at %d, %s", r.cloud.at(ip7), dump(conditions))
		}
	})
}

// TestLoopRecordOfAnOldCopy: a store gets a copy from before a failover. Clients stay with the node that they are at, whether the
// leader stays or not. What a person moves is still moved back.
func TestLoopRecordOfAnOldCopy(t *testing.T) {
	for _, isNewTerm := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, twoIPs)
			defer r.cluster.Stop()
			stop := r.lead("a")
			defer func() { stop() }()
			r.cluster.Until(5*time.Second, "assigned", r.verified(ip7, "lb-1"))
			old := *r.cluster.State().Assignments.Get(ip7)
			asked := old
			asked.Want = "lb-3"
			r.cluster.Put(r.cluster.Keys.Assignment(ip7), asked)
			r.cluster.Until(5*time.Second, "moved", r.verified(ip7, "lb-3"))
			assigns := r.cloud.calls.Count("assign")

			if isNewTerm {
				stop()
			}
			r.cluster.Put(r.cluster.Keys.Assignment(ip7), old)
			if isNewTerm {
				stop = r.lead("b")
			}
			time.Sleep(2 * time.Minute)
			if more := r.cloud.calls.Count("assign") - assigns; more != 0 || !r.verified(ip7, "lb-3")() {
				t.Errorf("in a new term: %t: %d assigns, and the address is at %d", isNewTerm, more, r.cloud.at(ip7))
			}

			r.cloud.set(ip7, 11)
			r.cluster.Until(time.Minute, "moved back", func() bool { return r.cloud.at(ip7) == 13 })
		})
	}
}

// While a list is tried again the plan knows nothing of the failure. That is no end
// of the condition: it is worth one event however slow the calls are.
func TestLoopFailingLooksAreOneEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, inventory.Ingress{ReservedIPs: []netip.Addr{ip7}})
		defer r.cluster.Stop()
		r.cloud.blind, r.cloud.calls.Latency = true, 5*time.Second
		defer r.lead("a")()
		time.Sleep(10 * time.Minute)
		failing := len(r.cluster.Events("ingress.failing"))
		if gets := r.cloud.calls.Count("get"); failing != 1 || gets < 10 {
			t.Errorf("%d events of %d gets that failed", failing, gets)
		}
	})
}

// A cluster that was made by mistake beside the one whose address it is, with the
// same configuration.
func TestLoopLeavesAnothersAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, inventory.Ingress{ReservedIPs: []netip.Addr{ip7}})
		defer r.cluster.Stop()
		r.cloud.set(ip7, 99)
		defer r.lead("a")()
		time.Sleep(10 * time.Minute)
		reported := r.cluster.Report().Conditions
		if r.cloud.at(ip7) != 99 || r.cloud.calls.Count("assign") != 0 || len(reported) != 1 || reported[0].Type != "ingress.foreign" {
			t.Fatalf("at %d after %d assigns, reported %s", r.cloud.at(ip7), r.cloud.calls.Count("assign"), dump(reported))
		}
		r.cluster.Put(r.cluster.Keys.Assignment(ip7), inventory.Assignment{Address: ip7, Since: time.Now(), Reason: "no node holds it yet",
			Want: inventory.AnyNode})
		r.cluster.Until(2*time.Second, "taken", r.verified(ip7, "lb-1"))
		r.cloud.set(ip7, 99)
		time.Sleep(10 * time.Minute)
		if got := r.cloud.at(ip7); got != 99 {
			t.Errorf("it was taken back to droplet %d", got)
		}
	})
}

// A condition that stands is the same one for the next leader, and on record meanwhile.
func TestLoopNewLeaderInheritsConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, inventory.Ingress{ReservedIPs: []netip.Addr{ip7}})
		defer r.cluster.Stop()
		r.cloud.set(ip7, 99)
		resign := r.lead("a")
		time.Sleep(10 * time.Minute)
		before := r.cluster.Report().Conditions
		resign()
		defer r.lead("b")()
		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
			if now := r.cluster.Report().Conditions; len(before) != 1 || len(now) != 1 || !now[0].Since.Equal(before[0].Since) {
				t.Fatalf("%s after the next term began: %s, and before: %s", time.Since(began), dump(now), dump(before))
			}
		}
		if events := r.cluster.Events("ingress.foreign"); len(events) != 1 {
			t.Errorf("%d events for one condition", len(events))
		}
	})
}

func TestLoopDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, inventory.Ingress{DNS: []inventory.DNSName{{Domain: "example.com", Name: "www"}}})
		defer r.cluster.Stop()
		r.cloud.records[1] = record(1, "198.51.100.1")
		r.cloud.nextID = 1
		r.cloud.lost = true
		stop := r.lead("a")
		has := func(want ...string) func() bool { return func() bool { return slices.Equal(r.cloud.data(), want) } }
		r.cluster.Until(3*time.Second, "there", has("192.0.2.1", "192.0.2.2", "192.0.2.3", "198.51.100.1"))
		r.cloud.lost = false
		time.Sleep(time.Minute)
		r.report("lb-2", "failed")
		took := r.cluster.Until(2*time.Second, "gone", has("192.0.2.1", "192.0.2.3", "198.51.100.1"))
		t.Logf("gone after %s", took)
		r.vanish("lb-1")
		r.cluster.Until(2*time.Second, "gone", has("192.0.2.3", "198.51.100.1"))
		r.vanish("lb-3")
		time.Sleep(time.Hour)
		if !has("192.0.2.3", "198.51.100.1")() {
			t.Errorf("the last one went: %v", r.cloud.data())
		}
		stop()
		for _, name := range []string{"lb-1", "lb-2", "lb-3"} {
			r.report(name, "running")
		}
		defer r.lead("b")()
		r.cluster.Until(3*time.Second, "there", has("192.0.2.1", "192.0.2.2", "192.0.2.3", "198.51.100.1"))
		time.Sleep(time.Hour)
		if n := r.cloud.calls.Count("create"); n != 5 {
			t.Errorf("%d creates", n)
		}
	})
}

func TestValidate(t *testing.T) {
	for _, s := range []Settings{{Settle: -1}, {RetryMin: time.Hour}} {
		if s.Validate() == nil {
			t.Errorf("%+v: no error", s)
		}
	}
	if _, err := New(Options{}); err == nil {
		t.Error("empty options: no error")
	}
}
