// Package failover reports reserved IPs that would not fail over, before a load balancer fails. It changes nothing: package ingress
// moves the addresses.
package failover

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// listInterval is the time between two lists of the account's reserved IPs. A change of the settings or a verify lists them sooner.
	listInterval = 10 * time.Minute
	// firstListDelay leaves the first API calls of a new leader to the failover that may have elected it.
	firstListDelay = 10 * time.Second
	// countInterval is the time between two counts of the store's voters.
	countInterval = 10 * time.Second
	// minVoters is the smallest integrated store that survives the loss of a member.
	minVoters = 3
)

// New returns the controller for one term. members lists the integrated store, and is nil with etcd.
func New(addresses cloud.ReservedIPs, members func(context.Context) (inventory.Membership, error)) control.Controller {
	c := &controller{cloud: addresses, members: members}
	return control.Controller{
		Name: "failover", Plan: c.plan, CallTimeout: 10 * time.Second, Verifies: true,
		MinInterval: 250 * time.Millisecond, RetryMin: time.Second, RetryMax: time.Second,
	}
}

type controller struct {
	cloud   cloud.ReservedIPs
	members func(context.Context) (inventory.Membership, error)

	list, count poll
	account     []cloud.ReservedIP
	voters      int // zero is unknown
}

// poll repeats a read.
type poll struct {
	isBusy, hasEnded bool
	sent             time.Time
	reason           string // why it was last sent: a different reason sends it again immediately
}

// isDue reports whether to read now. Otherwise it makes the plan wake up in time.
func (p *poll) isDue(v control.View, plan *control.Plan, reason string, interval time.Duration) bool {
	next := p.sent.Add(interval)
	if p.sent.IsZero() {
		next = v.Began.Add(firstListDelay)
	}
	if p.isBusy || reason != p.reason || !v.Now.Before(next) {
		return !p.isBusy
	}
	plan.Next = timing.Sooner(plan.Next, next)
	return false
}

// read returns the call of a poll. After an error the previous result stands: a token may lack the scope, and unknown is no finding.
func read[T any](p *poll, kind, reason string, send func(context.Context) (T, error), keep func(T)) control.Call {
	begin := func(now time.Time) { p.isBusy, p.sent, p.reason = true, now, reason }
	return control.NewCall(kind, begin, send, func(a control.Answer[T]) {
		if p.isBusy, p.hasEnded = false, true; a.Err == nil {
			keep(a.Value)
		}
	})
}

func (c *controller) plan(v control.View) (plan control.Plan) {
	s := v.State
	if !s.Listed || s.Err != nil || s.Meta == nil {
		return plan
	}
	verify := ""
	if s.Verify != nil {
		verify = s.Verify.ID
	}
	managed := s.Settings.Ingress.ReservedIPs
	reason := fmt.Sprint(verify, managed)
	if c.list.reason == "" { // the term begins
		c.list.reason, c.count.reason = reason, reason
		if verify != "" && (s.Report == nil || s.Report.Verified < verify) {
			c.list.reason, c.count.reason = "verify", "verify"
		}
	}
	if len(candidates(s)) > 0 && c.list.isDue(v, &plan, reason, listInterval) {
		if v.Budget == nil || v.Budget[cloud.Poll].N > 1 { // one call for each address family
			plan.Calls = append(plan.Calls, read(&c.list, "list reserved IPs", reason, c.cloud.ReservedIPs,
				func(all []cloud.ReservedIP) { c.account = all }))
		} else {
			plan.Next = v.Now.Add(time.Minute)
		}
	}
	if isResizing(s) {
		c.voters = 0
	} else if c.members != nil && len(managed) > 0 && c.count.isDue(v, &plan, reason, c.recountAfter(s)) {
		plan.Calls = append(plan.Calls, read(&c.count, "count voters", reason, c.members,
			func(m inventory.Membership) { c.voters = countVoters(m) }))
	}
	plan.Report = &control.Report{Conditions: conditions(s, c.account, c.voters)}
	if !c.list.hasEnded && len(candidates(s)) > 0 { // a change of leader does not end the conditions
		plan.Report.Conditions = previousConditions(s)
	}
	if len(plan.Calls) == 0 && !c.list.isBusy && !c.count.isBusy {
		plan.Report.Verified = verify
	}
	return plan
}

// recountAfter returns how long the count of voters stays valid. Too low a count is soon outdated if enough nodes have joined.
func (c *controller) recountAfter(s *inventory.State) time.Duration {
	if c.voters > 0 && c.voters < minVoters && s.Members.Len() >= minVoters {
		return time.Second
	}
	return countInterval
}

// isResizing reports whether the leader is adding or removing load balancers. It reports for itself if that is blocked.
func isResizing(s *inventory.State) bool {
	wanted := s.Settings.LoadBalancers
	return wanted.IsEnabled() && s.Machines != nil && (s.Machines.Changing() != "" || len(s.Machines.ByName) != wanted.Count)
}

// previousConditions returns this controller's conditions in the last report.
func previousConditions(s *inventory.State) []inventory.Condition {
	if s.Report == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Report.Conditions), func(c inventory.Condition) bool {
		return c.Type != condition.IngressNoFailover
	})
}

// candidates returns the load balancers that can hold a reserved IP, by droplet.
func candidates(s *inventory.State) map[int64]string {
	all := map[int64]string{}
	for m := range s.Members.Values() {
		if m.Droplet != 0 {
			all[m.Droplet] = m.Name
		}
	}
	return all
}

func countVoters(m inventory.Membership) (n int) {
	for _, member := range m.Members {
		if member.Voter {
			n++
		}
	}
	return n
}

// conditions returns one condition for each reason why an address would not fail over. It judges how the cluster is built; load
// balancers that are down have conditions of their own.
func conditions(s *inventory.State, account []cloud.ReservedIP, voters int) (all []inventory.Condition) {
	addNodes := "add load balancers with `doproxy launch` or `doproxy setup --join`"
	if name := launchedetcd.Name(s); name != "" {
		addNodes = "add load balancers with " + launchedetcd.Command(name) + " and a higher --nodes"
	}
	add := func(a netip.Addr, why, fix string) {
		all = append(all, inventory.Condition{
			Key: string(condition.IngressNoFailover) + " " + a.String(), Type: condition.IngressNoFailover, Fix: fix,
			Message: fmt.Sprintf("reserved IP %s has no failover: %s", a, why),
		})
	}
	managed, nodes := s.Settings.Ingress.ReservedIPs, candidates(s)
	for _, ip := range account {
		if node := nodes[ip.Droplet]; node != "" && !slices.Contains(managed, ip.Address) {
			add(ip.Address, node+" holds it, but it is not in ingress.reserved_ips",
				"add it to ingress.reserved_ips with `doproxy apply`, or unassign it at DigitalOcean if no client uses it")
		}
	}
	for _, a := range managed {
		family := slices.DeleteFunc(slices.Clone(managed), func(other netip.Addr) bool { return other.Is4() != a.Is4() })
		switch {
		case s.Members.Len() < 2: // a single load balancer is a choice, and no cluster promises failover with it
		case len(nodes) <= len(family):
			add(a, "no load balancer is free to take it over", addNodes)
		case voters > 0 && voters < minVoters:
			add(a, fmt.Sprintf("the store needs %d voters to survive the loss of one, and has %d", minVoters, voters), addNodes)
		}
	}
	return all
}
