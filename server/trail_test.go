package server_test

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/audit"
	"github.com/doproxy/doproxy/server/quota"
)

// trail keeps entries in memory.
type trail struct {
	mu      sync.Mutex
	entries []audit.Entry
	cut     string // what is wrong with it
}

func (t *trail) Acknowledge() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer func() { t.cut = "" }()
	return t.cut
}

func (t *trail) Record(e audit.Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = append(t.entries, e)
}

// take returns the entries since the last time.
func (t *trail) take() []audit.Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer func() { t.entries = nil }()
	return t.entries
}

// Whatever changes something is in the trail before it is answered, with what it changed.
func TestTrailOfChanges(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	pool := webPool()
	pool.Template.UserData = "#cloud-config\npassword: geheim\n"
	c.apply(pool)
	entries := c.trail.take()
	if len(entries) != 1 || entries[0].Method != "PoolService.UpdatePool" || entries[0].Target != "pools/web" || entries[0].Outcome != "OK" {
		t.Fatalf("apply: %+v", entries)
	}
	if i := slices.IndexFunc(entries[0].Changes, func(c audit.Change) bool { return c.Field == "template.user_data" }); i < 0 ||
		!strings.Contains(entries[0].Changes[i].After, "sha256") {
		t.Errorf("user data: %+v", entries[0].Changes)
	}

	var header metadata.MD
	must(n.pools.ScalePool(t.Context(), desired(4), grpc.Header(&header)))
	want := audit.Change{Object: "pools/web", Field: "desired", Before: "2", After: "4"}
	scaled := c.trail.take()
	if len(scaled) != 1 || scaled[0].Method != "PoolService.ScalePool" || !slices.Equal(scaled[0].Changes, []audit.Change{want}) ||
		string(scaled[0].Request) != `{"name":"pools/web","desired":4}` {
		t.Fatalf("scale: %+v", scaled)
	}
	if cause := c.pool("web").Cause; cause == nil || cause.RequestID != scaled[0].RequestID {
		t.Errorf("the pool's cause is %v", cause)
	}
	if got := header.Get("x-request-id"); !slices.Equal(got, []string{scaled[0].RequestID}) {
		t.Errorf("the answer has the request id %q", got)
	}

	_, err := n.pools.UpdatePool(t.Context(), &pb.UpdatePoolRequest{Pool: &pb.Pool{Name: "pools/web", Max: -1}, UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"max"}}})
	got := c.trail.take()
	if len(got) != 1 || got[0].Outcome != "INVALID_ARGUMENT" || got[0].Target != "pools/web" || !strings.Contains(got[0].Error, "max") {
		t.Fatalf("a change that is wrong: %+v", got)
	}
	if i := slices.IndexFunc(status.Convert(err).Details(), func(d any) bool {
		info, ok := d.(*errdetails.RequestInfo)
		return ok && info.GetRequestId() == got[0].RequestID
	}); i < 0 {
		t.Errorf("the error lacks the request id %s: %v", got[0].RequestID, status.Convert(err).Details())
	}
}

// Nobody can have a call pass for somebody else's: its id is the node's, and what the caller calls it stands beside that.
func TestTrailHasItsOwnIDs(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	first := c.trail.take()[0].RequestID
	attacker := r.as(t, "ci", pb.Role_ROLE_OPERATOR)
	c.trail.take()
	must(pb.NewPoolServiceClient(r.tcp).ScalePool(metadata.AppendToOutgoingContext(attacker, "x-request-id", first), desired(4)))
	got := c.trail.take()
	if len(got) != 1 || got[0].RequestID == first || got[0].ClientRequestID != first || got[0].Identity != "token:ci" {
		t.Errorf("%+v", got)
	}
	if cause := c.pool("web").Cause; cause == nil || cause.RequestID == first || cause.Identity != "token:ci" {
		t.Errorf("the pool's cause is %v", cause)
	}
}

