package balancers

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/maintenance"
	"github.com/doproxy/doproxy/internal/model/readiness"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// adopt records the members that the leader did not create, and droplets that an unconfirmed create has produced after all.
func (p *planner) adopt() {
	for member := range p.state.Members.Values() {
		isOwn := p.isTagged(member.Droplet) || p.seen.deleted[member.Droplet] && provision.IsMachine(p.record.Cluster, member.Name)
		isRecorded := slices.ContainsFunc(p.record.All(), func(m inventory.Machine) bool { return m.Droplet == member.Droplet })
		if !isOwn || isRecorded {
			continue
		}
		d := p.seen.droplets[member.Droplet]
		if _, err := strconv.Atoi(d.Image); err == nil { // an ID cannot be compared with a slug, and is no reason for a replacement
			d.Image = cmp.Or(p.settings.Image, provision.DefaultImage)
		}
		p.enter(inventory.Machine{Name: member.Name, Droplet: member.Droplet, Size: d.Size, Image: d.Image, HostKey: provision.HostKeyOf(d)},
			inventory.MachineActive)
	}
	for _, d := range p.strays() {
		if slices.Contains(p.record.Unconfirmed, d.Name) && p.state.Members.Get(d.Name) == nil {
			p.record.Unconfirmed = slices.DeleteFunc(slices.Clone(p.record.Unconfirmed), func(name string) bool { return name == d.Name })
			p.enter(inventory.Machine{Name: d.Name, Droplet: d.ID, Reason: "its create took effect too late"}, inventory.MachineDeleting)
			return
		}
	}
}

// strays returns the droplets that have a load balancer's tag and name, but no record.
func (p *planner) strays() (all []cloud.Droplet) {
	for id, d := range lists.ByKey(p.seen.droplets) {
		isRecorded := slices.ContainsFunc(p.record.All(), func(m inventory.Machine) bool { return m.Droplet == id })
		if !isRecorded && p.isTagged(id) && provision.IsMachine(p.record.Cluster, d.Name) {
			all = append(all, d)
		}
	}
	return all
}

// census sorts the machines that are not changing. removable are the lost ones whose droplets may be deleted.
type census struct{ alive, lost, removable, stuck []inventory.Machine }

func (p *planner) takeCensus() (c census) {
	for _, m := range p.record.All() {
		switch {
		case m.IsStuck:
			c.stuck = append(c.stuck, m)
		case m.Phase != inventory.MachineActive:
		case p.lossOf(m) == "":
			c.alive = append(c.alive, m)
		case p.reasonToKeep(m) == "":
			c.lost, c.removable = append(c.lost, m), append(c.removable, m)
		default:
			c.lost = append(c.lost, m)
		}
	}
	return c
}

// reportProblems reports what needs attention whether or not a change is due.
func (p *planner) reportProblems(c census) {
	for _, m := range c.alive {
		p.reportDown(m)
	}
	for _, m := range c.lost {
		if why := p.reasonToKeep(m); why != "" {
			p.report(condition.LoadBalancerKept, m.Name, fmt.Sprintf("load balancer %s is down, but is not deleted because %s", m.Name, why),
				deleteFix(m.Droplet))
		}
	}
	for _, d := range p.strays() {
		p.report(condition.LoadBalancerKept, d.Name, "droplet "+d.Name+" is tagged as a load balancer, but has not joined the cluster",
			deleteFix(d.ID))
	}
	if err := p.seen.installErr; err != nil {
		p.report(condition.LoadBalancerBlocked, "files",
			fmt.Sprintf("load balancers cannot be replaced, because %s cannot copy its files to a new one: %v",
				p.state.Leader.Name, err), "correct that on each node; the group doproxy must be able to read the files. "+
				"A certificate can also be stored with `doproxy https add` instead")
	}
}

// choose begins the next addition or removal, if one is needed. Lost machines come before planned changes.
func (p *planner) choose() {
	c, count := p.takeCensus(), p.settings.Count
	alive, lost, removable := c.alive, c.lost, c.removable
	p.reportProblems(c)
	isDue := slices.ContainsFunc(alive, func(m inventory.Machine) bool { return !p.settings.Matches(m) })
	if slices.ContainsFunc(alive, p.isExpired) {
		isDue, p.out.wake = isDue || p.mayReplaceExpired(), maintenance.NextCheck(p.now)
	}
	voter := slices.IndexFunc(lost, func(m inventory.Machine) bool {
		member, _ := p.storeMember(m)
		return member.Voter && !member.Healthy && !isRouted(p.state, m.Name)
	})
	switch {
	case len(alive) >= count && p.record.HasVacancy:
		p.record.HasVacancy, p.out.record = false, &p.record
	case len(alive) == count && len(removable) == 0 && !isDue && voter < 0:
	case p.state.Pause != nil:
		p.blockByPause()
	case restartBlocker(p.state, p.now, lost) != "":
		p.report(condition.LoadBalancerChanging, "", "changes to the load balancers are waiting for "+restartBlocker(p.state, p.now, lost), "")
	case len(removable) > 0 && len(alive)+len(removable) > count:
		p.remove(removable[0], "it was lost", inventory.MachineDeleting)
	case len(alive) < count && len(lost) > 0:
		old := slices.Concat(removable, lost)[0]
		p.add(p.lossOf(old), c, old)
	case len(alive) < count:
		p.add(fmt.Sprintf("load_balancers.count is %d", count), c, inventory.Machine{})
	case voter >= 0: // its droplet is kept, but its vote would make the next failure lose the quorum
		p.start(stepExpel, lost[voter])
	default:
		p.rollOut(c)
	}
}

