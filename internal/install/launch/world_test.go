package launch

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v4"
	"golang.org/x/crypto/ssh"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/openapitest"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth/authority"
)

const testUID = "01TESTUID"

// world is a simulated DigitalOcean whose droplets answer over SSH in this process, as far as launch speaks to them.
type world struct {
	registry string // host:port of a container registry, if the test has one

	t     *testing.T
	sim   dosim.Admin
	home  string // of the user
	agent string // the socket of the user's ssh-agent; empty for none
	shell *shell // of all machines
	close func()
	token string
	times timing
	// responses has the status and headers that port 80 sends for each host. The default is 200.
	responses map[string]string
	// dropsSSH makes connections to port 22 time out, as behind a firewall.
	dropsSSH atomic.Bool
	// hasForeignFault exempts responses from the OpenAPI document, because some come from a proxy.
	hasForeignFault atomic.Bool
	// emptyPoolLists is how many more lists of the pools' droplets lag, and are empty.
	emptyPoolLists atomic.Int32

	// event is called before and after each change at DigitalOcean and each command on a machine; nil is nothing. An error after a change
	// loses its answer.
	mu    sync.Mutex
	event func(what string) error
	// throttled are the requests that get a 429 once, and retryAt is the time that the last one named.
	throttled []string
	retryAt   time.Time
}

// throttle has the next request of each kind, such as "POST /v2/tags", rejected by the rate limit.
func (w *world) throttle(requests ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.throttled = requests
}

// isThrottled responds with 429 if the request is to get one. Repeating a request before its Retry-After fails the test.
func (w *world) isThrottled(rw http.ResponseWriter, request string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Now().Before(w.retryAt) && !strings.HasPrefix(request, "GET ") { // a concurrent list may have been on its way
		w.t.Errorf("%s is sent before Retry-After has passed", request)
	}
	i := slices.IndexFunc(w.throttled, func(kind string) bool { return strings.HasPrefix(request, kind) })
	if i < 0 {
		return false
	}
	w.throttled, w.retryAt = slices.Delete(w.throttled, i, i+1), time.Now().Add(time.Second)
	rw.Header().Set("Retry-After", "1")
	http.Error(rw, `{"id": "too_many_requests", "message": "API rate limit exceeded."}`, http.StatusTooManyRequests)
	return true
}

// editRecord changes what the user's machine has recorded of the cluster.
func (w *world) editRecord(edit func(*record)) {
	w.t.Helper()
	f, err := openFolder(filepath.Join(w.home, ".config", "doproxy", "clusters", defaultName))
	if err != nil {
		w.t.Fatal(err)
	}
	defer f.close()
	if err := f.change(edit); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) happens(what string) error {
	w.mu.Lock()
	event := w.event
	w.mu.Unlock()
	if event == nil {
		return nil
	}
	return event(what)
}

func newWorld(t *testing.T, o dosim.Options) *world {
	t.Helper()
	o.WithdrawnImages = append(o.WithdrawnImages, "debian-12-x64")
	o.AssignLag = cmp.Or(o.AssignLag, time.Nanosecond) // the default is longer than this world's settle time
	sim, err := dosim.New(o)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, home: t.TempDir(), token: dosim.DefaultToken}
	w.times = timing{poll: 2 * time.Millisecond, settle: 100*time.Millisecond + 20*o.GetLag, reach: 2 * time.Second}
	api := openapitest.Handler(t, sim.Handler())
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		isChange := r.Method != http.MethodGet && strings.HasPrefix(r.URL.Path, "/v2/")
		what := r.Method + " " + r.URL.Path
		if w.isThrottled(rw, what) {
			return
		}
		if isChange && w.happens("before "+what) != nil {
			panic(http.ErrAbortHandler)
		}
		if r.URL.Query().Get("tag_name") == "doproxy:"+testUID && w.emptyPoolLists.Add(-1) >= 0 {
			r.URL.RawQuery = "tag_name=unused"
		}
		answer := httptest.NewRecorder()
		if w.hasForeignFault.Load() {
			sim.Handler().ServeHTTP(answer, r)
		} else {
			api.ServeHTTP(answer, r)
		}
		if isChange && w.happens("after "+what) != nil {
			panic(http.ErrAbortHandler)
		}
		maps.Copy(rw.Header(), answer.Header())
		rw.WriteHeader(answer.Code)
		_, _ = rw.Write(answer.Body.Bytes())
	}))
	w.sim = dosim.Admin{URL: server.URL, Client: server.Client()}
	w.shell = newShell(w)
	w.close = sync.OnceFunc(func() { w.shell.close(); sim.Close(); server.Close() })
	t.Cleanup(w.close)
	return w
}