// Who saw secrets is in the trail before they are sent.
func TestTrailOfSecrets(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	admin := r.as(t, "admin", pb.Role_ROLE_ADMIN)
	c.trail.take()
	must(must(pb.NewClusterServiceClient(r.tcp).Export(admin, &pb.ExportRequest{Secrets: true})).Recv())
	must(pb.NewStoreServiceClient(r.tcp).GetRecord(admin, &pb.GetRecordRequest{Key: "pools/web", Secrets: true}))
	must(pb.NewPoolServiceClient(r.tcp).GetPool(admin, &pb.GetPoolRequest{Name: "pools/web", Secrets: true}))
	must(pb.NewNodeServiceClient(r.tcp).Render(admin, &pb.RenderRequest{}))
	var got []string
	for _, e := range c.trail.take() {
		got = append(got, e.Identity+" "+e.Method+" "+e.Target+" "+e.Outcome+" "+string(e.Request))
	}
	want := []string{
		`token:admin ClusterService.Export  OK {"secrets":true}`,
		`token:admin StoreService.GetRecord pools/web OK {"key":"pools/web","secrets":true}`,
		`token:admin PoolService.GetPool pools/web OK {"name":"pools/web","secrets":true}`,
		`token:admin NodeService.Render  OK `,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Whoever comes with what was revoked is known by it, though it lets nobody in.
func TestTrailOfRevokedCredentials(t *testing.T) {
	c, r := newRemote(t)
	ctx := r.as(t, "ci", pb.Role_ROLE_OPERATOR)
	must(r.access.RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "tokens/ci"}))
	c.trail.take()
	_, _ = pb.NewPoolServiceClient(r.tcp).ListPools(ctx, &pb.ListPoolsRequest{})
	if got := c.trail.take(); len(got) != 1 || got[0].Identity != "" || got[0].Credential != "token:ci" || got[0].Outcome != "UNAUTHENTICATED" {
		t.Errorf("%+v", got)
	}
}

// Reads that are refused because their caller asks too much are in the trail.
func TestTrailOfQuotas(t *testing.T) {
	limits := quota.DefaultLimits
	limits.Watchers = 1
	c, r := newRemote(t, func(o *server.Options) { o.Quotas = quota.New(limits) })
	ctx := r.as(t, "ci", pb.Role_ROLE_VIEWER)
	c.trail.take()
	clusters := pb.NewClusterServiceClient(r.tcp)
	must(must(pb.NewDropletServiceClient(r.tcp).WatchDroplets(ctx, &pb.WatchDropletsRequest{})).Recv())
	_, err := must(clusters.WatchEvents(ctx, &pb.WatchEventsRequest{})).Recv()
	wantProblem(t, err, codes.ResourceExhausted, api.ReasonQuotaExceeded)
	if got := c.trail.take(); len(got) != 1 || got[0].Identity != "token:ci" || got[0].Method != "ClusterService.WatchEvents" || got[0].Outcome != "RESOURCE_EXHAUSTED" {
		t.Errorf("%+v", got)
	}
}

// A method that there is not tells strangers no more than one that there is, and made up names do not fill the trail.
func TestUnknownMethods(t *testing.T) {
	c, r := newRemote(t)
	viewer := r.as(t, "view", pb.Role_ROLE_VIEWER)
	c.trail.take()
	for _, method := range []string{"/some.Service/Method", "/doproxy.v1.PoolService/Nope", "/doproxy.v1.Nope/Nope", "/grpc.health.v1.Health/Nope"} {
		err := r.tcp.Invoke(t.Context(), method, &pb.GetStatusRequest{}, &pb.GetStatusResponse{})
		wantProblem(t, err, codes.Unauthenticated, api.ReasonUnauthenticated)
		if err := r.tcp.Invoke(viewer, method, &pb.GetStatusRequest{}, &pb.GetStatusResponse{}); status.Code(err) != codes.Unimplemented {
			t.Errorf("%s for a viewer: %v", method, err)
		}
		for _, e := range c.trail.take() {
			if e.Method != "API.UnknownMethod" || e.Target != method {
				t.Errorf("%+v", e)
			}
		}
	}
}

