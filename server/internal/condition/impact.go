package condition

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	clientsAreServed = "clients are served"
	// noKnownOutage is for when nothing shows an outage, and nothing shows that clients are served.
	noKnownOutage = "no outage is detected for clients"
)

// impact says what clients get, for the conditions whose own messages do not.
type impact struct {
	st  *inventory.State
	now time.Time
	// problems are those of the whole cluster. mayName reports whether the reader may know of a pool.
	problems []inventory.Condition
	mayName  func(pool string) bool
	// ofEntries and ofCluster are computed once.
	ofEntries, ofCluster func() string
}

func newImpact(st *inventory.State, problems []inventory.Condition, mayName func(string) bool, now time.Time) *impact {
	m := &impact{st: st, now: now, problems: problems, mayName: mayName}
	m.ofEntries = sync.OnceValue(m.describeEntries)
	m.ofCluster = sync.OnceValue(m.describeCluster)
	return m
}

// lead begins a condition's message with a sentence on what clients get, if it needs one. It returns the message.
func (m *impact) lead(c *pb.Condition) string {
	if !condition.Of(c.GetType()).Paging.AddsImpact {
		return c.GetMessage()
	}
	var effect string
	if p := m.st.Pools.Get(api.ID(c.GetPool())); p != nil {
		effect = m.describePool(p)
	} else {
		effect = m.ofCluster()
	}
	c.Message = prose.Sentences(effect, cmp.Or(c.GetDetail(), c.GetMessage()))
	c.Detail = ""
	return c.GetMessage()
}

// hasOwnProblem reports whether another problem says what the clients of a condition's pool get.
func (m *impact) hasOwnProblem(c *pb.Condition) bool {
	p := m.st.Pools.Get(api.ID(c.GetPool()))
	return p != nil && m.outageOf(p) != nil
}

// outageOf returns why a pool does not serve as usual, or nil.
func (m *impact) outageOf(p *inventory.Pool) *inventory.Condition {
	if c := OfTraffic(m.st, p, m.now); c != nil && c.Type != inventory.EventPoolDegraded {
		return c
	}
	return nil
}

func (m *impact) describePool(p *inventory.Pool) string {
	if c := m.outageOf(p); c != nil {
		return prose.FirstSentence(c.Message)
	}
	switch {
	case !hasHealthyServer(m.st, p):
		return noKnownOutage
	case p.Worker:
		return "workers are running"
	}

	entries := m.ofEntries()
	if entries != clientsAreServed {
		return entries
	}
	return cmp.Or(describeResponses(m.st, p), entries)
}

// describeResponses says what speaks against "clients are served" although it is too little for an outage, or returns "".
func describeResponses(st *inventory.State, p *inventory.Pool) string {
	if report := verdict.ReportOf(st, p.Name); report.Ratio() >= verdict.Health.Ratio && report.Failures > 0 {
		return report.Counts().String()
	}
	if percent := verdict.AbandonmentOf(st, p.Name).Percent; float64(percent) >= 100*verdict.Health.Ratio {
		return fmt.Sprintf("%d%% of clients give up waiting", percent)
	}
	return ""
}

func (m *impact) describeCluster() string {
	entries := m.ofEntries()
	if isOutage := entries != clientsAreServed && entries != noKnownOutage; isOutage {
		return entries
	}

	sites := slices.DeleteFunc(slices.Clone(m.st.SortedPools()), func(p *inventory.Pool) bool { return p.Worker || !m.mayName(p.Name) })
	var outages []inventory.Condition
	for _, p := range sites {
		if c := m.outageOf(p); c != nil {
			outages = append(outages, *c)
		}
	}
	if len(outages) > 0 {
		worst := slices.MinFunc(outages, compareSeverity)
		return "in pool " + worst.Pool + ", " + prose.FirstSentence(worst.Message)
	}
	if !slices.ContainsFunc(sites, func(p *inventory.Pool) bool { return hasHealthyServer(m.st, p) }) {
		return noKnownOutage
	}
	for _, p := range sites {
		if failures := describeResponses(m.st, p); failures != "" {
			return "in pool " + p.Name + ", " + failures
		}
	}
	return entries
}

// describeEntries says what becomes of clients on their way to the pools.
func (m *impact) describeEntries() string {
	var doubt string
	holders := addressHolders(m.st)
	for _, node := range holders {
		if m.servesNobody(node) {
			return "clients of the reserved IP on " + node + " get errors"
		}
		if m.has(node, condition.NodeSilent) || m.has(node, condition.NodeCutOff) {
			doubt = "clients of the reserved IP on " + node + " may get errors"
		}
	}

	named := namedNodes(m.st)
	for _, node := range named {
		if m.servesNobody(node) || m.has(node, condition.NodeSilent) {
			doubt = cmp.Or(doubt, "clients that DNS sends to "+node+" may get errors")
		}
	}

	entries := slices.Concat(holders, named)
	if len(entries) == 0 { // something else decides which nodes get clients
		entries = slices.Collect(m.st.Members.Keys())
	}
	if slices.ContainsFunc(entries, m.isInDoubt) || slices.ContainsFunc(m.problems, isCriticalAddress) {
		return cmp.Or(doubt, noKnownOutage)
	}
	return clientsAreServed
}

func (m *impact) servesNobody(node string) bool {
	n := m.st.Nodes.Get(node)
	return n != nil && (n.HAProxy == "failed" || m.has(node, condition.NodeNoInternet))
}

func (m *impact) isInDoubt(node string) bool {
	n := m.st.Nodes.Get(node)
	isRunning := n != nil && n.HAProxy == "running"
	return !isRunning || m.servesNobody(node) || m.has(node, condition.NodeCutOff)
}

func (m *impact) has(node string, kind inventory.EventType) bool {
	return slices.ContainsFunc(m.problems, func(c inventory.Condition) bool { return c.Node == node && c.Type == kind })
}

// isCriticalAddress reports whether a condition says that a reserved IP may not be where its record has it.
func isCriticalAddress(c inventory.Condition) bool {
	return c.Parameters[inventory.ParameterAddress] != "" && condition.SeverityOf(c.Type) == condition.Critical
}

// addressHolders returns the node of each reserved IP, or "" if that is unknown. A move counts once DigitalOcean has confirmed it.
func addressHolders(st *inventory.State) (nodes []string) {
	for a := range st.Assignments.Values() {
		if a.Verified.IsZero() {
			nodes = append(nodes, a.From)
		} else {
			nodes = append(nodes, a.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// namedNodes returns the nodes that have a DNS record.
func namedNodes(st *inventory.State) (nodes []string) {
	for name := range st.DNS.Values() {
		for _, record := range name.Records {
			nodes = append(nodes, record.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func hasHealthyServer(st *inventory.State, p *inventory.Pool) bool {
	serving, unhealthy := CountServing(st, p.Name)
	return serving > unhealthy
}
