package server_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/api/annotations"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/webhook"
)

// shop is a cluster of two nodes with the container pool web, whose methods are called by name and with requests in JSON.
type shop struct {
	*cluster
	test     *testing.T
	web      *web
	admin    *storeAdmin
	migrator *migrator
}

const shopPool = `{"pool": {"name": "pools/web", "desired": 2, "min": 1, "max": 10,
	"backend": {"hosts": ["shop.example.com", "www.example.com"], "healthPath": "/up", "requestHeaders": {"X-A": "1", "X-B": "2"}},
	"template": {"region": "nyc3", "size": "s-1vcpu-1gb", "sshKeys": ["4711"], "container": {"image": "shop:v1", "port": 8080,
		"env": {"A": "1", "B": "2"}, "secrets": {"DATABASE_URL": "hunter2", "SIGNING_KEY": "hunter3"},
		"jobs": [{"name": "report", "cron": "0 3 * * *", "command": ["report"]}]}}}}`

// anyToken accepts every DigitalOcean token.
type anyToken struct{}

func (anyToken) CloudToken() string { return "first" }

func (anyToken) CheckCloudToken(context.Context, *inventory.State, string) (string, error) {
	return "", nil
}

// noWebhooks sends nothing.
type noWebhooks struct{}

func (noWebhooks) Send(context.Context, *inventory.Webhook, inventory.Event) (webhook.Answer, error) {
	return webhook.Answer{Status: http.StatusOK}, nil
}

func newShop(t *testing.T) *shop {
	s := &shop{cluster: newCluster(t, 0), test: t, migrator: &migrator{}}
	s.admin = &storeAdmin{members: []inventory.StoreMember{voter("lb1", true), voter("lb2", true), voter("lb3", false)}}
	s.options = server.Options{
		Registry: registrysim.New(8080), CloudTokens: anyToken{}, Webhooks: noWebhooks{}, PageURL: "http://127.0.0.1:7480",
		StoreName: "raft", StoreAdmin: s.admin, Migrator: s.migrator,
	}
	socket := bufconn.Listen(1 << 20)
	s.nodes = []*node{s.start("lb1", auth.AsPeer(socket, auth.SocketPeer{})), s.start("lb2")}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return socket.DialContext(ctx) }}
	// net/http sets a past read deadline after each request. bufconn may apply it late, which would cancel the next request.
	transport.DisableKeepAlives = true
	s.web = &web{t: t, url: "http://localhost", client: http.Client{Transport: transport}}

	s.members()
	for i, n := range s.nodes {
		s.report(&inventory.Node{Name: n.name, HAProxy: "running", Droplet: int64(11 + i), Supervisor: "systemd", CloudFingerprint: "ab"})
	}
	s.do("Apply", shopPool)
	s.serveTemplate(2)
	return s
}

func methodNamed(name string) (found protoreflect.MethodDescriptor) {
	methods(func(m protoreflect.MethodDescriptor) {
		if string(m.Name()) == name {
			found = m
		}
	})
	return found
}

func (s *shop) parse(method, text string) proto.Message {
	s.t.Helper()
	request := dynamicpb.NewMessage(methodNamed(method).Input())
	if err := protojson.Unmarshal([]byte(text), request); err != nil {
		s.t.Fatalf("%s %s: %v", method, text, err)
	}
	return request
}

// do makes a call over gRPC that must succeed, and returns its responses as JSON.
func (s *shop) do(method, request string) string {
	s.t.Helper()
	responses, err := s.send(s.nodes[0], method, s.parse(method, request))
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, request, err)
	}
	return responses
}

// send makes a call over gRPC, and returns its responses as JSON.
func (s *shop) send(n *node, method string, request proto.Message) (string, error) {
	m := methodNamed(method)
	path := fmt.Sprintf("/%s/%s", m.Parent().FullName(), method)
	stream := must(n.conn.NewStream(s.test.Context(), &grpc.StreamDesc{ServerStreams: true}, path))
	err := stream.SendMsg(request)

	var responses []json.RawMessage
	for err == nil {
		response := dynamicpb.NewMessage(m.Output())
		if err = stream.RecvMsg(response); err == nil {
			responses = append(responses, must(protojson.Marshal(response)))
		}
	}
	if !errors.Is(err, io.EOF) {
		return "", err
	}
	return string(must(json.MarshalIndent(responses, "", " "))), nil
}

var pathVariable = regexp.MustCompile(`\{([a-z_.]+)[^}]*\}`)

// sendJSON makes a call at the method's first route. It puts each field where that route wants it: in the path, the body or the query.
func (s *shop) sendJSON(method string, request proto.Message) error {
	m := methodNamed(method)
	rule := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
	pattern := rule.ProtoReflect().WhichOneof(rule.ProtoReflect().Descriptor().Oneofs().ByName("pattern"))
	var fields map[string]any
	must(0, json.Unmarshal(must(protojson.Marshal(request)), &fields))

	path := pathVariable.ReplaceAllStringFunc(rule.ProtoReflect().Get(pattern).String(), func(variable string) string {
		return takeField(fields, pathVariable.FindStringSubmatch(variable)[1]).(string)
	})
	var body []byte
	if rule.GetBody() == "*" {
		body = must(json.Marshal(fields))
		clear(fields)
	} else if rule.GetBody() != "" {
		body = must(json.Marshal(takeField(fields, rule.GetBody())))
	}
	query := url.Values{}
	for name, value := range fields {
		query.Set(name, fmt.Sprint(value))
	}
	if m.IsStreamingServer() {
		query.Set("stream", "false")
	}

	response, content := s.web.open(strings.ToUpper(string(pattern.Name()))+" "+path+"?"+query.Encode(), string(body))
	text := must(io.ReadAll(content))
	if response.StatusCode == http.StatusOK {
		return nil
	}
	var failure statuspb.Status
	must(0, protojson.Unmarshal(text, &failure))
	return status.ErrorProto(&failure)
}

// takeField removes a member such as pool.name from an object, and returns it.
func takeField(object map[string]any, path string) any {
	name, rest, isNested := strings.Cut(path, ".")
	value := object[name]
	if isNested {
		return takeField(value.(map[string]any), rest)
	}
	delete(object, name)
	return value
}
