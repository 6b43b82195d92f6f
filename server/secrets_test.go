package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// secretPool has user data in its template and in a variant.
func secretPool() *pb.Pool {
	pool := webPool()
	pool.Template.UserData = "#cloud-config\npassword: hunter2\n"
	pool.Template.Variants = []*pb.Variant{
		{Name: "small", UserData: "#cloud-config\npassword: hunter3\n"}, {Name: "large", Size: "s-2vcpu-2gb"},
	}
	return pool
}

// answers calls a method that changes nothing, and returns its first answers.
func answers(ctx context.Context, conn *grpc.ClientConn, method protoreflect.MethodDescriptor, fields map[protoreflect.Name]string) (text string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	request := dynamicpb.NewMessage(method.Input())
	for name, value := range fields {
		if f := method.Input().Fields().ByName(name); f != nil && f.Kind() == protoreflect.StringKind && !f.IsList() {
			request.Set(f, protoreflect.ValueOfString(value))
		}
	}
	path := "/" + string(method.Parent().FullName()) + "/" + string(method.Name())
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, path)
	if err != nil || stream.SendMsg(request) != nil || stream.CloseSend() != nil {
		return ""
	}
	for {
		response := dynamicpb.NewMessage(method.Output())
		if err := stream.RecvMsg(response); err != nil {
			if !errors.Is(err, io.EOF) {
				text += err.Error()
			}
			return text
		}
		text += response.String()
		if strings.HasPrefix(string(method.Name()), "Watch") { // it goes on for ever
			return text
		}
	}
}

// TestNoAnswerHasUserData: whatever is read, that of the template and that of its variants are shown as hashes or not at all.
func TestNoAnswerHasUserData(t *testing.T) {
	t.Parallel()
	c, r := newRemote(t)
	pool := secretPool()
	c.apply(pool)
	waitEvent(t, r.node, "pool.applied")
	pool.Template.Variants[0].UserData += "#"
	c.apply(pool)
	waitEventWith(t, r.node, "pool.applied", "pool changed")
	callers := map[string]context.Context{"viewer": r.as(t, "viewer", pb.Role_ROLE_VIEWER), "admin": r.as(t, "admin", pb.Role_ROLE_ADMIN)}
	isRead := regexp.MustCompile(`^(Get|List|Watch|Export|Verify)`)
	var hashed []string
	methods(func(m protoreflect.MethodDescriptor) {
		if !isRead.MatchString(string(m.Name())) {
			return
		}
		for who, ctx := range callers {
			for _, fields := range []map[protoreflect.Name]string{
				{}, {"name": "pools/web", "parent": "pools/web"}, {"name": "pools/web/rollout"}, {"key": "pools/web"}, {"key": "generations/web/1"},
			} {
				text := answers(ctx, r.tcp, m, fields)
				if strings.Contains(text, "hunter") {
					t.Errorf("%s shows a %s user data: %s", m.FullName(), who, text)
				}
				if strings.Contains(text, "sha256:") && !slices.Contains(hashed, string(m.Name())) {
					hashed = append(hashed, string(m.Name()))
				}
			}
		}
	})
	for _, name := range []string{"GetPool", "Export", "ListGenerations", "ListEvents", "GetRecord"} {
		if !slices.Contains(hashed, name) {
			t.Errorf("%s was to show a hash, and only these did: %v", name, hashed)
		}
	}
}

