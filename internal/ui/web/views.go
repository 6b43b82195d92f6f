package web

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	messages "github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// cluster is what every view is made of.
type cluster struct {
	Head         head
	Me           *pb.Identity
	Status       *pb.GetStatusResponse
	Certificates []*pb.SiteCertificate
	Traffic      view.Traffic // only in views that show it
	Findings     []view.Finding
	Work         []*pb.Operation // that is under way
}

// load asks for what all views need; events is how many of the last ones.
func (p *Page) load(r *http.Request, conn grpc.ClientConnInterface, at string, events int32) (c cluster, err error) {
	me, err := pb.NewAccessServiceClient(conn).GetIdentity(r.Context(), &pb.GetIdentityRequest{})
	if err != nil {
		return c, err
	}
	service := pb.NewClusterServiceClient(conn)
	if c.Status, err = service.GetStatus(r.Context(), &pb.GetStatusRequest{Events: events}); err != nil {
		return c, err
	}
	certificates, err := service.ListSiteCertificates(r.Context(), &pb.ListSiteCertificatesRequest{})
	if err != nil {
		return c, err
	}
	c.Certificates = certificates.GetCertificates()
	work, err := pb.NewOperationServiceClient(conn).ListOperations(r.Context(), &pb.ListOperationsRequest{})
	if err != nil {
		return c, err
	}
	c.Work = work.GetOperations()
	c.Findings = view.Findings(c.Status)
	c.Head, c.Me = p.head(r, ""), me
	c.Head.At, c.Head.Who, c.Head.Cluster = at, view.Identity(me), view.ClusterName(c.Status)
	return c, nil
}

// overview is the first page.
type overview struct {
	cluster
	Verdict   verdict
	Cards     []*card
	Offers    []offer
	Cost      int64
	Pools     []poolCard
	PoolTable view.Table
	Query     string
	Matches   int    // the pools that Query selects, of which the table may have fewer
	Span      string // a key of spans
	Timeline  *timeline
	Events    view.Table

	Monthly, MonthlyScope string
}

// verdict is the answer to the first question: is all well?
type verdict struct {
	Tone        view.Tone
	Short, Long string
}

type poolCard struct {
	*pb.Pool
	ID         string
	State      view.Cell
	Dots       []dot
	Each       int32 // droplets that one dot stands for
	Autoscaler string
	Chart      *timeline
	Split      string // the weights in effect, if the pool owns a split
}

// dot is one droplet, or a few like ones.
type dot struct {
	Kind string // serving, down, starting or leaving
}

const (
	maxDots  = 60
	maxCards = 6
	maxRows  = 15
)

func (p *Page) overview(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	c, err := p.load(r, conn, "./", 60)
	if err != nil {
		return nil, err
	}
	var history *pb.GetTrafficHistoryResponse
	var calls sync.WaitGroup
	span := min(cmp.Or(spans[r.FormValue("span")], time.Hour), time.Hour)
	calls.Go(func() { history = p.totals.load(r.Context(), conn, c.Me, span, p.Now()) })
	c.Traffic = loadTraffic(r.Context(), conn, "")
	calls.Wait()
	o := overview{cluster: c, Verdict: judge(c), Cost: max(c.Status.GetCostHourlyMicros(), c.Status.GetUsage().GetCostHourlyMicros()),
		Events: latest(c.Status.GetEvents()), Query: r.FormValue("q"), Span: r.FormValue("span"), Timeline: totalTimeline(history, p.Now())}
	o.Head.Title = o.Verdict.Short
	o.Monthly, o.MonthlyScope = view.ClusterMonthly(c.Status)
	if c.Status.GetPause() == nil {
		o.Offers = c.offers("", "pause")
	}
	o.Findings = c.Traffic.Findings(c.Findings)
	o.Cards, o.Work = p.cards(r.Context(), conn, c, o.Findings)
	pools := o.matchingPools(o.Query)
	o.Matches = len(pools)
	pools = pools[:min(len(pools), maxRows)]
	o.PoolTable = c.Traffic.PoolTable(pools)
	pools = pools[:min(len(pools), maxCards)]
	splits := view.LoadSplits(r.Context(), pb.NewRouteServiceClient(conn), pools...)
	for _, pool := range pools {
		o.Pools = append(o.Pools, p.card(pool, time.Hour, nil).withSplit(splits))
	}
	return o, nil
}

