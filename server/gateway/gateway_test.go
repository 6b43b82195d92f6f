package gateway_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/doproxy/doproxy/api"
	definition "github.com/doproxy/doproxy/proto"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/gateway"
)

// recorder is a gateway whose calls end in its interceptors, which keep what they get.
type recorder struct {
	*gateway.Gateway
	method   string
	requests []proto.Message
	response proto.Message
	end      error
}

// requestOf returns an empty request of a method.
func requestOf(method string) proto.Message {
	name := protoreflect.FullName(strings.ReplaceAll(method[1:], "/", "."))
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err != nil {
		panic(err)
	}
	kind, err := protoregistry.GlobalTypes.FindMessageByName(found.(protoreflect.MethodDescriptor).Input().FullName())
	if err != nil {
		panic(err)
	}
	return kind.New().Interface()
}

type noStats struct{}

func (noStats) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (noStats) HandleRPC(context.Context, stats.RPCStats)                         {}
func (noStats) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (noStats) HandleConn(context.Context, stats.ConnStats)                       {}

func newRecorder() *recorder {
	r := &recorder{response: &pb.Identity{Name: "token:ci"}}
	r.Gateway = gateway.New(gateway.Options{
		Unary: func(_ context.Context, request any, info *grpc.UnaryServerInfo, _ grpc.UnaryHandler) (any, error) {
			r.method, r.requests = info.FullMethod, []proto.Message{request.(proto.Message)}
			return r.response, r.end
		},
		Stream: func(_ any, stream grpc.ServerStream, info *grpc.StreamServerInfo, _ grpc.StreamHandler) error {
			r.method, r.requests = info.FullMethod, nil
			for info.IsClientStream || r.requests == nil {
				request := requestOf(info.FullMethod)
				if err := stream.RecvMsg(request); errors.Is(err, io.EOF) {
					break
				} else if err != nil {
					return err
				}
				r.requests = append(r.requests, request)
			}
			for range 2 {
				if err := stream.SendMsg(&pb.WatchEventsResponse{Missed: 1}); err != nil {
					return err
				}
			}
			return r.end
		},
		Stats: noStats{}, MaxRequest: 1 << 20,
	})
	pb.RegisterAccessServiceServer(r, pb.UnimplementedAccessServiceServer{})
	pb.RegisterClusterServiceServer(r, pb.UnimplementedClusterServiceServer{})
	pb.RegisterDropletServiceServer(r, pb.UnimplementedDropletServiceServer{})
	pb.RegisterNodeServiceServer(r, pb.UnimplementedNodeServiceServer{})
	pb.RegisterCustomCertificateServiceServer(r, pb.UnimplementedCustomCertificateServiceServer{})
	pb.RegisterJobServiceServer(r, pb.UnimplementedJobServiceServer{})
	pb.RegisterMemberServiceServer(r, pb.UnimplementedMemberServiceServer{})
	pb.RegisterRouteServiceServer(r, pb.UnimplementedRouteServiceServer{})
	pb.RegisterStatisticsServiceServer(r, pb.UnimplementedStatisticsServiceServer{})
	pb.RegisterAppLogServiceServer(r, pb.UnimplementedAppLogServiceServer{})
	pb.RegisterCloudTokenServiceServer(r, pb.UnimplementedCloudTokenServiceServer{})
	pb.RegisterOperationServiceServer(r, pb.UnimplementedOperationServiceServer{})
	pb.RegisterPoolServiceServer(r, pb.UnimplementedPoolServiceServer{})
	pb.RegisterRolloutServiceServer(r, pb.UnimplementedRolloutServiceServer{})
	pb.RegisterStoreServiceServer(r, pb.UnimplementedStoreServiceServer{})
	return r
}

