package fleet

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Options configure the controller.
type Options struct {
	Keys     inventory.Keys
	UID      string // the cluster's UID
	Cloud    cloud.Droplets
	Settings Settings
	// Batches may be nil, in which case droplets are deleted individually.
	Batches cloud.Batches
	// KeptTags may be nil, in which case a rebuild adopts kept droplets like any other.
	KeptTags cloud.KeptTags
	// Sizes may be nil, in which case no cost limit can be enforced.
	Sizes cloud.Sizes
	// SSHKeys may be nil, in which case a key's ID and its fingerprint count as different keys.
	SSHKeys cloud.SSHKeys
	// Floor may be nil; see Input.Floor. It is called before each decision.
	Floor func() map[string]int64
	// Probe sends a droplet a request like a client's, and returns its failure, if any. If it is nil, quiet releases are unverified.
	Probe func(context.Context, *inventory.State, *inventory.Droplet) (isKnown bool, failure error)
	// ProbeChange is Probe for moved routes and changed backends. If it is nil, those are not probed.
	ProbeChange func(context.Context, *inventory.State, *inventory.Droplet) (isKnown bool, failure error)
	// Probes keeps the probes of several controllers within one set of limits. If it is nil, this controller has its own.
	Probes *probes.Scheduler
	// ReadLog returns the last lines of a container droplet's log, to explain a rejected release. It may be nil.
	ReadLog func(context.Context, *inventory.State, *inventory.Droplet) []string
}

// Validate reports the first missing or invalid option.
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

// New returns the droplet controller for one term.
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
	if o.Probes == nil {
		o.Probes = new(probes.Scheduler)
	}
	c := &controller{Options: o, decide: decide, tags: keptTags{cloud: o.KeptTags}}
	return control.Controller{
		Name: "fleet", Plan: c.plan, CallTimeout: o.Settings.CallTimeout,
		MinInterval: 25 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second, Verifies: true,
	}
}

// controller turns each Decision into a control.Plan.
type controller struct {
	Options
	decide    func(Input) Decision // Plan, or a test's wrapper
	facts     *Facts               // nil before the first plan
	state     *inventory.State     // of the last plan
	decided   time.Time            // when decide was last called
	evidence  rollout.Evidence
	tags      keptTags
	listError string // of the last list, or ""
}

func (c *controller) plan(v control.View) control.Plan {
	if c.facts == nil {
		c.facts = NewFacts(v.Began)
		c.facts.Inherit(v.State.Report)
	}
	c.facts.UpdateIndex(v.State, v.Now)
	c.facts.Observe(v.State, v.Now)
	c.facts.Prune(v.State)
	c.evidence.Observe(v.State, v.Now)
	if c.ProbeChange != nil {
		c.evidence.UpdateChecks(v.State, v.Now)
	}
	if plan, isEnough := c.planOnlyProbes(v); isEnough {
		return plan
	}

	c.state = v.State
	c.decided = v.Now
	in := Input{Now: v.Now, Ahead: v.WallAhead, Settings: c.Settings, UID: c.UID, State: v.State, Facts: c.facts, Budget: v.Budget}
	in.shares, in.evidence = v.Shares, c.evidence
	if c.Floor != nil {
		in.Floor = c.Floor()
	}
	d := c.decide(in)
	c.facts.RecordListTrust(d.listTrust)
	plan := control.Plan{Calls: append(c.calls(v.State, d), c.logCalls(v.State, v.Now)...), Next: d.Next, Report: c.report(d)}
	c.planProbes(&plan, v.State, v.Now)
	if d.counted {
		c.tags.extend(&plan, c.view(v.Now))
	}
	for _, g := range d.Groups {
		group := control.Group{Events: g.Events}
		if g.Batch != nil {
			g.Batch.Name = strings.ToLower(rand.Text())
			group.Calls = append(group.Calls, c.tagBatch(v.State, g.Batch))
		}
		for _, w := range g.Writes {
			group.Writes.Add(operation(c.Keys, w))
			if w.Droplet != nil && w.Delete {
				c.facts.ExpectDeletion(w.Droplet.Name)
			}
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
		Conditions: d.Conditions, Waits: d.waits, Sizes: c.facts.ReportedSizes(), Verified: d.Verified, Differences: d.Differences,
	}
	if why := c.facts.TokenError(); why != "" {
		r.Conditions = append(r.Conditions, inventory.Condition{
			Key: string(condition.TokenRejected), Type: condition.TokenRejected,
			Message: "DigitalOcean rejects the API token, so failover, healing and scaling cannot work: " + why,
			Fix:     "create a new token at DigitalOcean, and run `doproxy cluster rotate-token`",
		})
	}
	if d.counted {
		r.Usage, r.Unrecorded = &d.Usage, d.unrecorded
	}
	if d.Verified != "" {
		c.facts.EndVerify(d.Verified)
	}
	return r
}

func operation(keys inventory.Keys, w Write) (inventory.Guard, inventory.Op) {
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

// view returns the current facts with the state of the last plan.
func (c *controller) view(now time.Time) *observe.View {
	return observe.NewView(observe.Input{Now: now, Settings: c.Settings, State: c.state}, c.facts)
}
