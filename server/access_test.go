package server_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
)

// remote is a node that is also called over TCP, where only tokens say who calls.
type remote struct {
	*node
	access pb.AccessServiceClient
	tcp    *grpc.ClientConn
}

func newRemote(t *testing.T, configure ...func(*server.Options)) (*cluster, *remote) {
	t.Helper()
	c := newCluster(t, 0)
	for _, change := range configure {
		change(&c.options)
	}
	l := must(server.Listen(t.Context(), "127.0.0.1:0", nil))
	n := c.start("lb1", l)
	c.nodes = append(c.nodes, n)
	conn := must(grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials())))
	t.Cleanup(func() { conn.Close() })
	return c, &remote{n, pb.NewAccessServiceClient(n.conn), conn}
}

// as returns the context of calls with a new token of this role.
func (r *remote) as(t *testing.T, name string, role pb.Role, pools ...string) context.Context {
	t.Helper()
	return bearer(t.Context(), must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{
		Token: &pb.Token{Name: "tokens/" + name, Role: role, Pools: pools},
	})).Value)
}

func bearer(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
}

// methods calls a function for each method of the API.
func methods(do func(protoreflect.MethodDescriptor)) {
	protoregistry.GlobalFiles.RangeFilesByPackage("doproxy.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			for j := range file.Services().Get(i).Methods().Len() {
				do(file.Services().Get(i).Methods().Get(j))
			}
		}
		return true
	})
}

// call calls a method with an empty request, and returns its first answer or error.
func call(ctx context.Context, conn *grpc.ClientConn, method protoreflect.MethodDescriptor) (answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	path := "/" + string(method.Parent().FullName()) + "/" + string(method.Name())
	request, response := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	if !method.IsStreamingClient() && !method.IsStreamingServer() {
		err := conn.Invoke(ctx, path, request, response)
		return response.String(), err
	}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, path)
	if err != nil {
		return "", err
	}
	if err := stream.SendMsg(request); err == nil {
		_ = stream.CloseSend() // the answer says what is wrong
	}
	if err := stream.RecvMsg(response); !errors.Is(err, io.EOF) {
		return response.String(), err
	}
	return "", nil
}

// TestEveryMethodWithEveryRole: each method can be called by those that its definition names, and by no others.
func TestEveryMethodWithEveryRole(t *testing.T) {
	_, r := newRemote(t)
	callers := []struct {
		role pb.Role
		ctx  context.Context
	}{
		{pb.Role_ROLE_UNSPECIFIED, t.Context()},
		{pb.Role_ROLE_VIEWER, r.as(t, "viewer", pb.Role_ROLE_VIEWER)},
		{pb.Role_ROLE_OPERATOR, r.as(t, "operator", pb.Role_ROLE_OPERATOR)},
		{pb.Role_ROLE_ADMIN, r.as(t, "admin", pb.Role_ROLE_ADMIN)},
	}
	methods(func(m protoreflect.MethodDescriptor) {
		access, _ := proto.GetExtension(m.Options(), pb.E_Access).(*pb.Access)
		if access.GetRole() == pb.Role_ROLE_UNSPECIFIED {
			t.Errorf("%s does not say who may call it: give it `option (access)`", m.FullName())
			return
		}
		for _, caller := range callers {
			want := codes.OK
			switch {
			case caller.role == pb.Role_ROLE_UNSPECIFIED:
				want = codes.Unauthenticated
			case caller.role < access.GetRole() && caller.role != pb.Role_ROLE_ADMIN, access.GetLocal():
				want = codes.PermissionDenied
			}
			_, err := call(caller.ctx, r.tcp, m)
			got := status.Code(err)
			isRefused := got == codes.Unauthenticated || got == codes.PermissionDenied
			if isRefused != (want != codes.OK) || isRefused && got != want {
				t.Errorf("%s as %v: %v, want %v", m.FullName(), caller.role, got, want)
			}
		}
	})
}