// card shows a pool with its size over a time; changes are those of its autoscaler.
func (p *Page) card(pool *pb.Pool, span time.Duration, changes []*pb.ScalingDecision) poolCard {
	card := poolCard{Pool: pool, ID: view.ID(pool.GetName()), State: view.PoolState(pool), Autoscaler: view.AutoscalerText(pool),
		Chart: sizeTimeline(append(p.history.since(p.Now().Add(-span), pool.GetName(), changes), momentOf(p.Now(), pool)))}
	all := pool.GetServing() + pool.GetStarting() + pool.GetLeaving()
	card.Each = max(1, (all+maxDots-1)/maxDots)
	for _, part := range []struct {
		kind string
		n    int32
	}{{"serving", pool.GetServing() - pool.GetUnhealthy()}, {"down", pool.GetUnhealthy()}, {"starting", pool.GetStarting()},
		{"leaving", pool.GetLeaving()}} {
		for range (part.n + card.Each - 1) / card.Each {
			card.Dots = append(card.Dots, dot{part.kind})
		}
	}
	return card
}

// Image returns the container image of the pool's latest generation, or "".
func (c poolCard) Image() string { return view.ImageText(c.GetTemplate()) }

// StartingText describes the droplets that do not serve yet. While creates fail, they may not exist.
func (c poolCard) StartingText() string {
	if c.GetCreateBackoff().GetMessage() != "" {
		return view.Number(int64(c.GetStarting())) + " pending"
	}
	return view.Number(int64(c.GetStarting())) + " starting"
}

func (c poolCard) withSplit(splits []*pb.Split) poolCard {
	for _, s := range splits {
		if s.GetName() == c.GetName() {
			c.Split = view.SplitText(s)
		}
	}
	return c
}

// judge says in a few words how the cluster is, and in a sentence what it does.
func judge(c cluster) verdict {
	var serving, starting, leaving int32
	var failing []string
	for _, p := range c.Status.GetPools() {
		serving, leaving = serving+p.GetServing()-p.GetUnhealthy(), leaving+p.GetLeaving()
		if p.GetCreateBackoff().GetMessage() == "" {
			starting += p.GetStarting()
		}
		if (poolCard{Pool: p}).IsFailing() && !p.GetWorker() {
			failing = append(failing, view.ID(p.GetName()))
		}
	}
	judged := view.Verdict(c.Status)
	v := verdict{Tone: judged.Tone, Short: judged.Text, Long: c.clientsText(judged.Tone, failing, serving)}
	if starting > 0 {
		v.Long += " Starting: " + view.Number(int64(starting)) + "."
	}
	if leaving > 0 {
		v.Long += " Being removed: " + view.Number(int64(leaving)) + "."
	}
	if view.IsStale(c.Status) {
		v.Long = "Pools and droplets show their last known state."
	}
	return v
}

// clientsText says what clients get. In an outage, it omits the counts of what works, which would read as reassurance.
func (c cluster) clientsText(health view.Tone, failingPools []string, serving int32) string {
	if len(failingPools) > 0 {
		return "Clients of " + view.Few(failingPools) + " get errors."
	}
	effect := messages.Capitalize(clusterImpact(c.Findings))
	switch {
	case effect == "":
		return c.capacityText(serving)
	case health == view.Bad:
		return effect + "."
	}
	return effect + ". " + c.capacityText(serving)
}

func (c cluster) capacityText(serving int32) string {
	balancers := 0
	for _, n := range c.Status.GetNodes() {
		if c.Traffic.NodeState(n).Tone == view.Good {
			balancers++
		}
	}
	verb := " distribute"
	if balancers == 1 {
		verb = " distributes"
	}
	return view.Count(balancers, "load balancer") + verb + " traffic across " + view.Count(serving, "droplet") + "."
}

