package cli

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
)

// guarded is a server on a loopback port, which knows what calls carry.
type guarded struct {
	address string
	mu      sync.Mutex
	seen    []string // the authorization of each call
	refuse  error
}

func (b *bench) guarded() *guarded {
	b.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.t.Fatal(err)
	}
	g := &guarded{address: listener.Addr().String()}
	b.t.Cleanup(b.fake.serveOn(listener, grpc.UnaryInterceptor(
		func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
			g.mu.Lock()
			defer g.mu.Unlock()
			md, _ := metadata.FromIncomingContext(ctx)
			g.seen = append(g.seen, strings.Join(md.Get("authorization"), "|"))
			if g.refuse != nil {
				return nil, g.refuse
			}
			return handler(ctx, req)
		})))
	return g
}

// take returns what was seen since the last time.
func (g *guarded) take() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	seen := g.seen
	g.seen = nil
	return seen
}

// write makes a private file in the folder of the bench.
func (b *bench) write(name, text string) string {
	b.t.Helper()
	path := filepath.Join(filepath.Dir(b.sock), name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		b.t.Fatal(err)
	}
	return path
}

// Flags count before the environment, that before the context, and a context that a
// flag names before the environment. The token of a context goes to its servers only.
func TestWhoIsAskedAndAsWhom(t *testing.T) {
	b := newBench(t)
	prod, dev := b.guarded(), b.guarded()
	servers := strings.NewReplacer("PROD", prod.address, "DEV", dev.address, "SOCKET", "unix://"+b.sock)
	for _, name := range []string{"flag", "variable", "context"} {
		b.write(name, "doproxy_"+name+"_1\n")
	}
	dir := filepath.Dir(b.sock)
	b.env = map[string]string{"DOPROXY_CLI_CONFIG": b.write("config.yml", servers.Replace(`
contexts:
  prod: {servers: ["PROD"], token_file: context}
  open: {servers: ["DEV"]}
  both: {servers: ["DEV", "PROD"], token_file: context}
`))}
	const none = "-"
	for _, c := range []struct {
		name, env, args string
		current         string // context
		asked           *guarded
		token           string // name of its secret
	}{
		{"the context", "", "", "prod", prod, "context"},
		{"a context by variable", "DOPROXY_CONTEXT=prod", "", "open", prod, "context"},
		{"a context by flag", "DOPROXY_CONTEXT=prod", "--context open", "prod", dev, none},
		{"a context by flag, before variables", "DOPROXY_SERVER=DEV DOPROXY_API_TOKEN=doproxy_value_1", "--context prod", "", prod, "context"},
		{"what that context leaves open", "DOPROXY_API_TOKEN=doproxy_value_1", "--context open", "", dev, "value"},

		{"a server by variable", "DOPROXY_SERVER=PROD", "", "", prod, none},
		{"a server by variable, with the context's token", "DOPROXY_SERVER=PROD", "", "both", prod, "context"},
		{"a server by variable that is not the context's", "DOPROXY_SERVER=DEV", "", "prod", dev, none},
		{"one of several that is not the context's", "DOPROXY_SERVER=PROD,DEV", "", "prod", prod, none},
		{"a server by flag", "DOPROXY_SERVER=DEV", "--server PROD", "open", prod, none},
		{"a server by flag that is the context's", "", "--server PROD", "both", prod, "context"},

		{"a token by variable", "DOPROXY_API_TOKEN=doproxy_value_1", "", "prod", prod, "value"},
		{"a token's file by variable", "DOPROXY_API_TOKEN_FILE=DIR/variable", "", "prod", prod, "variable"},
		{"a token before its file", "DOPROXY_API_TOKEN_FILE=DIR/variable DOPROXY_API_TOKEN=doproxy_value_1", "", "prod", prod, "value"},
		{"a token by flag", "DOPROXY_API_TOKEN=doproxy_value_1", "--token-file DIR/flag", "prod", prod, "flag"},
		{"a token by flag, with a context by flag", "", "--token-file DIR/flag --context prod", "", prod, "flag"},
		{"an empty variable is none", "DOPROXY_SERVER= DOPROXY_API_TOKEN= DOPROXY_CONTEXT=", "", "prod", prod, "context"},
	} {
		b.env = map[string]string{"DOPROXY_CLI_CONFIG": b.env["DOPROXY_CLI_CONFIG"]}
		if c.current != "" {
			b.want(0, "Switched to "+c.current+" ("+servers.Replace(map[string]string{"prod": "PROD", "open": "DEV", "both": "DEV,PROD"}[c.current])+
				").\n", "", "context", "use", c.current)
		} else {
			b.run("context", "use", "local")
		}
		for pair := range strings.FieldsSeq(c.env) {
			name, value, _ := strings.Cut(pair, "=")
			b.env[name] = strings.ReplaceAll(servers.Replace(value), "DIR", dir)
		}
		got := b.run(append([]string{"status"}, strings.Fields(strings.ReplaceAll(servers.Replace(c.args), "DIR", dir))...)...)
		want := ""
		if c.token != none {
			want = "Bearer doproxy_" + c.token + "_1"
		}
		other := prod
		if c.asked == prod {
			other = dev
		}
		seen := c.asked.take()
		if strings.Contains(c.env, ",") { // the client uses whichever server connects first
			seen = append(seen, other.take()...)
		}
		if got.exit != 0 || got.err != "" || len(seen) != 1 || seen[0] != want {
			t.Errorf("%s: exit %d, stderr %q, the server saw %q, want %q", c.name, got.exit, got.err, seen, want)
		}
		if seen := other.take(); len(seen) > 0 {
			t.Errorf("%s: another server was asked, with %q", c.name, seen)
		}
	}
}

