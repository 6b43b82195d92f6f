package firewall

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/inventory"
)

// action is a kind of change. Its value describes it in events.
type action string

const (
	createFirewall action = "created"
	addRules       action = "added"
	removeRules    action = "removed"
	tagDroplets    action = "applied to droplets"
	untagDroplets  action = "replaced another firewall on droplets"
	deleteFirewall action = "deleted"
)

// change is the next step for one firewall.
type change struct {
	action       action
	firewall, id string
	tag          string
	rules        []Rule
	droplets     []int64
}

func (c change) String() string {
	details := lists.Map(c.rules, ruleKey)
	if len(c.droplets) > 0 {
		details = append(details, fmt.Sprint(len(c.droplets)))
	}
	return strings.TrimSuffix(fmt.Sprintf("firewall %s: %s: %s", c.firewall, c.action, strings.Join(details, ", ")), ": ")
}

// input is what the planner reads.
type input struct {
	*desired
	*observed
	recorded inventory.FirewallStatus
	// failures are the errors of changes that keep failing, by firewall name.
	failures map[string]string
	// isQuiet says that no HAProxy can be using a previous configuration anymore.
	isQuiet bool
}

// result is what the planner decides. The rules must be recorded before the changes are made.
type result struct {
	changes    []change
	rules      []inventory.OwnedRule
	checks     []inventory.FirewallCheck
	conditions []inventory.Condition
	// isWaiting says that DigitalOcean is still applying a change.
	isWaiting bool
}

// progress is how far one firewall is from what the pools need.
type progress struct {
	next         *change
	rules        []inventory.OwnedRule
	isPending    bool // DigitalOcean has not applied its rules to all droplets yet
	problem, fix string
}

const failureFix = "check the firewall at DigitalOcean, and the token's scopes in `doproxy help docs/firewalls.md`"

// plan compares the firewalls with the pools. It is pure.
func plan(in *input) (out result) {
	var front progress
	if in.isManaged {
		front = in.withObstacle(in.planBalancers(), in.isPaused, "")
		out.add(front, in.isPaused, "")
	} else {
		out.rules = in.recorded.Rules
	}
	for _, p := range in.pools {
		var own progress
		if in.isManaged && !p.hasMembers {
			own = in.withObstacle(in.planPool(p), p.isPaused, p.name)
			out.add(own, p.isPaused, p.name)
		}
		steps := []progress{own}
		if p.tcpPort != 0 && (front.next == nil || front.next.action == addRules && hasPortRule(front.next.rules, p.tcpPort)) {
			steps = append(steps, front)
		}
		out.check(in, p, steps)
	}
	if in.isManaged && !in.isPaused {
		out.changes = append(out.changes, in.planCleanup()...)
	}
	out.conditions = append(out.conditions, in.audit()...)
	return out
}

func (out *result) add(p progress, isPaused bool, pool string) {
	out.rules = append(out.rules, p.rules...)
	if p.next != nil && !isPaused {
		out.changes = append(out.changes, *p.next)
	}
	if p.problem != "" && !isPaused {
		out.conditions = append(out.conditions, newCondition(condition.FirewallFailed, "", pool, p.problem, p.fix))
	}
}

// check adds the verdict on a pool, unless its firewalls are still changing.
func (out *result) check(in *input, p pool, steps []progress) {
	check := inventory.FirewallCheck{Pool: p.name, Digest: p.digest}
	wasOpen := slices.Contains(in.recorded.Checks, check) // each new droplet makes its firewall pending again
	for _, step := range steps {
		if step.problem != "" {
			check.Problem, check.Fix = step.problem, step.fix
			out.checks = append(out.checks, check)
			return
		}
	}
	if slices.ContainsFunc(steps, func(step progress) bool { return step.next != nil || step.isPending && !wasOpen }) {
		out.isWaiting = true
		return
	}
	if p.tcpPort != 0 {
		if check.Problem, check.Fix = in.blocksClients(p.tcpPort, false); check.Problem != "" {
			out.conditions = append(out.conditions,
				newCondition(condition.FirewallBlocked, "clients", p.name, "", check.Fix).WithDetail(check.Problem))
		}
	}
	if problem, fix := in.blocksBalancers(p); problem != "" {
		out.conditions = append(out.conditions, newCondition(condition.FirewallBlocked, "droplets", p.name, problem, fix))
	}
	if p.digest != "" {
		out.checks = append(out.checks, check)
	}
}

