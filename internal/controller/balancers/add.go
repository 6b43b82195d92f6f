package balancers

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// callTimeout limits every call except an installation. listLag is how long DigitalOcean may take to show a new droplet.
	callTimeout = 30 * time.Second
	listLag     = time.Minute
	// setupTimeout limits each of the phases booting, installing and joining.
	setupTimeout = 10 * time.Minute
	// sealTimeout limits the wait until the cluster's secrets are sealed for a new member.
	sealTimeout = 2 * time.Minute

	minBackoff, maxBackoff = time.Minute, 30 * time.Minute
	maxUnconfirmed         = 20
)

// add records a machine under a new name and creates its droplet. old is the machine that it replaces, or zero.
func (p *planner) add(reason string, c census, old inventory.Machine) {
	if p.seen.installErr != nil { // choose reports it
		return
	}
	if o := p.seen.obstacle; o.Why != "" {
		p.block(reason+", but "+o.Why, o.Fix)
		return
	}
	ordinal := p.record.LastOrdinal
	for name := range p.state.Members.Keys() {
		ordinal = max(ordinal, provision.Ordinal(p.record.Cluster, name))
	}
	for _, d := range p.strays() {
		ordinal = max(ordinal, provision.Ordinal(p.record.Cluster, d.Name))
		// Another program may be setting it up, or it may be about to rejoin a rebuilt store.
		if d.Status != "off" && (p.now.Sub(d.Created) < setupTimeout || p.now.Sub(p.resumed) < time.Duration(p.settings.ReplaceAfter)) {
			p.report(condition.LoadBalancerChanging, "", "changes to the load balancers are waiting for droplet "+d.Name+" to join", "")
			return
		}
	}
	isShort := len(c.alive) < p.settings.Count
	isRepair := isShort && (len(c.lost) > 0 || p.record.HasVacancy)
	if isRepair && !p.record.Backoff.IsRepair { // a failing rollout must not delay a repair
		p.record.Backoff = inventory.MachineBackoff{Failures: min(p.record.Backoff.Failures, 1), IsRepair: true, Settings: p.state.Settings.Mod}
	}
	t := p.template(isRepair, old)
	m := inventory.Machine{Name: provision.MachineName(p.record.Cluster, ordinal+1), Size: t.Size, Image: t.Image, Reason: reason}
	p.record.Creates = slices.DeleteFunc(slices.Clone(p.record.Creates), func(at time.Time) bool { return p.now.Sub(at) >= time.Hour })
	isVacant := p.record.HasVacancy && len(c.stuck) == 0
	if isRepair && (!isVacant || p.now.Before(p.record.Backoff.Until)) && p.vacate(c, t) {
		return
	}
	why, fix := p.createBlocker(t, isVacant || slices.ContainsFunc(c.lost, p.isDeleted))
	p.needsSlot = isShort && (why == "" || p.isRejectedForRoom() && p.now.Before(p.record.Backoff.Until))
	if why != "" {
		p.block(reason+", but "+why, fix)
		return
	}
	p.progress(m, "creating its droplet")
	if !p.hasSucceeded(stepKeys, m) {
		p.start(stepKeys, m)
		return
	}
	isImageInUse := slices.ContainsFunc(p.record.All(), func(other inventory.Machine) bool { return other.Image == m.Image })
	m.Bootstrap, p.record.Creates = p.last[m.Name].bootstrap, append(p.record.Creates, p.now)
	p.enter(m, inventory.MachineRequested)
	p.out.action = &action{step: stepCreate, machine: m, template: t, isImageInUse: isImageInUse}
}

