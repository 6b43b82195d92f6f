// Package gateway answers calls of gRPC services as JSON over HTTP, at the paths that their definition names (google.api.http).
//
// It is made on the runtime of grpc-gateway. The handlers that its plugin generates are not used: they take a broken message of a stream
// for its end, and Apply would change what came before. connectrpc.com/vanguard 0.4, the other library for this, streams no JSON.
package gateway

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/doproxy/doproxy/server/internal/patch"
)

// Options are what a grpc.Server has too: the interceptors that calls pass, and the stats.Handler that observes them. All are required.
type Options struct {
	Unary      grpc.UnaryServerInterceptor
	Stream     grpc.StreamServerInterceptor
	Stats      stats.Handler
	MaxRequest int64 // bytes of a message
}

// Gateway is an http.Handler for the services that are registered with it.
type Gateway struct {
	Options
	mux *runtime.ServeMux
}

// New returns a Gateway without services.
func New(o Options) *Gateway {
	g := &Gateway{Options: o}
	refuse := func(_ context.Context, _ *runtime.ServeMux, _ runtime.Marshaler, w http.ResponseWriter, r *http.Request, _ int) {
		g.refuseRoute(w, r)
	}
	g.mux = runtime.NewServeMux(runtime.WithRoutingErrorHandler(refuse), runtime.WithDisablePathLengthFallback(),
		runtime.WithDisableHTTPMethodOverride())
	return g
}

// ServeHTTP implements http.Handler. It ignores a trailing slash.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if path, ok := strings.CutSuffix(r.URL.Path, "/"); ok && path != "" {
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = path, strings.TrimSuffix(r.URL.RawPath, "/")
	}
	g.mux.ServeHTTP(w, r)
}

// RegisterService implements grpc.ServiceRegistrar. It panics if the program has no definition of the service, or a path in it is none.
func (g *Gateway) RegisterService(desc *grpc.ServiceDesc, implementation any) {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(desc.ServiceName))
	if err != nil {
		panic(err)
	}
	methods := found.(protoreflect.ServiceDescriptor).Methods()
	for _, m := range desc.Methods {
		g.bind(methods.ByName(protoreflect.Name(m.MethodName)), func(c *call) error { return c.answer(m.Handler, implementation) })
	}
	for _, m := range desc.Streams {
		g.bind(methods.ByName(protoreflect.Name(m.StreamName)), func(c *call) error { return c.follow(m, implementation) })
	}
}

// bind has a method answer at its paths, of which it may have none.
func (g *Gateway) bind(method protoreflect.MethodDescriptor, serve func(*call) error) {
	first, _ := proto.GetExtension(method.Options(), annotations.E_Http).(*annotations.HttpRule)
	if first == nil {
		return
	}
	name := fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name())
	for _, rule := range append([]*annotations.HttpRule{first}, first.GetAdditionalBindings()...) {
		verb, path := route(rule)
		err := g.mux.HandlePath(verb, path, func(w http.ResponseWriter, r *http.Request, fields map[string]string) {
			if hasAction(r.URL.Path) && !hasAction(path) { // no name has a colon
				g.refuseRoute(w, r)
				return
			}
			if found, ok := r.Context().Value(probe{}).(*bool); ok {
				*found = true
				return
			}
			g.serve(&call{gateway: g, method: name, definition: method, field: rule.GetBody(), path: fields, w: w, r: r}, serve)
		})
		if err != nil {
			panic(fmt.Errorf("%s at %q: %w", name, path, err))
		}
	}
}

// hasAction says whether a path ends with a verb, as in "/v1/pools/web:scale".
func hasAction(path string) bool {
	return strings.Contains(path[strings.LastIndexByte(path, '/'):], ":")
}

func route(rule *annotations.HttpRule) (verb, path string) {
	switch pattern := rule.GetPattern().(type) {
	case *annotations.HttpRule_Get:
		return http.MethodGet, pattern.Get
	case *annotations.HttpRule_Post:
		return http.MethodPost, pattern.Post
	case *annotations.HttpRule_Patch:
		return http.MethodPatch, pattern.Patch
	case *annotations.HttpRule_Delete:
		return http.MethodDelete, pattern.Delete
	}
	return "", ""
}

// Context returns the context of a call, which has the request's headers as its metadata.
func Context(r *http.Request) context.Context {
	headers := metadata.MD{}
	for name, values := range r.Header {
		headers[strings.ToLower(name)] = values
	}
	return metadata.NewIncomingContext(r.Context(), headers)
}

// serve makes a call.
func (g *Gateway) serve(c *call, do func(*call) error) {
	ctx := grpc.NewContextWithServerTransportStream(patch.NewContext(Context(c.r), &c.patch), transport{c})
	c.ctx = g.Stats.TagRPC(ctx, &stats.RPCTagInfo{FullMethodName: c.method})
	g.Stats.HandleRPC(c.ctx, &stats.Begin{BeginTime: time.Now(), IsClientStream: c.definition.IsStreamingClient(),
		IsServerStream: c.definition.IsStreamingServer()})
	err := do(c)
	g.Stats.HandleRPC(c.ctx, &stats.End{EndTime: time.Now(), Error: err})
	if err != nil {
		c.fail(err)
	}
}

// transport is what grpc.SetHeader works with.
type transport struct{ call *call }

func (t transport) Method() string                  { return t.call.method }
func (t transport) SetHeader(md metadata.MD) error  { return t.call.SetHeader(md) }
func (t transport) SendHeader(md metadata.MD) error { return t.call.SetHeader(md) }
func (transport) SetTrailer(metadata.MD) error      { return nil }

// probe is the key of a request that only asks whether there is a method at its path: the value is set to true then.
type probe struct{}

// allowed returns the HTTP methods that a path has.
func (g *Gateway) allowed(r *http.Request) (all []string) {
	for _, verb := range []string{http.MethodGet, http.MethodPost, http.MethodPatch, http.MethodDelete} {
		found := false
		other := r.Clone(context.WithValue(r.Context(), probe{}, &found))
		other.Method = verb
		if g.mux.ServeHTTP(nil, other); found {
			all = append(all, verb)
		}
	}
	return all
}
