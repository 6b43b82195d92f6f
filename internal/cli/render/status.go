package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Status formats a cluster's state and traffic for a terminal.
type Status struct {
	st       output.Style
	now      time.Time
	res      *doproxyv1.GetStatusResponse
	traffic  view.Traffic
	findings []view.Finding
	splits   string
}

// NewStatus prepares the responses for display. traffic may be nil.
func NewStatus(st output.Style, now time.Time, res *doproxyv1.GetStatusResponse, traffic *doproxyv1.GetTrafficResponse) Status {
	s := Status{st: st, now: now, res: output.Sanitized(res), traffic: view.NewTraffic(output.Sanitized(traffic))}
	s.findings = s.traffic.Findings(view.Findings(now, s.res, nil))
	return s
}

// WithSplits adds the weights of traffic splits.
func (s Status) WithSplits(splits []*doproxyv1.Split) Status {
	s.splits = SplitLines(splits)
	return s
}

// SplitLines returns a line with the weights of each traffic split.
func SplitLines(splits []*doproxyv1.Split) string {
	return view.Each(splits, func(s *doproxyv1.Split) string { return "split: " + view.SplitText(output.Sanitized(s)) + "\n" })
}

func (s Status) full() []string {
	notes := output.NewSection(s.st.Text(s.splits)+poolNotes(s.st, s.now, s.res.GetPools(), s.res.GetConditions()), 0)
	notes.Attached = true
	return s.join(0, slices.Concat(s.essentials(s.problems(len(s.findings))), []output.Section{notes}, s.details())...)
}

// sites has the URLs and the monthly cost, which a summary has among its facts.
func (s Status) sites() string {
	if cost := view.ClusterCostText(s.res); cost != "" {
		return view.SiteLines(s.res) + "cost: " + cost + "\n"
	}
	return view.SiteLines(s.res)
}

// Summary returns a few lines if all is well and the style is brief, and otherwise the result of Fitted.
func (s Status) Summary() []string {
	if !s.st.Brief || !s.isAllWell() {
		return s.Fitted()
	}

	st, res := s.st, s.res
	verdict := view.Verdict(res, s.findings)
	head := "cluster " + st.Bold(output.OrDash(view.ClusterName(res))) + ": " + st.Tone(verdict.Tone, verdict.Text)
	facts := view.ClusterFacts(res)
	if res.GetBackup() != nil {
		facts = append(facts, view.Fact{Label: "Backup", Value: view.BackupAge(s.now, res.GetBackup())})
	}
	activity := view.Each(res.GetPools(), func(p *doproxyv1.Pool) string { return view.PoolActivity(s.now, p) })
	notes := output.NewSection(st.Text(s.splits+activity), 0)
	notes.Attached = true

	return s.join(0,
		output.NewSection(head+"\n"+factLines(st, "  ", facts), 0),
		s.problems(len(s.findings)),
		s.pools(output.TableOf(res.GetPools(), view.WithTraffic(s.traffic, view.BriefPoolColumns, view.TrafficSummary))),
		notes,
		output.NewSection(s.moreHint(), 0))
}

// isAllWell reports whether the cluster has at most advice, and all nodes and reserved IPs are in service.
func (s Status) isAllWell() bool {
	hasProblem := slices.ContainsFunc(s.findings, func(f view.Finding) bool { return f.Tone != view.Quiet })
	hasNodeOut := slices.ContainsFunc(s.res.GetNodes(), func(n *doproxyv1.Node) bool { return s.traffic.NodeState(n).Tone != view.Good })
	isHealthy := view.Verdict(s.res, s.findings).Tone == view.Good
	return isHealthy && !hasProblem && !hasNodeOut && view.AreAddressesAssigned(s.res)
}

func (s Status) moreHint() string { return s.st.Dim(s.st.Clip("More: doproxy status --verbose")) }

// Fitted omits details to fit the terminal's height, if it has one. It always lists every problem, node and pool.
func (s Status) Fitted() []string {
	height := s.st.Height - 1 // for the prompt
	if all := s.full(); height <= 0 || len(all) <= height {
		return all
	}
	height-- // for the hint
	sections, fits := s.abridge(height, s.essentials)
	if !fits { // it scrolls anyway
		sections = s.essentials(s.problems(len(s.findings)))
	}
	lines := s.join(0, sections...)
	notes := view.Each(s.res.GetPools(), func(p *doproxyv1.Pool) string { return view.PoolNotes(s.now, p, s.res.GetConditions()) })
	lines = s.fill(lines, height, slices.Insert(s.details(), 0, output.NewSection(s.clip(s.splits+notes), 4))...)
	return append(lines, s.moreHint())
}

// Screen is like Fitted, but also shortens tables, because a live display cannot scroll.
func (s Status) Screen() []string {
	if lines := s.Fitted(); len(lines) < s.st.Height {
		return lines
	}
	return s.join(s.st.Height-1, s.essentials(s.problems(0))...)
}