// clusterImpact returns what the worst problem says of all clients, or "".
func clusterImpact(findings []view.Finding) string {
	if len(findings) == 0 {
		return ""
	}
	worst := findings[0]
	if worst.Tone == view.Quiet || isPool(worst.About) || !condition.Of(worst.Type).Paging.AddsImpact {
		return ""
	}
	return messages.FirstSentence(worst.Condition.GetMessage())
}

// poolsView lists every pool.
type poolsView struct {
	cluster
	Query     string
	PoolTable view.Table
}

func (p *Page) pools(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	c, err := p.load(r, conn, "pools", 1)
	if err != nil {
		return nil, err
	}
	c.Traffic = loadTraffic(r.Context(), conn, "")
	v := poolsView{cluster: c, Query: r.FormValue("q")}
	v.Head.Title = "Pools"
	v.PoolTable = view.NewTable(c.matchingPools(v.Query), (*pb.Pool).GetName, view.WithTraffic(c.Traffic, poolColumns, view.TrafficSummary))
	return v, nil
}

// poolColumns say what each pool runs, for which requests, and at what cost.
var poolColumns = []view.Column[*pb.Pool]{
	{Head: "Pool", Cell: func(p *pb.Pool) view.Cell { return view.Cell{Text: view.ID(p.GetName()), Name: p.GetName()} }},
	{Head: "State", Cell: view.PoolState},
	{Head: "Routes", Cell: func(p *pb.Pool) view.Cell { return view.Cell{Text: poolCard{Pool: p}.RouteSummary()} }},
	{Head: "Image", Spare: true, Cell: func(p *pb.Pool) view.Cell {
		image, _, _ := strings.Cut(p.GetTemplate().GetContainer().GetImage(), "@")
		return view.Cell{Text: cmp.Or(image, p.GetTemplate().GetImage())}
	}},
	{Head: "Monthly", Right: true, Spare: true, Cell: func(p *pb.Pool) view.Cell {
		if p.GetMembers() != nil {
			return view.Cell{}
		}
		return view.Cell{Text: view.PoolMonthly(p)}
	}},
}

// poolView is one pool with its droplets.
type poolView struct {
	cluster
	poolCard
	Own                        []view.Finding
	Cards                      []*card
	Span                       string // a key of spans
	Statistics                 []fact
	Timeline                   *timeline
	DropletTraffic             view.Table
	Rollout                    *pb.Rollout
	Measures, Samples, Changes view.Table
	Droplets, Events           view.Table
	More                       bool // there are more droplets than the table has
	Release                    release
	Logs                       logs
	MayScale                   bool
	Offers, RolloutOffers      []offer
}

// IsFailing reports whether the pool's clients get errors.
func (c poolCard) IsFailing() bool {
	return view.HasType(inventory.EventPoolDown, inventory.EventPoolErrors)(c.GetTrafficProblem())
}

const maxDroplets = 200

