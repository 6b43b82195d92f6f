package progress

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestFinishedWaitLeavesTheTerminal(t *testing.T) {
	unused, err := client.Open(client.Options{Servers: []string{"unix:///unused"}, Getenv: func(string) string { return "" }})
	if err != nil {
		t.Fatal(err)
	}
	defer unused.Close()
	var screen strings.Builder
	s := &session.Session{
		CLI: &session.CLI{}, Client: unused, Ctx: t.Context(), ErrOut: &screen, ErrStyle: output.Style{Live: true},
	}
	s.Options.Now, s.Options.Terminal = time.Now, func(io.Writer) (int, int, bool) { return 80, 24, true }
	next := &doproxyv1.Operation{State: doproxyv1.Operation_STATE_RUNNING, Message: "waiting for HAProxy"}
	stream := &operationStream{next: func() (op *doproxyv1.Operation, _ error) {
		op, next = next, &doproxyv1.Operation{State: doproxyv1.Operation_STATE_SUCCEEDED}
		return op, nil
	}}
	open := func(context.Context, *doproxyv1.WatchOperationRequest, ...grpc.CallOption) (grpc.ServerStreamingClient[doproxyv1.Operation], error) {
		return stream, nil
	}
	if _, err := followSource(s, open, "settings.ingress"); err != nil {
		t.Fatal(err)
	}
	frames := strings.Split(screen.String(), "\x1b[?25l")
	if !strings.Contains(screen.String(), "waiting") || strings.Contains(frames[len(frames)-1], "waiting") {
		t.Errorf("the wait must be shown and then erased: %q", frames)
	}
}
