package cli

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// clusterFake is what a fake has beside pools and droplets.
type clusterFake struct {
	settings   *doproxyv1.Settings
	usage      *doproxyv1.Usage
	paused     *doproxyv1.Pause
	stopped    map[string]bool // pools that create nothing
	conditions []*doproxyv1.Condition
	ips        []*doproxyv1.ReservedIp
	records    []*doproxyv1.DnsRecord
	forecast   *doproxyv1.Forecast // of every request that is only checked
	verified   *doproxyv1.VerifyResponse
	lost       string // the uid that a node without a store remembers
	adopts     int    // droplets that a rebuild finds
	expects    int32  // droplets that it expects
	installed  string // the version that a restarted agent has
	stuck      string // a node whose agent does not come back
	restart    inventory.State

	restartWarning func(*doproxyv1.Node) string // of a drain; may be nil
}

func newClusterFake() clusterFake {
	return clusterFake{
		settings: &doproxyv1.Settings{Etag: "s1"}, stopped: map[string]bool{},
		verified: &doproxyv1.VerifyResponse{Droplets: 12, Nodes: 3},
	}
}

// guard is a condition of the scale-in guard.
func guard(names ...string) *doproxyv1.Condition {
	return &doproxyv1.Condition{
		Key: "surplus/web", Type: "fleet.held", Pool: "pools/web", StartTime: timestamppb.New(epoch.Add(-12 * time.Minute)), HeldDroplets: dropletNames(names...),
		Message: fmt.Sprintf("%d of 8 serving droplets are surplus although nobody asked for it", len(names)),
		Fix:     "remove them with `doproxy confirm web`, or say how many are wanted with `doproxy scale web=N`",
	}
}

// dropletNames are the full names of droplets of the pool web.
func dropletNames(hostnames ...string) []string {
	names := make([]string, len(hostnames))
	for i, hostname := range hostnames {
		names[i] = "pools/web/droplets/" + hostname
	}
	return names
}

// entry fills the entry point of a fake.
func (f *fake) entry() {
	f.settings = &doproxyv1.Settings{
		Limits: &doproxyv1.Limits{Droplets: new(int32(50)), CostHourlyMicros: 500_000, CreatesHourly: new(int32(20))},
		Ingress: &doproxyv1.Ingress{
			ReservedIps: []string{"45.55.96.47", "45.55.96.48", "2604:a880:800:14::42"},
			Dns:         []*doproxyv1.DnsName{{Domain: "example.com", Name: "www"}, {Domain: "example.com", Name: "@", Ttl: durationpb.New(30 * time.Second)}},
			FailAfter:   durationpb.New(time.Second),
		}, Etag: "s1",
	}
	f.usage = &doproxyv1.Usage{Droplets: 14, CostHourlyMicros: 120_000, Creates: 3, ApiLimit: 5000, ApiRemaining: 4812}
	at := func(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(epoch.Add(-d)) }
	f.ips = []*doproxyv1.ReservedIp{
		{Name: "reservedIps/45.55.96.47", Address: "45.55.96.47", Node: "nodes/lb1", AssignTime: at(12 * time.Minute), PreviousNode: "nodes/lb2", Reason: "HAProxy of lb2 failed", VerifyTime: at(12 * time.Minute)},
		{Name: "reservedIps/45.55.96.48", Address: "45.55.96.48", Node: "nodes/lb3", AssignTime: at(3 * time.Second), Reason: "asked for", RequestedNode: "nodes/lb3", Error: "422 The droplet is locked by another event"},
	}
	f.records = []*doproxyv1.DnsRecord{
		{Fqdn: "www.example.com", Address: "104.131.0.1", Node: "nodes/lb1", Id: 1, CreateTime: at(3 * time.Hour)},
		{Fqdn: "www.example.com", Address: "104.131.0.2", Node: "nodes/lb2", Id: 2, CreateTime: at(3 * time.Hour), Leaving: true, Reason: "lb2 is drained", Error: "429 Too many requests"},
	}
	f.nodes[0].ReservedIps = []string{"reservedIps/45.55.96.47", "reservedIps/45.55.96.49"}
}

func (f *fake) fillStatus(res *doproxyv1.GetStatusResponse) {
	res.Conditions, res.Usage, res.Settings, res.Pause = f.conditions, f.usage, f.settings, f.paused
	res.ReservedIps, res.DnsRecords = f.ips, f.records
}

func (f *fake) predict(validate bool) *doproxyv1.Forecast {
	if validate {
		return f.forecast
	}
	return nil
}

func (f *fake) ListNodes(_ context.Context, req *doproxyv1.ListNodesRequest) (*doproxyv1.ListNodesResponse, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	nodes := lists.Map(f.nodes, f.diagnosedNode)
	if req.GetPageToken() == "" && len(nodes) > 1 {
		return &doproxyv1.ListNodesResponse{Nodes: nodes[:1], NextPageToken: "1"}, nil
	}
	return &doproxyv1.ListNodesResponse{Nodes: nodes[min(1, len(nodes)-1):]}, nil
}

