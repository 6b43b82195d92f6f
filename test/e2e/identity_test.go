package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// agentUID is the agent's user and group here. No other process has it, and no name.
const agentUID = 64871

// separated has the agent as a user of its own, and HAProxy as its unit has it.
const separated = `cluster: separated
node: lb
token_file: DIR/secret/token
digitalocean: {url: "URL"}
state_dir: DIR/state
api: {socket: DIR/run/doproxy.sock, listen: [], http: off}
raft: {listen: "ADDRESS:STORE"}
fleet: {poll_interval: 1s}
haproxy:
  config_file: DIR/haproxy/haproxy.cfg
  bind: []
  certificate: DIR/private/site.pem
  bind_tls: "ADDRESS:443"
  stats: off
  log: off
  admin_socket: DIR/admin.sock
  master_socket: DIR/master.sock
  check_socket: DIR/check.sock
  audit_interval: 1s
pools:
  - name: web
    desired: 1
    template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}
`

// unitCapabilities is what a unit leaves its processes, as setpriv takes it.
func unitCapabilities(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../deploy", file))
	if err != nil {
		t.Fatal(err)
	}
	set := regexp.MustCompile(`(?m)^CapabilityBoundingSet=(.*)$`).FindStringSubmatch(string(text))
	if set == nil {
		t.Fatalf("%s bounds no capabilities", file)
	}
	bounding := "--bounding-set=-all"
	for name := range strings.FieldsSeq(set[1]) {
		bounding += ",+" + strings.ToLower(strings.TrimPrefix(name, "CAP_"))
	}
	return bounding
}

// folder makes one with an owner and a mode.
func (s *single) folder(name string, uid, gid int, mode os.FileMode) {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := errors.Join(os.Mkdir(path, 0o700), os.Chown(path, uid, gid), os.Chmod(path, mode)); err != nil {
		s.t.Fatal(err)
	}
}

// give writes a file as root and gives it away.
func (s *single) give(name, text string, uid, gid int, mode os.FileMode) {
	s.t.Helper()
	path := s.write(name, text)
	if err := errors.Join(os.Chown(path, uid, gid), os.Chmod(path, mode)); err != nil {
		s.t.Fatal(err)
	}
}

// answerChecks is what doproxy-check.socket does: a process for each connection.
func (s *single) answerChecks() {
	s.t.Helper()
	path := filepath.Join(s.dir, "check.sock")
	l, err := net.Listen("unix", path)
	if err == nil {
		err = errors.Join(os.Chown(path, agentUID, 0), os.Chmod(path, 0o600))
	}
	if err != nil {
		s.t.Fatal(err)
	}
	capabilities, doproxy := unitCapabilities(s.t, "doproxy-check@.service"), program(s.t, "doproxy")
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			socket, err := conn.(*net.UnixConn).File()
			if err == nil {
				cmd := exec.Command("setpriv", capabilities, "--inh-caps=-all", "--no-new-privs",
					doproxy, "haproxy-check", "--config-file", filepath.Join(s.dir, "haproxy/haproxy.cfg"))
				cmd.Stdin, cmd.Stdout = socket, socket
				_ = cmd.Run()
				socket.Close()
			}
			conn.Close()
		}
	}()
	s.t.Cleanup(func() {
		l.Close()
		<-done
	})
}

func selfSigned(t *testing.T, name string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: raw}))
}

// presents waits until clients of the load balancer see the certificate of this name.
func (s *single) presents(name string) {
	s.t.Helper()
	eventually(s.t, "clients see the certificate of "+name, func() error {
		conn, err := tls.Dial("tcp", s.address+":443", &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			return err
		}
		defer conn.Close()
		if got := conn.ConnectionState().PeerCertificates[0].Subject.CommonName; got != name {
			return fmt.Errorf("they see that of %s", got)
		}
		return nil
	})
}

