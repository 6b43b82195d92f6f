package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
	doproxyserver "github.com/doproxy/doproxy/server"
)

// Only what the store refused certainly left no trace.
func TestNothingWasChangedIsSaidOnlyWhenItIsSo(t *testing.T) {
	answer := func(reason, message string) error {
		s, err := status.New(codes.Unavailable, message).WithDetails(&errdetails.ErrorInfo{Reason: reason, Domain: "doproxy"})
		if err != nil {
			t.Fatal(err)
		}
		return s.Err()
	}
	none := answer("STORE_UNAVAILABLE", "the store does not answer; traffic is not affected and nothing was changed: try again")
	unknown := answer("OUTCOME_UNKNOWN", "the store did not respond in time, and the change may or may not have been made: ask again with the same request id")
	for _, c := range []struct {
		name    string
		answers []error // the last again and again
		want    string
	}{
		{"refused", []error{none}, "doproxy: create: the store does not answer; traffic is not affected and nothing was changed: try again\n"},
		{"unknown", []error{unknown}, "doproxy: create: the store did not respond in time, and the change may or may not have been made: ask again with the same request id\n  fix: retry safely with --request-id abc\n"},
		{"unknown, then refused", []error{unknown, none}, "doproxy: create: the store did not respond in time, and the change may or may not have been made: ask again with the same request id\n  fix: retry safely with --request-id abc\n"},
	} {
		b := newBench(t)
		var n atomic.Int32
		b.fake.before = func(proto.Message) error { return c.answers[min(int(n.Add(1)), len(c.answers))-1] }
		var ticks atomic.Int64
		b.now = func() time.Time { return epoch.Add(time.Duration(ticks.Add(1)) * 2 * time.Second) }
		got := b.run("create", "--request-id", "abc", "--no-progress")
		if !strings.HasSuffix(got.err, c.want) || got.exit != ExitUnavailable {
			t.Errorf("%s: exit %d, stderr:\n%s\nwant:\n%s", c.name, got.exit, got.err, c.want)
		}
	}
}

// A create goes on when the node dies that took it, and is followed on.
//
//test:race
func TestCreateSurvivesTheDeathOfItsNode(t *testing.T) {
	b := newBench(t)
	var died atomic.Bool
	restarted := make(chan struct{})
	b.fake.step = func(n int) error {
		if n != 2 || !died.CompareAndSwap(false, true) {
			return nil
		}
		go func() { // Stop waits for this call
			defer close(restarted)
			b.stop()
			_ = os.Remove(b.sock)
			b.start()
		}()
		time.Sleep(20 * time.Millisecond)
		return status.Error(codes.Unavailable, "dying")
	}
	got := b.run("create", "-n", "2")
	<-restarted
	if want := "Success: 4202647 created and added to backend.\nSuccess: 4202648 created and added to backend.\n"; got.exit != 0 || got.out != want {
		t.Errorf("exit %d, stdout:\n%sstderr:\n%s", got.exit, got.out, got.err)
	}
	if n := len(sent[*doproxyv1.CreateDropletsRequest](b.fake)); n != 1 {
		t.Errorf("%d requests to create, want one: what is on record is followed", n)
	}
	watched := sent[*doproxyv1.WatchOperationRequest](b.fake)
	if len(watched) < 2 {
		t.Fatalf("it was followed %d times, want 2 or more", len(watched))
	}
	for _, req := range watched {
		if !proto.Equal(req, watched[0]) {
			t.Errorf("followed %v, first %v", req, watched[0])
		}
	}
	if len(b.fake.droplets) != 4 {
		t.Errorf("there are %d droplets, want 4", len(b.fake.droplets))
	}
	if !strings.Contains(got.err, "retrying for") {
		t.Errorf("stderr does not tell:\n%s", got.err)
	}
}

// A stream that ends in good order before its work is done counts as lost.
func TestCreateGoesOnAfterAnEarlyEnd(t *testing.T) {
	b := newBench(t)
	var ended atomic.Bool
	b.fake.step = func(n int) error {
		if n == 1 && ended.CompareAndSwap(false, true) {
			return client.EndOfStream(io.EOF)
		}
		return nil
	}
	if got := b.run("create", "--no-progress"); got.exit != 0 || got.out != "Success: 4202647 created and added to backend.\n" {
		t.Errorf("exit %d, stdout:\n%sstderr:\n%s", got.exit, got.out, got.err)
	}
}

func TestScaleByDeltaIsRepeatedWithItsID(t *testing.T) {
	b := newBench(t)
	var n atomic.Int32
	b.fake.before = func(proto.Message) error {
		if n.Add(1) == 1 {
			return status.Error(codes.Unavailable, "the store elects a leader")
		}
		return nil
	}
	b.want(0, "web: wanted 2 → 3\n", "", "scale", "web=+1", "--no-wait")
	reqs := sent[*doproxyv1.ScalePoolRequest](b.fake)
	if len(reqs) != 2 || reqs[0].GetRequestId() == "" || !proto.Equal(reqs[0], reqs[1]) {
		t.Errorf("sent %v", reqs)
	}
}

