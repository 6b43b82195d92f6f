package launch

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// method is a unary method of the API, such as (*client.Client).GetStatus.
type method[Req, Res any] func(*client.Client, context.Context, *Req, ...grpc.CallOption) (*Res, error)

// dialer connects to a node's sockets, as provision.Remote does.
type dialer interface {
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// openAPI returns a client of a node's Unix socket, where it is root. This machine's contexts and environment do not apply.
func openAPI(r dialer) (*client.Client, error) {
	return client.Open(client.Options{Context: client.Local, Dial: r.Dial, Getenv: func(string) string { return "" }})
}

// call calls one method on a node.
func call[Req, Res any](ctx context.Context, r dialer, m method[Req, Res], req *Req, options ...grpc.CallOption) (*Res, error) {
	c, err := openAPI(r)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return m(c, ctx, req, options...)
}

// updateSetting stores one field of the settings, and returns them all.
func updateSetting(ctx context.Context, r *provision.Remote, field string, s *pb.Settings) (*pb.Settings, error) {
	request := &pb.UpdateSettingsRequest{Settings: s, UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{field}}}
	return call(ctx, r, (*client.Client).UpdateSettings, request, client.Changing)
}

// followOperation shows the progress of an operation until it ends.
func followOperation(ctx context.Context, r dialer, id string, progress func(string)) (hasSucceeded bool, err error) {
	last, err := watchOperation(ctx, r, id, func(op *pb.Operation) {
		if op.GetMessage() != "" {
			progress(op.GetMessage())
		}
	})
	return last.GetState() == pb.Operation_STATE_SUCCEEDED, err
}

// watchOperation passes on each message of an operation until it ends, and returns the last one.
func watchOperation(ctx context.Context, r dialer, id string, show func(*pb.Operation)) (last *pb.Operation, err error) {
	c, err := openAPI(r)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	request := &pb.WatchOperationRequest{Name: "operations/" + id}
	err = client.Follow(ctx, c, client.Retry{Repeat: true}, c.WatchOperation, request, func(op *pb.Operation) bool {
		show(op)
		last = op
		return op.GetState() == pb.Operation_STATE_SUCCEEDED
	})
	return last, err
}

// membershipOf returns the members of a node's store, or nil if that has no leader.
func membershipOf(ctx context.Context, r dialer) *pb.Membership {
	store, _ := call(ctx, r, (*client.Client).GetStore, &pb.GetStoreRequest{}) // no response is no known leader
	return store.GetMembership()
}

// statusOf returns what a node says of its cluster, or nil if it belongs to none yet.
func statusOf(ctx context.Context, r dialer) *pb.GetStatusResponse {
	s, err := call(ctx, r, (*client.Client).GetStatus, &pb.GetStatusRequest{Events: 1})
	if err != nil || s.GetUid() == "" {
		return nil
	}
	return s
}

// join has another machine join the cluster of a member.
func (l *launcher) join(ctx context.Context, r, member *provision.Remote) error {
	if l.hasEtcd {
		return l.joinOnEtcd(ctx, r, member)
	}
	made, err := call(ctx, member, (*client.Client).CreateJoinToken, &pb.CreateJoinTokenRequest{}, client.Changing)
	if err != nil {
		return fmt.Errorf("cannot get a join token from %s: %w", member.Name, err)
	}
	if !l.folder.machine(r.Name).MustRejoin {
		settings := api.SettingsFromProto(cmp.Or(statusOf(ctx, member).GetSettings(), &pb.Settings{}))
		if err := r.Join(ctx, made.Token, settings.Ingress.ReservedIPs, l.progressOf(r.Name)); err != nil {
			return err
		}
		return l.folder.changeMachine(r.Name, func(m *machineRecord) { m.IsReady = true })
	}
	l.steps.Set(r.Name, "joining the recovered store")
	if _, err := call(ctx, r, (*client.Client).JoinStore, &pb.JoinStoreRequest{Token: made.Token}); err != nil {
		return err
	}
	return l.folder.changeMachine(r.Name, func(m *machineRecord) { m.MustRejoin = false })
}

// answerTime is how long a new address may take to lead to a load balancer.
const answerTime = time.Minute

// awaitAnswer waits until HAProxy answers at an address, whatever it says.
func (l *launcher) awaitAnswer(ctx context.Context, url string) error {
	transport := &http.Transport{DialContext: l.ssh.dial, DisableKeepAlives: true}
	web := &http.Client{
		Transport: transport, Timeout: connectTime,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	for deadline := time.Now().Add(answerTime); ; {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return err
		}
		answer, err := web.Do(request)
		if err == nil {
			answer.Body.Close()
			return nil
		}
		if time.Now().After(deadline) {
			return err
		}
		if err := l.pause(ctx); err != nil {
			return err
		}
	}
}
