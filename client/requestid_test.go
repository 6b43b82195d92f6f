package client_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/reflection"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/doproxy/doproxy/client"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// olderFiles describes the API without request IDs.
type olderFiles struct{ *protoregistry.Files }

func (f olderFiles) FindDescriptorByName(protoreflect.FullName) (protoreflect.Descriptor, error) {
	file := protodesc.ToFileDescriptorProto(pb.File_doproxy_v1_cluster_service_proto)
	for _, m := range file.GetMessageType() {
		m.Field = slices.DeleteFunc(m.Field, func(f *descriptorpb.FieldDescriptorProto) bool { return f.GetName() == "request_id" })
	}
	return protodesc.NewFile(file, f.Files)
}

// arrivals lists the changes that agents receive, each as the agent's version and the number of its request ID.
type arrivals struct {
	mu       sync.Mutex
	ids, all []string
}

// lossyAgent loses the response to the cluster's first change.
type lossyAgent struct {
	pb.UnimplementedClusterServiceServer

	version string
	log     *arrivals
}

func (a lossyAgent) receive(id string) error {
	a.log.mu.Lock()
	defer a.log.mu.Unlock()
	if id != "" && !slices.Contains(a.log.ids, id) {
		a.log.ids = append(a.log.ids, id)
	}
	a.log.all = append(a.log.all, fmt.Sprint(a.version, " ", slices.Index(a.log.ids, id)+1))
	if len(a.log.all) == 1 {
		return status.Error(codes.Unavailable, "lost")
	}
	return nil
}

func (a lossyAgent) RenewSiteCertificate(_ context.Context, req *pb.RenewSiteCertificateRequest) (*pb.RenewSiteCertificateResponse, error) {
	return new(pb.RenewSiteCertificateResponse), a.receive(req.GetRequestId())
}

func (a lossyAgent) Apply(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse]) error {
	req, err := stream.Recv()
	if err != nil {
		return err
	}
	if err := a.receive(req.GetRequestId()); err != nil {
		return err
	}
	return stream.Send(new(pb.ApplyResponse))
}

// openLossy returns a client of agents that are "new", "old", or "unknown" because they have no reflection.
func openLossy(t *testing.T, versions ...string) (*client.Client, *arrivals) {
	log := new(arrivals)
	options := client.Options{Getenv: func(string) string { return "" }}
	for _, version := range versions {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer()
		pb.RegisterClusterServiceServer(server, lossyAgent{version: version, log: log})
		switch version {
		case "new":
			reflection.Register(server)
		case "old":
			older := reflection.ServerOptions{DescriptorResolver: olderFiles{protoregistry.GlobalFiles}}
			reflectionpb.RegisterServerReflectionServer(server, reflection.NewServerV1(older))
		}
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		options.Servers = append(options.Servers, listener.Addr().String())
	}

	c, err := client.Open(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, log
}

func renew(ctx context.Context, c *client.Client) error {
	_, err := c.RenewSiteCertificate(ctx, &pb.RenewSiteCertificateRequest{Host: "shop.test"})
	return err
}

func apply(ctx context.Context, c *client.Client) error {
	return c.Try(ctx, client.Changing, func(ctx context.Context, _ func()) error {
		stream, err := c.Apply(ctx)
		if err != nil {
			return err
		}
		if err := stream.Send(&pb.ApplyRequest{Deploy: true}); err != nil {
			return err
		}
		_, err = stream.Recv()
		return err
	})
}

// TestRetriesKeepTheirID makes two calls, and loses the first response.
func TestRetriesKeepTheirID(t *testing.T) {
	for _, tc := range []struct{ agents, want []string }{
		{[]string{"new"}, []string{"new 1", "new 1", "new 2"}},
		{[]string{"unknown"}, []string{"unknown 1", "unknown 1", "unknown 2"}},
	} {
		for name, call := range map[string]func(context.Context, *client.Client) error{"renew": renew, "apply": apply} {
			c, log := openLossy(t, tc.agents...)
			for range 2 {
				if err := call(t.Context(), c); err != nil {
					t.Errorf("%s on %v: %v", name, tc.agents, err)
				}
			}
			if diff := cmp.Diff(tc.want, log.all); diff != "" {
				t.Errorf("%s on %v: changes (-want +got):\n%s", name, tc.agents, diff)
			}
		}
	}
}

// TestIDIsNotDropped: an agent that would ignore the ID gets no change, because a retry could make it twice.
func TestIDIsNotDropped(t *testing.T) {
	c, log := openLossy(t, "old")
	if err := renew(t.Context(), c); status.Code(err) != codes.Unimplemented {
		t.Errorf("got %v, want UNIMPLEMENTED", err)
	}
	if len(log.all) > 0 {
		t.Errorf("got the changes %v, want none", log.all)
	}
}
