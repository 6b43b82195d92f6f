package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// StatusLines are a cluster as programs read it: each line begins with what it is about.
func StatusLines(now time.Time, s *pb.GetStatusResponse) string {
	var b strings.Builder
	if p := s.GetPause(); p != nil {
		fmt.Fprintf(&b, "paused: since %s (asked: %s, reason: %s)\n", Stamp(p.GetStartTime()), dash(ID(p.GetNode())), dash(p.GetReason()))
	}
	b.WriteString(line("cluster: "+dash(s.GetCluster()), "uid", dash(s.GetUid()), "store", dash(s.GetStore()), "revision", s.GetRevision(),
		"cost", Hourly(s.GetCostHourlyMicros()), "asked", dash(ID(s.GetNode()))))
	b.WriteString("usage: " + UsageText(s) + "\n")
	if s.GetStoreError() != "" {
		fmt.Fprintf(&b, "store: out of reach since %s: %s\n", Stamp(s.GetStoreErrorTime()), s.GetStoreError())
		b.WriteString(strings.TrimSuffix("warning: the leader, nodes and pools below are the last known state: "+storeFix(s), ": ") + "\n")
	} else if IsStale(s) {
		b.WriteString("warning: the leader, nodes and pools below are the last known state: the store is read-only\n")
	}
	b.WriteString("leader: " + ID(cmp.Or(s.GetLeader(), "none")) + "\n")
	b.WriteString(backupLine(now, s.GetBackup()))
	if s.GetCloudError() != "" {
		b.WriteString("cloud: " + s.GetCloudError() + "\n")
	}
	for _, u := range s.GetUnreadable() {
		fmt.Fprintf(&b, "unreadable: %s: %s\n", u.GetKey(), u.GetError())
	}
	ttl := ttls(s)
	return b.String() + Each(s.GetConditions(), func(c *pb.Condition) string { return conditionLine(c, "") }) +
		WarningLines(s.GetPools()...) +
		Each(s.GetNodes(), func(n *pb.Node) string { return NodeLine(now, n) }) +
		Each(ReservedIPs(s), addressLine) +
		Each(DNSRecords(s), func(r *pb.DnsRecord) string { return recordLine(r, ttl[r.GetFqdn()]) }) +
		Each(s.GetPools(), func(p *pb.Pool) string { return poolStatusLine(now, p, s.GetConditions()) }) +
		SiteLines(s) + Each(s.GetNodes(), regionLines) + healthLines(s.GetHealth()) +
		Each(s.GetEvents(), func(e *pb.Event) string { return "event: " + EventLine(e) + "\n" })
}

// IsStale reports whether a status has outdated reports, because the store cannot be read or the nodes cannot write to it.
func IsStale(s *pb.GetStatusResponse) bool {
	return s.GetStoreError() != "" || slices.ContainsFunc(s.GetConditions(), HasType(condition.StoreReadOnly))
}

func regionLines(n *pb.Node) string {
	return Each(n.GetRegions(), func(r *pb.RegionHealth) string {
		return line("region: "+r.GetRegion(), "pool", ID(r.GetPool()), "node", ID(n.GetName()), "node's region", dash(n.GetRegion()),
			"serving", r.GetServing(), "up", r.GetUp(), "latency", dash(latency(r)))
	})
}

// UsageText is what is spent, and what of the limits is used.
func UsageText(s *pb.GetStatusResponse) string {
	u, limits := s.GetUsage(), s.GetSettings().GetLimits()
	cost, droplets := s.GetCostHourlyMicros(), int32(0)
	for _, p := range s.GetPools() {
		droplets += p.GetServing() + p.GetStarting() + p.GetLeaving()
	}
	if u != nil {
		droplets = u.GetDroplets()
		cost = max(cost, u.GetCostHourlyMicros())
	}
	text := Money(cost) + " an hour"
	if limits.GetCostHourlyMicros() > 0 {
		text += " of " + Money(limits.GetCostHourlyMicros())
	}
	text += ", " + ofLimit(droplets, limits.GetDroplets(), "droplet")
	if u.GetCreates() > 0 || limits.GetCreatesHourly() > 0 {
		text += ", " + ofLimit(u.GetCreates(), limits.GetCreatesHourly(), "create") + " in this hour"
	}
	if u.GetApiLimit() > 0 {
		text += fmt.Sprintf(", API %s of %s calls left", Number(int64(u.GetApiRemaining())), Number(int64(u.GetApiLimit())))
	}
	return text
}

// ofLimit counts a thing, of how many if there is a limit.
func ofLimit(n, limit int32, noun string) string {
	if limit == 0 {
		return Counted(n, noun)
	}
	return fmt.Sprintf("%d of %s", n, Counted(limit, noun))
}

// Regions has a row for each pool and region, with how many droplets each node finds up there, and how long their health checks take. It
// has none if no pool serves in more than one region.
func Regions(nodes []*pb.Node) Table {
	t := Table{Heads: []Head{{Text: "Pool"}, {Text: "Region"}}}
	rows := map[string]int{}
	for _, n := range nodes {
		if len(n.GetRegions()) == 0 {
			continue
		}
		t.Heads = append(t.Heads, Head{Text: ID(n.GetName()) + inBrackets(n.GetRegion()), IsName: true})
		for i := range t.Rows {
			t.Rows[i].Cells = append(t.Rows[i].Cells, Cell{})
		}
		for _, r := range n.GetRegions() {
			key := r.GetPool() + "/" + r.GetRegion()
			i, isKnown := rows[key]
			if !isKnown {
				i = len(t.Rows)
				rows[key] = i
				t.Rows = append(t.Rows, Row{ID: key, Cells: make([]Cell, len(t.Heads))})
				t.Rows[i].Cells[0].Text, t.Rows[i].Cells[1].Text = ID(r.GetPool()), r.GetRegion()
			}
			t.Rows[i].Cells[len(t.Heads)-1] = regionCell(r)
		}
	}
	return t
}

func regionCell(r *pb.RegionHealth) Cell {
	c := Cell{Text: fmt.Sprintf("%d of %d up", r.GetUp(), r.GetServing())}
	if r.GetLatency() != nil {
		c.Text += ", " + latency(r)
	}
	switch {
	case r.GetUp() == 0:
		c.Tone = Bad
	case r.GetUp() < r.GetServing():
		c.Tone = Warn
	}
	return c
}

func latency(r *pb.RegionHealth) string {
	if r.GetLatency() == nil {
		return ""
	}
	return api.FormatDuration(r.GetLatency().AsDuration())
}

// ClusterName returns the name that people know the cluster by, which is also in its notifications.
func ClusterName(s *pb.GetStatusResponse) string {
	if s.GetCluster() == "default" && s.GetLaunchName() != "" {
		return s.GetLaunchName()
	}
	return s.GetCluster()
}