// file writes a doproxy.yml that leads to the simulator.
func (w *world) file(more string) string {
	w.t.Helper()
	f, err := os.CreateTemp(w.home, "*.yml")
	if err != nil {
		w.t.Fatal(err)
	}
	defer f.Close()
	if _, err := fmt.Fprintf(f, "digitalocean: {url: %q}\n%s", w.sim.URL, more); err != nil {
		w.t.Fatal(err)
	}
	return f.Name()
}

// run calls the command as a user does, and returns what it writes.
func (w *world) run(ctx context.Context, args ...string) (out, errs string, code int) {
	return w.doproxy(ctx, append([]string{"launch", "--program", "/bin/true"}, args...)...)
}

// doproxy is run for a whole command line.
func (w *world) doproxy(ctx context.Context, args ...string) (out, errs string, code int) {
	var stdout, stderr bytes.Buffer
	code = w.execute(ctx, strings.NewReader(""), &stdout, &stderr, args)
	return stdout.String(), stderr.String(), code
}

// execute runs a command line. It can prompt if its output is a terminal.
func (w *world) execute(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer, args []string) int {
	_, _, isTerminal := terminaltest.Size(stdout)
	root := &cobra.Command{Use: "doproxy"}
	opts := cli.Options{
		Parse: config.ParseProto, Dial: w.dial,
		Terminal: terminaltest.Size, Interactive: func(io.Reader) bool { return isTerminal },
		Format: func(d cli.Document) ([]byte, error) { return config.FormatProto(d.Pools, d.Settings, "") },
		Getenv: func(name string) string {
			return map[string]string{"HOME": w.home, tokenName: w.token, "SSH_AUTH_SOCK": w.agent}[name]
		},
	}
	cli.Add(root, opts)
	root.AddCommand(newCommand(opts, w.times))
	cluster, _, _ := root.Find([]string{"cluster"})
	cluster.AddCommand(newDeleteCommand(opts, w.times))
	root.SetOut(stdout)
	root.SetErr(stderr)
	root.SetIn(stdin)
	return cli.Execute(ctx, root, args)
}

