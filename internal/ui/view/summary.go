package view

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/siteurl"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Fact is one row of a summary. A fact without a value is not shown.
type Fact struct{ Label, Value string }

// PoolFacts summarize a pool. s may be nil.
func PoolFacts(p *pb.Pool, s *pb.GetStatusResponse) []Fact {
	if members := p.GetMembers(); members != nil {
		return []Fact{{"Members", memberSources(members)}, {"URL", poolAddress(p, s)}}
	}

	t := p.GetTemplate()
	size := fmt.Sprintf("%d × %s in %s", p.GetDesired(), fieldOf(t, made.GetSize), fieldOf(t, made.GetRegion))
	if p.GetAutoscaling() != nil {
		size += fmt.Sprintf(", %d to %d with autoscaling", p.GetMin(), p.GetMax())
	}
	cost := ""
	if hourly := p.GetCostHourlyMicros(); hourly > 0 {
		cost = fmt.Sprintf("%s an hour, about %s a month", Money(hourly), PoolMonthly(p))
	}
	image := cmp.Or(ImageName(t), fieldOf(t, made.GetImage))
	return []Fact{{"Image", image}, {"Size", size}, {"Cost", cost}, {"URL", poolAddress(p, s)}}
}

// memberSources names the addresses and the tag that select a pool's existing servers.
func memberSources(m *pb.PoolMembers) string {
	sources := slices.Clone(m.GetAddresses())
	if m.GetTag() != "" {
		sources = append(sources, "droplets tagged "+m.GetTag())
	}
	return Few(sources)
}

// ClusterFacts summarize the sites, the load balancers and the cost of a cluster whose nodes are all in service.
func ClusterFacts(s *pb.GetStatusResponse) []Fact {
	addresses := lists.Map(ReservedIPs(s), func(ip *pb.ReservedIp) string { return ip.GetAddress() + " on " + ID(ip.GetNode()) })
	nodes := ""
	if names := lists.Map(s.GetNodes(), nodeLabel); len(names) > 0 {
		nodes = fmt.Sprintf("%d in service: %s", len(names), Few(names))
	}
	return append(urlFacts(s), Fact{"Reserved IP", Few(addresses)}, Fact{"Load balancers", nodes}, Fact{"Cost", ClusterCostText(s)})
}

// urlFacts has each pool's URL, or the cluster's address if no pool has one. Workers alone have no address.
func urlFacts(s *pb.GetStatusResponse) []Fact {
	takesRequests := func(p *pb.Pool) bool { return !p.GetWorker() }
	if pools := s.GetPools(); len(pools) > 0 && !slices.ContainsFunc(pools, takesRequests) {
		return nil
	}
	switch sites := Sites(s); len(sites) {
	case 0:
		return []Fact{{"URL", siteurl.Join(s, "http", guessHosts(s).RoundRobin, "")}}
	case 1:
		return []Fact{{"URL", sites[0].URL}}
	default:
		facts := lists.Map(sites, func(site Site) Fact { return Fact{Value: site.URL + inBrackets(site.Pool)} })
		facts[0].Label = "URLs"
		return facts
	}
}

// SiteFacts are a pool's URL and its missing DNS records. There are none if s is nil, because the scheme is then unknown.
func SiteFacts(p *pb.Pool, s *pb.GetStatusResponse) []Fact {
	if s == nil {
		return nil
	}
	records := lists.Map(MissingRecordNotes(p, s), func(note string) Fact { return Fact{"DNS", note} })
	return append([]Fact{{"URL", PoolURL(p, s)}}, records...)
}

// BriefPoolColumns are those of pools in a cluster's summary.
var BriefPoolColumns = []Column[*pb.Pool]{
	id("Pool", (*pb.Pool).GetName),
	{Head: "State", Cell: PoolState},
	text("Image", func(p *pb.Pool) string { return shortImage(p.GetTemplate()) }).spare(),
	text("Cost", func(p *pb.Pool) string { return ifManaged(p, Hourly(p.GetCostHourlyMicros())) }).spare(),
}

// shortImage returns the last part of the name of a template's container image, cut to fit a column. It is empty without a container.
func shortImage(t *pb.Template) string {
	const most = 24
	if ImageName(t) == "" {
		return ""
	}
	name := []rune(path.Base(ImageName(t)))
	if len(name) > most {
		return string(name[:most-1]) + "…"
	}
	return string(name)
}