// TestNobodyIsLetIn: without a good token, TCP listeners answer nothing, health and reflection included.
func TestNobodyIsLetIn(t *testing.T) {
	_, r := newRemote(t)
	good := must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: "tokens/ci", Role: pb.Role_ROLE_ADMIN}})).Value
	for name, c := range map[string]struct {
		header, reason string
	}{
		"no credentials":    {"", api.ReasonUnauthenticated},
		"another scheme":    {"Basic cm9vdDo=", api.ReasonUnauthenticated},
		"another's secret":  {"Bearer " + strings.Repeat("0", len(good)), api.ReasonTokenInvalid},
		"a wrong secret":    {"Bearer " + good[:len(good)-1] + "x", api.ReasonTokenInvalid},
		"a token cut short": {"Bearer " + good[:len(good)-1], api.ReasonTokenInvalid},
		"no such token":     {"Bearer " + strings.Replace(good, "_ci_", "_cd_", 1), api.ReasonTokenInvalid},
		"DigitalOcean's":    {"Bearer dop_v1_" + strings.Repeat("0", 64), api.ReasonTokenInvalid},
	} {
		ctx := t.Context()
		if c.header != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, "authorization", c.header)
		}
		_, err := pb.NewClusterServiceClient(r.tcp).GetStatus(ctx, &pb.GetStatusRequest{})
		wantProblem(t, err, codes.Unauthenticated, c.reason)
		if err != nil && strings.Contains(err.Error(), good[len(good)-20:len(good)-1]) {
			t.Errorf("%s: the error has the secret: %v", name, err)
		}
		_, err = healthpb.NewHealthClient(r.tcp).Check(ctx, &healthpb.HealthCheckRequest{})
		wantProblem(t, err, codes.Unauthenticated, c.reason)
	}
}

// TestPoolsOfARole: a token for one pool does nothing to others, and sees nothing of them.
func TestPoolsOfARole(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	other := webPool()
	other.Name, other.HostnamePrefix, other.Backend = "pools/shop", "shop", &pb.Backend{Hosts: []string{"shop.example.com"}}
	c.apply(other)
	ctx := r.as(t, "ci", pb.Role_ROLE_OPERATOR, "pools/web")
	pools, droplets, clusters := pb.NewPoolServiceClient(r.tcp), pb.NewDropletServiceClient(r.tcp), pb.NewClusterServiceClient(r.tcp)

	must(pools.ScalePool(ctx, desired(3)))
	scale := desired(3)
	scale.Name = "pools/shop"
	_, err := pools.ScalePool(ctx, scale)
	wantProblem(t, err, codes.PermissionDenied, api.ReasonPoolNotGranted)
	for _, parent := range []string{"pools/shop", "pools/nope"} {
		stream := must(droplets.CreateDroplets(ctx, &pb.CreateDropletsRequest{Parent: parent, Count: 1, NoWait: true}))
		_, err = stream.Recv()
		wantProblem(t, err, codes.PermissionDenied, api.ReasonPoolNotGranted)
	}
	deletion := must(droplets.DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: []string{"pools/web/droplets/web-0", "pools/shop/droplets/shop-0"}}))
	_, err = deletion.Recv()
	wantProblem(t, err, codes.PermissionDenied, api.ReasonPoolNotGranted)
	_, err = clusters.Pause(ctx, &pb.PauseRequest{})
	wantProblem(t, err, codes.PermissionDenied, api.ReasonPoolNotGranted)

	waitEvent(t, r.node, "pool.scaled")
	methods(func(m protoreflect.MethodDescriptor) {
		if answer, err := call(ctx, r.tcp, m); strings.Contains(answer, "shop") {
			t.Errorf("%s has something of the pool shop for the token of web: %s (%v)", m.FullName(), answer, err)
		}
	})
	if list := must(pools.ListPools(ctx, &pb.ListPoolsRequest{})).Pools; len(list) != 1 || list[0].Name != "pools/web" {
		t.Errorf("the token for web sees %v", list)
	}
	st := must(clusters.GetStatus(ctx, &pb.GetStatusRequest{Events: 100}))
	if text := st.String(); strings.Contains(text, "shop") {
		t.Errorf("the status for web has shop: %s", text)
	}
	if text := must(clusters.ListEvents(ctx, &pb.ListEventsRequest{})).String(); strings.Contains(text, "shop") {
		t.Errorf("the events for web have shop: %s", text)
	}
}

