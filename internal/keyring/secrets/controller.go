package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// checkInterval is how often failures are retried and seals are compared with the store's members, whose changes cause no pass.
const checkInterval = 5 * time.Second

// repair is the state of one key during a term.
type repair struct {
	isBusy, isLost bool
	retryAt        time.Time
	writes         inventory.Txn // not yet committed
}

type controller struct {
	keeper  *Keeper
	repairs map[string]*repair // by key ID
}

// Controller returns the leader's controller. It keeps both copies of each key current, and reports secrets whose key is lost.
func (k *Keeper) Controller() control.Controller {
	c := &controller{keeper: k, repairs: map[string]*repair{}}
	return control.Controller{
		Name: "secrets", Plan: c.plan, IsUnused: isUnused,
		CallTimeout: 2 * storeTimeout, MinInterval: time.Second, RetryMin: time.Second, RetryMax: time.Minute,
	}
}

func isUnused(st *inventory.State) bool {
	for p := range st.Pools.Values() {
		if c := p.Template.Container; c != nil && (len(c.Secrets) > 0 || c.Registry != nil) {
			return false
		}
	}
	return st.SecretKeys.Len()+st.RecoveryKeys.Len() == 0
}

func (c *controller) plan(v control.View) control.Plan {
	plan := control.Plan{Report: new(control.Report)}
	ids := storedIDs(v.State)
	for _, p := range v.State.SortedPools() {
		var lost []string
		for name, text := range Values(p.Template.Container) {
			id, _ := inventory.ParseEncrypted(text)
			if id != "" && !slices.Contains(ids, id) { // its records are gone, but this node may have opened it before
				ids = append(ids, id)
			}
			if r := c.repairs[id]; r != nil && r.isLost {
				lost = append(lost, name)
			}
		}
		if len(lost) > 0 {
			plan.Report.Conditions = append(plan.Report.Conditions, lostCondition(p, lost))
		}
	}
	for _, id := range ids {
		if c.repairs[id] == nil {
			c.repairs[id] = new(repair)
		}
		switch r := c.repairs[id]; {
		case len(r.writes.Ops) > 0:
			plan.Groups, r.writes = append(plan.Groups, control.Group{Writes: r.writes}), inventory.Txn{}
		case r.isBusy, v.Now.Before(r.retryAt):
		case r.isLost || !c.isCurrent(v.State, id):
			plan.Calls = append(plan.Calls, c.repairCall(v.State, id))
		}
		plan.Next = v.Now.Add(checkInterval)
	}
	return plan
}

// isCurrent reports whether a key is open and neither of its records needs a write.
func (c *controller) isCurrent(st *inventory.State, id string) bool {
	key, isOpen := c.keeper.opened.Load(id)
	return isOpen && !c.keeper.needsSealing(st, id) && c.keeper.updatedRecoveryKey(st, key.([]byte)) == nil
}

// repairCall opens a key and prepares its records. A lost key is a result rather than an error, which would be logged at every retry.
func (c *controller) repairCall(st *inventory.State, id string) control.Call {
	r := c.repairs[id]
	return control.NewCall("store secret key", func(time.Time) { r.isBusy = true },
		func(ctx context.Context) (next repair, err error) {
			switch key, err := c.keeper.openKey(ctx, st, id); {
			case errors.Is(err, inventory.ErrSecretLost):
				return repair{isLost: true}, nil
			case err != nil:
				return next, err
			default:
				err = c.keeper.storeKey(ctx, st, key, &next.writes)
				return next, err
			}
		},
		func(a control.Answer[repair]) {
			*r = a.Value
			r.retryAt = a.Ended.Add(checkInterval)
		}, "key", id)
}

func lostCondition(p *inventory.Pool, names []string) inventory.Condition {
	pool, owner := p.Name, cmp.Or(p.Template.Source(), p.Name)
	slices.Sort(names)
	fix := "run `doproxy restore` with a backup made with --secrets, or set them again with `doproxy secret set " + owner + "`"
	if slices.Contains(names, RegistryPassword) {
		fix += ", and the registry password with `doproxy deploy --username --password-file`"
	}
	const shown = 10
	names = prose.Shorten(names, shown)
	return inventory.Condition{
		Key: string(condition.SecretsLost) + " " + pool, Type: condition.SecretsLost, Pool: pool, Fix: fix,
		Message: fmt.Sprintf("pool %s cannot create droplets: the key of its secrets is lost (%s)", pool, strings.Join(names, ", ")),
	}
}
