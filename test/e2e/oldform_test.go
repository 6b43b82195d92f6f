package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/haproxy"
)

// oldConfig is doproxy.yml as of 2015.
const oldConfig = `token: sim-token
ssh_key_ids:
userdata_file: user-data.yml

haproxy_cfg_file: haproxy.cfg
haproxy_cfg_path: DIR
haproxy_template_file: haproxy.cfg.erb

inventory_file: inventory

droplet_options:
  hostname_prefix: auto-nginx
  region: nyc3
  size: s-1vcpu-1gb
  image: debian-12-x64
`

// placed says where the test's parts are, in place of a machine of their own.
const placed = `
digitalocean: {url: "URL"}
state_dir: DIR
api: {socket: DIR/doproxy.sock, listen: [], http: off}
raft: {listen: "ADDRESS:STORE"}
fleet: {poll_interval: 1s}
haproxy:
  bind: "ADDRESS:80"
  stats: off
  log: off
  admin_socket: DIR/admin.sock
  master_socket: DIR/master.sock
`

const oldHAProxy = `global
    maxconn 4096
    stats socket DIR/admin.sock mode 660 level admin
defaults
    mode http
    retries 3
    option redispatch
    timeout connect 5s
    timeout client 50s
    timeout server 50s
frontend www
    bind ADDRESS:80
    default_backend web-backend
backend web-backend
    balance roundrobin
`

// single is one load balancer without a cluster around it.
type single struct {
	t       *testing.T
	dir     string
	address string
	sim     dosim.Admin
	url     string
}

// run starts a program that ends with the test.
func (s *single) run(name string, args ...string) *exec.Cmd {
	s.t.Helper()
	log, err := os.Create(filepath.Join(s.dir, filepath.Base(name)+".log"))
	if err != nil {
		s.t.Fatal(err)
	}
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		log.Close()
		if s.t.Failed() {
			text, _ := os.ReadFile(log.Name())
			s.t.Logf("---- %s\n%s", log.Name(), text[max(0, len(text)-8000):])
		}
	})
	return cmd
}