// A node that the caller asks too much is asked again after a pause: it did nothing.
func TestQuotaPasses(t *testing.T) {
	b := newBench(t)
	refused := false
	b.fake.before = func(proto.Message) error {
		if refused {
			return nil
		}
		refused = true
		return refusal(codes.ResourceExhausted, "QUOTA_EXCEEDED", "token:ci asks too much of this node", "", "")
	}
	if got := b.run("scale", "web=3", "--no-wait"); got.exit != 0 || !refused {
		t.Errorf("%+v", got)
	}
}

// What is refused for good is not repeated, nor is what must not count twice.
func TestWhatIsNotRepeated(t *testing.T) {
	b := newBench(t)
	b.fake.before = func(proto.Message) error { return status.Error(codes.FailedPrecondition, "no") }
	b.want(ExitRefused, "", "doproxy: create: no\n", "create")
	b.fake.before = func(proto.Message) error { return status.Error(codes.Unavailable, "no store") }
	b.want(ExitUnavailable, "", "doproxy: reload: no store\n", "reload")
	b.want(ExitUnavailable, "", "doproxy: print: no store\n", "print")
	if n := len(b.fake.calls); n != 3 {
		t.Errorf("%d calls, want 3", n)
	}
}

func TestNobodyThereIsReportedAtOnce(t *testing.T) {
	b := newBench(t)
	b.env["DOPROXY_SERVER"] = ""
	start := time.Now()
	none := "unix://" + filepath.Join(t.TempDir(), "none")
	got := b.run("create", "--server", none)
	want := "doproxy: create: cannot connect to " + none + ": no such file or directory\n" +
		"  fix: check that the agent is running (`systemctl status doproxy`), or connect to another node with --server HOST:PORT " +
		"or DOPROXY_SERVER\n"
	if got.exit != ExitUnavailable || got.err != want {
		t.Errorf("exit %d, stderr:\n%s\nwant:\n%s", got.exit, got.err, want)
	}
	got = b.run("print", "--server", none+",127.0.0.1:1")
	if want := "doproxy: print: none of the 2 servers responded; last error: cannot connect to 127.0.0.1:1: connection refused\n"; got.exit != ExitUnavailable || !strings.HasPrefix(got.err, want) {
		t.Errorf("exit %d, stderr:\n%s\nwant:\n%s", got.exit, got.err, want)
	}
	if took := time.Since(start); took > 3*time.Second {
		t.Errorf("took %v", took)
	}
}

// While the store elects a leader, a server that is not there changes nothing about
// what the others say: it is tried again, and if that does not help, their reason is
// the error, in whatever order the servers are named.
func TestOneServerIsAwayAndTheOthersRefuse(t *testing.T) {
	b := newBench(t)
	here := "unix://" + b.sock
	for _, servers := range []string{here + ",127.0.0.1:1", "127.0.0.1:1," + here} {
		var n atomic.Int32
		b.fake.before = func(proto.Message) error {
			if n.Add(1) <= 2 {
				return status.Error(codes.Unavailable, "the members have no leader")
			}
			return nil
		}
		if got := b.run("create", "--no-progress", "--server", servers); got.exit != 0 || !strings.HasPrefix(got.out, "Success: ") {
			t.Errorf("%s: exit %d, stderr:\n%s", servers, got.exit, got.err)
		}
		n.Store(-1000)
		if got := b.run("print", "--server", servers); got.exit != ExitUnavailable || got.err != "doproxy: print: the members have no leader\n" {
			t.Errorf("%s: exit %d, stderr:\n%s", servers, got.exit, got.err)
		}
	}
}

func TestTheNextServerIsAsked(t *testing.T) {
	b := newBench(t)
	got := b.run("create", "--no-progress", "--server", "127.0.0.1:1,unix://"+b.sock)
	if got.exit != 0 || got.out != "Success: 4202647 created and added to backend.\n" {
		t.Errorf("exit %d, stdout:\n%sstderr:\n%s", got.exit, got.out, got.err)
	}
}

//test:race
func TestInterrupt(t *testing.T) {
	b := newBench(t)
	b.fake.pause = time.Hour
	for _, args := range [][]string{{"create", "--request-id", "abc"}, {"delete", "auto-nginx-0", "--request-id", "def"}} {
		ctx, cancel := context.WithCancel(t.Context())
		out, errs := &syncBuffer{}, &syncBuffer{}
		exit := make(chan int, 1)
		go func() { exit <- b.runOn(ctx, out, errs, args...) }()
		until(t, func() bool { return strings.Contains(errs.String(), "web: ") })
		cancel()
		if code := <-exit; code != ExitInterrupted || out.String() != "" {
			t.Errorf("%q: exit %d, want %d; stdout %q", args, code, ExitInterrupted, out)
		}
		for _, want := range []string{": stopped waiting, but the operation continues: interrupted\n", "`doproxy status`", "--request-id " + args[len(args)-1]} {
			if !strings.Contains(errs.String(), want) {
				t.Errorf("%q: stderr lacks %q:\n%s", args, want, errs)
			}
		}
	}
}