// must runs the command, which has to succeed.
func (w *world) must(args ...string) (out, errs string) {
	w.t.Helper()
	out, errs, code := w.run(w.t.Context(), args...)
	if code != 0 {
		w.t.Fatalf("launch %s: exit code %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	return out, errs
}

// account describes all that DigitalOcean has, without what differs from run to run.
func (w *world) account() map[string][]string {
	w.t.Helper()
	all := map[string][]string{}
	for kind, path := range map[string]string{
		"droplets": "droplets", "firewalls": "firewalls", "ssh_keys": "account/keys", "reserved_ips": "reserved_ips", "tags": "tags",
	} {
		var body map[string]json.RawMessage
		var list []struct{ Name, IP string }
		err := json.Unmarshal(w.call(http.MethodGet, path+"?per_page=200", nil), &body)
		if err := errors.Join(err, json.Unmarshal(body[kind], &list)); err != nil {
			w.t.Fatal(err)
		}
		for _, x := range list {
			all[kind] = append(all[kind], x.Name+x.IP)
		}
		slices.Sort(all[kind])
	}
	return all
}

// call calls the API, as somebody else does who has the token.
func (w *world) call(method, path string, body any) []byte {
	w.t.Helper()
	data, err := json.Marshal(body)
	if err != nil {
		w.t.Fatal(err)
	}
	if body == nil {
		data = nil
	}
	request, err := http.NewRequestWithContext(w.t.Context(), method, w.sim.URL+"/v2/"+path, bytes.NewReader(data))
	if err != nil {
		w.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+dosim.DefaultToken)
	request.Header.Set("Content-Type", "application/json")
	answer, err := w.sim.Client.Do(request)
	if err != nil {
		w.t.Fatal(err)
	}
	defer answer.Body.Close()
	if data, err = io.ReadAll(answer.Body); err != nil || answer.StatusCode >= 300 {
		w.t.Fatalf("%s %s: %s, %v: %s", method, path, answer.Status, err, data)
	}
	return data
}

// create makes a droplet that is none of launch's.
func (w *world) create(name string, tags ...string) {
	w.t.Helper()
	w.call(http.MethodPost, "droplets", map[string]any{
		"name": name, "region": "nyc3", "size": "s-1vcpu-1gb", "image": "ubuntu-24-04-x64", "tags": tags,
	})
}

func (w *world) delete(id int) {
	w.t.Helper()
	w.call(http.MethodDelete, fmt.Sprint("droplets/", id), nil)
}

// deleteNamed deletes droplets by their names.
func (w *world) deleteNamed(names ...string) {
	w.t.Helper()
	droplets, err := w.sim.Droplets(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	for _, d := range droplets {
		if slices.Contains(names, d.Name) {
			w.delete(d.ID)
		}
	}
}

// refuses runs the command, which has to end with an exit code, say some things, and change nothing at DigitalOcean.
func (w *world) refuses(code int, args []string, want ...string) string {
	w.t.Helper()
	before := w.account()
	out, errs, got := w.run(w.t.Context(), args...)
	if got != code || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(errs, text) }) {
		w.t.Errorf("launch %s: exit code %d, want %d and %q in:\n%s%s", strings.Join(args, " "), got, code, want, out, errs)
	}
	if after := w.account(); !reflect.DeepEqual(after, before) {
		w.t.Errorf("launch %s: the account has %v, and had %v", strings.Join(args, " "), after, before)
	}
	return errs
}

// dial is the only network that the command has: the simulator and its machines. There is no way to any other address.
func (w *world) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if "http://"+address == w.sim.URL || address == w.registry {
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil || network == "unix" {
		return nil, fmt.Errorf("there is no %s: %w", address, os.ErrNotExist)
	}
	if port == "22" && w.dropsSSH.Load() {
		return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	}
	near, far, err := connected(ctx)
	if err != nil {
		return nil, err
	}
	if port == "80" {
		go func() {
			defer far.Close()
			if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				_, _ = io.WriteString(far, "HTTP/1.1 "+cmp.Or(w.responses[r.Host], "200 OK")+"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
			}
		}()
		return near, nil
	}
	droplets, err := w.sim.Droplets(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(droplets, func(d dosim.DropletView) bool { return d.Public == host && d.Status == "active" })
	if i < 0 || port != "22" {
		return nil, fmt.Errorf("connection to %s refused", address)
	}
	w.shell.serving.Go(func() { w.shell.serve(far, &droplets[i]) })
	return near, nil
}

// connected returns the two ends of a connection. Those of net.Pipe have no buffer, without which SSH does not begin.
func connected(ctx context.Context) (near, far net.Conn, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()
	if near, err = (&net.Dialer{}).DialContext(ctx, "tcp", listener.Addr().String()); err != nil {
		return nil, nil, err
	}
	far, err = listener.Accept()
	return near, far, err
}

// shell has what machines answer.
type shell struct {
	reserved []string // the reserved IPs in the founder's doproxy.yml

	// wasLost gives the next cluster another uid until it is rebuilt, which fails with rebuildErr.
	wasLost, isRebuilt bool
	rebuildErr         error

	w         *world
	serving   sync.WaitGroup
	api       *grpc.Server
	apiConns  connListener
	authority *authority.Authority

	pause atomic.Pointer[doproxyv1.Pause]
	// unprotectedLists is how many more lists of droplets show none as protected.
	unprotectedLists atomic.Int32

	mu       sync.Mutex
	machines map[int]*fakeMachine
	tokens   int
	founded  int // how many clusters were begun
	pools    []*doproxyv1.Pool
	settings *doproxyv1.Settings
	imported []int64
	unready  []string // of every node
	updates  string   // the output of os-updates
	// records and conditions are those of the status.
	records    []*doproxyv1.DnsRecord
	conditions []*doproxyv1.Condition
	// hasNoLeader says that the store has lost its quorum. recovered is the machine that has restored it, and rejoined counts the members
	// that have joined again since.
	hasNoLeader bool
	staleLeads  int // how often a leader still responds although it has no quorum
	recovered   string
	rejoined    int
	// onStatus, unless it is nil, precedes each GetStatus and may fail it. It is called with mu held.
	onStatus func() error
}

type fakeMachine struct {
	name             string
	hostKey, nextKey *provision.KeyPair
	sum              string // of its program
	isMember         bool
	index            int // of the last entry of its log

	program        []byte
	authorizedKeys string // only for reading
	deniesLogins   bool
	isSilent       bool // its sshd closes each connection
}

func newShell(w *world) *shell {
	s := &shell{w: w, machines: map[int]*fakeMachine{}, api: grpc.NewServer(), apiConns: newConnListener()}
	var err error
	if s.authority, err = authority.New("test", time.Now()); err != nil {
		w.t.Fatal(err)
	}
	doproxyv1.RegisterClusterServiceServer(s.api, &fakeCluster{s: s})
	doproxyv1.RegisterStoreServiceServer(s.api, &fakeStore{s: s})
	doproxyv1.RegisterAccessServiceServer(s.api, &fakeAccess{s: s})
	doproxyv1.RegisterDropletServiceServer(s.api, &fakeDroplets{s: s})
	doproxyv1.RegisterOperationServiceServer(s.api, fakeOperations{})
	s.serving.Go(func() { _ = s.api.Serve(s.apiConns) })
	return s
}

func (s *shell) close() {
	s.api.Stop()
	s.serving.Wait()
}

// machine returns a droplet's state. Its host key is at first that of the user data.
func (s *shell) machine(d *dosim.DropletView) (*fakeMachine, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.machines[d.ID]; m != nil {
		return m, nil
	}
	if strings.Contains(d.UserData, dosim.DefaultToken) {
		return nil, errors.New("it has the token")
	}
	var data struct {
		Keys map[string]string `yaml:"ssh_keys"`
	}
	if err := yaml.Unmarshal([]byte(d.UserData), &data); err != nil {
		return nil, err
	}
	m := &fakeMachine{name: d.Name, hostKey: &provision.KeyPair{Private: data.Keys["ed25519_private"], Public: data.Keys["ed25519_public"]}}
	s.machines[d.ID] = m
	return m, nil
}

// serve is sshd on a machine.
func (s *shell) serve(conn net.Conn, d *dosim.DropletView) {
	defer conn.Close()
	m, err := s.machine(d)
	if err != nil {
		s.w.t.Errorf("%s: user data: %v", d.Name, err)
		return
	}
	s.mu.Lock()
	signer, err := ssh.ParsePrivateKey([]byte(m.hostKey.Private))
	deniesLogins, isSilent := m.deniesLogins, m.isSilent
	s.mu.Unlock()
	if isSilent {
		return
	}
	if err != nil {
		s.w.t.Errorf("%s: host key: %v", d.Name, err)
		return
	}
	server := &ssh.ServerConfig{PublicKeyCallback: func(ssh.ConnMetadata, ssh.PublicKey) (*ssh.Permissions, error) {
		if d.RootPasswordExpired || deniesLogins {
			return nil, errors.New("the droplet lacks the SSH key")
		}
		return &ssh.Permissions{}, nil
	}}
	server.AddHostKey(signer)
	_, channels, requests, err := ssh.NewServerConn(conn, server)
	if err != nil {
		return
	}
	var open sync.WaitGroup
	open.Go(func() { ssh.DiscardRequests(requests) })
	for c := range channels {
		open.Go(func() { s.open(m, c) })
	}
	open.Wait()
}

// open serves a command, or a connection to the API's socket.
func (s *shell) open(m *fakeMachine, c ssh.NewChannel) {
	if c.ChannelType() == "direct-streamlocal@openssh.com" {
		s.mu.Lock()
		isMember := m.isMember
		s.mu.Unlock()
		if !isMember {
			_ = c.Reject(ssh.ConnectionFailed, "no such file")
			return
		}
		channel, requests, err := c.Accept()
		if err != nil {
			return
		}
		s.apiConns.offer(&channelConn{Channel: channel})
		ssh.DiscardRequests(requests)
		return
	}
	channel, requests, err := c.Accept()
	if err != nil {
		return
	}
	defer channel.Close()
	for r := range requests {
		if r.Type != "exec" {
			_ = r.Reply(false, nil)
			continue
		}
		_ = r.Reply(true, nil)
		var exec struct{ Command string }
		_ = ssh.Unmarshal(r.Payload, &exec)
		if strings.Contains(exec.Command, dosim.DefaultToken) || strings.Contains(exec.Command, "join-") {
			s.w.t.Errorf("everybody on %s sees the secret in: %s", m.name, exec.Command)
		}
		in, _ := io.ReadAll(channel)
		code := uint32(0)
		what := m.name + ": " + strings.Fields(exec.Command)[0]
		if s.w.happens("before "+what) != nil {
			return
		}
		out, err := s.execute(m, exec.Command, in)
		if s.w.happens("after "+what) != nil {
			return
		}
		_, _ = io.WriteString(channel, out)
		if err != nil {
			_, _ = io.WriteString(channel.Stderr(), err.Error()+"\n")
			code = 1
		}
		_, _ = channel.SendRequest("exit-status", false, ssh.Marshal(struct{ Status uint32 }{code}))
		return
	}
}

// execute does what a command does on a machine.
func (s *shell) execute(m *fakeMachine, command string, in []byte) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case command == "uname -m":
		return "x86_64\n", nil
	case strings.HasPrefix(command, "sha256sum"):
		return m.sum + "  -\n", nil
	case strings.HasSuffix(command, "cat '/usr/bin/doproxy'"):
		return string(m.program), nil
	case strings.HasSuffix(command, "authorized_keys'"):
		return m.authorizedKeys, nil
	case strings.Contains(command, "systemctl is-active doproxy-etcd"):
		return "stopped\n[]", nil
	case strings.Contains(command, "ssh-keygen"):
		key, err := provision.NewKeyPair()
		m.nextKey = &key
		return key.Public + " \n", err
	case strings.Contains(command, "reload-or-restart ssh"):
		m.hostKey = m.nextKey
		return "", nil
	case strings.Contains(command, "os-updates install"):
		return s.updates, nil
	case strings.HasSuffix(command, "haproxy curl"):
		return "", nil
	case strings.HasPrefix(command, "set -e\nnew="):
		unpacked, err := gzip.NewReader(bytes.NewReader(in))
		if err != nil {
			return "", err
		}
		m.program, _ = io.ReadAll(unpacked) // the checksum covers it
		sum := sha256.Sum256(m.program)
		if m.sum = hex.EncodeToString(sum[:]); !strings.Contains(command, m.sum) {
			return "", errors.New("the program did not arrive whole")
		}
		return "", nil
	case strings.HasPrefix(command, "umask 077 && cat >"):
		s.noteReservedIP(in)
		_, err := config.Decode("shared", in)
		return "", err
	case strings.Contains(command, "cluster recover --yes"):
		s.hasNoLeader, s.recovered = false, m.name
		return "", nil
	case strings.Contains(command, "cluster recover"):
		return fmt.Sprintf(`{"directory": "/var/lib/doproxy/raft", "term": 2, "index": %d}`, m.index+1), nil
	case strings.Contains(command, "doproxy setup --yes --node "+m.name+" "):
		return s.setup(m, strings.Fields(command), strings.TrimSpace(string(in)))
	}
	return "", fmt.Errorf("sh: %s: not found", command)
}

