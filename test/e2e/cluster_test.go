// Package e2e runs the built programs as an operator would: the cluster that
// `doproxy dev` makes, of separate processes with real etcd and real HAProxy,
// against a simulated DigitalOcean. DOPROXY_BIN is where the programs are.
//
//test:tier full (but for a core of tests)
package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/poll"
)

// patience is how long a condition may take on a busy machine. Nothing is
// concluded from how long it took.
const patience = 90 * time.Second

type cluster struct {
	t   testing.TB
	dir string
	manifest
	// isLocal has commands and calls go over the nodes' Unix sockets, as root. They need it whose test loses the store, and
	// the cluster's token with it.
	isLocal bool
}

type manifest struct {
	DigitalOcean struct {
		URL, Token string
		AgentToken string `json:"agent_token"`
	}
	Etcd  []string
	Nodes []node
	Token string   // calls the API with the role admin
	Entry []string // URLs of the reserved IPs
	Name  string   // in DNS
	PID   int

	Registry string // of simulated images
}

type node struct {
	Name          string
	PID           int
	GRPC          string
	HTTP          string
	HAProxyPID    int    `json:"haproxy_pid"`
	RuntimeSocket string `json:"runtime_socket"`
	ConfigFile    string `json:"config_file"`
	AgentConfig   string `json:"agent_config"`
	Socket        string
	Health        string

	dial      func(ctx context.Context, network, address string) (net.Conn, error) // nil: as usual
	transport http.RoundTripper                                                    // replaces that of a load
	fresh     bool                                                                 // a new connection for each request of a load
}

// program returns the path of a built program. These tests run only if DOPROXY_BIN is set: bin/ may hold a build of older code, and
// together they exceed the default time limit of go test.
func program(t testing.TB, name string) string {
	t.Helper()
	if os.Getenv("DOPROXY_BIN") == "" {
		need.Missing(t, "current programs in $DOPROXY_BIN", "test")
	}
	return need.Built(t, name)
}

// startHub makes a network for whole machines, unless the program that they would run is missing.
func startHub(t *testing.T) *machinetest.Hub {
	t.Helper()
	program(t, "doproxy")
	return machinetest.Start(t)
}

// start brings up a cluster with no boot delays and ends it with the test.
func start(t testing.TB, args ...string) *cluster {
	t.Helper()
	need.Installed(t, "haproxy")
	return startWith(t, program(t, "doproxy"), args...)
}

// startWith is start with the cluster of another version's program.
func startWith(t testing.TB, doproxy string, args ...string) *cluster {
	t.Helper()
	c := newCluster(t)
	c.launch(doproxy, args...)
	return c
}