// twoPools returns a node with the pools web and shop, which have a droplet each, and the context of an operator of web.
func twoPools(t *testing.T) (*cluster, *remote, context.Context) {
	t.Helper()
	c, r := newRemote(t)
	c.apply(webPool())
	other := webPool()
	other.Name, other.HostnamePrefix, other.Backend = "pools/shop", "shop", &pb.Backend{Hosts: []string{"shop.example.com"}}
	c.apply(other)
	c.put(&inventory.Droplet{Pool: "web", Name: "web-0", ID: 1, Phase: inventory.Serving}, &inventory.Droplet{Pool: "shop", Name: "shop-0", ID: 2, Phase: inventory.Serving})
	return c, r, r.as(t, "ci", pb.Role_ROLE_OPERATOR, "pools/web")
}

// TestErrorsOfARoleForPools: what fails for everybody fails in the same way for a role that is limited to pools. Other pools
// do not exist for it.
func TestErrorsOfARoleForPools(t *testing.T) {
	_, r, ctx := twoPools(t)
	droplets, nodes := pb.NewDropletServiceClient(r.tcp), pb.NewNodeServiceClient(r.tcp)
	_, err := nodes.GetNode(ctx, &pb.GetNodeRequest{Name: "nodes/nope"})
	wantProblem(t, err, codes.NotFound, api.ReasonNodeNotFound)
	for parent, want := range map[string]codes.Code{"pools/nope": codes.NotFound, "pools/shop": codes.NotFound, "pools/-": codes.InvalidArgument,
		"pools/web/": codes.InvalidArgument, "x": codes.InvalidArgument} {
		_, err := droplets.ListDroplets(ctx, &pb.ListDropletsRequest{Parent: parent})
		if status.Code(err) != want {
			t.Errorf("the droplets of %s: %v, want %v", parent, err, want)
		}
		_, err = must(droplets.WatchDroplets(ctx, &pb.WatchDropletsRequest{Parent: parent})).Recv()
		if status.Code(err) != want {
			t.Errorf("watching the droplets of %s: %v, want %v", parent, err, want)
		}
	}
	methods(func(m protoreflect.MethodDescriptor) {
		if _, err := call(ctx, r.tcp, m); api.ReasonOf(status.Convert(err)) == api.ReasonInternal {
			t.Errorf("%s: %v", m.FullName(), err)
		}
	})
}

// TestShortNamesOfARoleForPools: whoever has a role for one pool need not name it.
func TestShortNamesOfARoleForPools(t *testing.T) {
	c, r, ctx := twoPools(t)
	droplets := pb.NewDropletServiceClient(r.tcp)
	for _, name := range []string{"web-0", "1", "pools/-/droplets/web-0"} {
		for _, protected := range []bool{true, false} {
			must(droplets.SetDropletProtection(ctx, &pb.SetDropletProtectionRequest{Names: []string{name}, Protected: protected}))
		}
		must(must(droplets.DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: []string{name}, ValidateOnly: true})).Recv())
	}
	must(droplets.GetDroplet(ctx, &pb.GetDropletRequest{Name: "pools/-/droplets/web-0"}))
	for _, name := range []string{"shop-0", "2", "pools/-/droplets/shop-0", "nope"} { // as if there were none
		_, err := droplets.SetDropletProtection(ctx, &pb.SetDropletProtectionRequest{Names: []string{name}, Protected: true})
		wantProblem(t, err, codes.NotFound, api.ReasonDropletNotFound)
		_, err = must(droplets.DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: []string{"web-0", name}})).Recv()
		wantProblem(t, err, codes.NotFound, api.ReasonDropletNotFound)
	}
	must(must(droplets.CreateDroplets(ctx, &pb.CreateDropletsRequest{Count: 1, NoWait: true})).Recv())
	if web, shop := c.pool("web").Desired, c.pool("shop").Desired; web != 3 || shop != 2 {
		t.Errorf("web wants %d and shop %d", web, shop)
	}
	_, err := must(droplets.CreateDroplets(r.as(t, "both", pb.Role_ROLE_OPERATOR, "pools/web", "pools/shop"), &pb.CreateDropletsRequest{Count: 1})).Recv()
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	_, err = pb.NewClusterServiceClient(r.tcp).Pause(ctx, &pb.PauseRequest{}) // which is about everything
	wantProblem(t, err, codes.PermissionDenied, api.ReasonPoolNotGranted)
}