func (p *Page) pool(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	c, err := p.load(r, conn, "pools", maxEvents)
	if err != nil {
		return nil, err
	}
	name := api.PoolName(r.PathValue("pool"))
	pools := pb.NewPoolServiceClient(conn)
	pool, err := pools.GetPool(r.Context(), &pb.GetPoolRequest{Name: name})
	if err != nil {
		return nil, err
	}
	autoscaler := &pb.Autoscaler{}
	if pool.GetAutoscaling() != nil {
		if autoscaler, err = pools.GetAutoscaler(r.Context(), &pb.GetAutoscalerRequest{Name: api.AutoscalerName(view.ID(name))}); err != nil {
			return nil, err
		}
	}
	v := poolView{cluster: c, Span: r.FormValue("span"), Rollout: pool.GetActiveRollout()}
	span := cmp.Or(spans[v.Span], time.Hour)
	v.poolCard = p.card(pool, span, autoscaler.GetChanges()).withSplit(view.LoadSplits(r.Context(), pb.NewRouteServiceClient(conn), pool))
	v.Work = slices.DeleteFunc(v.Work, func(o *pb.Operation) bool { return o.GetTarget() != name })
	v.Head.Title, v.MayScale = v.ID, c.may("scale", name)
	if pool.GetPause() == nil {
		v.Offers = c.offers(name, "pause-pool")
	}
	v.RolloutOffers = append(c.offers(name, rolloutActions(v.Rollout)...), c.lastGoodRollback(name, v.Rollout)...)
	v.Own = view.PoolFindings(pool)
	if len(v.Own) > 0 && v.Own[0].Tone != view.Quiet {
		v.State.Tone = v.Own[0].Tone
	}
	droplets, err := pb.NewDropletServiceClient(conn).ListDroplets(r.Context(), &pb.ListDropletsRequest{Parent: name, PageSize: maxDroplets})
	if err != nil {
		return nil, err
	}
	isOfAll := func(c view.Column[*pb.Droplet]) bool { return c.Head == "Pool" }
	servers, columnsOf := droplets.GetDroplets(), view.DropletColumns
	if pool.GetMembers() != nil {
		servers, columnsOf = droplets.GetMembers(), view.PoolMemberColumns
	}
	columns := slices.DeleteFunc(columnsOf(servers), isOfAll)
	v.Droplets = view.NewTable(servers, (*pb.Droplet).GetHostname, columns)
	v.Own = view.WithDroplets(v.Own, servers, c.Status.GetPools()...)
	var calls sync.WaitGroup
	filter := url.Values{}
	if v.IsFailing() && pool.GetBackend().GetTcpPort() == 0 {
		filter.Set("status", "5xx")
	}
	calls.Go(func() { v.Logs = c.loadLogs(r.Context(), conn, pool, filter, excerptLines) })
	calls.Go(func() { v.Release = c.loadRelease(r.Context(), conn, pool) })
	v.addTraffic(r.Context(), conn, span, p.Now())
	calls.Wait()
	v.Cards, v.Work = p.cards(r.Context(), conn, v.cluster, v.Own)
	v.Head.IsCostly = span > time.Hour || v.Logs.isCostly(pool)
	v.DropletTraffic = v.Traffic.DropletTable(servers)
	v.More = droplets.GetNextPageToken() != ""
	v.Measures = view.NewTable(v.Rollout.GetAnalysis().GetMeasures(), (*pb.CanaryMeasure).GetName, view.MeasureColumns)
	v.Samples = view.NewTable(autoscaler.GetSamples(), (*pb.LoadSample).GetNode, view.SampleColumns)
	changes := slices.Clone(autoscaler.GetChanges())
	slices.Reverse(changes)
	v.Changes = view.NewTable(changes[:min(len(changes), 8)], func(d *pb.ScalingDecision) string { return d.GetTime().String() },
		view.ChangeColumns)
	v.Events, err = c.poolEvents(r.Context(), conn, name)
	return v, err
}

// rolloutActions are those that a rollout under way allows.
func rolloutActions(r *pb.Rollout) (all []string) {
	if r == nil {
		return nil
	}
	if r.GetPhase() == "canary" {
		all = append(all, "promote")
	}
	if r.GetPause() != nil {
		all = append(all, "resume-rollout")
	} else {
		all = append(all, "pause-rollout")
	}
	return all
}

// balancersView has where clients come in.
type balancersView struct {
	cluster
	Cards                                      []*card
	Nodes, Versions, Addresses, Records, Sites view.Table
	Etcd                                       view.Table
	EtcdNotes                                  []view.Cell
}