var reservedSetting = regexp.MustCompile(`reserved_ips:\s+- "(.+)"`)

func (s *shell) noteReservedIP(config []byte) {
	if found := reservedSetting.FindSubmatch(config); found != nil {
		s.reserved = []string{string(found[1])}
	}
}

// setup is `doproxy setup`.
func (s *shell) setup(m *fakeMachine, args []string, secret string) (string, error) {
	isJoining := slices.Contains(args, "--join")
	switch {
	case m.sum == "":
		return "", errors.New("doproxy: not found")
	case isJoining && !strings.HasPrefix(secret, "join-"):
		return "", fmt.Errorf("doproxy: setup: %q is no join token\n  fix: make one", secret)
	case !isJoining && secret != s.w.token:
		return "", fmt.Errorf("doproxy: setup: %q is no DigitalOcean token", secret)
	case strings.HasPrefix(secret, "doo_v1_") && !strings.Contains(strings.Join(args, " "), "--allow-oauth-token"):
		return "", errors.New("doproxy: setup: this is an OAuth token")
	case !isJoining && !m.isMember:
		s.founded++
	}
	m.isMember = true
	return "writing files\nready\n", nil
}

// connListener gives a server connections that are there already.
type connListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func newConnListener() connListener {
	return connListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

// offer passes a connection to the server, or closes it if the server has stopped. A canceled dial can arrive after its command exits.
func (l connListener) offer(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		_ = conn.Close()
	}
}