// TestForecastIsOfItsPool: what holds up another pool is neither true of this one nor for everybody to know.
func TestForecastIsOfItsPool(t *testing.T) {
	_, r, ctx := twoPools(t)
	must(r.cluster.Pause(t.Context(), &pb.PauseRequest{Pool: "pools/shop", Reason: "secret project X"}))
	for name, call := range map[string]struct {
		ctx  context.Context
		conn *grpc.ClientConn
	}{"an operator of web": {ctx, r.tcp}, "root": {t.Context(), r.conn}} {
		droplets := pb.NewDropletServiceClient(call.conn)
		scale := desired(4)
		scale.ValidateOnly = true
		seen := must(must(droplets.CreateDroplets(call.ctx, &pb.CreateDropletsRequest{Parent: "pools/web", Count: 1, ValidateOnly: true})).Recv()).String() +
			must(must(droplets.DeleteDroplets(call.ctx, &pb.DeleteDropletsRequest{Names: []string{"pools/web/droplets/web-0"}, ValidateOnly: true})).Recv()).String() +
			must(droplets.SetDropletProtection(call.ctx, &pb.SetDropletProtectionRequest{Names: []string{"web-0"}, ValidateOnly: true})).String() +
			must(pb.NewPoolServiceClient(call.conn).ScalePool(call.ctx, scale)).String()
		if strings.Contains(seen, "shop") || strings.Contains(seen, "secret") {
			t.Errorf("%s is shown %s", name, seen)
		}
	}
}

// TestEventsOfARoleForPools: a role that is limited to pools sees their last events, however many came of others since.
func TestEventsOfARoleForPools(t *testing.T) {
	c, r, ctx := twoPools(t)
	waitEvent(t, r.node, "pool.applied")
	for range 3 {
		var txn inventory.Txn
		for range 100 {
			_, op := inventory.Put(keys, &inventory.Event{ID: ulid.Make().String(), Type: "pool.scaled", Pool: "shop", Time: time.Now()})
			txn.Ops = append(txn.Ops, op)
		}
		c.commit(txn)
	}
	clusters := pb.NewClusterServiceClient(r.tcp)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	watch := must(clusters.WatchEvents(ctx, &pb.WatchEventsRequest{}))
	filtered := must(r.cluster.WatchEvents(ctx, &pb.WatchEventsRequest{Filter: &pb.EventFilter{Pool: "pools/web"}}))
	for name, events := range map[string][]*pb.Event{
		"the list":                     must(clusters.ListEvents(ctx, &pb.ListEventsRequest{})).Events,
		"the status":                   must(clusters.GetStatus(ctx, &pb.GetStatusRequest{})).Events,
		"what is followed":             must(watch.Recv()).Events,
		"what is followed by a filter": must(filtered.Recv()).Events,
	} {
		if len(events) != 1 || events[0].Type != "pool.applied" || events[0].Pool != "pools/web" {
			t.Errorf("%s has %v", name, events)
		}
	}
	must(r.pools.ScalePool(t.Context(), desired(3)))
	for _, stream := range []interface {
		Recv() (*pb.WatchEventsResponse, error)
	}{watch, filtered} {
		for {
			if m := must(stream.Recv()); len(m.Events) == 1 && m.Events[0].Type == "pool.scaled" {
				break
			}
		}
	}
}

// TestRequestIDsOfARoleForPools: an id that somebody used for another pool is free, and gives away nothing of that request.
func TestRequestIDsOfARoleForPools(t *testing.T) {
	_, r, ctx := twoPools(t)
	create := &pb.CreateDropletsRequest{Count: 1, NoWait: true, RequestId: "nightly"}
	must(must(pb.NewDropletServiceClient(r.tcp).CreateDroplets(r.as(t, "shop", pb.Role_ROLE_OPERATOR, "pools/shop"), create)).Recv())
	answer, err := must(pb.NewDropletServiceClient(r.tcp).CreateDroplets(ctx, create)).Recv()
	if seen := fmt.Sprint(answer, err, status.Convert(err).Details()); err != nil || strings.Contains(seen, "shop") {
		t.Errorf("the operator of web sees %s", seen)
	}
}