// send sends a request such as "POST /v1/pools/web:scale" and returns the answer.
func (r *recorder) send(route, body string, headers ...string) *httptest.ResponseRecorder {
	verb, path, _ := strings.Cut(route, " ")
	request := httptest.NewRequest(verb, path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	answer := httptest.NewRecorder()
	r.ServeHTTP(answer, request)
	return answer
}

// TestRoutes: each path of the OpenAPI document leads to the method that it is of, and only those change something that a browser does not send of
// itself.
func TestRoutes(t *testing.T) {
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	if err := json.Unmarshal(definition.OpenAPI, &document); err != nil {
		t.Fatal(err)
	}
	if len(document.Paths) < 50 {
		t.Fatalf("the document has %d paths", len(document.Paths))
	}
	r := newRecorder()
	for path, operations := range document.Paths {
		for verb, operation := range operations {
			name, _, _ := strings.Cut(operation.OperationID, "2") // of the second path of a method
			route := strings.ToUpper(verb) + " " + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "a")
			r.method = ""
			answer := r.send(route, "")
			if want := "/doproxy.v1." + strings.Replace(name, "_", "/", 1); r.method != want {
				t.Errorf("%s calls %q, not %s: %s", route, r.method, want, answer.Body)
			}
			if verb == "get" && auth.Changes(r.method) && r.method != pb.NodeService_Render_FullMethodName {
				t.Errorf("%s changes something", route)
			}
		}
	}
}

// TestRequests: what a method gets, of body, query and path.
func TestRequests(t *testing.T) {
	r := newRecorder()
	for _, test := range []struct{ route, body, want string }{
		{"POST /v1/pools/web:scale", `{"desired": 5, "request_id": "a"}`, `name:"pools/web" desired:5 request_id:"a"`},
		{"POST /v1/pools/web:scale?validateOnly=true", `{"name": "pools/other", "delta": -1}`, `name:"pools/web" delta:-1 validate_only:true`},
		{"POST /v1/cluster:pause", "", ``},
		{"DELETE /v1/pools/web?etag=x", "", `name:"pools/web" etag:"x"`},
		{"PATCH /v1/pools/web", `{"min": 0, "backend": {"port": 80}}`, `pool:{name:"pools/web" backend:{port:80}} update_mask:{paths:"backend.port" paths:"min"}`},
		{"PATCH /v1/pools/web?update_mask=max", `{"min": 0, "max": 9}`, `pool:{name:"pools/web" max:9} update_mask:{paths:"max"}`},
		{"GET /v1/events?filter.pool=pools/web&filter.types=a&filter.types=b", "", `filter:{types:"a" types:"b" pool:"pools/web"}`},
		{"PATCH /v1/pools/web?update_mask=max", `{"name": "web"}`, `pool:{name:"pools/web"} update_mask:{paths:"max"}`},
		{
			"PATCH /v1/pools/copy?allowMissing=true&update_mask=*", `{"name": "pools/web"}`,
			`pool:{name:"pools/copy" etag:"none"} allow_missing:true update_mask:{paths:"*"}`,
		},
		{"GET /v1/record?key=pools/web", "", `key:"pools/web"`},
		{"POST /v1/reservedIps/2001:db8::1:failover", "", `name:"reservedIps/2001:db8::1"`},
	} {
		r.requests = nil
		answer := r.send(test.route, test.body)
		if answer.Code != http.StatusOK || len(r.requests) != 1 {
			t.Errorf("%s: %d %s", test.route, answer.Code, answer.Body)
			continue
		}
		want := r.requests[0].ProtoReflect().New().Interface()
		if err := prototext.Unmarshal([]byte(test.want), want); err != nil || !proto.Equal(r.requests[0], want) {
			t.Errorf("%s with %s is %v, not %v (%v)", test.route, test.body, r.requests[0], want, err)
		}
	}
}