// withObstacle adds why the next change is not being made.
func (in *input) withObstacle(p progress, isPaused bool, pool string) progress {
	switch {
	case p.next == nil:
	case isPaused:
		if in.isPaused {
			pool = ""
		}
		p.problem, p.fix = "a pause holds the change of firewall "+p.next.firewall, inventory.ResumeFix(pool)
	case in.failures[p.next.firewall] != "":
		p.problem, p.fix = in.failures[p.next.firewall], failureFix
	}
	return p
}

// planBalancers opens and closes the ports of TCP pools in the firewall that launch created.
func (in *input) planBalancers() progress {
	f := in.balancerFirewall()
	if f == nil {
		return progress{}
	}
	var want []Rule
	for _, p := range in.pools {
		for _, port := range p.tcpPorts {
			rule := portRule(port, Anywhere(), "")
			isOwn := in.owned(f.Name, rule) != nil && len(Missing([]Rule{rule}, f.Rules)) == 0
			if isOwn || !HasPortRule(in.firewalls, in.balancerTag(), port) {
				want = append(want, rule)
			}
		}
	}
	return in.planRules(f, nil, want, in.isQuiet)
}

// HasPortRule reports whether a firewall of a tag has a rule for a port. doproxy then adds none, because that rule may be a restriction.
func HasPortRule(all []cloudaccess.Firewall, tag string, port uint16) bool {
	return slices.ContainsFunc(all, func(f cloudaccess.Firewall) bool { return containsFold(tagsOf(&f), tag) && hasPortRule(f.Rules, port) })
}

// planPool returns the next step for a pool's firewall. Existing droplets get it only once it has all its rules.
func (in *input) planPool(p pool) progress {
	name, tag := poolFirewallName(in.uid, p.name), PoolTag(in.uid, p.name)
	f := in.find(func(f *cloudaccess.Firewall) bool { return f.Name == name })
	backend, unknown := in.backendRules(p)
	out := in.planRules(cmp.Or(f, &cloudaccess.Firewall{Name: name}), backend, p.inbound, in.isQuiet && !p.isPaused)
	switch {
	case unknown != "":
		out.next, out.problem = nil, fmt.Sprintf("firewall %s cannot admit %s, whose address is unknown", name, unknown)
		out.fix = "set advertise.private_ipv4 on that node; if it is gone, remove it as `doproxy status` says"
	case len(backend) == 0: // no node has registered yet
		out.next, out.isPending = nil, true
	case f == nil:
		out.next.action, out.next.tag = createFirewall, tag
	case !slices.Contains(tagsOf(f), tag):
		out.problem = fmt.Sprintf("firewall %s no longer applies to the tag %s", name, tag)
		out.fix = "delete the firewall: the leader recreates it"
	case out.next == nil:
		out.next = in.planTags(p, name, tag, out.isPending)
	}
	return out
}

// backendRules returns the rules that admit the load balancers to a pool's droplets, and a node that no rule can describe. The tag
// admits a replacement before it has joined. Nodes without it, or in another region than a droplet, are also listed by address.
func (in *input) backendRules(p pool) (rules []Rule, unknown string) {
	tag := in.balancerTag()
	var addresses []string
	for _, n := range in.nodes {
		d := cmp.Or(in.balancer(n), &cloud.Droplet{})
		isTagged := slices.Contains(d.Tags, tag)
		isRemote := slices.ContainsFunc(p.regions, func(region string) bool { return region != cmp.Or(d.Region, n.region) })
		if isTagged && !isRemote || tag != "" && n.droplet != 0 && d.ID == 0 { // another customer may get a deleted droplet's address
			continue
		}
		own := []netip.Addr{n.private, d.PrivateIPv4}
		if isRemote {
			own = append(own, n.public, d.PublicIPv4)
		}
		own = slices.DeleteFunc(own, func(a netip.Addr) bool { return !a.IsValid() })
		if len(own) == 0 && !isTagged {
			unknown = n.name
		}
		for _, a := range own {
			addresses = append(addresses, a.String())
		}
	}
	addresses = lists.Set(addresses)
	for _, port := range append([]uint16{sshPort}, p.ports...) {
		if tag != "" {
			rules = append(rules, portRule(port, nil, tag))
		}
		if len(addresses) > 0 {
			rules = append(rules, portRule(port, addresses, ""))
		}
	}
	return rules, unknown
}