// TestPagesOfARoleForPools: the token of the next page has no names of others, and pages are full.
func TestPagesOfARoleForPools(t *testing.T) {
	_, r, _ := twoPools(t)
	ctx := r.as(t, "web", pb.Role_ROLE_VIEWER, "pools/web")
	list := must(pb.NewDropletServiceClient(r.tcp).ListDroplets(ctx, &pb.ListDropletsRequest{PageSize: 1}))
	pools := must(pb.NewPoolServiceClient(r.tcp).ListPools(ctx, &pb.ListPoolsRequest{PageSize: 1}))
	if len(list.Droplets) != 1 || list.NextPageToken != "" || len(pools.Pools) != 1 || pools.NextPageToken != "" {
		t.Errorf("the first pages are %v and %v", list, pools)
	}
}

// TestRevokedTokenEndsStreams: whoever follows something with a token learns at once that it was revoked, and its next call
// is refused.
//
//test:race
func TestRevokedTokenEndsStreams(t *testing.T) {
	_, r := newRemote(t)
	ctx, bystander := r.as(t, "ci", pb.Role_ROLE_VIEWER), r.as(t, "cd", pb.Role_ROLE_VIEWER)
	droplets := pb.NewDropletServiceClient(r.tcp)
	watch, other := must(droplets.WatchDroplets(ctx, &pb.WatchDropletsRequest{})), must(droplets.WatchDroplets(bystander, &pb.WatchDropletsRequest{}))
	must(watch.Recv())
	must(other.Recv())
	health := must(healthpb.NewHealthClient(r.tcp).Watch(ctx, &healthpb.HealthCheckRequest{}))
	must(health.Recv())
	must(r.access.RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "tokens/ci"}))
	_, err := watch.Recv()
	wantProblem(t, err, codes.Unauthenticated, api.ReasonTokenInvalid)
	_, err = health.Recv()
	wantProblem(t, err, codes.Unauthenticated, api.ReasonTokenInvalid)
	_, err = pb.NewClusterServiceClient(r.tcp).GetStatus(ctx, &pb.GetStatusRequest{})
	wantProblem(t, err, codes.Unauthenticated, api.ReasonTokenInvalid)
	must(pb.NewClusterServiceClient(r.tcp).GetStatus(bystander, &pb.GetStatusRequest{}))
	if other.Context().Err() != nil {
		t.Error("another's stream ended too")
	}
}

func TestTokens(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	create := func(m *pb.Token) error {
		_, err := r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: m})
		return err
	}
	in := func(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(time.Now().Add(d)) }
	for _, m := range []*pb.Token{
		{}, {Name: "ci", Role: pb.Role_ROLE_VIEWER}, {Name: "tokens/C I", Role: pb.Role_ROLE_VIEWER}, {Name: "tokens/ci"},
		{Name: "tokens/ci", Role: pb.Role_ROLE_NODE}, {Name: "tokens/ci", Role: pb.Role_ROLE_VIEWER, Pools: []string{"web"}},
		{Name: "tokens/ci", Role: pb.Role_ROLE_ADMIN, Pools: []string{"pools/web"}},
		{Name: "tokens/ci", Role: pb.Role_ROLE_VIEWER, ExpireTime: in(-time.Minute)},
	} {
		wantProblem(t, create(m), codes.InvalidArgument, api.ReasonInvalid)
	}
	wantProblem(t, create(&pb.Token{Name: "tokens/ci", Role: pb.Role_ROLE_VIEWER, Pools: []string{"pools/wbe"}}), codes.NotFound, api.ReasonPoolNotFound)
	if err := create(&pb.Token{Name: "tokens/ci", Role: pb.Role_ROLE_VIEWER, Pools: []string{"pools/web"}, ExpireTime: in(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	wantProblem(t, create(&pb.Token{Name: "tokens/ci", Role: pb.Role_ROLE_VIEWER}), codes.AlreadyExists, api.ReasonTokenExists)
	list := must(r.access.ListTokens(t.Context(), &pb.ListTokensRequest{})).Tokens
	if len(list) != 1 || list[0].Name != "tokens/ci" || list[0].Role != pb.Role_ROLE_VIEWER || list[0].Pools[0] != "pools/web" ||
		list[0].Creator != "user:root" || list[0].ExpireTime == nil {
		t.Errorf("the list is %v", list)
	}
	_, err := r.access.RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "tokens/cd"})
	wantProblem(t, err, codes.NotFound, api.ReasonTokenNotFound)

	// One that expires while it is used.
	ctx := bearer(t.Context(), must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{
		Token: &pb.Token{Name: "tokens/short", Role: pb.Role_ROLE_VIEWER, ExpireTime: in(300 * time.Millisecond)},
	})).Value)
	for err = nil; err == nil; _, err = pb.NewClusterServiceClient(r.tcp).GetStatus(ctx, &pb.GetStatusRequest{}) {
		time.Sleep(20 * time.Millisecond) // within the quota
	}
	wantProblem(t, err, codes.Unauthenticated, api.ReasonTokenInvalid)
}

