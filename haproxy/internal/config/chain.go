package config

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/treatment"
)

// HAProxy cannot skip rules: it tests each one until a rule ends the list. So the frontend keeps the rules for one pool's requests
// together, in a chain that ends the list, and the shortest chain comes first. docs/designs/0016-request-treatment.md says why they
// are not in the backends.

// chain has the frontend's rules for the requests of one pool's routes.
type chain struct {
	*backendView
	// parties are the pool itself, and then the targets of its split.
	parties []party

	// RuleSelection precedes the pool's rate limit, whose responses get the rules' headers too. RequestRules follow that limit.
	RuleSelection, RequestRules, ResponseRules []string
}

// party is a pool whose options apply to the requests of a chain.
type party struct {
	*Backend
	// id is a part of the names of its ACLs, which differ between chains.
	id string
	// on is the condition that a request belongs to the chain and, for a target, is assigned to it. Each of the party's rules begins with it.
	on string
}

// chainsOf returns the chains that have any rules, the shortest first.
func (v *view) chainsOf(cfg *Config) (chains []*chain) {
	for i := range v.Backends {
		if v.Backends[i].TCPPort != 0 {
			continue
		}
		c := &chain{backendView: &v.Backends[i], parties: partiesOf(cfg, &v.Backends[i].Backend)}
		c.RuleSelection = c.ruleSelection()
		c.RequestRules = c.requestRules()
		c.ResponseRules = c.responseRules()
		if len(c.RuleSelection) > 0 {
			c.RuleSelection = append(c.declarations(), c.RuleSelection...)
		} else if len(c.RequestRules) > 0 { // templates from before backend.rules have no RuleSelection
			c.RequestRules = append(c.declarations(), c.RequestRules...)
		}
		if c.length() > 0 {
			chains = append(chains, c)
		}
	}
	slices.SortStableFunc(chains, func(a, b *chain) int { return a.length() - b.length() })
	return chains
}

func partiesOf(cfg *Config, owner *Backend) []party {
	parties := []party{{owner, owner.Name, "for_" + owner.Name}}
	for _, t := range owner.Options.Split {
		if target := FindBackend(cfg, t.Pool); target != nil && target.TCPPort == 0 && target.Name != owner.Name {
			id := owner.Name + "." + target.Name
			parties = append(parties, party{new(target.withDefaults()), id, "for_" + id})
		}
	}
	return parties
}

func (c *chain) owner() *party { return &c.parties[0] }

// length estimates the number of the chain's rules, including those that the template writes.
func (c *chain) length() int {
	const forSplit, forRateLimit = 10, 4
	n := len(c.RuleSelection) + len(c.RequestRules) + len(c.ResponseRules) + len(c.ResponseHeaders)
	if len(c.Options.Split) > 0 {
		n += forSplit
	}
	if c.RateLimit != nil {
		n += forRateLimit
	}
	return n
}

// declarations returns the lines that define each party's condition. Other pools' requests test it once per rule, and finding a
// variable missing is cheaper than comparing a name.
func (c *chain) declarations() []string {
	var l ruleList
	for i, p := range c.parties {
		variable, condition := "txn."+strings.ReplaceAll(p.on, "-", "_"), c.owns()
		if i > 0 {
			condition += " { var(txn.target) -m str " + p.Name + " }"
		}
		l.addf("http-request set-var(%s) bool(true) if %s", variable, condition)
		l.addf("acl %s var(%s) -m found", p.on, variable)
	}
	return l
}

// ChainNames returns the names of the pools that have chains, in as few lines of an ACL as possible. Each line takes one lookup.
func (v *view) ChainNames() (lines []string) {
	const namesPerLine = 50 // HAProxy takes 64 words
	for chains := range slices.Chunk(v.Chains, namesPerLine) {
		lines = append(lines, strings.Join(lists.Map(chains, func(c *chain) string { return c.Name }), " "))
	}
	return lines
}

// rules returns the pool's entries of backend.rules.
func (b *Backend) rules() []treatment.Rule { return treatment.RulesOf(b.Name, &b.Options) }

// RuleSelection returns those lines of all chains, for templates that do not write the chains one by one.
func (v *view) RuleSelection() []string {
	return v.ofAllChains(func(c *chain) []string { return c.RuleSelection })
}

// RequestRules is like RuleSelection.
func (v *view) RequestRules() []string {
	return v.ofAllChains(func(c *chain) []string { return c.RequestRules })
}

// ResponseRules is like RuleSelection.
func (v *view) ResponseRules() []string {
	return v.ofAllChains(func(c *chain) []string { return c.ResponseRules })
}

func (v *view) ofAllChains(linesOf func(*chain) []string) (lines []string) {
	for _, c := range v.Chains {
		lines = append(lines, linesOf(c)...)
	}
	return lines
}
