package client_test

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// worker has an operation that has succeeded.
type worker struct {
	doproxyv1.UnimplementedOperationServiceServer
}

func (worker) WatchOperation(_ *doproxyv1.WatchOperationRequest, stream grpc.ServerStreamingServer[doproxyv1.Operation]) error {
	return stream.Send(&doproxyv1.Operation{State: doproxyv1.Operation_STATE_SUCCEEDED})
}

// TestServerRestartsBeforeItIsFollowed: the only server takes a request and is gone when its work is to be followed, as an agent that was
// asked to restart.
func TestServerRestartsBeforeItIsFollowed(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	start := func() (stop func()) {
		listener, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer()
		doproxyv1.RegisterPoolServiceServer(server, cluster{})
		doproxyv1.RegisterOperationServiceServer(server, worker{})
		go func() { _ = server.Serve(listener) }()
		return server.Stop
	}
	stop := start()
	c, err := client.Open(client.Options{Servers: []string{"unix://" + socket}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.ScalePool(t.Context(), &doproxyv1.ScalePoolRequest{Name: "pools/web"}); err != nil {
		t.Fatal(err)
	}
	stop()
	for err := error(nil); err == nil || !strings.Contains(err.Error(), "cannot connect"); { // until the client knows
		_, err = c.ScalePool(t.Context(), &doproxyv1.ScalePoolRequest{Name: "pools/web"}, client.Reading)
	}
	away := make(chan struct{}, 1)
	persist := client.Retry{Repeat: true, Persist: true, Notify: func(error, time.Duration) {
		select {
		case away <- struct{}{}:
		default:
		}
	}}
	done := make(chan error, 1)
	go func() {
		done <- client.Follow(t.Context(), c, persist, c.WatchOperation, &doproxyv1.WatchOperationRequest{}, func(o *doproxyv1.Operation) bool {
			return o.GetState() == doproxyv1.Operation_STATE_SUCCEEDED
		})
	}()
	select {
	case <-away:
	case err := <-done:
		t.Fatalf("it is not looked for: %v", err)
	}
	defer start()()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// A server resets a stream at its deadline, which the client may see just before its own.
func TestNoRetryIsAnnouncedAtTheDeadline(t *testing.T) {
	c, err := client.Open(client.Options{Servers: []string{"unix://" + filepath.Join(t.TempDir(), "s")}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	r := client.Retry{Repeat: true, Persist: true, Notify: func(err error, _ time.Duration) { t.Errorf("a retry is announced: %v", err) }}
	attempts := 0
	_ = c.Try(pastDeadline{t.Context()}, r, func(_ context.Context, contact func()) error {
		if contact(); attempts > 0 {
			return nil
		}
		attempts++
		return status.Error(codes.Canceled, "stream terminated by RST_STREAM")
	})
}

// pastDeadline is a context whose timer has not fired yet.
type pastDeadline struct{ context.Context }

func (pastDeadline) Deadline() (time.Time, bool) { return time.Now(), true }