// TestHashesOfVariants: in a request, a hash stands for user data that the pool has, wherever in its template.
func TestHashesOfVariants(t *testing.T) {
	c, r := newRemote(t)
	c.apply(secretPool())
	admin := r.as(t, "admin", pb.Role_ROLE_ADMIN)
	pools := pb.NewPoolServiceClient(r.tcp)

	// What was read is written back, with another weight.
	got := must(pools.GetPool(admin, &pb.GetPoolRequest{Name: "pools/web"}))
	got.Template.Variants[1].Weight, got.Template.Variants[1].UserData = 50, got.Template.Variants[0].UserData
	must(pools.UpdatePool(admin, &pb.UpdatePoolRequest{Pool: got, UpdateMask: everyField}))
	template := c.pool("web").Template
	if small, large := template.Variants[0], template.Variants[1]; !strings.Contains(template.UserData, "hunter2") ||
		!strings.Contains(small.UserData, "hunter3") || large.UserData != small.UserData || large.Weight != 50 {
		t.Errorf("the template is %+v", template)
	}

	// A list has no user data at all, and a change of what it has keeps what it lacks.
	listed := must(pools.ListPools(admin, &pb.ListPoolsRequest{})).Pools[0]
	listed.Template.Variants[0].Weight = 20
	must(pools.UpdatePool(admin, &pb.UpdatePoolRequest{Pool: listed}))
	if small := c.pool("web").Template.Variants[0]; !strings.Contains(small.UserData, "hunter3") || small.Weight != 20 {
		t.Errorf("the variant is %+v", small)
	}

	got = must(pools.GetPool(admin, &pb.GetPoolRequest{Name: "pools/web"}))
	got.Template.Variants[1].UserData = r.mirror.State().Meta.HashSecret("another")
	_, err := pools.UpdatePool(admin, &pb.UpdatePoolRequest{Pool: got, UpdateMask: everyField})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	if err == nil || !strings.Contains(err.Error(), "pool.template.variants[1].user_data: ") {
		t.Errorf("the error is %v", err)
	}
}

// TestDefaultNamesFollow: a variant without a name of its own is named after the size that it has now.
func TestDefaultNamesFollow(t *testing.T) {
	c, r := newRemote(t)
	pool := webPool()
	pool.Template.Variants = []*pb.Variant{{}, {Region: "nyc1"}, {Name: "third", Region: "ams3"}}
	pool.Backend = &pb.Backend{PlaintextOverInternet: true}
	c.apply(pool)
	must(r.pools.UpdatePool(t.Context(), &pb.UpdatePoolRequest{Pool: &pb.Pool{Name: "pools/web", Template: &pb.Template{Size: "s-2vcpu-2gb"}}}))
	var names []string
	for _, v := range c.pool("web").Template.Variants {
		names = append(names, v.Name)
	}
	if got := strings.Join(names, " "); got != "nyc3-s-2vcpu-2gb nyc1-s-2vcpu-2gb third" {
		t.Errorf("the variants are %s", got)
	}
}

// TestPastedSecretsAreNotRecorded: a secret that somebody gives in place of a name, or writes into a reason, is neither in the store, the
// audit trail nor the answer.
func TestPastedSecretsAreNotRecorded(t *testing.T) {
	t.Parallel()
	c, r := newRemote(t)
	c.apply(webPool())
	c.serving(1)
	admin := r.as(t, "admin", pb.Role_ROLE_ADMIN)
	const hex = "0123456789abcdef0123456789abcdef"
	token := "doproxy_ci_" + hex + hex
	all := token + " doproxy-join-2-" + strings.Repeat(hex, 4) + " dop_v1_" + hex + hex + " http://ann:" + hex + "@prom:9090 " +
		"-----BEGIN PRIVATE KEY-----\n" + hex + "\n-----END PRIVATE KEY-----\n"
	c.trail.take()
	methods(func(m protoreflect.MethodDescriptor) {
		if m.Name() == "MigrateStore" || m.Name() == "JoinStore" {
			return
		}
		fields := map[protoreflect.Name]string{}
		for i := range m.Input().Fields().Len() {
			fields[m.Input().Fields().Get(i).Name()] = all
		}
		for _, name := range []string{all, "pools/web", "pools/" + token, "tokens/" + token} {
			fields["name"] = name
			if answer := everything(admin, r.tcp, m, fields); strings.Contains(answer, hex) {
				t.Errorf("%s answers %s", m.FullName(), answer)
			}
		}
	})
	_, _ = r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: "tokens/" + token, Role: pb.Role_ROLE_VIEWER}})
	must(r.cluster.Pause(t.Context(), &pb.PauseRequest{Reason: "since " + token}))
	waitEvent(t, r.node, "cluster.paused")
	for _, e := range c.trail.take() {
		if text := fmt.Sprintf("%+v %s", e, e.Request); strings.Contains(text, hex) {
			t.Errorf("the audit trail has %s", text)
		}
	}
	for _, kv := range must(c.store.List(t.Context(), keys.Prefix())).KVs {
		if strings.Contains(string(kv.Value)+kv.Key, hex) {
			t.Errorf("the store has %s %s", kv.Key, kv.Value)
		}
	}
	if p := must(r.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})).GetPause(); !strings.HasPrefix(p.GetReason(), "since doproxy_ci_") {
		t.Errorf("the pause has no reason: %v", p)
	}
}

