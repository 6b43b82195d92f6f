package fleet

import (
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// Options are what the controller needs. Batches, Sizes and Floor may be left out.
type Options struct {
	Keys     inventory.Keys
	UID      string // of the cluster, as the agent knows it
	Cloud    cloud.Droplets
	Settings Settings
	// Batches may be nil: every droplet is deleted with a call of its own.
	Batches cloud.Batches
	// Sizes may be nil: no cost limit can be kept then.
	Sizes cloud.Sizes
	// SSHKeys may be nil: an SSH key by its id and by its fingerprint are two then.
	SSHKeys cloud.SSHKeys
	// Floor may be nil; see Input.Floor. It is called before each decision.
	Floor func() map[string]int64
}

// Validate names what is missing or cannot be.
func (o Options) Validate() error {
	switch {
	case o.Keys == inventory.Keys{}:
		return errors.New("fleet: no keys")
	case o.UID == "":
		return errors.New("fleet: no cluster uid")
	case o.Cloud == nil:
		return errors.New("fleet: no cloud")
	}
	return o.Settings.Validate()
}

// New returns the controller of droplets for one term.
func New(o Options) (control.Controller, error) {
	if err := o.Validate(); err != nil {
		return control.Controller{}, err
	}
	o.Settings = o.Settings.WithDefaults()
	return newController(o, Plan), nil
}

func newController(o Options, decide func(Input) Decision) control.Controller {
	if o.Batches == nil {
		o.Settings.MinBatch = -1
	}
	c := &controller{Options: o, decide: decide}
	return control.Controller{
		Name: "fleet", Plan: c.plan, CallTimeout: o.Settings.CallTimeout,
		MinInterval: 25 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second, Verifies: true,
	}
}

// controller turns what is decided into a control.Plan.
type controller struct {
	Options
	decide    func(Input) Decision // Plan, which tests look at
	facts     *Facts               // nil before the first plan
	listError string               // of the last list; empty when it went well
}

func (c *controller) plan(v control.View) control.Plan {
	if c.facts == nil {
		c.facts = NewFacts(v.Began)
		c.facts.inheritUnrecorded(v.State.Report)
	}
	c.facts.observeResting(v.State, v.Now)
	c.facts.Observe(v.State, v.Now)
	c.facts.Prune(v.State)
	c.facts.observeCanaries(v.State, v.Now)
	c.facts.observeStagedBackends(v.State, v.Now)
	in := Input{Now: v.Now, Ahead: v.WallAhead, Settings: c.Settings, UID: c.UID, State: v.State, Facts: c.facts, Budget: v.Budget}
	in.shares = v.Shares
	if c.Floor != nil {
		in.Floor = c.Floor()
	}
	d := c.decide(in)
	c.facts.noteDeletions(d.Groups)
	c.facts.noteListTrust(d.listTrust)
	plan := control.Plan{Calls: c.calls(v.State, d), Next: d.Next, Report: c.report(d)}
	for _, g := range d.Groups {
		group := control.Group{Events: g.Events}
		if g.Batch != nil {
			g.Batch.Name = strings.ToLower(rand.Text())
			group.Calls = append(group.Calls, c.tagBatch(v.State, g.Batch))
		}
		for _, w := range g.Writes {
			group.Writes.Add(w.op(c.Keys))
		}
		for _, create := range g.Creates {
			group.Calls = append(group.Calls, c.create(g, create))
		}
		plan.Groups = append(plan.Groups, group)
	}
	return plan
}

func (c *controller) report(d Decision) *control.Report {
	r := &control.Report{
		CloudError: c.listError, Incomplete: c.facts.List == nil && c.listError == "",
		Conditions: d.Conditions, Sizes: c.facts.reportedSizes(), Verified: d.Verified, Differences: d.Differences,
	}
	if d.counted {
		r.Usage, r.Unrecorded = &d.Usage, d.unrecorded
	}
	if d.Verified != "" {
		c.facts.EndVerify(d.Verified)
	}
	return r
}

func (w Write) op(keys inventory.Keys) (inventory.Guard, inventory.Op) {
	switch {
	case w.Member != nil && w.Delete:
		return inventory.Delete(keys, w.Member)
	case w.Member != nil:
		return inventory.Put(keys, w.Member)
	case w.Pool != nil:
		return inventory.Put(keys, w.Pool)
	case w.Batch != nil && w.Delete:
		return inventory.Delete(keys, w.Batch)
	case w.Batch != nil:
		return inventory.Put(keys, w.Batch)
	case w.StagedBackend != nil && w.Delete:
		return inventory.Delete(keys, w.StagedBackend)
	case w.StagedBackend != nil:
		return inventory.Put(keys, w.StagedBackend)
	case w.Rollout != nil:
		return inventory.Put(keys, w.Rollout)
	case w.Generation != nil && w.Delete:
		return inventory.Delete(keys, w.Generation)
	case w.Generation != nil:
		return inventory.Put(keys, w.Generation)
	case w.Delete:
		return inventory.Delete(keys, w.Droplet)
	default:
		return inventory.Put(keys, w.Droplet)
	}
}