func (f *fake) node(name string) (*doproxyv1.Node, error) {
	for _, n := range f.nodes {
		if n.GetName() == name {
			return n, nil
		}
	}
	return nil, missing(name, "there is no node %q", output.NodeID(name))
}

func (f *fake) DrainNode(req *doproxyv1.DrainNodeRequest, stream grpc.ServerStreamingServer[doproxyv1.DrainNodeResponse]) error {
	if err := f.begin(req); err != nil {
		return err
	}
	return f.drainNode(req, stream)
}

func (f *fake) drainNode(req *doproxyv1.DrainNodeRequest, stream grpc.ServerStreamingServer[doproxyv1.DrainNodeResponse]) error {
	node, err := f.node(req.GetName())
	if err != nil {
		return err
	}
	m := &doproxyv1.DrainNodeResponse{
		Node: node, Sessions: 12, DnsExpireTime: timestamppb.New(f.now().Add(43 * time.Second)),
		ReservedIps: []*doproxyv1.ReservedIp{{Address: "45.55.96.47", Node: node.GetName()}},
		DnsRecords:  []*doproxyv1.DnsRecord{{Fqdn: "www.example.com", Address: "104.131.0.2", Node: node.GetName()}},
	}
	if f.restartWarning != nil {
		m.RestartWarning = f.restartWarning(node)
	}
	if !req.GetValidateOnly() {
		f.mu.Lock()
		node.DrainTime, node.DrainReason = timestamppb.New(f.now()), req.GetReason()
		m.Node = proto.CloneOf(node)
		f.mu.Unlock()
	}
	for n := range 4 {
		if f.step != nil {
			if err := f.step(n); err != nil {
				return err
			}
		}
		switch n {
		case 1:
			m.ReservedIps, m.DnsRecords, m.Conditions = nil, nil, []*doproxyv1.Condition{{Message: "1 WebSocket is open"}}
		case 2:
			m.Sessions, m.Conditions = 1, nil
		case 3:
			m.Sessions, m.DnsExpireTime, m.Done = 0, nil, true
		}
		if err := stream.Send(m); err != nil {
			return err
		}
		if req.GetNoWait() || req.GetValidateOnly() {
			return nil
		}
		if !f.rest(stream.Context()) {
			return stream.Context().Err()
		}
	}
	return nil
}

func (f *fake) UndrainNode(_ context.Context, req *doproxyv1.UndrainNodeRequest) (*doproxyv1.Node, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	node, err := f.node(req.GetName())
	if err == nil && !req.GetValidateOnly() {
		node.DrainTime, node.DrainReason, node.DrainedForRestart = nil, "", false
	}
	return proto.CloneOf(node), err
}

func (f *fake) GetNode(_ context.Context, req *doproxyv1.GetNodeRequest) (*doproxyv1.Node, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.node(req.GetName())
	if err != nil {
		return nil, err
	}
	return f.diagnosedNode(n), nil
}

func (f *fake) DeleteNode(_ context.Context, req *doproxyv1.DeleteNodeRequest) (*emptypb.Empty, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	node, err := f.node(req.GetName())
	if err == nil && node.GetSilentTime() == nil {
		err = refusal(codes.FailedPrecondition, "NODE_ALIVE", output.NodeID(req.GetName())+" is alive", "name", "end its agent first, or drain it")
	}
	return &emptypb.Empty{}, err
}

func (f *fake) Failover(req *doproxyv1.FailoverRequest, stream grpc.ServerStreamingServer[doproxyv1.FailoverResponse]) error {
	if err := f.begin(req); err != nil {
		return err
	}
	return f.failover(req, stream)
}

func (f *fake) failover(req *doproxyv1.FailoverRequest, stream grpc.ServerStreamingServer[doproxyv1.FailoverResponse]) error {
	f.mu.Lock()
	i := slices.IndexFunc(f.ips, func(ip *doproxyv1.ReservedIp) bool { return ip.GetName() == req.GetName() })
	if i < 0 {
		f.mu.Unlock()
		return status.Errorf(codes.NotFound, "there is no reserved IP %s", req.GetName())
	}
	ip, to := f.ips[i], req.GetNode()
	if to == "" {
		to = "nodes/lb2"
	}
	f.mu.Unlock()
	for n := range 3 {
		if f.step != nil {
			if err := f.step(n); err != nil {
				return err
			}
		}
		f.mu.Lock()
		switch {
		case req.GetValidateOnly():
		case n == 0:
			ip.RequestedNode = "nodes/-"
			if req.GetNode() != "" {
				ip.RequestedNode = req.GetNode()
			}
		case n == 1:
			ip.RequestedNode, ip.PreviousNode, ip.Node, ip.VerifyTime, ip.Error = "", ip.Node, to, nil, ""
		default:
			ip.VerifyTime = timestamppb.New(f.now())
		}
		m := &doproxyv1.FailoverResponse{ReservedIp: proto.Clone(ip).(*doproxyv1.ReservedIp), Done: n == 2}
		f.mu.Unlock()
		if req.GetValidateOnly() {
			m.TargetNode = to
		}
		if err := stream.Send(m); err != nil {
			return err
		}
		if req.GetNoWait() || req.GetValidateOnly() {
			return nil
		}
		if !f.rest(stream.Context()) {
			return stream.Context().Err()
		}
	}
	return nil
}