// TestExpiredTokensGo: whoever makes a token for each job can do that for ever.
func TestExpiredTokensGo(t *testing.T) {
	c, r := newRemote(t)
	put := func(from, to int, expires time.Time) {
		var txn inventory.Txn
		for i := from; i < to; i++ {
			txn.Ops = append(txn.Ops, inventory.Overwrite(keys, &inventory.Token{Name: fmt.Sprint("job-", i), Hash: "ab", Role: inventory.RoleViewer,
				Expires: expires}, 0))
			if len(txn.Ops) == inventory.MaxOps || i == to-1 {
				c.commit(txn)
				txn = inventory.Txn{}
			}
		}
	}
	create := func(name string) error {
		_, err := r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: "tokens/" + name, Role: pb.Role_ROLE_VIEWER}})
		return err
	}
	list := func() int { return len(must(r.access.ListTokens(t.Context(), &pb.ListTokensRequest{})).Tokens) }
	put(0, 3, time.Now().Add(-time.Hour))
	put(3, 5, time.Now().Add(-60*24*time.Hour))
	if err := create("first"); err != nil || list() != 4 {
		t.Errorf("%d tokens are left of those that expired an hour and two months ago, and one: %v", list(), err)
	}
	put(5, 1001, time.Now().Add(-time.Hour))
	if err := create("second"); err != nil || list() > 1000 {
		t.Errorf("there are %d tokens, nearly all expired: %v", list(), err)
	}
	put(0, 1000, time.Now().Add(time.Hour))
	wantProblem(t, create("third"), codes.FailedPrecondition, api.ReasonInventoryFull)
}

// TestUnixSocketKnowsItsCallers: this test's own user may do everything.
func TestUnixSocketKnowsItsCallers(t *testing.T) {
	c := newCluster(t, 0)
	path := filepath.Join(t.TempDir(), "s")
	c.start("lb1", must(server.Listen(t.Context(), "unix:"+path, nil)))
	conn := must(grpc.NewClient("unix:"+path, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", path)
		})))
	defer conn.Close()
	if identity := must(pb.NewAccessServiceClient(conn).GetIdentity(t.Context(), &pb.GetIdentityRequest{})); identity.Role != pb.Role_ROLE_ADMIN ||
		!strings.HasPrefix(identity.Name, "user:") {
		t.Errorf("this is %v", identity)
	}
}