// write puts a file into the folder, with the places filled in.
func (s *single) write(name, text string) string {
	s.t.Helper()
	text = strings.NewReplacer("DIR", s.dir, "ADDRESS", s.address, "URL", s.url, "STORE", s.port()).Replace(text)
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// port is one that nobody uses at the load balancer's address.
func (s *single) port() string {
	if s.address == "" {
		return ""
	}
	l, err := net.Listen("tcp", s.address+":0")
	if err != nil {
		s.t.Fatal(err)
	}
	defer l.Close()
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

// listenAtPort80 says whether this process may.
var listenAtPort80 = sync.OnceValue(func() error {
	l, err := net.Listen("tcp", "127.0.0.9:80")
	if err == nil {
		err = l.Close()
	}
	return err
})

// newSingle is a simulated DigitalOcean, with droplets whose app is at port 80, and an
// address for a load balancer.
func newSingle(t *testing.T) *single {
	if err := listenAtPort80(); err != nil {
		t.Skip("the droplets of 2015 serve at port 80, which takes root here: ", err)
	}
	dir, err := os.MkdirTemp("", "dp")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, pid := range pidsOf(dir) { // HAProxy outlives its agent
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
		_ = os.RemoveAll(dir)
	})
	s := &single{t: t, dir: dir}
	ready := filepath.Join(dir, "sim.json")
	s.run(program(t, "dosim"), "--ready-file", ready, "--droplet-port", "80",
		"--boot-delay", "0s", "--app-delay", "0s", "--list-lag", "50ms", "--delete-delay", "100ms", "--rate-limit-minute", "0")
	var sim struct {
		URL    string
		Prefix string `json:"droplet_prefix"`
	}
	eventually(t, "the simulator", func() error {
		data, err := os.ReadFile(ready)
		if err != nil {
			return err
		}
		return json.Unmarshal(data, &sim)
	})
	s.url, s.sim, s.address = sim.URL, dosim.Admin{URL: sim.URL}, sim.Prefix+".255.1"
	return s
}

// droplets makes some as DOProxy did, without tags, and returns them once they answer.
func (s *single) droplets(names ...string) []dosim.DropletView {
	s.t.Helper()
	for _, name := range names {
		body := fmt.Sprintf(`{"name":%q,"region":"nyc3","size":"s-1vcpu-1gb","image":"debian-12-x64"}`, name)
		request, _ := http.NewRequest(http.MethodPost, s.url+"/v2/droplets", strings.NewReader(body))
		request.Header.Set("Authorization", "Bearer sim-token")
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil || response.StatusCode != http.StatusAccepted {
			s.t.Fatalf("%v %v", response, err)
		}
		response.Body.Close()
	}
	var all []dosim.DropletView
	eventually(s.t, "the droplets serve", func() (err error) {
		if all, err = s.sim.Droplets(context.Background()); err != nil {
			return err
		}
		for _, d := range all {
			if d.App != "serving" {
				return fmt.Errorf("%+v", d)
			}
		}
		return nil
	})
	return all
}

// cli runs doproxy on the load balancer.
func (s *single) cli(args ...string) result {
	c := &cluster{t: s.t, dir: s.dir}
	return c.exec(context.Background(), program(s.t, "doproxy"), append([]string{"--server", "unix://" + s.dir + "/doproxy.sock"}, args...)...)
}

// TestOldConfiguration: a load balancer serves as DOProxy left it in 2015. doproxy
// starts on its doproxy.yml, and takes over configuration and droplets without a failed
// request; until it has all droplets, the old configuration serves on.
func TestOldConfiguration(t *testing.T) {
	s := newSingle(t)
	const gone = 4202645
	inventory, servers := strconv.Itoa(gone)+"\n", ""
	// One name twice: DOProxy gave it again after a delete.
	for _, d := range s.droplets("auto-nginx-1", "auto-nginx-2", "auto-nginx-2") {
		inventory += strconv.Itoa(d.ID) + "\n"
		servers += fmt.Sprintf("    server www-%d %s:80 check # id:%[1]d, hostname:%[3]s\n", d.ID, d.Address, d.Name)
	}
	s.write("inventory", inventory)
	s.write("user-data.yml", "#cloud-config\n")
	s.write("haproxy.cfg.erb", "<%= @inventory %>\n")
	file := s.write("haproxy.cfg", oldHAProxy+servers)
	before, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s.run(haproxy.FindBinary(), "-W", "-S", filepath.Join(s.dir, "master.sock"), "-f", file)
	// HAProxy closes idle connections of clients when it leaves a configuration without
	// "option idle-close-on-response", as one of 2015 is: these send a request on each.
	lb := node{Name: "lb", HTTP: "http://" + s.address, fresh: true}
	eventually(t, "the old load balancer serves", func() error {
		_, err := answers(lb, 3)
		return err
	})
	l := startLoad(t, []node{lb}, 300)

	fault, err := s.sim.SetFault(t.Context(), dosim.Fault{Kind: dosim.FaultError, Status: 503, Method: http.MethodPost, Path: "/v2/tags/**"})
	if err != nil {
		t.Fatal(err)
	}
	config := s.write("doproxy.yml", oldConfig+placed)
	if r := s.cli("agent", "--check", "--config", config); r.code != 0 {
		t.Fatalf("--check: %+v", r)
	}
	s.run(program(t, "doproxy"), "agent", "--config", config)
	eventually(t, "the status says what the old configuration waits for", func() error {
		if r := s.cli("status"); !strings.Contains(strings.Join(strings.Fields(r.stdout), " "), "with the pre-migration") {
			return fmt.Errorf("%s%s", r.stdout, r.stderr)
		}
		return nil
	})
	l.more(100)
	if now, err := os.ReadFile(file); err != nil || !bytes.Equal(now, before) {
		t.Fatalf("the configuration was replaced before its droplets were imported: %v\n%s", err, now)
	}
	if err := s.sim.ClearFault(t.Context(), fault.ID); err != nil {
		t.Fatal(err)
	}
	eventually(t, "doproxy's configuration serves all droplets", func() error {
		now, err := os.ReadFile(file)
		if err != nil || !haproxy.IsOwnFile(now) {
			return fmt.Errorf("the old configuration is in force: %v", err)
		}
		var st status
		r := s.cli("status", "-o", "json")
		if err := json.Unmarshal([]byte(r.stdout), &st); err != nil || len(st.Pools) != 1 || st.Pools[0].Serving != 3 || st.Pools[0].Desired != 3 {
			return fmt.Errorf("%v: %s%s", err, r.stdout, r.stderr)
		}
		if seen, err := answers(lb, 9); err != nil || len(seen) != 3 {
			return fmt.Errorf("%v, %v", seen, err)
		}
		return nil
	})
	l.more(300)
	l.end()
	if kept, err := os.ReadFile(file + ".before-doproxy"); err != nil || !bytes.Equal(kept, before) {
		t.Errorf("the copy of the old configuration: %v\n%s", err, kept)
	}
	if r := s.cli("print"); !strings.Contains(r.stdout, "auto-nginx-3") {
		t.Errorf("no droplet got a name of its own:\n%s", r.stdout)
	}
	if r := s.cli("create"); r.code != 0 || !strings.Contains(r.stdout, "created and added") {
		t.Errorf("create: %+v", r)
	}
}
