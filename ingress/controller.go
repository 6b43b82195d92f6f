package ingress

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// Options are what the controller needs.
type Options struct {
	Keys     inventory.Keys
	UID      string // of the cluster, as the agent knows it
	Reserved cloud.ReservedIPs
	DNS      cloud.DNS
	Settings Settings
	// Unreported may be nil.
	Unreported Unreported
	// ServesClients tests whether clients are served at an address that is moving between two nodes. It may be nil.
	ServesClients func(ctx context.Context, st *inventory.State, address netip.Addr, from, to string) bool
}

// Unreported knows the nodes whose reports are missing because of the store. Its methods must not block.
type Unreported interface {
	// ServingNodes returns those that keep their traffic although the state lacks their reports.
	ServingNodes(st *inventory.State) []string
	// WithReports returns the state with the reports that nodes send to another store, so that those nodes can take traffic.
	WithReports(st *inventory.State) *inventory.State
}

// Validate names what is missing or cannot be.
func (o Options) Validate() error {
	switch {
	case o.Keys == inventory.Keys{}:
		return errors.New("ingress: no keys")
	case o.UID == "":
		return errors.New("ingress: no cluster uid")
	case o.Reserved == nil:
		return errors.New("ingress: no reserved IP provider")
	case o.DNS == nil:
		return errors.New("ingress: no DNS provider")
	}
	return o.Settings.Validate()
}

// New returns the controller of the entry point for one term. It is paced for failovers:
// clients wait for them.
func New(o Options) (control.Controller, error) {
	if err := o.Validate(); err != nil {
		return control.Controller{}, err
	}
	o.Settings = o.Settings.withDefaults()
	return newController(o, Plan), nil
}

// controller turns what is decided into a control.Plan.
type controller struct {
	Options
	decide func(Input) Decision // Plan, which tests look at
	facts  *Facts               // nil before the first plan
}

func newController(o Options, decide func(Input) Decision) control.Controller {
	c := &controller{Options: o, decide: decide}
	return control.Controller{
		Name: "ingress", Plan: c.plan, CallTimeout: o.Settings.CallTimeout,
		MinInterval: 10 * time.Millisecond, RetryMin: 20 * time.Millisecond, RetryMax: 2 * time.Second, Verifies: true,
		// While a call that failed is made again, a plan knows nothing of the failure.
		ConditionMemory: time.Minute,
	}
}

func (c *controller) plan(v control.View) control.Plan {
	if c.facts == nil {
		c.facts = NewFacts(v.Began)
	}
	if c.Unreported != nil {
		c.facts.excused = c.Unreported.ServingNodes(v.State)
		v.State = c.Unreported.WithReports(v.State)
	}
	c.facts.Prune(v.State)
	c.facts.Observe(v.State, v.Now)
	d := c.decide(Input{Now: v.Now, Settings: c.Settings, UID: c.UID, State: v.State, Facts: c.facts, Budget: v.Budget, shares: v.Shares})
	plan := control.Plan{Calls: append(c.calls(d), c.probeCalls(v, d.Probes)...), Next: d.Next}
	for _, g := range d.Groups {
		group := control.Group{Events: g.Events}
		for _, w := range g.Writes {
			group.Writes.Add(w.op(c.Keys))
		}
		for _, create := range g.Creates {
			group.Calls = append(group.Calls, c.create(create))
		}
		plan.Groups = append(plan.Groups, group)
	}
	if !d.Held {
		plan.Report = &control.Report{
			Conditions: d.Conditions, CloudError: c.facts.cloudError(), Incomplete: !c.facts.listedAll(v.State.Settings.Ingress),
			Verified: d.Verified, Differences: d.Differences,
		}
	}
	if d.Verified != "" {
		c.facts.EndVerify(d.Verified)
	}
	return plan
}

func (w Write) op(keys inventory.Keys) (inventory.Guard, inventory.Op) {
	switch {
	case w.Assignment != nil && w.Delete:
		return inventory.Delete(keys, w.Assignment)
	case w.Assignment != nil:
		return inventory.Put(keys, w.Assignment)
	case w.Delete:
		return inventory.Delete(keys, w.DNS)
	default:
		return inventory.Put(keys, w.DNS)
	}
}