func (p *Page) balancers(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	c, err := p.load(r, conn, "balancers", 1)
	if err != nil {
		return nil, err
	}
	c.Traffic = loadTraffic(r.Context(), conn, "")
	columns := c.Traffic.NodeColumns(c.Status.GetInventoryRevision())
	// The columns after the addresses describe the software, and get a table of their own.
	software := 1 + slices.IndexFunc(columns, func(c view.Column[*pb.Node]) bool { return c.Head == "Holds" })
	v := balancersView{cluster: c,
		Nodes:     view.NewTable(c.Nodes(), (*pb.Node).GetName, slices.Concat(columns[:software], c.nodeActions())),
		Versions:  view.NewTable(c.Nodes(), (*pb.Node).GetName, slices.Concat(columns[:1], columns[software:])),
		Addresses: view.NewTable(view.ReservedIPs(c.Status), (*pb.ReservedIp).GetAddress, view.AddressColumns),
		Records: view.NewTable(view.DNSRecords(c.Status), func(d *pb.DnsRecord) string { return d.GetFqdn() + "-" + d.GetAddress() },
			view.RecordColumns(c.Status)),
		Sites: view.NewTable(c.Certificates, (*pb.SiteCertificate).GetHost, view.CertificateColumns(p.Now())),
	}
	v.Work = slices.DeleteFunc(v.Work, func(o *pb.Operation) bool { return isPool(o.GetTarget()) })
	isOfPool := func(f view.Finding) bool { return isPool(f.About) }
	v.Cards, v.Work = p.cards(r.Context(), conn, v.cluster, slices.DeleteFunc(c.Findings, isOfPool))
	v.Head.Title = "Load balancers"
	v.addEtcd(r, conn)
	return v, nil
}

// addEtcd adds etcd's members. The page works without them, as for a caller who is limited to some pools.
func (v *balancersView) addEtcd(r *http.Request, conn grpc.ClientConnInterface) {
	if v.Status.GetStore() != "etcd" || len(v.Me.GetPools()) > 0 {
		return
	}
	store, err := pb.NewStoreServiceClient(conn).GetStore(r.Context(), &pb.GetStoreRequest{})
	if err != nil {
		return
	}
	v.Etcd = view.NewTable(store.GetEtcd().GetMembers(),
		func(m *pb.EtcdMember) string { return m.GetId() + m.GetEndpoint() }, view.EtcdColumns)
	v.EtcdNotes = view.EtcdNotes(store.GetEtcd())
}

// nodeActions is a column with what the caller may do with a load balancer; none if that is nothing.
func (c cluster) nodeActions() []view.Column[*pb.Node] {
	if !c.may("drain", "nodes/any") {
		return nil
	}
	return []view.Column[*pb.Node]{{Head: actionHead, Cell: func(n *pb.Node) view.Cell {
		if n.GetDrainTime() != nil {
			return view.Cell{Text: "Undrain", Name: "change/undrain?name=" + n.GetName()}
		}
		return view.Cell{Text: "Drain", Name: "change/drain?name=" + n.GetName()}
	}}}
}

// pool returns a pool by its name; nil if there is none, which the getters of a message take.
func (c cluster) pool(name string) *pb.Pool {
	for _, p := range c.Status.GetPools() {
		if p.GetName() == name {
			return p
		}
	}
	return nil
}

// held returns the droplets of a pool that the scale-in guard holds, each once.
func (c cluster) held(pool string) (names []string) {
	conditions := slices.Clone(c.Status.GetConditions())
	for _, node := range c.Status.GetNodes() {
		conditions = append(conditions, node.GetConditions()...)
	}
	for _, condition := range conditions {
		if condition.GetPool() == pool {
			names = append(names, condition.GetHeldDroplets()...)
		}
	}
	return lists.Set(names)
}

// Names are those in DNS that lead to the cluster, each once.
func (c cluster) Names() (names []string) {
	for _, r := range c.Status.GetDnsRecords() {
		if !slices.Contains(names, r.GetFqdn()) {
			names = append(names, r.GetFqdn())
		}
	}
	return names
}

// Nodes are the load balancers by name.
func (c cluster) Nodes() []*pb.Node {
	return slices.SortedFunc(slices.Values(c.Status.GetNodes()), func(a, b *pb.Node) int { return cmp.Compare(a.GetName(), b.GetName()) })
}