// template returns a new machine's template. After a failure, every second attempt to replace a lost machine copies a working one, so
// that a bad size or image cannot cost the quorum.
func (p *planner) template(isRepair bool, old inventory.Machine) inventory.Template {
	region := p.regionFor(old)
	peer := p.peer(region)
	t := inventory.Template{
		Region: peer.Region, Size: peer.Size, VPC: peer.VPC, IPv6: peer.PublicIPv6.IsValid(),
		SSHKeys: provision.ConfiguredKeys(p.state.Settings),
		Tags: slices.DeleteFunc(slices.Clone(peer.Tags), func(tag string) bool {
			return strings.HasPrefix(tag, provision.HostKeyTag(p.record.Cluster, ""))
		}),
	}
	if region != "" && region != peer.Region { // a VPC cannot span regions
		t.Region, t.VPC = region, ""
		if d := p.seen.droplets[old.Droplet]; d.Region == region {
			t.VPC = d.VPC
		}
	}
	for _, m := range p.record.ByName {
		if m.Droplet == peer.ID {
			t.Image = m.Image
		}
	}
	if !isRepair || p.record.Backoff.Failures%2 == 0 {
		t.Size, t.Image = cmp.Or(p.settings.Size, t.Size), cmp.Or(p.settings.Image, t.Image)
	}
	return t
}

// regionFor returns the region of a new machine: the configured one, its predecessor's, or that of a reserved IP. It may be empty.
func (p *planner) regionFor(old inventory.Machine) string {
	member := cmp.Or(p.state.Members.Get(old.Name), &inventory.Member{})
	region := cmp.Or(p.settings.Region, p.seen.droplets[old.Droplet].Region, member.Region)
	for _, ip := range p.seen.reserved {
		if slices.Contains(p.state.Settings.Ingress.ReservedIPs, ip.Address) {
			region = cmp.Or(region, ip.Region)
		}
	}
	return region
}

// updates returns how the new machine is patched. A repair does not wait for a reboot, and every second attempt after a failure skips
// the updates, in case they were the cause.
func (p *planner) updates() provision.Updates {
	switch serving, down := p.countActive(); {
	case serving >= p.settings.Count || down == 0 && !p.record.HasVacancy:
		return provision.FullUpdates
	case p.record.Backoff.Failures%2 == 0:
		return provision.QuickUpdates
	}
	return provision.Updates{}
}

// createBlocker says what forbids a create now. The limits count the pools' droplets, and must leave room for one more, unless the new
// droplet only takes the place of a deleted one.
func (p *planner) createBlocker(t inventory.Template, replacesDeleted bool) (why, fix string) {
	const raise = "raise the limit with `doproxy apply`"
	limits, report, backoff := p.state.Settings.Limits, cmp.Or(p.state.Report, &inventory.Report{}), p.record.Backoff
	isReached := func(limit *int, used int) bool { return limit != nil && *limit > 0 && used >= *limit }
	switch {
	case p.now.Before(backoff.Until) && p.isRejectedForRoom():
		return "the account has reached its droplet limit", cloud.DropletLimitFix
	case p.now.Before(backoff.Until):
		return fmt.Sprintf("the last attempt failed: %s (next attempt at %s UTC)", backoff.Error, backoff.Until.UTC().Format(time.TimeOnly)),
			"fix the cause, or change load_balancers with `doproxy apply`"
	case isReached(limits.CreatesHourly, report.Usage.Creates+len(p.record.Creates)):
		return fmt.Sprintf("limits.creates_hourly (%d) is reached", *limits.CreatesHourly), raise
	case replacesDeleted:
	case len(p.record.ByName) >= 2*p.settings.Count:
		return fmt.Sprintf("there are already %d droplets", len(p.record.ByName)), "repair or delete the load balancers that are down"
	case isReached(limits.Droplets, report.Usage.Droplets):
		return fmt.Sprintf("limits.droplets (%d) is reached", *limits.Droplets), raise
	case limits.CostHourly > 0 && report.Usage.CostHourly+report.Prices[t.Size] > limits.CostHourly:
		return "limits.cost_hourly leaves no room for one " + t.Size, raise
	}
	return "", ""
}