// newCluster makes the folder of a cluster. What runs there ends with the test.
func newCluster(t testing.TB) *cluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "dp") // short, for the Unix sockets
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: dir}
	t.Cleanup(func() {
		if t.Failed() {
			c.dump()
		}
		if out, err := exec.Command(program(t, "doproxy"), "dev", "--stop", "--state-dir", dir).CombinedOutput(); err != nil && c.PID != 0 {
			t.Errorf("dev --stop: %v\n%s", err, out)
		}
		c.reportCrashes()
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return c
}

// launch runs `doproxy dev` in the cluster's folder.
func (c *cluster) launch(doproxy string, args ...string) {
	c.t.Helper()
	args = append([]string{
		"dev", "--detach", "--state-dir", c.dir,
		"--boot-delay", "100ms", "--app-delay", "50ms", "--delete-delay", "100ms", "--list-lag", "50ms",
		"--sim-arg=--rate-limit-minute=0", // the tests ask often
	}, args...)
	if out, err := exec.Command(doproxy, args...).CombinedOutput(); err != nil {
		c.t.Fatalf("dev --detach: %v\n%s", err, out)
	}
	c.reread()
}

func (c *cluster) reread() {
	c.t.Helper()
	data, err := os.ReadFile(filepath.Join(c.dir, "dev.json"))
	if err != nil {
		c.t.Fatal(err)
	}
	c.manifest = manifest{}
	if err := json.Unmarshal(data, &c.manifest); err != nil {
		c.t.Fatalf("dev.json: %v\n%s", err, data)
	}
}

func (c *cluster) logFiles() []string {
	logs, _ := filepath.Glob(filepath.Join(c.dir, "*", "log"))
	return append(logs, filepath.Join(c.dir, "log"))
}

// crashReport matches the beginning of what Go prints for a data race or a panic.
var crashReport = regexp.MustCompile(`(?m)^(WARNING: DATA RACE|panic: |fatal error: )(.*\n){1,100}`)

// reportCrashes fails the test if a process had a data race or a panic, even if the cluster recovered.
func (c *cluster) reportCrashes() {
	for _, file := range c.logFiles() {
		data, _ := os.ReadFile(file)
		if report := crashReport.Find(data); report != nil {
			c.t.Errorf("%s:\n%s", file, report)
		}
	}
}

// dump shows the ends of the logs of a test that failed.
func (c *cluster) dump() {
	for _, file := range c.logFiles() {
		data, _ := os.ReadFile(file)
		const most = 6000
		if len(data) > most {
			data = data[len(data)-most:]
		}
		c.t.Logf("---- %s\n%s", file, data)
	}
}

// connect returns a connection to a node's API, with the cluster's token.
func (c *cluster) connect(address string) *grpc.ClientConn {
	c.t.Helper()
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithPerRPCCredentials(callToken(c.Token))}
	if i := slices.IndexFunc(c.Nodes, func(n node) bool { return n.GRPC == address }); c.isLocal && i >= 0 {
		address, options = "unix:"+c.Nodes[i].Socket, options[:1]
	}
	conn, err := grpc.NewClient(address, options...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

// callToken is a token that is sent with each call.
type callToken string

func (b callToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

func (callToken) RequireTransportSecurity() bool { return false }

// result is how a program ended.
type result struct {
	stdout, stderr string
	code           int
}

// run runs doproxy against the node with this index.
func (c *cluster) run(i int, args ...string) result {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	if c.isLocal {
		return c.local(i, args...)
	}
	return c.exec(ctx, program(c.t, "doproxy"), append([]string{"--server", c.Nodes[i].GRPC}, args...)...)
}

func (c *cluster) exec(ctx context.Context, name string, args ...string) result {
	c.t.Helper()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+filepath.Join(c.dir, "xdg"), "DOPROXY_API_TOKEN="+c.Token)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		c.t.Fatalf("%s %s: %v", name, strings.Join(args, " "), err)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// ok is run for what must succeed; it returns what was printed. A command that changed nothing because the store was away, as it is during
// an election, says that it can be tried again.
func (c *cluster) ok(i int, args ...string) string {
	c.t.Helper()
	r := c.run(i, args...)
	const unavailable = 6
	for deadline := time.Now().Add(patience); r.code == unavailable && time.Now().Before(deadline); r = c.run(i, args...) {
		c.t.Logf("doproxy %s: %s", strings.Join(args, " "), r.stderr)
		time.Sleep(time.Second)
	}
	if r.code != 0 {
		c.t.Fatalf("doproxy %s: exit code %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

var eventually = poll.Pace{Interval: 50 * time.Millisecond, Timeout: patience, IsCostly: true}.Eventually

func kill(t testing.TB, pid int, signal syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, signal); err != nil {
		t.Fatalf("kill -%d %d: %v", signal, pid, err)
	}
}

// status is the part of a node's status that most tests use.
type status struct {
	Leader string
	Node   string
	Nodes  []struct {
		Name    string
		HAProxy string      `json:"haproxy"`
		Reloads json.Number // a string from the API, a number from the command line
		Error   string
	}
	Pools []struct {
		Name                                string
		Desired, Serving, Starting, Leaving int
		Backoff                             struct{ Message string } `json:"create_backoff"`
	}
	StoreError string `json:"store_error"`
}

func (c *cluster) status(i int) (s status, err error) {
	c.t.Helper()
	full, err := c.full(i)
	if err != nil {
		return s, err
	}
	data, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(full)
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(data, &s)
}

// metrics returns those of the program at a URL.
func (c *cluster) metrics(url string) string {
	c.t.Helper()
	resp, err := http.Get(url + "/metrics")
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(body)
}