// TestSecretsAreForAdministrators: user data is shown as its hash, which in a request stands for what the pool has.
func TestSecretsAreForAdministrators(t *testing.T) {
	c, r := newRemote(t)
	pool := webPool()
	pool.Template.UserData = "#cloud-config\npassword: hunter2\n"
	c.apply(pool)
	viewer := r.as(t, "viewer", pb.Role_ROLE_VIEWER)
	admin := r.as(t, "admin", pb.Role_ROLE_ADMIN)
	pools, clusters := pb.NewPoolServiceClient(r.tcp), pb.NewClusterServiceClient(r.tcp)
	meta := r.mirror.State().Meta
	export := func(ctx context.Context, secrets bool) (text string, err error) {
		stream := must(clusters.Export(ctx, &pb.ExportRequest{Secrets: secrets}))
		for {
			m, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return text, nil
			} else if err != nil {
				return text, err
			}
			text += m.String()
		}
	}
	for name, ctx := range map[string]context.Context{"viewer": viewer, "admin": admin} {
		got := must(pools.GetPool(ctx, &pb.GetPoolRequest{Name: "pools/web"}))
		if got.Template.UserData != meta.HashSecret(pool.Template.UserData) {
			t.Errorf("%s gets the user data %q", name, got.Template.UserData)
		}
		if text := must(export(ctx, false)); strings.Contains(text, "hunter2") || !strings.Contains(text, "sha256:") {
			t.Errorf("%s exports %s", name, text)
		}
		text := must(clusters.GetStatus(ctx, &pb.GetStatusRequest{Events: 100})).String() + must(clusters.ListEvents(ctx, &pb.ListEventsRequest{})).String()
		if strings.Contains(text, "hunter2") {
			t.Errorf("%s sees %s", name, text)
		}
	}
	_, err := pools.GetPool(viewer, &pb.GetPoolRequest{Name: "pools/web", Secrets: true})
	wantProblem(t, err, codes.PermissionDenied, api.ReasonRoleMissing)
	_, err = export(viewer, true)
	wantProblem(t, err, codes.PermissionDenied, api.ReasonRoleMissing)
	if got := must(pools.GetPool(admin, &pb.GetPoolRequest{Name: "pools/web", Secrets: true})); got.Template.UserData != pool.Template.UserData {
		t.Errorf("an administrator gets %q", got.Template.UserData)
	}
	if text := must(export(admin, true)); !strings.Contains(text, "hunter2") {
		t.Errorf("an administrator exports %s", text)
	}
	store := pb.NewStoreServiceClient(r.tcp)
	if record := must(store.GetRecord(admin, &pb.GetRecordRequest{Key: "pools/web"})); strings.Contains(string(record.Value), "hunter2") ||
		!strings.Contains(string(record.Value), meta.HashSecret(pool.Template.UserData)) {
		t.Errorf("the record is shown as %s", record.Value)
	}
	if record := must(store.GetRecord(admin, &pb.GetRecordRequest{Key: "pools/web", Secrets: true})); !strings.Contains(string(record.Value), "hunter2") {
		t.Errorf("the record is shown as %s", record.Value)
	}

	// What was read is written back, with another size.
	got := must(pools.GetPool(admin, &pb.GetPoolRequest{Name: "pools/web"}))
	got.Template.Size = "s-2vcpu-2gb"
	must(pools.UpdatePool(admin, &pb.UpdatePoolRequest{Pool: got}))
	if p := c.pool("web"); p.Template.UserData != pool.Template.UserData || p.Template.Size != "s-2vcpu-2gb" {
		t.Errorf("the template is %+v", p.Template)
	}
	for _, key := range []string{"generations/web/1", "generations/web/2"} {
		if record := must(store.GetRecord(admin, &pb.GetRecordRequest{Key: key})); strings.Contains(string(record.Value), "hunter2") ||
			!strings.Contains(string(record.Value), meta.HashSecret(pool.Template.UserData)) {
			t.Errorf("the former template is shown as %s", record.Value)
		}
	}
	// A backup of an older version has hashes without a key.
	got.Template.UserData, got.Etag = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(pool.Template.UserData))), ""
	must(pools.UpdatePool(admin, &pb.UpdatePoolRequest{Pool: got}))
	if p := c.pool("web"); p.Template.UserData != pool.Template.UserData {
		t.Errorf("the template is %+v", p.Template)
	}
	rollouts := pb.NewRolloutServiceClient(r.tcp)
	history := func(ctx context.Context, secrets bool) (string, error) {
		m, err := rollouts.ListGenerations(ctx, &pb.ListGenerationsRequest{Parent: "pools/web", Secrets: secrets})
		return m.String(), err
	}
	if text := must(history(viewer, false)); strings.Contains(text, "hunter2") || !strings.Contains(text, "sha256:") {
		t.Errorf("the history is shown as %s", text)
	}
	_, err = history(viewer, true)
	wantProblem(t, err, codes.PermissionDenied, api.ReasonRoleMissing)
	if text := must(history(admin, true)); !strings.Contains(text, "hunter2") {
		t.Errorf("an administrator gets the history %s", text)
	}
	got.Template.UserData = meta.HashSecret("another")
	got.Etag = ""
	_, err = pools.UpdatePool(admin, &pb.UpdatePoolRequest{Pool: got})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
}

