package certificates

import (
	"maps"
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// recordHosts updates the hosts that a record serves.
func (p *planner) recordHosts(d *draft) {
	if hosts := p.hostsByRecord[d.next.Name]; !maps.Equal(hosts, d.next.Hosts) {
		d.next.Hosts = hosts
		d.changed = true
	}
}

// planRemoval removes the certificate of a name that is not wanted, and then its record.
func (p *planner) planRemoval(d *draft) {
	c := &d.next
	isRetired := hostcert.IsRetired(c)
	gone := c.Unwanted.Add(keepUnwanted)
	if c.Ends.Before(gone) && !c.IsTombstone() {
		gone = c.Ends
	}
	if isDue := isRetired || p.waitUntil(gone); !isDue || d.f.busy {
		return
	}
	mayBeRevoked := !isRetired && c.IsRenewalRequested()
	if !mayBeRevoked && len(p.hosts.Dependents(c.Name)) > 0 {
		return
	}

	switch {
	case isRetired:
		p.last++
		d.next = *c.Tombstone(c.Directory, p.last, p.now)
	case len(c.Hosts) == 0:
		d.Delete = true
	case c.Chain != "":
		d.next = *c.Tombstone(p.State.NextCustomDirectory(p.now), c.Number, p.now)
	default:
		return // the record stays for the hosts that have lost its certificate
	}
	d.changed = true
}

// reportHosts reports the routed hosts that lack a certificate, or soon will.
func (p *planner) reportHosts() {
	if p.State.Nodes.Len() == 0 {
		return // their certificate files are unknown
	}
	for host, problem := range lists.ByKey(p.hosts.Problems()) {
		kind := condition.HTTPSUncovered
		if problem.Reason == hostcert.Lost || problem.Reason == hostcert.RedirectedEarly {
			kind = condition.HTTPSSelfSigned
		}
		isSame := func(c inventory.Condition) bool {
			return c.Type == kind && c.Parameters[condition.ParameterHost] == host
		}
		if slices.ContainsFunc(p.out.Conditions, isSame) {
			continue
		}

		found := p.condition(kind, host, host+" "+problem.Text())
		found.Fix = hostcert.Fix
		if p.hosts.Of(host).Planned.Kind == hostcert.Automatic {
			found.Fix = "a new one is being ordered: see `doproxy https list`"
		}
	}
}