//test:race
func TestInterruptBeforeTheFirstAnswer(t *testing.T) {
	b := newBench(t)
	came := make(chan struct{}, 1)
	release := make(chan struct{})
	b.fake.before = func(proto.Message) error { came <- struct{}{}; <-release; return nil }
	ctx, cancel := context.WithCancel(t.Context())
	errs := &syncBuffer{}
	exit := make(chan int, 1)
	go func() { exit <- b.runOn(ctx, &syncBuffer{}, errs, "create", "--request-id", "abc") }()
	<-came
	cancel()
	code := <-exit
	close(release)
	if want := "doproxy: create: the request may or may not have been stored: interrupted\n  fix: retry safely with --request-id abc\n"; code != ExitInterrupted || errs.String() != want {
		t.Errorf("exit %d, stderr:\n%s\nwant:\n%s", code, errs, want)
	}
}

func TestTimeout(t *testing.T) {
	b := newBench(t)
	b.fake.pause = time.Hour
	got := b.run("create", "--timeout", "2s", "--request-id", "abc")
	if want := "doproxy: create: stopped waiting, but the operation continues: not finished within --timeout 2s\n"; got.exit != ExitTimeout || !strings.Contains(got.err, want) {
		t.Errorf("exit %d, stderr:\n%s", got.exit, got.err)
	}
}

// The error names why TLS does not come about, whichever side lacks something.
func TestTLS(t *testing.T) {
	b := newBench(t)
	donor := httptest.NewTLSServer(nil) // for its certificate
	defer donor.Close()
	// As an agent listens.
	serve := func(config *tls.Config) string {
		listener, err := doproxyserver.Listen(t.Context(), "127.0.0.1:0", config)
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer()
		doproxyv1.RegisterNodeServiceServer(s, b.fake)
		done := make(chan struct{})
		go func() { defer close(done); _ = s.Serve(listener) }()
		t.Cleanup(func() { s.Stop(); <-done })
		return listener.Addr().String()
	}
	secure := func(ask tls.ClientAuthType) string {
		return serve(&tls.Config{Certificates: donor.TLS.Certificates, ClientAuth: ask, ClientCAs: x509.NewCertPool(), NextProtos: []string{"h2"}})
	}
	dir := t.TempDir()
	write := func(name, kind string, der []byte) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	ca, keyFile := write("ca.pem", "CERTIFICATE", donor.Certificate().Raw), write("key.pem", "PRIVATE KEY", key)
	open, closed, plain := secure(tls.NoClientCert), secure(tls.RequireAndVerifyClientCert), serve(nil)

	b.want(0, "global\n    daemon\n", "", "generate", "--server", open, "--ca-file", ca)
	b.env["DOPROXY_CA_FILE"] = ca
	b.want(0, "global\n    daemon\n", "", "generate", "--server", open)
	b.want(0, "global\n    daemon\n", "", "generate") // not on a Unix socket
	b.env["DOPROXY_CA_FILE"] = "/does/not/exist"
	b.want(ExitUsage, "", "doproxy: DOPROXY_CA_FILE: open /does/not/exist: no such file or directory\n", "generate", "--server", open)
	delete(b.env, "DOPROXY_CA_FILE")
	for _, c := range []struct{ server, flags, cause, fix string }{
		{open, "", "the server requires TLS", "add --ca-file"},
		{closed, "", "the server requires TLS", "add --ca-file"},
		{open, "--tls", "its certificate is signed by an untrusted CA", "--ca-file or DOPROXY_CA_FILE"},
		{strings.Replace(open, "127.0.0.1", "localhost", 1), "--ca-file " + ca, "certificate is valid for example.com, *.example.com, not localhost", "set --server to a name or " +
			"address that the node's certificate covers"},
		{closed, "--ca-file " + ca, "the server requires a client certificate", "pass one with --cert-file and --key-file"},
		{closed, "--ca-file " + ca + " --cert-file " + ca + " --key-file " + keyFile, "the server rejected the client certificate", "client_ca_file"},
		{plain, "--tls", "the server does not use TLS", "omit --tls"},
	} {
		got := b.run(append([]string{"generate", "--server", c.server}, strings.Fields(c.flags)...)...)
		if got.exit != ExitDenied || !strings.Contains(got.err, "cannot connect to "+c.server+": "+c.cause) || !strings.Contains(got.err, c.fix) {
			t.Errorf("%s %s: exit %d, stderr:\n%s", c.server, c.flags, got.exit, got.err)
		}
	}
}

// What the answer to the last attempt says of that request is not said of the work, which goes on.
func TestLostSight(t *testing.T) {
	err := &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Message: "the store does not answer", Claim: api.NothingChanged}
	got := progress.WaitError(&session.Session{Op: "create"}, err.GRPCStatus().Err())
	if want := "create: lost the connection, but the operation continues: the store does not answer"; got.Error() != want {
		t.Errorf("%q, want %q", got, want)
	}
}