func (l connListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
func (l connListener) Close() error   { close(l.closed); return nil }
func (l connListener) Addr() net.Addr { return &net.UnixAddr{Name: "api", Net: "unix"} }

// channelConn is an SSH channel as a connection.
type channelConn struct{ ssh.Channel }

func (*channelConn) LocalAddr() net.Addr              { return &net.UnixAddr{Name: "api", Net: "unix"} }
func (*channelConn) RemoteAddr() net.Addr             { return &net.UnixAddr{Name: "client", Net: "unix"} }
func (*channelConn) SetDeadline(time.Time) error      { return nil }
func (*channelConn) SetReadDeadline(time.Time) error  { return nil }
func (*channelConn) SetWriteDeadline(time.Time) error { return nil }

type fakeCluster struct {
	doproxyv1.UnimplementedClusterServiceServer
	s *shell
}

func (f *fakeCluster) GetStatus(context.Context, *doproxyv1.GetStatusRequest) (*doproxyv1.GetStatusResponse, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.s.onStatus != nil {
		if err := f.s.onStatus(); err != nil {
			return nil, err
		}
	}
	status := &doproxyv1.GetStatusResponse{Uid: testUID, Settings: f.s.settings, Pause: f.s.pause.Load()}
	if status.Settings != nil && f.s.reserved != nil {
		status.Settings = proto.CloneOf(status.Settings)
		status.Settings.Ingress = cmp.Or(status.Settings.Ingress, &doproxyv1.Ingress{})
		if len(status.Settings.Ingress.ReservedIps) == 0 {
			status.Settings.Ingress.ReservedIps = f.s.reserved
		}
	}
	status.DnsRecords = f.s.records
	status.Conditions = f.s.conditions
	if f.s.founded > 1 && f.s.wasLost && !f.s.isRebuilt {
		status.Uid = "01NEWUID"
	}
	for _, p := range f.s.pools {
		status.Pools = append(status.Pools, proto.CloneOf(p))
	}
	names := map[string]bool{}
	for _, m := range f.s.machines {
		if m.isMember && !names[m.name] {
			status.Nodes, names[m.name] = append(status.Nodes, &doproxyv1.Node{Name: "nodes/" + m.name, Ready: f.s.unready == nil, UnreadyReasons: f.s.unready}), true
		}
	}
	return status, nil
}

// UpdateSettings accepts load_balancers but leaves it disabled, so that launch itself replaces the load balancers.
func (f *fakeCluster) UpdateSettings(_ context.Context, req *doproxyv1.UpdateSettingsRequest) (*doproxyv1.Settings, error) {
	if keys := req.GetSettings().GetDefaults().GetSshKeys(); len(keys) > 0 {
		f.s.edit(func() { f.s.settings = req.GetSettings() })
		return req.GetSettings(), nil
	}
	return &doproxyv1.Settings{LoadBalancers: &doproxyv1.LoadBalancers{Disabled: true}}, nil
}

// Rebuild gives a new cluster the uid of the lost one.
func (f *fakeCluster) Rebuild(_ context.Context, req *doproxyv1.RebuildRequest) (*doproxyv1.RebuildResponse, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.s.rebuildErr == nil && !req.GetValidateOnly() {
		f.s.isRebuilt = req.GetUid() == testUID
	}
	return &doproxyv1.RebuildResponse{}, f.s.rebuildErr
}

// fakeOperations has every operation succeed immediately.
type fakeOperations struct {
	doproxyv1.UnimplementedOperationServiceServer
}

func (fakeOperations) WatchOperation(_ *doproxyv1.WatchOperationRequest, stream doproxyv1.OperationService_WatchOperationServer) error {
	return stream.Send(&doproxyv1.Operation{State: doproxyv1.Operation_STATE_SUCCEEDED, Stages: []*doproxyv1.OperationStage{{}, {}}})
}

// Resume has a pool retry its creates, which succeed.
func (f *fakeCluster) Resume(context.Context, *doproxyv1.ResumeRequest) (*doproxyv1.ResumeResponse, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	for _, p := range f.s.pools {
		p.CreateBackoff, p.Serving = nil, p.GetDesired()
	}
	f.s.pause.Store(nil)
	return &doproxyv1.ResumeResponse{}, nil
}

func (f *fakeCluster) Pause(context.Context, *doproxyv1.PauseRequest) (*doproxyv1.PauseResponse, error) {
	f.s.pause.CompareAndSwap(nil, &doproxyv1.Pause{})
	return &doproxyv1.PauseResponse{}, nil
}

type fakeStore struct {
	doproxyv1.UnimplementedStoreServiceServer
	s *shell
}

func (f *fakeStore) JoinStore(context.Context, *doproxyv1.JoinStoreRequest) (*doproxyv1.JoinStoreResponse, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	f.s.rejoined++
	return &doproxyv1.JoinStoreResponse{}, nil
}

func (f *fakeStore) GetStore(context.Context, *doproxyv1.GetStoreRequest) (*doproxyv1.Store, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.s.staleLeads--; f.s.hasNoLeader && f.s.staleLeads < 0 {
		return &doproxyv1.Store{Error: "the store has no leader"}, nil
	}
	return &doproxyv1.Store{Membership: &doproxyv1.Membership{FailureTolerance: 2}}, nil
}

func (f *fakeStore) CreateJoinToken(context.Context, *doproxyv1.CreateJoinTokenRequest) (*doproxyv1.CreateJoinTokenResponse, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.s.hasNoLeader {
		return nil, grpcstatus.Error(codes.FailedPrecondition, "the store has no leader")
	}
	f.s.tokens++
	return &doproxyv1.CreateJoinTokenResponse{Token: fmt.Sprint("join-", f.s.tokens)}, nil
}

type fakeAccess struct {
	doproxyv1.UnimplementedAccessServiceServer
	s *shell
}

func (f *fakeAccess) IssueCertificate(_ context.Context, req *doproxyv1.IssueCertificateRequest) (*doproxyv1.IssueCertificateResponse, error) {
	request, err := authority.ParseRequest(req.GetRequest())
	if err != nil {
		return nil, grpcstatus.Error(codes.InvalidArgument, err.Error())
	}
	c, err := f.s.authority.IssueClient(req.GetCertificate().GetSubject(), request, time.Now())
	if err != nil {
		return nil, err
	}
	text := func(der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	return &doproxyv1.IssueCertificateResponse{
		Certificate: req.GetCertificate(), CertificatePem: text(c.Raw), AuthorityPem: text(f.s.authority.Certificate().Raw),
	}, nil
}

type fakeDroplets struct {
	doproxyv1.UnimplementedDropletServiceServer
	s *shell
}

// ListDroplets returns the droplets of the cluster's pools. Those with "imported" in their names are protected.
func (f *fakeDroplets) ListDroplets(ctx context.Context, _ *doproxyv1.ListDropletsRequest) (*doproxyv1.ListDropletsResponse, error) {
	all, err := f.s.w.sim.Droplets(ctx)
	answer := &doproxyv1.ListDropletsResponse{}
	protects := f.s.unprotectedLists.Add(-1) < 0
	for _, d := range all {
		if slices.Contains(d.Tags, "doproxy:"+testUID) {
			answer.Droplets = append(answer.Droplets, &doproxyv1.Droplet{
				Name: "pools/web/droplets/" + d.Name, Hostname: d.Name, Id: int64(d.ID), Protected: protects && strings.Contains(d.Name, "imported"),
			})
		}
	}
	f.s.edit(func() {
		for _, id := range f.s.imported {
			answer.Droplets = append(answer.Droplets, &doproxyv1.Droplet{Pool: "pools/web", Hostname: fmt.Sprint(id), Id: id, Open: true})
		}
	})
	return answer, err
}
