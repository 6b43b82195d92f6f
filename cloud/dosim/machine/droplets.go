package machine

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// images are those whose droplets are machines, and their releases of Debian.
var images = map[string]string{"debian-12-x64": Debian12, "debian-13-x64": Debian13}

// shutdownPatience is how long a machine may take to stop its services before it is switched off.
const shutdownPatience = 60 * time.Second

// droplets has the machines of a hub follow the droplets of a simulator's account: it is a dosim.Machines.
type droplets struct {
	hub        *Hub
	ctx        context.Context
	cancel     context.CancelFunc
	wg         sync.WaitGroup
	ruled      chan struct{} // the account has changed since the packet filter was last looked at
	bootErrors chan error

	mu     sync.Mutex
	wanted dosim.Wanted
	all    map[int]*droplet
}

// droplet is a machine that follows a droplet.
type droplet struct {
	changed chan struct{}

	// Guarded by droplets.mu. Only the droplet's goroutine sets machine.
	machine *Machine
	wanted  dosim.Machine
	gone    bool
	reached *dosim.Machine // what it has become; nil before the first boot
}

func newDroplets(h *Hub) *droplets {
	ctx, cancel := context.WithCancel(context.Background())
	all := &droplets{
		hub: h, ctx: ctx, cancel: cancel, all: map[int]*droplet{}, ruled: make(chan struct{}, 1), bootErrors: make(chan error, 1),
	}
	all.wg.Go(all.rule)
	return all
}

// close ends the goroutines. The machines stay as they are.
func (all *droplets) close() {
	all.cancel()
	all.wg.Wait()
}

// HasImage reports whether droplets of an image are machines.
func (all *droplets) HasImage(slug string) bool { return images[slug] != "" }

// Apply has the machines become what the account has.
func (all *droplets) Apply(wanted dosim.Wanted) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.wanted = wanted
	notify(all.ruled)
	exists := map[int]bool{}
	for _, w := range wanted.Machines {
		exists[w.ID] = true
		d := all.all[w.ID]
		if d == nil {
			d = &droplet{changed: make(chan struct{}, 1)}
			all.all[w.ID] = d
			all.wg.Go(func() { all.follow(d) })
		}
		d.wanted = w
		notify(d.changed)
	}
	for id, d := range all.all {
		if !exists[id] {
			delete(all.all, id)
			d.gone = true
			notify(d.changed)
		}
	}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsReached reports whether a droplet's machine is as the last Apply wants it.
func (all *droplets) IsReached(id int) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	d := all.all[id]
	if d == nil || d.reached == nil {
		return false
	}
	return d.reached.Disk == d.wanted.Disk && d.reached.Boots == d.wanted.Boots && d.reached.Off == d.wanted.Off
}

// follow brings a machine to what its droplet is to be, until that is gone.
func (all *droplets) follow(d *droplet) {
	for {
		select {
		case <-d.changed:
		case <-all.ctx.Done():
			return
		}
		all.mu.Lock()
		wanted, reached, gone := d.wanted, d.reached, d.gone
		all.mu.Unlock()
		err := all.change(d, reached, wanted, gone)
		if all.ctx.Err() != nil {
			return
		}
		if err != nil {
			all.hub.log.Error("cannot update the machine", "droplet", wanted.ID, "name", wanted.Name, "error", err)
			if !gone && !wanted.Off {
				all.reportBootError(fmt.Errorf("droplet %s cannot boot: %w", wanted.Name, err))
			}
			continue // with the next change
		}
		if gone {
			return
		}
		all.mu.Lock()
		d.reached = &wanted
		all.mu.Unlock()
	}
}

func (all *droplets) reportBootError(err error) {
	select {
	case all.bootErrors <- err:
	default:
	}
}

// change makes one step from what a machine has reached, nil if it does not exist, to what is wanted.
func (all *droplets) change(d *droplet, reached *dosim.Machine, wanted dosim.Machine, gone bool) error {
	ctx := all.ctx
	switch {
	case gone && d.machine == nil:
		return nil
	case gone:
		return d.machine.Remove(ctx)
	case d.machine == nil:
		m, err := all.hub.Boot(ctx, spec(wanted))
		all.mu.Lock()
		d.machine = m
		all.mu.Unlock()
		return err
	case reached == nil || reached.Disk != wanted.Disk:
		return d.machine.Rebuild(ctx, spec(wanted))
	case reached.Boots == wanted.Boots && reached.Off == wanted.Off:
		return nil
	}
	if err := d.stop(ctx, wanted.Abrupt); err != nil || wanted.Off {
		return err
	}
	return d.machine.PowerOn(ctx)
}

// machine returns the machine of a droplet, or nil if it has none.
func (all *droplets) machine(id int) *Machine {
	all.mu.Lock()
	defer all.mu.Unlock()
	if d := all.all[id]; d != nil {
		return d.machine
	}
	return nil
}

// stop switches a machine off, in good order if it can be had in time.
func (d *droplet) stop(ctx context.Context, abrupt bool) error {
	if !abrupt {
		patient, cancel := context.WithTimeout(ctx, shutdownPatience)
		defer cancel()
		if d.machine.Shutdown(patient) == nil {
			return nil
		}
	}
	return d.machine.PowerOff(ctx)
}

func spec(w dosim.Machine) Spec {
	return Spec{
		Name: w.Name, Suite: images[w.Image], UserData: w.UserData, Keys: w.Keys,
		ID: fmt.Sprintf("%d-%d", w.ID, w.Disk), Addresses: w.Addresses(), expiresPassword: len(w.Keys) == 0, vendorDelay: w.VendorDelay,
	}
}

// rule keeps the hub's packet filter in step with the account: reserved IPs and firewalls.
func (all *droplets) rule() {
	var now string
	for {
		select {
		case <-all.ruled:
		case <-all.ctx.Done():
			return
		}
		all.mu.Lock()
		next := ruleSet(all.wanted)
		all.mu.Unlock()
		if next == now {
			continue
		}
		c := all.hub.Command(all.ctx, "sh", "-ec", loadRules)
		c.Stdin = strings.NewReader(next)
		if out, err := c.CombinedOutput(); err != nil {
			all.hub.log.Error("cannot update reserved IPs and firewalls", "error", err, "output", lastLines(out))
			continue
		}
		now = next
	}
}
