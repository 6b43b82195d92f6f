// Package pullcheck reports private images that can no longer be pulled, before a new droplet needs them.
package pullcheck

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const interval = 10 * time.Minute

// New returns the controller for one term. transport is that of registry.Lookup.
func New(keeper *secrets.Keeper, transport http.RoundTripper) control.Controller {
	c := &controller{secrets: keeper, transport: transport}
	return control.Controller{
		Name: "pullcheck", Plan: c.plan, CallTimeout: registry.Timeout, MinInterval: time.Second, RetryMin: time.Second, RetryMax: time.Second,
	}
}

type controller struct {
	secrets   *secrets.Keeper
	transport http.RoundTripper
	checks    map[string]*check // by pool
}

type check struct {
	subject  string // the digest and the encrypted password
	due      time.Time
	rejected string // the condition's message
}

func (c *controller) plan(v control.View) control.Plan {
	plan, checks := control.Plan{Report: &control.Report{}}, map[string]*check{}
	for p := range v.State.Pools.Values() {
		stored := p.Template.Container
		if stored == nil || stored.From != "" || stored.Credentials() == nil {
			continue
		}
		k, subject := c.checks[p.Name], stored.Digest+stored.Registry.Password
		if k == nil {
			k = &check{subject: subject, rejected: previousMessage(v.State.Report, p.Name)}
		} else if k.subject != subject {
			k = &check{subject: subject}
		}
		if checks[p.Name] = k; v.Now.Before(k.due) {
			plan.Next = timing.Sooner(plan.Next, k.due)
		} else {
			plan.Calls = append(plan.Calls, c.call(v.State, p, k))
		}
		if k.rejected != "" {
			plan.Report.Conditions = append(plan.Report.Conditions, inventory.Condition{
				Key: string(condition.PoolPullRejected) + " " + p.Name, Type: condition.PoolPullRejected, Pool: p.Name, Message: k.rejected,
				Fix: fmt.Sprintf("run `doproxy deploy %s %s --username NAME --password-file FILE`", p.Name, stored.Image),
			})
		}
	}
	c.checks = checks
	return plan
}

// call asks the registry. Without a verdict, as in an outage, the previous one is kept.
func (c *controller) call(st *inventory.State, p *inventory.Pool, k *check) control.Call {
	send := func(ctx context.Context) (string, error) {
		plain, err := c.secrets.Open(ctx, st, p.Name, p.Template.Container)
		if err == nil {
			err = registry.CheckAccess(ctx, c.transport, plain)
		}
		if e, ok := errors.AsType[*registry.Error](err); ok && !e.IsTemporary {
			return fmt.Sprintf("pool %s cannot scale up or heal: %s %s", p.Name, plain.Image, e.Fix), nil
		}
		return "", err
	}
	return control.NewCall("check image", func(now time.Time) { k.due = now.Add(interval) }, send, func(a control.Answer[string]) {
		if a.Err == nil {
			k.rejected = a.Value
		}
	})
}

// previousMessage lets a condition outlast a change of leader.
func previousMessage(r *inventory.Report, pool string) string {
	if r != nil {
		for _, c := range r.Conditions {
			if c.Type == condition.PoolPullRejected && c.Pool == pool {
				return c.Message
			}
		}
	}
	return ""
}
