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

// assumedHeight is that of a terminal that does not report its own.
const assumedHeight = 24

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
	s.findings = s.traffic.Findings(view.Findings(s.res))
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
	if s.st.Brief && s.st.Height == 0 {
		s.st.Height = assumedHeight
	}
	if !s.st.Brief || !s.isAllWell() {
		return s.Fitted()
	}

	st, res := s.st, s.res
	verdict := view.Verdict(res)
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
	isHealthy := view.Verdict(s.res).Tone == view.Good
	return isHealthy && !hasProblem && !s.hasNodeOut() && view.AreAddressesAssigned(s.res)
}

func (s Status) hasNodeOut() bool {
	return slices.ContainsFunc(s.res.GetNodes(), func(n *doproxyv1.Node) bool { return s.traffic.NodeState(n).Tone != view.Good })
}

func (s Status) moreHint() string { return s.st.Dim(s.st.Clip("More: doproxy status --verbose")) }

// Fitted omits details to fit the terminal's height, if it has one. It always lists every problem, pool and node that is out of
// service, and leaves the worst problem and its fix on the screen.
func (s Status) Fitted() []string {
	height := s.st.Height - 1 // for the prompt
	if all := s.full(); height <= 0 || len(all) <= height {
		return all
	}
	height-- // for the hint
	sections, fits := s.abridge(height, s.essentials, len(s.findings), min(1, len(s.findings)))
	if !fits && !s.hasNodeOut() {
		sections, fits = s.abridge(height, s.withoutNodeTable, min(1, len(s.findings)))
	}
	if !fits {
		return append(s.join(0, append(s.essentials(output.Section{}), s.worstLast(height))...), s.moreHint())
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

	others := output.NewSection(s.headlines(s.lesser()), 1)
	others.Attached = true
	worst := output.NewSection(s.worst(s.st.Height/2), 0)
	return s.join(s.st.Height-1, s.head(view.UsageText(s.res)), worst, others, s.nodeTable(), s.poolTable())
}

// worstLast lists the problems for a status that scrolls.
func (s Status) worstLast(height int) output.Section {
	lesser := slices.Clone(s.lesser())
	slices.Reverse(lesser)
	return output.NewSection(s.st.Findings(s.now, lesser)+s.worst(height), 0)
}

// worst formats the first problem, without its other symptoms if it would be taller than height.
func (s Status) worst(height int) string {
	if len(s.findings) == 0 {
		return ""
	}
	f := s.findings[0]
	if text := s.st.Findings(s.now, []view.Finding{f}); strings.Count(text, "\n") <= height {
		return text
	}
	f.Related = nil
	return s.st.Findings(s.now, []view.Finding{f})
}

func (s Status) lesser() []view.Finding { return s.findings[min(1, len(s.findings)):] }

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
	}, len(s.findings), min(1, len(s.findings)), 0)
	return s.fill(s.join(height, sections...), height, s.events())
}

// abridge shortens the problems until the layout fits. Each of its tries is how many problems stay whole.
func (s Status) abridge(height int, layout func(problems output.Section) []output.Section, tries ...int,
) (sections []output.Section, fits bool) {
	for _, whole := range tries {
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
	return []output.Section{s.head(view.UsageText(s.res)), problems, s.nodeTable(), s.poolTable()}
}

// withoutNodeTable is essentials for a cluster whose nodes are all in service.
func (s Status) withoutNodeTable(problems output.Section) []output.Section {
	nodes := view.Count(len(s.res.GetNodes()), "load balancer") + " in service"
	return []output.Section{s.head(view.UsageText(s.res) + "\n" + nodes), problems, s.poolTable()}
}

func (s Status) nodeTable() output.Section {
	return s.table(output.TableOf(s.res.GetNodes(), s.traffic.NodeColumns(s.res.GetInventoryRevision())), 3)
}

func (s Status) poolTable() output.Section {
	pools := view.ProblemsFirst(s.traffic, s.res.GetPools(), view.PoolState)
	return s.pools(output.TableOf(pools, view.WithTraffic(s.traffic, view.PoolColumns, view.TrafficSummary)))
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
	verdict := view.Verdict(res)
	head[0] += ": " + st.Tone(verdict.Tone, verdict.Text)
	return output.NewSection(st.Text(strings.Join(head, "  ·  ")+"\n"+subtitle), 0)
}

// problems shows the first few problems whole, and one line of each other.
func (s Status) problems(whole int) output.Section {
	return output.NewSection(s.st.Findings(s.now, s.findings[:whole])+s.headlines(s.findings[whole:]), 1)
}

func (s Status) headlines(findings []view.Finding) string {
	unwrapped := s.st
	unwrapped.Width = 0
	return s.clip(view.Each(findings, func(f view.Finding) string { return unwrapped.Note(f.Tone, f.Text(s.now)) }))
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