// TestRevokeAToken: who has a token can revoke it with nothing else, but not another one that has its name since.
func TestRevokeAToken(t *testing.T) {
	_, r := newRemote(t)
	create := func() string {
		return must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: "tokens/ci", Role: pb.Role_ROLE_VIEWER}})).GetValue()
	}
	first := create()
	if got := must(r.access.RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "tokens/" + first})).GetToken().GetName(); got != "tokens/ci" {
		t.Errorf("revoked %s", got)
	}
	create()
	_, err := r.access.RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: first})
	wantProblem(t, err, codes.NotFound, api.ReasonTokenNotFound)
	if got := must(r.access.ListTokens(t.Context(), &pb.ListTokensRequest{})).GetTokens(); len(got) != 1 {
		t.Errorf("the other token is gone: %v", got)
	}
}

// TestPasswordsOfMetrics: the password of a server that a pool's metrics are read from is shown to nobody who does not ask for secrets, and
// what was read can be written back.
func TestPasswordsOfMetrics(t *testing.T) {
	t.Parallel()
	c, r := newRemote(t)
	pool := webPool()
	pool.Autoscaling = &pb.Autoscaling{Mode: pb.AutoscalingMode_AUTOSCALING_MODE_ON, Metrics: []*pb.ScalingMetric{
		{Type: "prometheus", Target: 5, Url: "http://ann:geheim@prom:9090", Query: "up"}}}
	pool.Backend = &pb.Backend{Variables: map[string]string{"stats_password": "geheim", "color": "red"}}
	c.apply(pool)
	waitEvent(t, r.node, "pool.applied")
	admin := r.as(t, "admin", pb.Role_ROLE_ADMIN)
	isRead := regexp.MustCompile(`^(Get|List|Watch|Export|Verify)`)
	methods(func(m protoreflect.MethodDescriptor) {
		for _, fields := range []map[protoreflect.Name]string{{}, {"name": "pools/web", "parent": "pools/web"}, {"name": "pools/web/autoscaler"}, {"key": "pools/web"}} {
			if !isRead.MatchString(string(m.Name())) {
				continue
			}
			if all := everything(admin, r.tcp, m, fields); strings.Contains(all, "geheim") {
				t.Errorf("%s shows it: %s", m.FullName(), all)
			}
		}
	})
	pools := pb.NewPoolServiceClient(r.tcp)
	for _, read := range []*pb.Pool{must(pools.GetPool(admin, &pb.GetPoolRequest{Name: "pools/web"})), must(pools.ListPools(admin, &pb.ListPoolsRequest{})).Pools[0]} {
		if url := read.GetAutoscaling().GetMetrics()[0].GetUrl(); !strings.HasPrefix(url, "http://ann:sha256:") || !strings.HasSuffix(url, "@prom:9090") {
			t.Errorf("the URL is shown as %s", url)
		}
		read.Autoscaling.Metrics[0].Target++
		read.Etag = ""
		must(pools.UpdatePool(admin, &pb.UpdatePoolRequest{Pool: read}))
		p := c.pool("web")
		if got := p.Autoscaling.Metrics[0].URL; got != "http://ann:geheim@prom:9090" || p.Backend.Variables["stats_password"] != "geheim" || p.Backend.Variables["color"] != "red" {
			t.Errorf("written back, it is %s, %v", got, p.Backend.Variables)
		}
	}
	whole := must(pools.GetPool(admin, &pb.GetPoolRequest{Name: "pools/web", Secrets: true}))
	if whole.GetAutoscaling().GetMetrics()[0].GetUrl() != "http://ann:geheim@prom:9090" || whole.GetBackend().GetVariables()["stats_password"] != "geheim" {
		t.Errorf("with secrets it is %v", whole)
	}
}