func (f *fake) GetSettings(_ context.Context, req *doproxyv1.GetSettingsRequest) (*doproxyv1.Settings, error) {
	return f.settings, f.begin(req)
}

func (f *fake) Export(req *doproxyv1.ExportRequest, stream grpc.ServerStreamingServer[doproxyv1.ExportResponse]) error {
	if err := f.begin(req); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	send := func(m *doproxyv1.ExportResponse) error {
		m.Cluster, m.Uid, m.Node, m.StoreError = "demo", "01JUID", "nodes/lb2", f.storeErr
		return stream.Send(m)
	}
	if err := send(&doproxyv1.ExportResponse{Object: &doproxyv1.ExportResponse_Settings{Settings: f.settings}}); err != nil {
		return err
	}
	if f.newKind != "" {
		return send(&doproxyv1.ExportResponse{Kind: f.newKind})
	}
	for _, p := range f.pools {
		if err := send(&doproxyv1.ExportResponse{Object: &doproxyv1.ExportResponse_Pool{Pool: f.count(p)}}); err != nil {
			return err
		}
	}
	return nil
}

// applySettings is what Apply does with the settings.
func (f *fake) applySettings(given *doproxyv1.Settings, validate bool) *doproxyv1.SettingsChange {
	f.mu.Lock()
	defer f.mu.Unlock()
	settings := proto.CloneOf(f.settings)
	if given.GetLimits() != nil {
		settings.Limits = given.GetLimits()
	}
	if given.GetIngress() != nil {
		settings.Ingress = given.GetIngress()
	}
	res := &doproxyv1.SettingsChange{Settings: settings}
	if a, b := f.settings.GetLimits().GetDroplets(), settings.GetLimits().GetDroplets(); a != b {
		res.Changes = append(res.Changes, &doproxyv1.FieldChange{Field: "limits.droplets", Before: fmt.Sprint(a), After: fmt.Sprint(b)})
	}
	if a, b := len(f.settings.GetIngress().GetReservedIps()), len(settings.GetIngress().GetReservedIps()); a != b {
		res.Changes = append(res.Changes, &doproxyv1.FieldChange{Field: "ingress.reserved_ips", Before: fmt.Sprint(a), After: fmt.Sprint(b)})
	}
	if !validate {
		f.settings = proto.CloneOf(settings)
		f.settings.Etag = "s2"
	}
	return res
}

func (f *fake) Pause(_ context.Context, req *doproxyv1.PauseRequest) (*doproxyv1.PauseResponse, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	pause := &doproxyv1.Pause{StartTime: timestamppb.New(f.now()), Node: "nodes/lb2", Reason: req.GetReason()}
	if !req.GetValidateOnly() {
		f.paused = pause
	}
	return &doproxyv1.PauseResponse{Pause: pause}, nil
}

func (f *fake) Resume(_ context.Context, req *doproxyv1.ResumeRequest) (*doproxyv1.ResumeResponse, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	res := &doproxyv1.ResumeResponse{Resumed: f.stopped[req.GetPool()]}
	if req.GetPool() == "" {
		res.Resumed = f.paused != nil
	}
	if !req.GetValidateOnly() && req.GetPool() == "" {
		f.paused = nil
	}
	return res, nil
}

func (f *fake) ConfirmScaleIn(_ context.Context, req *doproxyv1.ConfirmScaleInRequest) (*doproxyv1.ConfirmScaleInResponse, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	held := render.HeldDroplets(f.conditions)
	for _, name := range req.GetDroplets() {
		if !slices.Contains(held, name) {
			return nil, status.Errorf(codes.FailedPrecondition, "%s is not held", path.Base(name))
		}
	}
	return &doproxyv1.ConfirmScaleInResponse{Conditions: f.conditions}, nil
}

func (f *fake) Verify(_ context.Context, req *doproxyv1.VerifyRequest) (*doproxyv1.VerifyResponse, error) {
	return f.verified, f.begin(req)
}

func (f *fake) Rebuild(_ context.Context, req *doproxyv1.RebuildRequest) (*doproxyv1.RebuildResponse, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	if req.GetUid() == "" {
		return nil, api.Invalid("uid", "", "is missing; this node remembers "+f.lost)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	res := &doproxyv1.RebuildResponse{Pools: f.pools, Droplets: f.expects, UnknownUid: req.GetUid() != f.lost}
	if res.UnknownUid {
		res.Pools = nil
	}
	if !req.GetValidateOnly() {
		f.droplets, f.ordinal = nil, 0
		go func() {
			for range f.adopts {
				time.Sleep(f.pause)
				f.mu.Lock()
				f.advance(f.newDroplet(f.pools[0]), doproxyv1.Phase_PHASE_SERVING)
				f.mu.Unlock()
			}
		}()
	}
	return res, nil
}
