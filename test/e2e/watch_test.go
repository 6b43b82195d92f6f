package e2e

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestSlowWatch: nobody reads what `doproxy watch` writes while far more happens
// than pipes and connections hold. Once it is read, each event comes, once.
func TestSlowWatch(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "0")
	watch := exec.Command(program(t, "doproxy"), "--server", c.Nodes[0].GRPC, "watch", "-o", "json", "--type", "cluster")
	watch.Env = append(os.Environ(), "DOPROXY_API_TOKEN="+c.Token)
	out, err := watch.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := watch.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = watch.Process.Kill() // an error says that it ended
		_ = watch.Wait()
	})
	conn := c.connect(c.Nodes[0].GRPC)
	api := pb.NewClusterServiceClient(conn)
	seen := bufio.NewReader(out)
	next := func() (e struct{ ID, Message string }) {
		t.Helper()
		line, err := seen.ReadBytes('\n')
		if err == nil {
			err = json.Unmarshal(line, &e)
		}
		if err != nil {
			t.Fatalf("%v in %q", err, line)
		}
		return e
	}
	const pairs = 1000
	happen := func(reason string) {
		t.Helper()
		for _, call := range []func() error{
			func() error { _, err := api.Pause(t.Context(), &pb.PauseRequest{Reason: reason}); return err },
			func() error { _, err := api.Resume(t.Context(), &pb.ResumeRequest{}); return err },
		} {
			err := call()
			for ; grpcstatus.Code(err) == codes.ResourceExhausted; err = call() { // a node takes 100 calls a second with one token
				time.Sleep(100 * time.Millisecond)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	happen("first")
	got := []string{next().ID} // the watch stands
	for range pairs {
		happen(strings.Repeat("x", 500))
	}
	happen("last")
	for last := false; !last; {
		e := next()
		got, last = append(got, e.ID), strings.HasSuffix(e.Message, ": last")
	}
	var want []string
	for req := (&pb.ListEventsRequest{Filter: &pb.EventFilter{Types: []string{"cluster"}}}); ; {
		page, err := api.ListEvents(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.GetEvents() {
			want = append(want, e.GetId())
		}
		if req.PageToken = page.GetNextPageToken(); req.PageToken == "" {
			break
		}
	}
	if want = want[:max(0, len(want)-1)]; !slices.Equal(got, want) { // without the resume after the last pause
		t.Errorf("%d events were shown of %d", len(got), len(want))
	}
}
