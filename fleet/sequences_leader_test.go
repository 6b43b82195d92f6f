package fleet

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// lead plans until nothing is left to do now. Like a real leader, it wakes only for a change or at the time that its last plan asked for.
func (s *site) lead() {
	const maxPlans = 30

	if next := s.decision.Next; !next.IsZero() && !next.After(s.now) {
		s.isWoken = true
	}
	for plans := 0; s.isWoken; plans++ {
		if plans == maxPlans {
			s.violatef(7, "the leader plans in a loop")
			return
		}
		for _, pool := range sitePools {
			s.commit(release.Follow(s.st, s.pool(pool), s.now))
		}
		s.plan()
	}
}

func (s *site) plan() {
	s.facts.Observe(s.st, s.now)
	s.facts.Prune(s.st)
	s.evidence.Observe(s.st, s.now)

	before := s.st
	known := s.decision.Conditions
	s.isWoken = false
	s.decision = Plan(Input{Now: s.now, Settings: siteSettings, UID: s.st.Meta.UID, State: s.st, Facts: s.facts, evidence: s.evidence})
	for _, g := range s.decision.Groups {
		s.storeGroup(g)
	}
	s.checkChanges(before)
	s.logConditions(known)

	for _, g := range s.decision.Groups {
		for _, c := range g.Creates {
			s.create(c)
		}
	}
	s.callCloud()
	s.probe()
}

// logConditions adds the conditions to the timeline that the last decision has raised.
func (s *site) logConditions(known []inventory.Condition) {
	for _, c := range s.decision.Conditions {
		if !slices.ContainsFunc(known, func(old inventory.Condition) bool { return old.Key == c.Key }) {
			s.logf("%s: condition %s: %s", c.Pool, c.Type, c.Message)
		}
	}
}

func (s *site) storeGroup(g Group) {
	for _, w := range g.Writes {
		if w.Droplet != nil && w.Delete {
			s.facts.ExpectDeletion(w.Droplet.Name)
		}
	}
	s.logEvents(g.Events)
	s.store(g.Writes...)
}

// probe sends the guard's probes that are due.
func (s *site) probe() {
	watch := s.evidence.Watches()["web"]
	if watch == nil {
		return
	}
	due, next := s.probes.Start(watch.ProbeNeed(s.st, s.pool("web"), s.now), s.now)
	for _, probe := range due {
		result := probing.Result{Sent: s.now, Ended: s.now, IsKnown: true}
		if s.respond(s.instance(probe.Droplet.ID), 1) > 0 {
			result.Failure = errors.New("status 500")
		}
		s.probes.End(probe, result)
		s.isWoken = true
	}
	if !next.IsZero() {
		s.decision.Next = timing.Sooner(s.decision.Next, next)
	}
}

// hasRoomFor reports whether the account allows n more droplets.
func (s *site) hasRoomFor(n int) bool {
	return s.accountLimit == 0 || len(s.instances)+n <= s.accountLimit
}

func (s *site) create(c Create) {
	s.facts.StartCreate(c, s.now)
	if !s.hasRoomFor(len(c.Names)) {
		s.logf("the account has no room for %v", c.Names)
		s.refusedAt = s.now
		err := &cloud.RefusedError{Status: 422, ID: "unprocessable_entity", Message: "creating these droplets will exceed your droplet limit"}
		s.facts.EndCreate(c, answer[[]cloud.Droplet](s.now, s.now, nil, err))
		return
	}

	var created []cloud.Droplet
	for _, name := range c.Names {
		in := s.newInstance(name, c)
		s.instances = append(s.instances, in)
		created = append(created, in.Droplet)
		s.logf("%s is bought", in)
		s.checkPurchase(in)
	}
	s.facts.EndCreate(c, answer(s.now, s.now, created, nil))
}

func (s *site) newInstance(name string, c Create) *instance {
	container := c.Template.Container
	in := &instance{
		container: container, release: releaseName(container),
		isWaiting:      release.MustWait(s.st, s.pool(c.Pool), container),
		hasBrokenBuild: s.isBuildBroken && s.st.Droplets.Get(name).IsOnTrial,
	}

	s.lastID++
	in.ID = s.lastID
	in.Name = name
	in.Pool = c.Pool
	in.Status = "active"
	in.Created = s.now
	in.PrivateIPv4 = netip.AddrFrom4([4]byte{10, 0, byte(in.ID >> 8), byte(in.ID)})
	return in
}

// callCloud sends the deletes and reads of the last decision. The cloud responds immediately.
func (s *site) callCloud() {
	for _, id := range s.decision.Deletes {
		s.instances = slices.DeleteFunc(s.instances, func(in *instance) bool { return in.ID == id })
		s.facts.StartDelete(id, s.now)
		s.facts.EndDelete(id, answer(s.now, s.now, control.None{}, nil))
		s.isWoken = true
	}

	for _, id := range s.decision.Gets {
		response := answer(s.now, s.now, cloud.Droplet{}, cloud.ErrNotFound)
		if in := s.instance(id); in != nil {
			response = answer(s.now, s.now, in.Droplet, nil)
		}
		s.facts.StartGet(id, s.now)
		s.facts.EndGet(id, response)
		s.isWoken = true
	}

	if s.decision.List {
		var all []cloud.Droplet
		for _, in := range s.instances {
			all = append(all, in.Droplet)
		}
		s.facts.StartList(s.now)
		s.facts.EndList(answer(s.now, s.now, all, nil))
		s.isWoken = true
	}
}