// A Unix socket needs no token, and one that is given counts there too. TLS does not.
func TestTokensOnAUnixSocket(t *testing.T) {
	b := newBench(t)
	b.env["DOPROXY_CA_FILE"] = "/does/not/exist"
	b.want(0, "global\n    daemon\n", "", "generate")
	b.env["DOPROXY_API_TOKEN"] = "doproxy_ci_1"
	b.fake.before = func(proto.Message) error { return status.Error(codes.Unauthenticated, "the token ci is not valid") }
	b.want(ExitDenied, "", "doproxy: generate: the token ci is not valid\n"+
		"  fix: the token comes from DOPROXY_API_TOKEN: without a token, the node authenticates you by your Unix user\n",
		"generate")
}

// A token is never sent in the clear to another machine, nor is what is none of
// doproxy's own sent to anybody.
func TestTokensThatAreNotSent(t *testing.T) {
	b := newBench(t)
	g := b.guarded()
	good := b.write("good", "doproxy_ci_SECRET")
	for _, c := range []struct{ env, args, err, fix string }{
		{"", "--server lb1:7475 --token-file " + good, "the token from " + good + " (--token-file) is not sent to lb1:7475 without TLS", "--ca-file"},
		{"DOPROXY_API_TOKEN=doproxy_ci_SECRET", "--server 127.0.0.1:1,10.0.0.1:7475", "the token from DOPROXY_API_TOKEN is not sent to 10.0.0.1:7475 without TLS", "--tls"},
		{"DOPROXY_API_TOKEN=dop_v1_SECRET", "", "DOPROXY_API_TOKEN contains a DigitalOcean token, not a doproxy API token", "doproxy token create"},
		{"DOPROXY_API_TOKEN=doproxy-join-1-SECRET", "", "DOPROXY_API_TOKEN contains a join token", "doproxy token create"},
		{"", "--token-file " + b.write("other", "ghp_SECRET"), "does not contain a doproxy API token, which starts with doproxy_", "doproxy token create"},
		{"", "--token-file " + b.write("lines", "doproxy_ci_SECRET\ndoproxy_cd_SECRET"), "does not contain a doproxy API token", "doproxy token create"},
		{"", "--token-file " + b.write("empty", "\n"), "is empty", ""},
		{"DOPROXY_API_TOKEN_FILE=/does/not/exist", "", "DOPROXY_API_TOKEN_FILE: open /does/not/exist: no such file", ""},
	} {
		b.env = map[string]string{"DOPROXY_SERVER": g.address}
		if name, value, ok := strings.Cut(c.env, "="); ok {
			b.env[name] = value
		}
		for _, format := range []string{"plain", "json"} {
			got := b.run(append([]string{"print", "-o", format}, strings.Fields(c.args)...)...)
			if got.exit != ExitUsage || !strings.Contains(got.err, c.err) || !strings.Contains(got.err, c.fix) || strings.Contains(got.err, "SECRET") {
				t.Errorf("%s %s: exit %d, stderr:\n%s", c.env, c.args, got.exit, got.err)
			}
		}
	}
	if seen := g.take(); len(seen) > 0 {
		t.Errorf("the server was asked, with %q", seen)
	}
}