func deleteFix(droplet int64) string {
	return fmt.Sprintf("delete it once no client uses it: `doctl compute droplet delete %d`", droplet)
}

// reportDown announces the replacement of a machine that has not been down for long enough yet.
func (p *planner) reportDown(m inventory.Machine) {
	since, isDown := p.down[m.Name]
	if !isDown {
		return
	}
	// If its droplet is deleted, a pool could take the slot before the next observation.
	p.needsSlot = p.needsSlot || !p.isDrained(m) && p.now.Sub(since) < claimTime
	p.pollWithin(waitingPoll)
	switch waited := min(p.now.Sub(since), p.now.Sub(p.resumed)); { // DigitalOcean lists a deleted droplet for a little longer
	case waited < settlingPoll:
		p.pollWithin(busyPoll)
	case waited < listLag:
		p.pollWithin(settlingPoll)
	}
	if p.now.Sub(since) >= reportGrace && !p.isDrained(m) {
		due := since.Add(time.Duration(p.settings.ReplaceAfter)).UTC().Format(time.DateTime)
		p.report(condition.LoadBalancerChanging, m.Name, fmt.Sprintf("load balancer %s is down, and will be replaced at %s UTC", m.Name, due), "")
	}
}

// restartBlocker names the restart in progress, or returns "". A node that is added meanwhile could get the previous version or token.
func restartBlocker(s *inventory.State, now time.Time, lost []inventory.Machine) string {
	isLost := func(node string) bool {
		return slices.ContainsFunc(lost, func(m inventory.Machine) bool { return m.Name == node })
	}
	if s.Restart.IsUnderWay() {
		// These phases have no deadline, and a drain never ends if its own node is lost.
		if phase := s.Restart.Current().Phase; len(lost) > 0 && (phase == inventory.RestartDraining || phase == inventory.RestartHeld) {
			return ""
		}
		return "the rolling restart, which is at " + s.Restart.Current().Node
	}
	if m := s.OtherRestarting("", now); m != nil && !isLost(m.Name) {
		return "the restart of " + m.Name
	}
	return ""
}

// rollOut removes a surplus machine, or adds the successor of an outdated one.
func (p *planner) rollOut(c census) {
	alive := c.alive
	if len(c.stuck) > 0 { // each further replacement could leave another droplet behind
		p.block("the removal of "+c.stuck[0].Name+" is stuck", deleteFix(c.stuck[0].Droplet))
		return
	}
	next := slices.MinFunc(alive, func(a, b inventory.Machine) int { return cmp.Compare(p.removalRank(a), p.removalRank(b)) })
	ingress := &p.state.Settings.Ingress
	if len(ingress.ReservedIPs)+len(ingress.DNS) == 0 {
		p.block("clients could not follow, because the cluster manages no reserved IP or DNS name", "set ingress.reserved_ips or ingress.dns")
		return
	}
	if address := p.unmanagedAddress(next); address.IsValid() {
		p.block(fmt.Sprintf("%s holds the reserved IP %s, which would not move", next.Name, address), "add it to ingress.reserved_ips")
		return
	}
	for _, m := range alive {
		switch why := p.unready(m); {
		case m.Name == next.Name && isServing(p.state, m.Name):
		case p.isDrained(m):
			p.block(m.Name+" is drained", "run `doproxy node undrain "+m.Name+"`")
			return
		case why != "" && p.seen.obstacle.Why != "":
			p.block(p.seen.obstacle.Why, p.seen.obstacle.Fix)
			return
		case why != "":
			p.pollWithin(reportGrace)
			p.report(condition.LoadBalancerChanging, "", fmt.Sprintf("changes to the load balancers are waiting for %s: %s", m.Name, why), "")
			return
		case readiness.Rejection(p.state, p.state.Nodes.Get(m.Name)) != "":
			p.block("a new node would serve less than "+m.Name+": "+readiness.Rejection(p.state, p.state.Nodes.Get(m.Name)),
				"correct that first: see `doproxy status`")
			return
		}
	}
	toAdd, toRemove := p.reasonsToReplace(next)
	if len(alive) == p.settings.Count {
		p.add(toAdd, c, next)
		return
	}
	if all := eligibility.At(p.state); all.IsLastInService(next.Name) {
		p.block(fmt.Sprintf("no other node is eligible for the traffic of %s: %s", next.Name, strings.Join(all.ReasonsBesides(next.Name), "; ")),
			"correct that first: see `doproxy status`")
		return
	}
	p.remove(next, toRemove, inventory.MachineDraining)
}

// reasonsToReplace returns why a working machine's successor is added, and why the machine is removed.
func (p *planner) reasonsToReplace(m inventory.Machine) (toAdd, toRemove string) {
	switch {
	case m.MustReplace:
		return "the replacement of " + m.Name + " was requested", "its replacement was requested"
	case !p.settings.Matches(m):
		return "the size or image has changed", "it has the previous size or image"
	case p.isExpired(m):
		return m.Name + " is older than max_age", "it is older than max_age"
	}
	return "", fmt.Sprintf("load_balancers.count is %d", p.settings.Count)
}

// removalRank orders machines for removal, lowest first: those without a member of the store, then outdated ones, then expired ones, then
// drained ones, then those without clients, then followers. A rollout therefore moves a reserved IP only once.
func (p *planner) removalRank(m inventory.Machine) (rank int) {
	member, _ := p.storeMember(m)
	for _, isKept := range []bool{
		member.Node != "", p.settings.Matches(m), !p.isExpired(m), !p.isDrained(m), isRouted(p.state, m.Name), m.Name == p.state.Leader.Name,
	} {
		if rank *= 2; isKept {
			rank++
		}
	}
	return rank
}
