package members

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

const lookupInterval = 10 * time.Second

// Resolver looks up host names, like net.Resolver.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// lookup is the last attempt to resolve a host name.
type lookup struct {
	addresses []netip.Addr // IPv4 first
	err       error
	failures  int // consecutive
	due       time.Time
	isRunning bool
}

// scheduleLookups gives each host name in use a lookup, and returns the calls that are due.
func (c *controller) scheduleLookups(v control.View, notes *draft.Notes) (calls []control.Call) {
	old := c.lookups
	c.lookups = map[string]*lookup{}
	for p := range v.State.Pools.Values() {
		if p.Members == nil {
			continue
		}
		for _, entry := range p.Members.Addresses {
			host, _ := inventory.SplitMember(entry)
			if c.lookups[host] != nil || inventory.ParseMemberAddress(entry).IsValid() {
				continue
			}
			l := cmp.Or(old[host], &lookup{})
			c.lookups[host] = l
			if v.Now.Before(l.due) {
				notes.WakeAt(l.due)
			} else if !l.isRunning {
				calls = append(calls, l.refresh(c.resolver, host))
			}
		}
	}
	return calls
}

func (l *lookup) refresh(r Resolver, host string) control.Call {
	return control.NewCall("resolve member", func(time.Time) { l.isRunning = true },
		func(ctx context.Context) (lookup, error) {
			found, err := r.LookupNetIP(ctx, "ip", host)
			for i, a := range found {
				found[i] = a.Unmap()
			}
			slices.SortFunc(found, netip.Addr.Compare)
			return lookup{addresses: found, err: err}, nil // a call's error is logged as the cloud's
		},
		func(a control.Answer[lookup]) {
			if a.Value.err != nil {
				a.Value.failures = l.failures + 1
			}
			*l = a.Value
			l.due = a.Ended.Add(lookupInterval)
		})
}

// resolve returns the usable addresses of a host name, or the recorded ones if there are none. It prefers IPv4, so that a dual-stack
// server is one member.
func (p *planner) resolve(entry string, port uint16, l *lookup) (usable []netip.Addr) {
	for _, a := range l.addresses {
		if len(usable) > 0 && usable[0].Is4() && a.Is6() {
			break
		}
		problem := p.view.State.MemberProblem(&p.pool.Backend, a, port)
		if staged := p.view.State.StagedBackends.Get(p.pool.Name); problem == "" && staged.IsPending() &&
			p.view.State.MemberProblem(&staged.Former, a, port) != "" {
			continue // until all nodes have the backend that allows it
		}
		if a.String() == "127.0.1.1" { // on other nodes it is a different machine
			problem = "is the leader's own entry in /etc/hosts"
		}
		if problem == "" {
			usable = append(usable, a)
		} else {
			p.reportf(condition.MemberExcluded, "correct the name or its address", "%s resolves to %s, which %s", entry, a, problem)
		}
	}
	if len(usable) == 0 {
		for _, u := range p.membersOf(entry) {
			usable = append(usable, u.Address)
		}
	}
	const fix = "check the name and the leader's DNS servers"
	if l.err != nil && len(usable) == 0 {
		p.reportf(condition.MemberUnresolved, fix, "%s has no address: %v", entry, l.err)
	} else if l.failures > 1 {
		p.reportf(condition.MemberUnresolved, fix, "%s keeps its last addresses: %v", entry, l.err)
	}
	return usable
}

// membersOf returns the current members of an entry.
func (p *planner) membersOf(entry string) (all []*inventory.Upstream) {
	for _, d := range p.servers {
		if u := d.Upstream; u.Tag == "" && u.Entry() == entry && !u.IsRemoved {
			all = append(all, u)
		}
	}
	return all
}
