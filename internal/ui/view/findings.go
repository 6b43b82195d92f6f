package view

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Finding is a problem or a note, ready for display. The server decides what the problems are: see server/internal/condition.
type Finding struct {
	ID      string // stays the same for as long as it stands
	Type    string // of its condition; may be empty
	Tone    Tone   // Bad if clients may notice, Quiet if nothing is wrong, else Warn
	About   string // the resource, such as "pools/web"; empty is the cluster
	Message string
	Names   string // of the droplets that it holds
	Fix     string // what a person can do; empty if nothing needs to be done
	Since   time.Time
	Related []Finding // the other findings with this cause
	Log     []string  // of the release that failed

	Condition *pb.Condition // nil if the finding is derived from other data
	Problem   *pb.Problem   // nil for a note or a related finding
}

// Text is what is the matter, with what, and for how long.
func (f Finding) Text(now time.Time) string {
	since := ""
	if !f.Since.IsZero() {
		since = " for " + Short(now.Sub(f.Since))
	}
	if f.About == "" {
		return f.Message + inBrackets(strings.TrimSpace(since))
	}
	return ID(f.About) + since + ": " + f.Message
}

// All returns the finding and those that are related to it.
func (f Finding) All() []Finding { return append([]Finding{f}, f.Related...) }

// Has reports whether the finding or a related one is of one of some families.
func (f Finding) Has(families ...condition.Family) bool {
	return slices.ContainsFunc(f.All(), func(o Finding) bool { return slices.Contains(families, condition.Of(o.Type).Family) })
}

// HasBetterFix reports whether a problem's own fix also covers a related finding, because that is another sign of the same failure.
func (f Finding) HasBetterFix(related Finding) bool {
	return f.Fix != "" && related.About == f.About && condition.Of(related.Type).Family == condition.Application
}

// Involves reports whether the finding or a related one is about a resource.
func (f Finding) Involves(name string) bool {
	return slices.ContainsFunc(f.All(), func(o Finding) bool { return o.About == name })
}

// Findings returns the cluster's problems, worst first, followed by advice on its configuration.
func Findings(s *pb.GetStatusResponse) []Finding {
	d := s.GetHealth().GetDiagnosis()
	if d == nil { // an empty list would say that nothing is wrong
		return []Finding{{ID: "undiagnosed", Tone: Warn, Message: "this node's version is too old to report the cluster's problems",
			Fix: "upgrade the cluster: see `doproxy help docs/upgrading.md`"}}
	}
	return append(problemFindings(d), advice(s.GetNodes(), s.GetPools())...)
}

// PoolFindings returns the part of Findings that affects pools, which come from GetPool or ListPools.
func PoolFindings(pools ...*pb.Pool) []Finding {
	return append(problemFindings(lists.Map(pools, (*pb.Pool).GetDiagnosis)...), advice(nil, pools)...)
}

// NodeFindings returns the part of Findings that involves nodes, which come from GetNode or ListNodes.
func NodeFindings(nodes []*pb.Node) []Finding {
	return append(problemFindings(lists.Map(nodes, (*pb.Node).GetDiagnosis)...), advice(nodes, nil)...)
}

// problemFindings returns each problem once, in the server's order. Ranks may change between the pages of a list, so they do not
// identify a problem.
func problemFindings(diagnoses ...*pb.Diagnosis) (all []Finding) {
	earlier := map[string]bool{}
	for _, d := range diagnoses {
		own := map[string]bool{}
		for _, p := range d.GetProblems() {
			f := problemFinding(p)
			own[f.ID] = true
			if !earlier[f.ID] {
				all = append(all, f)
			}
		}
		maps.Copy(earlier, own)
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return int(a.Problem.GetRank() - b.Problem.GetRank()) })
	return all
}

func problemFinding(p *pb.Problem) Finding {
	c := p.GetCondition()
	f := conditionFinding(c, c.GetNode())
	f.ID += ID(c.GetPool())
	f.Related = conditionFindings(p.GetRelated())
	f.Log = p.GetLog()
	f.Problem = p
	return f
}

// advice returns notes that do not affect the cluster's health.
func advice(nodes []*pb.Node, pools []*pb.Pool) (all []Finding) {
	note := func(f Finding) {
		f.Tone = Quiet
		all = append(all, f)
	}
	for _, n := range nodes {
		nodeAdvice(n, note)
	}
	for _, p := range pools {
		poolAdvice(p, note)
		for _, c := range p.GetConditions() {
			if inventory.EventType(c.GetType()) == inventory.EventFirewallPending { // work in progress, which only GetPool reports
				note(conditionFinding(c, ""))
			}
		}
	}
	return all
}

func nodeAdvice(n *pb.Node, add func(Finding)) {
	id := ID(n.GetName())
	if warning := n.GetTemplateWarning(); warning != "" {
		add(Finding{ID: "template-" + id, About: n.GetName(), Message: warning})
	}
	if n.GetFormerFile() != "" {
		add(Finding{ID: "former-" + id, About: n.GetName(), Message: "the HAProxy configuration from before doproxy is saved as " +
			n.GetFormerFile(), Fix: "delete it when you no longer need it"})
	}
}

func poolAdvice(p *pb.Pool, add func(Finding)) {
	for _, w := range p.GetWarnings() {
		add(Finding{ID: "warning-" + w.GetField() + "-" + ID(p.GetName()), About: p.GetName(),
			Message: Key(w.GetField()) + ": " + w.GetMessage()})
	}
}
