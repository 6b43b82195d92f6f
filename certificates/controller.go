package certificates

import (
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// Options are what the controller needs.
type Options struct {
	Keys inventory.Keys
	UID  string // of the cluster, as the agent knows it
	// Sealer keeps the secret that encrypts all keys; nil is a store that keeps secrets as they are.
	Sealer    inventory.Sealer
	Authority Authority
	Locator   Locator
	// Texts are the DNS records that prove names with a star.
	Texts cloud.TextRecords
	// Directory is that of the authority if the settings name none; empty is that they must.
	Directory string
	// Staging has the directories of staging environments by those of their authorities; nil is that of Let's Encrypt.
	Staging map[string]string
}

func (o Options) validate() error {
	switch {
	case o.Keys == inventory.Keys{}:
		return errors.New("certificates: no keys")
	case o.UID == "":
		return errors.New("certificates: no cluster uid")
	case o.Authority == nil || o.Locator == nil:
		return errors.New("certificates: no CA or no locator")
	case o.Texts == nil:
		return errors.New("certificates: no DNS provider")
	}
	return nil
}

const (
	callTimeout = 30 * time.Second
	// finishTimeout bounds how long an authority may take to validate a name and to issue. What is not done by then goes on with the next
	// call.
	finishTimeout = 3 * time.Minute
)

// New returns the controller that gets and renews certificates, for one term of leadership.
func New(o Options) (control.Controller, error) {
	if err := o.validate(); err != nil {
		return control.Controller{}, err
	}
	if o.Sealer == nil {
		o.Sealer = inventory.PlainSealer{}
	}
	if o.Staging == nil {
		o.Staging = map[string]string{inventory.LetsEncrypt: inventory.LetsEncryptStaging}
	}
	return newController(o, Plan), nil
}

// isUnused says that the cluster has no HTTPS by itself, and nothing is left of it.
func isUnused(s *inventory.State) bool {
	return s.Settings.Ingress.HTTPS == nil && s.ACMEAccount == nil && s.SiteCertificates.Len() == 0 &&
		(s.Verify == nil || s.Report != nil && s.Report.Verified >= s.Verify.ID)
}

func newController(o Options, decide func(Input) Decision) control.Controller {
	c := &controller{Options: o, decide: decide}
	return control.Controller{
		Name: "certificates", Plan: c.plan, IsUnused: isUnused, CallTimeout: callTimeout, Verifies: true,
		MinInterval: 50 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
		// Where a name leads is not known while it is asked again.
		ConditionMemory: time.Minute,
	}
}

// controller turns what is decided into a control.Plan.
type controller struct {
	Options

	decide func(Input) Decision // Plan, which tests look at

	facts *Facts // nil before the first plan
	keys  *keyring
	state *inventory.State // of the last plan
}

func (c *controller) plan(v control.View) control.Plan {
	if c.facts == nil {
		c.facts = NewFacts(v.Began)
	}
	c.state = v.State
	c.facts.Observe(v.State)
	c.facts.observeDirectory(v.State, c.Directory)
	c.facts.observeKeys(v.State, c.keys, v.Now)
	c.facts.observeFallbacks(v.State, v.Now)
	c.facts.forgetLookups(v.Now)
	c.facts.observeVerify(v.State, v.Now)
	account := v.State.ACMEAccount
	d := c.decide(Input{
		Now: v.Now, UID: c.UID, State: v.State, Facts: c.facts, Directory: c.Directory, Staging: c.Staging,
		NeedsSealing: account != nil && c.Sealer.NeedsSealing(account.Secret),
		IsThrottled:  v.Budget != nil && v.Budget[cloud.Create].N == 0,
	})
	plan := control.Plan{Next: d.Next}
	if d.Held {
		return plan
	}
	plan.Report = &control.Report{Conditions: d.Conditions}
	plan.Report.Verified = c.facts.answerVerify(&plan, d.Calls, v.Now)
	for _, call := range d.Calls {
		plan.Calls = append(plan.Calls, c.call(call))
	}
	if d.Account != nil {
		group := control.Group{Events: d.accountEvents}
		group.Writes.Add(inventory.Put(c.Keys, d.Account))
		plan.Groups = append(plan.Groups, group)
	}
	for _, change := range d.Changes {
		if group, err := c.group(change); err == nil {
			plan.Groups = append(plan.Groups, group)
		}
	}
	return plan
}

// group returns what writes a change.
func (c *controller) group(change Change) (control.Group, error) {
	group := control.Group{Events: change.Events}
	if change.Delete {
		group.Writes.Add(inventory.Delete(c.Keys, change.Certificate))
		return group, nil
	}
	if change.NeedsKey {
		key, err := c.keys.newKey(change.Certificate.Name)
		if err != nil {
			return group, err
		}
		change.Certificate.Order.Key = key
	}
	group.Writes.Add(inventory.Put(c.Keys, change.Certificate))
	return group, nil
}
