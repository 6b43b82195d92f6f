package launch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// bootTime is how long a droplet may take to boot, or to be gone.
const bootTime = 10 * time.Minute

// createMachine creates a droplet, once: if the answer is lost, now or in an earlier run, it looks for the droplet before it asks again.
// That search is the backoff. After the last attempt the request stays recorded, so the next run begins with the search.
func (a *resources) createMachine(ctx context.Context, name string, t inventory.Template) (cloud.Droplet, error) {
	tries := attempts{in: a.invocation}
	for attempt := 1; ; attempt++ {
		if known := a.folder.machine(name); !known.Requested.IsZero() && known.Droplet == 0 {
			a.steps.Set(name, "checking whether an unconfirmed create request succeeded")
			d, err := a.findMachine(ctx, name, known.Requested.Add(a.settle))
			if err != nil || d.ID != 0 {
				return d, tries.explainInterrupt(err)
			}
		}

		sent := time.Now()
		d, err := a.requestMachine(ctx, name, t)
		if !isAmbiguous(err) {
			return d, tries.explainInterrupt(err)
		}
		if ctx.Err() != nil {
			return d, tries.explainInterrupt(ctx.Err())
		}

		tries.record(ctx, err, sent)
		if attempt == createAttempts {
			return d, tries.giveUp(err)
		}
	}
}

// requestMachine sends the create of a droplet and records its outcome. Creates take turns, so that only one of them retries while
// DigitalOcean does not know the new SSH key yet.
func (a *resources) requestMachine(ctx context.Context, name string, t inventory.Template) (d cloud.Droplet, err error) {
	a.steps.Set(name, "creating the droplet")
	a.creating.Lock()
	defer a.creating.Unlock()
	if ctx.Err() != nil {
		return d, ctx.Err()
	}
	host, err := provision.NewKeyPair()
	if err != nil {
		return d, err
	}
	order := provision.Order{Name: name, Template: t, Host: host}
	if err := a.folder.changeMachine(name, func(m *machineRecord) {
		*m = machineRecord{Requested: time.Now(), FirstKey: host.Public}
	}); err != nil {
		return d, err
	}
	err = a.retry(ctx, isUnknownYet, func() (err error) {
		d, err = order.Create(ctx, a)
		return err
	})
	return d, errors.Join(err, a.folder.change(func(r *record) {
		if err != nil && !isAmbiguous(err) {
			r.Machines[name] = &machineRecord{}
			return
		}
		r.Machines[name].Requested, r.Machines[name].Droplet = time.Now(), d.ID // the request may have waited for the rate limit
		if r.Began.IsZero() && !r.IsDiscovered {
			r.Began = d.Created
		}
	}))
}

// findMachine looks for a droplet whose create had no answer until it must have shown. It returns none if there is none.
func (a *resources) findMachine(ctx context.Context, name string, until time.Time) (cloud.Droplet, error) {
	for {
		all, listed, err := a.listMachines(ctx)
		if err != nil {
			return cloud.Droplet{}, err
		}
		if i := slices.IndexFunc(all, func(d cloud.Droplet) bool { return d.Name == name }); i >= 0 {
			return all[i], a.folder.changeMachine(name, func(m *machineRecord) { m.Droplet = all[i].ID })
		}
		if !listed.Before(until) {
			return cloud.Droplet{}, nil
		}
		if err := a.pause(ctx); err != nil {
			return cloud.Droplet{}, err
		}
	}
}

// awaitActive waits until a droplet has booted and has an address.
func (a *resources) awaitActive(ctx context.Context, name string, id int64) error {
	began := time.Now()
	for deadline := began.Add(bootTime); ; {
		d, err := a.pollMachine(ctx, id, began.Add(a.settle))
		switch {
		case errors.Is(err, cloud.ErrNotFound):
			return errors.New("its droplet no longer exists")
		case err != nil:
			return err
		case d.Status == "active" && d.PublicIPv4.IsValid():
			return a.folder.changeMachine(name, func(m *machineRecord) { m.Droplet, m.Address = id, d.PublicIPv4.String() })
		case d.Status == "off":
			return fmt.Errorf("its droplet %d is powered off: power it on, or delete it so that launch replaces it", id)
		case d.Status == "active" && d.Problem != "":
			return errors.New(d.Problem)
		case time.Now().After(deadline):
			return fmt.Errorf("its droplet %d is not up after %v", id, bootTime)
		}
		a.steps.Set(name, "booting")
		if err := a.pause(ctx); err != nil {
			return err
		}
	}
}

// pollMachine returns a droplet from the shared list. Lists and gets can both miss a new droplet, so the result is zero until it is due.
// Only then is it requested by id, and can be cloud.ErrNotFound.
func (a *resources) pollMachine(ctx context.Context, id int64, due time.Time) (cloud.Droplet, error) {
	all, listed, err := a.listMachines(ctx)
	if i := slices.IndexFunc(all, func(d cloud.Droplet) bool { return d.ID == id }); i >= 0 {
		return all[i], nil
	}
	if err != nil || listed.Before(due) {
		return cloud.Droplet{}, err
	}
	return reread(ctx, a.invocation, func(ctx context.Context) (cloud.Droplet, error) { return a.Droplet(ctx, id) })
}

// sharedList is the latest list of the load balancers. All machines poll through it, so that the number of requests does not grow with
// the number of machines: DigitalOcean allows 250 a minute.
type sharedList struct {
	mu       sync.Mutex
	began    time.Time
	droplets []cloud.Droplet
	err      error
}

// listMachines returns the droplets with the cluster's tag, from a list that is at most one poll interval old, and when that began.
func (a *resources) listMachines(ctx context.Context) ([]cloud.Droplet, time.Time, error) {
	a.list.mu.Lock()
	defer a.list.mu.Unlock()
	if now := time.Now(); now.Sub(a.list.began) >= a.poll {
		a.list.began = now
		a.list.droplets, a.list.err = reread(ctx, a.invocation, func(ctx context.Context) ([]cloud.Droplet, error) {
			return a.Tagged(ctx, tagOf(a.cluster))
		})
		if a.list.err != nil { // the machines that have waited for these attempts do not repeat them
			a.list.began = time.Now()
		}
	}
	return a.list.droplets, a.list.began, a.list.err
}