// TestBadRequests: what is wrong calls no method, and the answer says what would be right.
func TestBadRequests(t *testing.T) {
	r := newRecorder()
	for _, test := range []struct {
		route, body string
		code        int
		want        string
	}{
		{"GET /v1/pool", "", 404, "/openapi.json"},
		{"GET /", "", 404, "/openapi.json"},
		{"GET /v1/pools/web:scale", "", 405, "allows POST"},
		{"PUT /v1/pools/web", "{}", 405, "allows GET, PATCH, DELETE"},
		{"POST /v1/pools/web:grow", "{}", 404, "/openapi.json"},
		{"POST /v1/pools/web:scale", `{"desired": "many"}`, 400, "many"},
		{"POST /v1/pools/web:scale", `{"desird": 1}`, 400, `unknown field \"desird\"`},
		{"POST /v1/pools/web:scale", `{"desired": 1}{"desired": 2}`, 400, "one JSON object"},
		{"POST /v1/pools/web:scale", `{"desired": 1}}`, 400, "one JSON object"},
		{"POST /v1/pools/web:scale", `[]`, 400, "not valid for this method"},
		{"POST /v1/pools/web:scale?delta=1", `{"desired": 1}`, 400, "target"},
		{"POST /v1/pools/web:scale", `{"request_id": "` + strings.Repeat("x", 1<<20) + `"}`, 413, "larger than 1 MiB"},
		{"DELETE /v1/pools/web?validateonly=true", "", 400, "validateonly"},
		{"DELETE /v1/pools/web?name=pools/other", "", 400, "already set in the path"},
		{"PATCH /v1/pools/web", `{"name": "pools/other", "min": 1}`, 400, "differs from pools/web"},
		{"GET /v1/events?filter.poool=a", "", 400, "filter.poool"},
		{"GET /v1/events?page_size=a", "", 400, "cannot be read"},
	} {
		r.requests = nil
		answer := r.send(test.route, test.body)
		if answer.Code != test.code || !strings.Contains(answer.Body.String(), test.want) || r.requests != nil {
			t.Errorf("%s with %.40s: %d %s, and the method got %v", test.route, test.body, answer.Code, answer.Body, r.requests)
		}
	}
	if answer := r.send("POST /v1/pools/web:scale", "desired=1", "Content-Type", "application/x-www-form-urlencoded"); answer.Code != 415 ||
		!strings.Contains(answer.Body.String(), "--json") {
		t.Errorf("a form: %d %s", answer.Code, answer.Body)
	}
}

// TestStreams: an answer is a line, and so is the error at the end. A request of several objects ends where the body does, and nowhere else.
func TestStreams(t *testing.T) {
	r := newRecorder()
	r.end = &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: "lowered"}
	answer := r.send("POST /v1/cluster:apply?validate_only=true", `{"pool": {"name": "pools/a"}} {"pool": {"name": "pools/b"}}`)
	lines := strings.Split(strings.TrimSpace(answer.Body.String()), "\n")
	if len(lines) != 3 || lines[0] != `{"result":{"events":[],"missed":"1"}}` || !strings.HasPrefix(lines[2], `{"error":{"code":10,"message":"lowered"`) {
		t.Errorf("%d %s", answer.Code, answer.Body)
	}
	if len(r.requests) != 2 || !r.requests[1].(*pb.ApplyRequest).ValidateOnly {
		t.Errorf("the method got %v", r.requests)
	}
	if answer := r.send("POST /v1/cluster:apply", `{"pool": {"name": "pools/a"}} {"pool": {"name": `); answer.Code != 400 {
		t.Errorf("half an object passes for the end: %d %s", answer.Code, answer.Body)
	}
}

// TestErrors: an error has its status of HTTP, and says when to try again.
func TestErrors(t *testing.T) {
	r := newRecorder()
	for code, want := range map[codes.Code]int{
		codes.NotFound: 404, codes.Aborted: 409, codes.AlreadyExists: 409, codes.PermissionDenied: 403, codes.ResourceExhausted: 429, codes.Unavailable: 503,
	} {
		r.end = &api.Error{Code: code, Reason: api.ReasonQuotaExceeded, Message: "no", Retry: 1500e6}
		answer := r.send("GET /v1/identity", "")
		if answer.Code != want || answer.Header().Get("Retry-After") != "2" || !strings.Contains(answer.Body.String(), `"reason": "QUOTA_EXCEEDED"`) {
			t.Errorf("%s: %d %v %s", code, answer.Code, answer.Header(), answer.Body)
		}
	}
	r.end = status.Error(codes.Unauthenticated, "who?")
	if answer := r.send("GET /v1/identity", ""); answer.Code != 401 || answer.Header().Get("WWW-Authenticate") != "Bearer" {
		t.Errorf("%d %v", answer.Code, answer.Header())
	}
}