// Other users of the machine can read no secret, and cannot change where commands and credentials go, without a warning.
func TestFilesThatAreOpenToOthers(t *testing.T) {
	b := newBench(t)
	config, token := b.write("config.yml", "{}"), b.write("token", "doproxy_ci_1")
	dir := filepath.Join(filepath.Dir(b.sock), "alice")
	b.run("certs", "issue", "--name", "alice", "--role", "viewer", "--out", dir)
	ca, cert, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "alice.crt"), filepath.Join(dir, "alice.key")
	b.env = map[string]string{"DOPROXY_CLI_CONFIG": config, "DOPROXY_SERVER": "unix://" + b.sock}
	args := []string{"generate", "--token-file", token, "--ca-file", ca, "--cert-file", cert, "--key-file", key}
	b.want(0, "global\n    daemon\n", "", args...)
	for _, c := range []struct {
		file string
		mode os.FileMode
		want string
	}{
		{token, 0o604, "can read the token in " + token + ": run `chmod o= "},
		{key, 0o644, "can read the private key in " + key + ": run `chmod o= "},
		{cert, 0o644, ""},
		{config, 0o666, "can change " + config + " and redirect your commands and credentials: run `chmod o-w "},
		{config, 0o644, ""},
		{ca, 0o602, "can change " + ca},
	} {
		if err := os.Chmod(c.file, c.mode); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{args, append([]string{"context", "add", "prod", "--replace", "--server", "lb1:7475"}, args[1:]...)} {
			if got := b.run(args...); got.exit != 0 || !strings.Contains(got.err, c.want) || (got.err == "") != (c.want == "") {
				t.Errorf("%s with mode %o: exit %d, stderr %q, want %q", c.file, c.mode, got.exit, got.err, c.want)
			}
		}
		if err := os.Chmod(c.file, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestATokenThatOthersCanRead(t *testing.T) {
	b := newBench(t)
	file := b.write("token", "doproxy_ci_1")
	b.want(0, "global\n    daemon\n", "", "generate", "--token-file", file)
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	b.want(0, "global\n    daemon\n", "doproxy: warning: every user of this machine can read the token in "+file+": run `chmod o= "+file+"`\n",
		"generate", "--token-file", file)
}

// Another token is no way out where none would do.
func TestRefusalsWhoeverCalls(t *testing.T) {
	b := newBench(t)
	removed, member := b.guarded(), b.guarded()
	b.env = map[string]string{"DOPROXY_API_TOKEN": "doproxy_ci_SECRET", "DOPROXY_SERVER": removed.address}
	for _, p := range []api.Error{
		{Code: codes.PermissionDenied, Reason: api.ReasonNotLocal, Message: "run the command on the node itself"},
		{Code: codes.Unauthenticated, Reason: api.ReasonInventoryOutdated, Message: "this node belongs to no store"},
	} {
		removed.refuse = p.GRPCStatus().Err()
		b.want(ExitDenied, "", "doproxy: generate: "+p.Message+"\n", "generate")
	}
	b.env["DOPROXY_SERVER"] += "," + member.address
	b.want(0, "global\n    daemon\n", "", "generate")
}

// Who is refused learns as whom the server saw them, and what to change.
func TestRefusedCallers(t *testing.T) {
	b := newBench(t)
	g := b.guarded()
	file := b.write("token", "doproxy_ci_SECRET")
	for _, c := range []struct {
		env, args string
		answer    error
		want      []string
	}{
		{"", "", status.Error(codes.Unauthenticated, "no credentials"), []string{"print: " + g.address + " requires authentication, but no token was sent", "doproxy token create", "--token-file"}},
		{"DOPROXY_TOKEN=doproxy_ci_SECRET", "", status.Error(codes.Unauthenticated, "no credentials"), []string{"move it to DOPROXY_API_TOKEN"}},
		{"DOPROXY_CONTEXT=prod", "", status.Error(codes.Unauthenticated, "no credentials"), []string{"the credentials of context prod are only sent to its own servers"}},
		{"DOPROXY_API_TOKEN=doproxy_ci_SECRET", "", status.Error(codes.Unauthenticated, "the token ci expired"), []string{"print: the token ci expired", "the token comes from DOPROXY_API_TOKEN"}},
		{"", "--token-file " + file, status.Error(codes.PermissionDenied, "it takes the role admin, and token:ci has the role viewer"), []string{"token:ci has the role viewer", "ask an admin", "the token comes from " + file + " (--token-file)"}},
	} {
		b.env = map[string]string{"DOPROXY_SERVER": g.address, "DOPROXY_CLI_CONFIG": b.write("c.yml", "contexts: {prod: {servers: ['lb1:7475'], tls: true, token_file: token}}")}
		if name, value, ok := strings.Cut(c.env, "="); ok {
			b.env[name] = value
		}
		g.refuse = c.answer
		got := b.run(append([]string{"print"}, strings.Fields(c.args)...)...)
		for _, want := range c.want {
			if got.exit != ExitDenied || !strings.Contains(got.err, want) || strings.Contains(got.err, "SECRET") {
				t.Errorf("%s %s: exit %d, lacks %q:\n%s", c.env, c.args, got.exit, want, got.err)
			}
		}
	}
}