// TestGuessedSecrets: who knows all of the user data but a short password cannot find that out from what a viewer sees.
func TestGuessedSecrets(t *testing.T) {
	c, r := newRemote(t)
	pool := webPool()
	pool.Template.UserData = "password: hunter2\n"
	c.apply(pool)
	pool.Template.UserData = "password: hunter3\n"
	c.apply(pool)
	waitEventWith(t, r.node, "pool.applied", "pool changed")
	viewer := r.as(t, "viewer", pb.Role_ROLE_VIEWER)
	pools, clusters := pb.NewPoolServiceClient(r.tcp), pb.NewClusterServiceClient(r.tcp)
	got := must(pools.GetPool(viewer, &pb.GetPoolRequest{Name: "pools/web"}))
	seen := got.String() + must(clusters.ListEvents(viewer, &pb.ListEventsRequest{})).String()
	if !strings.Contains(seen, "template.user_data sha256:") {
		t.Fatalf("the events do not say that user data changed: %s", seen)
	}
	// What is computed without the cluster's key, as an attacker would.
	guess := *c.pool("web")
	for _, meta := range []*inventory.Meta{nil, {}, {UID: r.mirror.State().Meta.UID}} {
		if got.Etag == api.PoolETag(meta, &guess) || got.Template.UserData == meta.HashSecret(guess.Template.UserData) {
			t.Errorf("%+v gives the hashes that viewers see", meta)
		}
	}
	for _, password := range []string{"hunter2", "hunter3"} {
		text := "password: " + password + "\n"
		if strings.Contains(seen, fmt.Sprintf("%x", sha256.Sum256([]byte(text)))[:8]) || strings.Contains(seen, fmt.Sprintf("%d bytes", len(text))) {
			t.Errorf("a viewer can guess the password %s: %s", password, seen)
		}
	}
	record := string(must(pb.NewStoreServiceClient(r.conn).GetRecord(t.Context(), &pb.GetRecordRequest{Key: "meta"})).Value)
	if key := r.mirror.State().Meta.HashKey; key == "" || strings.Contains(record, key) {
		t.Errorf("the record of the cluster is shown as %s", record)
	}
}

// TestMonitoring: metrics are for this machine, and for others with a token of the role viewer.
func TestMonitoring(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	handler := r.server.MonitoringHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "exposed") }))
	token := func(name string, pools ...string) string {
		return must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{
			Token: &pb.Token{Name: "tokens/" + name, Role: pb.Role_ROLE_VIEWER, Pools: pools},
		})).Value
	}
	for name, test := range map[string]struct {
		from, token string
		want        int
	}{
		"this machine":             {"127.0.0.1:5000", "", http.StatusOK},
		"this machine by IPv6":     {"[::1]:5000", "", http.StatusOK},
		"another one":              {"10.0.0.9:5000", "", http.StatusUnauthorized},
		"with a token":             {"10.0.0.9:5000", token("prometheus"), http.StatusOK},
		"with a token for a pool":  {"10.0.0.9:5000", token("web", "pools/web"), http.StatusForbidden},
		"with a token that is not": {"10.0.0.9:5000", "doproxy_prometheus_00", http.StatusUnauthorized},
	} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", http.NoBody)
		request.RemoteAddr = test.from
		if test.token != "" {
			request.Header.Set("Authorization", "Bearer "+test.token)
		}
		w := httptest.NewRecorder()
		if handler.ServeHTTP(w, request); w.Code != test.want || strings.Contains(w.Body.String(), "exposed") != (test.want == http.StatusOK) {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
}
