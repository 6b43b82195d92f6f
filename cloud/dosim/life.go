package dosim

import (
	"cmp"
	"net/netip"
	"time"
)

// advance brings a droplet to the state that it should have by now and schedules its next
// change. It may be called at any time, with mu held.
func (s *Sim) advance(d *droplet, now time.Time) {
	if !d.GoneAt.IsZero() && !now.Before(d.GoneAt) {
		s.remove(d, now)
		return
	}
	boots := d.Status == statusNew && !d.Behaviour.NeverBoot && !now.Before(d.ActiveAt)
	if boots && !s.isReached(d) {
		boots, d.ActiveAt = false, now.Add(machinePoll)
	}
	if boots {
		d.Status = statusActive
		d.AppAt = d.ActiveAt.Add(s.options.AppDelay)
		s.state.action(d.Action).finish(actionCompleted, now)
		d.Action = 0
		s.log.Info("droplet active", "id", d.ID, "name", d.Name, "address", d.Private.String())
		s.saveSoon()
	}
	s.advanceContainer(d, now)
	if d.shouldServe(now) {
		s.openApp(d)
	} else {
		s.closeApp(d)
	}
	if next := d.nextChange(now); !next.IsZero() {
		s.scheduleAdvance(next, d.ID)
	}
}

// scheduleAdvance advances a droplet later, if it still exists then.
func (s *Sim) scheduleAdvance(when time.Time, id int) {
	s.timeline.at(when, func() {
		if d := s.state.droplet(id); d != nil && !s.closed {
			s.advance(d, time.Now())
		}
	})
}

func (s *Sim) openApp(d *droplet) {
	a := s.configureApp(d)
	port := cmp.Or(d.Behaviour.Port, s.options.DropletPort)
	if d.Container != nil {
		port = cmp.Or(d.Behaviour.Port, int(d.Container.Config.Port), port)
	}
	if a.isOpen() && a.port == port {
		return
	}
	a.close()
	if s.options.Application != nil {
		a.setHandler(s.options.Application(d.view()))
	}
	err := a.open(&s.options, port, s.authority)
	if err == nil {
		err = a.setNetwork(s.state.Networks[d.Region], s.state.isIsolated(d)) // of the listeners that are open now
	}
	if err != nil {
		s.log.Error("cannot start the droplet's application", "id", d.ID, "error", err)
	}
}

func (s *Sim) closeApp(d *droplet) {
	if d.app != nil {
		d.app.close()
	}
}

// configureApp gives the droplet's application the droplet's present behaviour and returns it.
func (s *Sim) configureApp(d *droplet) *app {
	if d.app == nil {
		d.app = &app{id: d.ID, version: d.Container.tag(), addresses: []netip.Addr{d.Private}}
		if d.Public.IsValid() {
			d.app.addresses = append(d.app.addresses, d.Public)
		}
	}
	d.app.name.Store(&d.Name)
	d.app.setBehaviour(d.Behaviour)
	if err := d.app.setNetwork(s.state.Networks[d.Region], s.state.isIsolated(d)); err != nil {
		s.log.Error("cannot set up the droplet's network", "id", d.ID, "error", err)
	}
	return d.app
}

// destroy begins a delete. Until it takes effect the droplet is there and answers.
func (s *Sim) destroy(d *droplet, now time.Time) {
	d.GoneAt = now.Add(s.options.DeleteDelay)
	s.state.addAction("destroy", "droplet", d.ID, d.Region, now, noTime)
	s.scheduleAdvance(d.GoneAt, d.ID)
	s.log.Info("droplet deleted", "id", d.ID, "name", d.Name)
}

// remove completes a delete: connections are cut or go silent, and the address is free.
func (s *Sim) remove(d *droplet, now time.Time) {
	if d.app != nil {
		d.app.private.deletedBy.Store(s)
		d.app.public.deletedBy.Store(s)
	}
	s.closeApp(d)
	s.haltContainer(d, now)
	s.entry.dropletDeleted(d.ID)
	if lag := s.options.DeleteLag; lag > 0 {
		s.ghosts = append(s.ghosts, ghost{d, now.Add(lag)})
	}
	st := s.state
	st.action(d.Action).finish(actionErrored, now)
	st.action(d.Pending).finish(actionErrored, now)
	deleteFrom(&st.Droplets, d)
	if d.Hosted {
		s.applyIsolation()
	}
	for _, r := range st.ReservedIPs {
		if r.Droplet == d.ID {
			r.Droplet = 0
		}
	}
	for _, r := range st.ReservedIPv6 {
		if r.Droplet == d.ID {
			r.Droplet = 0
		}
	}
	for _, a := range st.Actions {
		if a.Resource == d.ID && a.Type == "destroy" {
			a.finish(actionCompleted, now)
		}
	}
	s.log.Info("droplet gone", "id", d.ID, "name", d.Name)
	s.saveSoon()
}
