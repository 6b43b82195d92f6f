package server_test

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/quota"
)

// TestQuotas: a caller that asks too much is refused, and no other one is.
//
//test:race
func TestQuotas(t *testing.T) {
	_, r := newRemote(t, func(o *server.Options) {
		o.Quotas = quota.New(quota.Limits{Requests: 1, Burst: 8, Calls: 3, Watchers: 1})
	})
	eager, watcher, other := r.as(t, "eager", pb.Role_ROLE_VIEWER), r.as(t, "watcher", pb.Role_ROLE_VIEWER), r.as(t, "other", pb.Role_ROLE_VIEWER)
	cluster := pb.NewClusterServiceClient(r.tcp)
	ask := func(ctx context.Context) error { _, err := cluster.GetStatus(ctx, &pb.GetStatusRequest{}); return err }
	var err error
	for range 20 {
		if err = ask(eager); err != nil {
			break
		}
	}
	wantProblem(t, err, codes.ResourceExhausted, api.ReasonQuotaExceeded)
	if !hasRetryInfo(err) {
		t.Errorf("%v does not say when to try again", err)
	}
	if err := ask(other); err != nil {
		t.Errorf("another caller from the same address: %v", err)
	}
	if _, err := r.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{}); err != nil {
		t.Errorf("root on the Unix socket: %v", err)
	}

	ctx, end := context.WithCancel(watcher)
	defer end()
	ended := make(chan error, 2)
	for range cap(ended) {
		stream := must(cluster.WatchEvents(ctx, &pb.WatchEventsRequest{}))
		go func() {
			for {
				if _, err := stream.Recv(); err != nil {
					ended <- err
					return
				}
			}
		}()
	}
	wantProblem(t, <-ended, codes.ResourceExhausted, api.ReasonQuotaExceeded)
	end()
	wantProblem(t, <-ended, codes.Canceled, "") // the other one went on
}

// TestFailuresOfOneAddress: whoever guesses tokens hears that it is too much, and a valid one from the same address is accepted.
func TestFailuresOfOneAddress(t *testing.T) {
	_, r := newRemote(t)
	valid := r.as(t, "ci", pb.Role_ROLE_VIEWER)
	cluster := pb.NewClusterServiceClient(r.tcp)
	var err error
	for range 50 {
		if _, err = cluster.GetStatus(bearer(t.Context(), "doproxy_ci_guessed"), &pb.GetStatusRequest{}); status.Code(err) != codes.Unauthenticated {
			t.Fatal(err)
		}
	}
	wantProblem(t, err, codes.Unauthenticated, api.ReasonTooManyFailures)
	if !hasRetryInfo(err) {
		t.Errorf("%v does not say when to try again", err)
	}
	if _, err := cluster.GetStatus(valid, &pb.GetStatusRequest{}); err != nil {
		t.Errorf("a valid token from the same address: %v", err)
	}
}