func TestAcknowledgeTrail(t *testing.T) {
	c, r := newRemote(t)
	admin := r.as(t, "admin", pb.Role_ROLE_ADMIN)
	c.trail.cut = "entry 7 is missing"
	_, err := pb.NewNodeServiceClient(r.tcp).AcknowledgeTrail(admin, &pb.AcknowledgeTrailRequest{})
	wantProblem(t, err, codes.PermissionDenied, api.ReasonNotLocal)
	c.trail.take()
	if got := must(r.control.AcknowledgeTrail(t.Context(), &pb.AcknowledgeTrailRequest{})); got.Acknowledged != "entry 7 is missing" || got.Node != "nodes/lb1" {
		t.Errorf("%v", got)
	}
	if got := c.trail.take(); len(got) != 1 || got[0].Method != "NodeService.AcknowledgeTrail" || got[0].Identity != "user:root" {
		t.Errorf("%+v", got)
	}
}

// A call that follows its work for long is in the trail when it is accepted.
//
//test:race
func TestTrailOfStreams(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.trail.take()
	stream := must(c.nodes[0].drops.CreateDroplets(t.Context(), &pb.CreateDropletsRequest{Parent: "pools/web", Count: 1}))
	must(stream.Recv())
	if got := c.trail.take(); len(got) != 1 || got[0].Method != "DropletService.CreateDroplets" || got[0].Outcome != "OK" || len(got[0].Changes) != 1 {
		t.Errorf("%+v", got)
	}
	c.nodes[0].stop()
	for _, err := stream.Recv(); err == nil; _, err = stream.Recv() {
	}
	if got := c.trail.take(); len(got) != 0 {
		t.Errorf("the end of the stream is in the trail: %+v", got)
	}
}

func TestTrailHasNoReads(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.trail.take()
	n := c.nodes[0]
	must(n.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{}))
	must(must(n.drops.WatchDroplets(t.Context(), &pb.WatchDropletsRequest{})).Recv())
	dry := desired(5)
	dry.ValidateOnly = true
	must(n.pools.ScalePool(t.Context(), dry))
	if got := c.trail.take(); len(got) != 0 {
		t.Errorf("%+v", got)
	}
}

// Each method of the API is one that is known to change nothing, or in the trail.
func TestTrailHasAllMethods(t *testing.T) {
	c := newCluster(t, 1)
	reads := []string{
		"AccessService.GetAuthority", "AccessService.GetIdentity", "AccessService.ListCertificates", "AccessService.ListTokens",
		"AppLogService.GetAppLog", "JobService.ListJobs",
		"ClusterService.Export", "ClusterService.GetSettings", "ClusterService.GetStatus", "ClusterService.ListEvents", "ClusterService.ListSiteCertificates", "ClusterService.WatchEvents",
		"DropletService.GetDroplet", "DropletService.ListDroplets", "DropletService.WatchDroplets",
		"NodeService.GetNode", "NodeService.ListNodes",
		"OperationService.ListOperations", "OperationService.WatchOperation",
		"PoolService.GetAutoscaler", "PoolService.GetPool", "PoolService.ListPools", "PoolService.WatchSamples",
		"RolloutService.GetRollout", "RolloutService.ListGenerations", "RolloutService.WatchRollout", "RouteService.CheckRoute", "RouteService.GetSplit",
		"StatisticsService.GetAccessLog", "StatisticsService.GetTraffic", "StatisticsService.GetTrafficHistory",
		"StoreService.GetRecord", "StoreService.GetStore", "StoreService.ListJoinTokens", "StoreService.ListRecords",
	}
	methods(func(m protoreflect.MethodDescriptor) {
		name := string(m.Parent().Name()) + "." + string(m.Name())
		if slices.Contains(reads, name) {
			return
		}
		_, _ = call(t.Context(), c.nodes[0].conn, m)
		if got := c.trail.take(); len(got) == 0 || got[0].Method != name {
			t.Errorf("%s is not in the trail: %+v", name, got)
		}
	})
}