// Top returns a screen of problems and traffic. If pool is set, it lists the pool's droplets instead of the other pools and the nodes.
func (s Status) Top(pool string, droplets []*doproxyv1.Droplet) []string {
	pools := s.res.GetPools()
	nodes := view.ProblemsFirst(s.traffic, s.res.GetNodes(), s.traffic.NodeState)
	isSpare := func(c view.Column[*doproxyv1.Node]) bool { return c.Spare }
	below := output.TableOf(nodes, slices.DeleteFunc(s.traffic.NodeColumns(0), isSpare))
	if pool != "" {
		pools = slices.DeleteFunc(slices.Clone(pools), func(p *doproxyv1.Pool) bool { return p.GetName() != pool })
		below = s.traffic.DropletTable(droplets)
	}
	head := s.head(cmp.Or(s.traffic.Summary(), "no traffic statistics") + "  ·  " + s.now.Format(time.TimeOnly) + "  ·  q quits")
	height := s.st.Height - 1
	sections, _ := s.abridge(height, func(problems output.Section) []output.Section {
		return []output.Section{head, problems, s.pools(s.traffic.PoolTable(pools)), s.table(below, 3)}
	})
	return s.fill(s.join(height, sections...), height, s.events())
}

// abridge shortens the problems until the layout fits: first all but the worst, then that too.
func (s Status) abridge(height int, layout func(problems output.Section) []output.Section) (sections []output.Section, fits bool) {
	for _, whole := range []int{len(s.findings), min(1, len(s.findings)), 0} {
		if sections = layout(s.problems(whole)); height <= 0 || len(s.join(0, sections...)) <= height {
			return sections, true
		}
	}
	return sections, false
}

func (s Status) join(height int, sections ...output.Section) []string {
	return output.JoinSections(s.st, sections, height)
}

// fill appends as much of the sections as fits in height.
func (s Status) fill(lines []string, height int, sections ...output.Section) []string {
	if room := height - len(lines) - 1; room > 0 {
		return slices.Concat(lines, []string{""}, s.join(room, sections...))
	}
	return lines
}

func (s Status) essentials(problems output.Section) []output.Section {
	pools := view.ProblemsFirst(s.traffic, s.res.GetPools(), view.PoolState)
	return []output.Section{
		s.head(view.UsageText(s.res)), problems,
		s.table(output.TableOf(s.res.GetNodes(), s.traffic.NodeColumns(s.res.GetInventoryRevision())), 3),
		s.pools(output.TableOf(pools, view.WithTraffic(s.traffic, view.PoolColumns, view.TrafficSummary))),
	}
}

func (s Status) details() []output.Section {
	return []output.Section{
		output.NewSection(s.st.Text(s.sites()), 5),
		s.table(view.Regions(s.res.GetNodes()), 5),
		s.table(output.TableOf(view.ReservedIPs(s.res), view.AddressColumns), 6),
		s.table(output.TableOf(view.DNSRecords(s.res), view.RecordColumns(s.res)), 8),
		s.events(),
	}
}

func (s Status) head(subtitle string) output.Section {
	st, res := s.st, s.res
	head := []string{"cluster " + st.Bold(output.OrDash(view.ClusterName(res))),
		"leader " + st.Bold(output.OrNone(output.NodeID(res.GetLeader()))), fmt.Sprintf("revision %d", res.GetRevision())}
	if res.GetStore() != "" {
		head = append(head, "store "+res.GetStore())
	}
	if res.GetBackup() != nil {
		head = append(head, "backup "+view.BackupAge(s.now, res.GetBackup()))
	}
	if res.GetHealth() != nil {
		verdict := view.Verdict(res, nil)
		head[0] += ": " + st.Tone(verdict.Tone, verdict.Text)
	}
	return output.NewSection(st.Text(strings.Join(head, "  ·  ")+"\n"+subtitle), 0)
}

// problems shows the first few problems whole, and one line of each other.
func (s Status) problems(whole int) output.Section {
	unwrapped := s.st
	unwrapped.Width = 0
	brief := view.Each(s.findings[whole:], func(f view.Finding) string { return unwrapped.Note(f.Tone, f.Text(s.now)) })
	return output.NewSection(s.st.Findings(s.now, s.findings[:whole])+s.clip(brief), 1)
}

func (s Status) clip(text string) string {
	return view.Each(strings.Split(s.st.Fold(text), "\n"), func(line string) string { return s.st.Clip(line) + "\n" })
}

func (s Status) pools(t view.Table) output.Section {
	if len(t.Rows) == 0 {
		return output.NewSection(noPools, 2)
	}
	return s.table(t, 2)
}

func (s Status) table(t view.Table, trimOrder int) output.Section {
	if len(t.Rows) == 0 {
		return output.Section{}
	}
	return output.NewSection(s.st.Table(s.now, t, true), trimOrder)
}

func (s Status) events() output.Section {
	latest := output.NewSection(view.Each(s.res.GetEvents(), func(e *doproxyv1.Event) string { return EventLine(s.st, e) + "\n" }), 7)
	latest.KeepTail = true
	return latest
}