// planRules adds missing rules before it removes obsolete ones. Obsolete backend rules stay until mayClose is set.
func (in *input) planRules(f *cloudaccess.Firewall, backend, others []Rule, mayClose bool) progress {
	out := progress{isPending: f.IsPending}
	if f.HasFailed {
		out.problem, out.fix = "DigitalOcean failed to apply firewall "+f.Name, failureFix
	}
	want := slices.Concat(backend, others)
	for i, r := range want {
		out.rules = append(out.rules, inventory.OwnedRule{Firewall: f.Name, Rule: ruleKey(r), Lingers: i < len(backend)})
	}
	var obsolete []Rule
	for _, r := range Missing(f.Rules, want) {
		if owned := in.owned(f.Name, r); owned != nil {
			out.rules = append(out.rules, *owned)
			if mayClose || !owned.Lingers {
				obsolete = append(obsolete, r)
			}
		}
	}
	missing := Missing(want, f.Rules)
	switch isFull := len(f.Rules)+len(missing) > maxInboundRules; {
	case len(obsolete) > 0 && (len(missing) == 0 || isFull):
		out.next = &change{action: removeRules, firewall: f.Name, id: f.ID, rules: obsolete}
	case len(missing) > 0:
		out.next = &change{action: addRules, firewall: f.Name, id: f.ID, rules: missing}
	}
	return out
}

// maxInboundRules is what three outbound rules leave of 50. Source: docs.digitalocean.com/products/networking/firewalls/details/limits.
const maxInboundRules = 47

func (in *input) owned(firewall string, r Rule) *inventory.OwnedRule {
	key := ruleKey(r)
	return lists.Find(in.recorded.Rules, func(o inventory.OwnedRule) bool { return o.Firewall == firewall && o.Rule == key })
}

// planTags tags droplets that were imported or predate the setting, and then takes them out of the firewall of a previous cluster.
func (in *input) planTags(p pool, firewall, tag string, isPending bool) *change {
	add, remove := &change{action: tagDroplets, firewall: firewall, tag: tag}, &change{action: untagDroplets, firewall: firewall}
	for i := range in.droplets {
		d := &in.droplets[i]
		if d.Pool != p.name || in.isBalancer(d) {
			continue
		}
		if !slices.Contains(d.Tags, tag) && !in.wouldCutOff(p, d) {
			add.droplets = append(add.droplets, d.ID)
		}
		if !slices.Contains(p.open, d.ID) {
			remove.addFormerTag(d, tag)
		}
	}
	switch {
	case len(add.droplets) > 0:
		return add
	case len(remove.droplets) > 0 && !isPending:
		return remove
	}
	return nil
}

// addFormerTag adds a droplet that has the tag of another pool's firewall. One change removes only one tag.
func (c *change) addFormerTag(d *cloud.Droplet, current string) {
	for _, other := range d.Tags {
		if other != current && strings.HasPrefix(other, poolTagPrefix) && cmp.Or(c.tag, other) == other {
			c.tag = other
			c.droplets = append(c.droplets, d.ID)
		}
	}
}

// wouldCutOff reports whether the pool's firewall would be the first on an open droplet. A further one only admits the load balancers.
func (in *input) wouldCutOff(p pool, d *cloud.Droplet) bool {
	firewalls, _ := in.filter(d)
	return slices.Contains(p.open, d.ID) && len(firewalls) == 0
}

// isBalancer reports whether a droplet runs a node. A pool's firewall would cut it off from clients and the store.
func (in *input) isBalancer(d *cloud.Droplet) bool {
	return slices.ContainsFunc(in.nodes, func(n node) bool { return n.droplet == d.ID })
}

// planCleanup deletes unused firewalls, with their tags unless another firewall refers to them.
func (in *input) planCleanup() (changes []change) {
	for _, f := range in.unused {
		c := change{action: deleteFirewall, firewall: f.Name, id: f.ID}
		if in.find(func(other *cloudaccess.Firewall) bool {
			isSource := slices.ContainsFunc(other.Rules, func(r Rule) bool { return slices.Contains(r.Sources().Tags, f.Tag) })
			return other.ID != f.ID && (isSource || slices.Contains(tagsOf(other), f.Tag))
		}) == nil {
			c.tag = f.Tag
		}
		changes = append(changes, c)
	}
	return changes
}