// Whoever is refused is in the trail, with the role that was too small, also if the call would only have read.
func TestTrailOfRefusedCalls(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	viewer := r.as(t, "view", pb.Role_ROLE_VIEWER)
	created := c.trail.take()
	if last := created[len(created)-1]; last.Method != "AccessService.CreateToken" || last.Identity != "user:root" || last.Role != "admin" ||
		last.Address != "" || !strings.Contains(string(last.Request), "tokens/view") {
		t.Errorf("the token's creation: %+v", last)
	}
	pools := pb.NewPoolServiceClient(r.tcp)
	_, _ = pools.ScalePool(viewer, desired(4))
	_, _ = pools.ListPools(t.Context(), &pb.ListPoolsRequest{})
	_, _ = must(pb.NewDropletServiceClient(r.tcp).DeleteDroplets(viewer, &pb.DeleteDropletsRequest{Names: []string{"pools/web/droplets/web-0"}})).Recv()
	got := c.trail.take()
	if len(got) != 3 {
		t.Fatalf("%+v", got)
	}
	for i, want := range []audit.Entry{
		{Identity: "token:view", Role: "viewer", Method: "PoolService.ScalePool", Target: "pools/web", Outcome: "PERMISSION_DENIED"},
		{Method: "PoolService.ListPools", Outcome: "UNAUTHENTICATED"},
		{Identity: "token:view", Role: "viewer", Method: "DropletService.DeleteDroplets", Outcome: "PERMISSION_DENIED"},
	} {
		e := got[i]
		if !strings.HasPrefix(e.Address, "127.0.0.1:") || e.Error == "" || e.RequestID == "" {
			t.Errorf("%+v", e)
		}
		if have := (audit.Entry{Identity: e.Identity, Role: e.Role, Method: e.Method, Target: e.Target, Outcome: e.Outcome}); !reflect.DeepEqual(have, want) {
			t.Errorf("got %+v, want %+v", have, want)
		}
	}
}

// What Alertmanager changes, or may not change, is in the trail as well.
func TestTrailOfAlerts(t *testing.T) {
	c, r := newRemote(t)
	pool := webPool()
	pool.Autoscaling = &pb.Autoscaling{Mode: pb.AutoscalingMode_AUTOSCALING_MODE_ON, RequestsPerSecond: 100}
	c.apply(pool)
	token := must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: "tokens/alerts", Role: pb.Role_ROLE_OPERATOR}})).Value
	c.trail.take()
	for _, authorization := range []string{"", "Bearer " + token} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/alerts", strings.NewReader(
			`{"alerts":[{"status":"firing","annotations":{"doproxy_pool":"web","doproxy_size":"5"},"fingerprint":"1"}]}`))
		request.Header.Set("Authorization", authorization)
		r.server.AlertsHandler().ServeHTTP(httptest.NewRecorder(), request)
	}
	got := c.trail.take()
	if len(got) != 2 || got[0].Method != "HTTP.POST /alerts" || got[0].Outcome != "UNAUTHENTICATED" || got[1].Method != "PoolService.SetSizeOverride" ||
		got[1].Identity != "token:alerts" || got[1].Outcome != "OK" || len(got[1].Changes) != 1 {
		t.Errorf("%+v", got)
	}
}

// The same for a certificate of the cluster's authority, whose name and serial number are known for certain.
func TestTrailOfRevokedCertificates(t *testing.T) {
	c, s := newSecured(t, server.Options{})
	key, issued := s.issue(t, "alice", pb.Role_ROLE_VIEWER)
	conn := s.dial(t, key, issued.CertificatePem)
	must(s.access.RevokeCertificate(t.Context(), &pb.RevokeCertificateRequest{Name: issued.Certificate.Name}))
	c.trail.take()
	_, _ = pb.NewPoolServiceClient(conn).ListPools(t.Context(), &pb.ListPoolsRequest{})
	want := "issued-certificate:alice (" + strings.TrimPrefix(issued.Certificate.Name, "certificates/") + ")"
	if got := c.trail.take(); len(got) != 1 || got[0].Identity != "" || got[0].Credential != want {
		t.Errorf("%+v", got)
	}
}