// TestAgentIsNotRoot: with the users, modes and capabilities of the units, the agent
// commands a HAProxy whose keys only root reads, and takes over renewed ones. HAProxy's
// worker can neither command HAProxy or the agent nor read the token.
func TestAgentIsNotRoot(t *testing.T) {
	need.Root(t, "start processes of other users")
	worker, err := user.Lookup("haproxy")
	if err != nil {
		t.Skip("HAProxy's package, which creates its user, is not installed: ", err)
	}
	workerUID, _ := strconv.Atoi(worker.Uid)
	workerGID, _ := strconv.Atoi(worker.Gid)
	s := newSingle(t)
	if err := os.Chmod(s.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	s.folder("haproxy", agentUID, 0, 0o755)                               // /etc/haproxy
	s.folder("sockets", workerUID, workerGID, os.ModeSetgid|0o775)        // /run/haproxy
	s.folder("private", 0, 0, 0o700)                                      // such as /etc/letsencrypt/live
	s.folder("secret", 0, 0, 0o755)                                       // /etc/doproxy
	s.folder("credentials", agentUID, agentUID, 0o500)                    // /run/credentials/doproxy.service
	s.folder("run", agentUID, agentUID, 0o750)                            // /run/doproxy
	s.folder("state", agentUID, agentUID, 0o700)                          // /var/lib/doproxy
	s.give("secret/token", "sim-token\n", 0, 0, 0o600)                    // root's
	s.give("credentials/token", "sim-token\n", agentUID, agentUID, 0o400) // LoadCredential=
	s.give("doproxy.yml", separated, 0, agentUID, 0o640)
	s.give("private/site.pem", selfSigned(t, "first.example.com"), 0, 0, 0o600)
	// HAProxy's package brings a configuration that gives doproxy no socket.
	s.give("haproxy/haproxy.cfg", `global
    chroot /var/lib/haproxy
    stats socket DIR/sockets/admin.sock mode 660 level admin
    user haproxy
    group haproxy
defaults
    timeout connect 1s
    timeout client 1s
    timeout server 1s
frontend old
    bind ADDRESS:81
`, 0, 0, 0o644)

	s.run("setpriv", unitCapabilities(t, "haproxy-override.conf"), "--inh-caps=-all", "--no-new-privs", "--groups", worker.Gid,
		haproxy.FindBinary(), "-W", "-f", filepath.Join(s.dir, "haproxy/haproxy.cfg"),
		"-S", fmt.Sprintf("%s/master.sock,uid,%d,mode,600", s.dir, agentUID))
	s.answerChecks()
	id := strconv.Itoa(agentUID)
	agent := s.run("env", "CREDENTIALS_DIRECTORY="+filepath.Join(s.dir, "credentials"),
		"setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--inh-caps=-all", "--bounding-set=-all", "--no-new-privs",
		program(t, "doproxy"), "agent", "--config", filepath.Join(s.dir, "doproxy.yml"))

	cli := func(args ...string) result {
		return (&cluster{t: t, dir: s.dir}).exec(t.Context(), program(t, "doproxy"),
			append([]string{"--server", "unix://" + s.dir + "/run/doproxy.sock"}, args...)...)
	}
	eventually(t, "a store", func() error {
		if r := cli("cluster", "init"); r.code != 0 {
			return fmt.Errorf("%s%s", r.stdout, r.stderr)
		}
		return nil
	})
	eventually(t, "a droplet serves", func() error {
		if r := cli("status"); !strings.Contains(r.stdout, "serving: 1,") {
			return fmt.Errorf("%s%s", r.stdout, r.stderr)
		}
		return nil
	})
	s.presents("first.example.com")
	s.give("private/site.pem", selfSigned(t, "second.example.com"), 0, 0, 0o600)
	s.presents("second.example.com")

	process, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", agent.Process.Pid))
	if err != nil || !strings.Contains(string(process), "\nCapEff:\t0000000000000000\n") ||
		!strings.Contains(string(process), "\nUid:\t"+strings.Repeat(id+"\t", 3)+id+"\n") {
		t.Errorf("%v: the agent is more than its unit says:\n%s", err, process)
	}
	asWorker := func(args ...string) error {
		out, err := exec.Command("setpriv", append([]string{
			"--reuid", worker.Uid, "--regid", worker.Gid, "--init-groups", "--bounding-set=-all", "--inh-caps=-all", "--"}, args...)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	for _, file := range []string{"secret/token", "credentials/token", "doproxy.yml", "private/site.pem", "state/raft"} {
		if err := asWorker("ls", "-d", s.dir); err != nil {
			t.Fatal(err)
		}
		if err := asWorker("cat", filepath.Join(s.dir, file)); err == nil || !strings.Contains(err.Error(), "Permission denied") {
			t.Errorf("HAProxy's worker reads %s: %v", file, err)
		}
	}
	for _, socket := range []string{"master.sock", "run/doproxy.sock", "check.sock", "admin.sock"} {
		path := filepath.Join(s.dir, socket)
		if err := asWorker("curl", "-sS", "--max-time", "5", "--unix-socket", path, "http://x/"); err == nil || !strings.Contains(err.Error(), "exit status 7") {
			t.Errorf("HAProxy's worker comes to %s: %v", socket, err)
		}
	}
}