// confirmCreate finds out what became of a create. It is never sent twice for one name.
func (p *planner) confirmCreate(m inventory.Machine) {
	p.progress(m, "waiting for DigitalOcean to confirm its droplet")
	var err error
	if p.isLast(stepCreate, m) {
		m.Droplet, err = p.last[m.Name].droplet, p.last[m.Name].err
	}
	for _, d := range p.strays() {
		if d.Name == m.Name {
			m.Droplet = cmp.Or(m.Droplet, d.ID)
		}
	}
	switch {
	case m.Droplet != 0:
		p.needsSlot = false
		p.enter(m, inventory.MachineBooting)
		return
	case err != nil && !errors.Is(err, cloud.ErrAmbiguous):
	case p.elapsed(m) >= callTimeout+listLag:
		earlier := p.record.Unconfirmed
		p.record.Unconfirmed = append([]string{m.Name}, earlier[:min(len(earlier), maxUnconfirmed-1)]...)
	default:
		return
	}
	p.drop(m)
	switch serving, _ := p.countActive(); {
	case err == nil:
	case cloud.IsDropletLimit(err.Error()) && serving < p.settings.Count:
		p.awaitSlot(m, err)
	default:
		p.backOff(m, err.Error())
	}
}

// setUp takes a machine from booting to active, or gives it up.
func (p *planner) setUp(m inventory.Machine) {
	doing, next := p.nextSetupStep(m)
	p.progress(m, doing)
	switch {
	case m.Phase == inventory.MachineBooting && p.hasSucceeded(stepConnect, m):
		m.HostKey = p.last[m.Name].hostKey
		p.enter(m, inventory.MachineInstalling)
	case m.Phase == inventory.MachineInstalling && p.state.Nodes.Get(m.Name) != nil:
		p.enter(m, inventory.MachineJoining)
	case doing == "":
		p.event(condition.LoadBalancerAdded, m, "was added because "+m.Reason)
		m.Bootstrap, m.Reason, p.record.Backoff, p.out.conditions = nil, "", inventory.MachineBackoff{}, nil
		p.record.HasVacancy = p.record.HasVacancy && len(p.takeCensus().removable) == 0 // each of those must make its own room
		p.enter(m, inventory.MachineActive)
	case p.isDeleted(m) && (m.Phase != inventory.MachineBooting || p.elapsed(m) >= listLag):
		p.abandon(m, "its droplet was deleted")
	case errors.Is(p.last[m.Name].err, inventory.ErrSecretLost): // a recovered cluster must not wait for a backoff
		p.remove(m, "its bootstrap key was lost with the quorum", inventory.MachineDraining)
	case p.elapsed(m) >= setupTimeout || p.holdsUpRepair(m):
		p.abandon(m, "gave up "+doing+p.lastError(m))
	case next != "":
		p.start(next, m)
	}
}

// nextSetupStep describes what a new machine still needs, and returns the step that provides it, if any. Both are empty once it is ready.
func (p *planner) nextSetupStep(m inventory.Machine) (doing string, next step) {
	switch d := p.seen.droplets[m.Droplet]; {
	case d.Status != "active" || !d.PrivateIPv4.IsValid():
		return "waiting for its droplet to boot", ""
	case m.Phase == inventory.MachineBooting:
		return "waiting for SSH", stepConnect
	case m.Phase == inventory.MachineInstalling && p.hasSucceeded(stepInstall, m):
		return "waiting for its agent", ""
	case m.Phase == inventory.MachineInstalling:
		return "installing HAProxy and doproxy", stepInstall
	case !p.hasSucceeded(stepRevoke, m):
		return "revoking its bootstrap key", stepRevoke
	case p.unready(m) != "":
		return "waiting until it is ready: " + p.unready(m), ""
	case p.seen.needsSealing && p.elapsed(m) < sealTimeout:
		return "sealing the cluster's secrets for it", ""
	}
	return "", ""
}

// abandon removes a machine that never became ready.
func (p *planner) abandon(m inventory.Machine, why string) {
	p.out.abandons = true
	p.backOff(m, why)
	p.remove(m, "its setup failed", inventory.MachineDraining)
}

func (p *planner) backOff(m inventory.Machine, why string) {
	failures := p.record.Backoff.Failures + 1
	p.record.Backoff = inventory.MachineBackoff{
		Failures: failures, Until: p.now.Add(control.Backoff(failures, minBackoff, maxBackoff)), Error: why,
		Settings: p.state.Settings.Mod, IsRepair: p.record.Backoff.IsRepair,
	}
	p.event(condition.LoadBalancerFailed, m, "could not be added: "+why)
}
