package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// formerPage is what the last machine serves before it is set up, and again after it has left.
const formerPage = `defaults
  timeout client 5s
frontend former
  mode http
  bind :80
  http-request return status 200 content-type text/plain string "former"
`

// newMachines is three Debian machines at a simulated DigitalOcean, and a reserved IP.
type newMachines struct {
	t     *testing.T
	cloud *machinetest.Cloud
	all   []*machinetest.Machine
	ids   map[int]*machinetest.Machine
	ip    string
}

func startMachines(t *testing.T) *newMachines {
	t.Helper()
	n := &newMachines{t: t, cloud: startHub(t).StartCloud(dosim.Options{DropletPort: 80}), ids: map[int]*machinetest.Machine{}}
	reserved, _, err := n.cloud.API.ReservedIPs.Create(t.Context(), &godo.ReservedIPCreateRequest{Region: "nyc3"})
	if err != nil {
		t.Fatal(err)
	}
	n.ip = reserved.IP
	created, _, err := n.cloud.API.Droplets.CreateMultiple(t.Context(), &godo.DropletMultiCreateRequest{
		Names: []string{"lb-1", "lb-2", "lb-3"}, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-13-x64"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range created {
		_, m := n.cloud.Await(d.ID)
		m.Copy(program(t, "doproxy"), "/root/doproxy")
		n.all, n.ids[d.ID] = append(n.all, m), m
	}
	return n
}

// doproxy runs the program in a machine with a secret on its standard input, and returns what it says.
func (n *newMachines) doproxy(m *machinetest.Machine, secret string, args ...string) (string, error) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), 3*time.Minute)
	defer cancel()
	cmd := m.Command(ctx, "sh", append([]string{"-c", `umask 077 && exec /root/doproxy "$@"`, "sh"}, args...)...) // as on a hardened host
	cmd.WaitDelay = time.Second
	cmd.Stdin = strings.NewReader(secret + "\n")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (n *newMachines) mustRun(m *machinetest.Machine, secret string, args ...string) string {
	n.t.Helper()
	begun := time.Now()
	out, err := n.doproxy(m, secret, args...)
	if err != nil {
		n.t.Fatalf("%s: doproxy %v: %v\n%s", m.Name, args, err, out)
	}
	n.t.Logf("%s: doproxy %v took %v", m.Name, args, time.Since(begun).Round(time.Second))
	return out
}

// page returns what an address answers.
func (n *newMachines) page(address string) (string, error) {
	res, err := n.cloud.HTTP.Get("http://" + address + "/")
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = errors.New(res.Status)
	}
	return string(body), err
}

func (n *newMachines) servesDroplets(address string) error {
	page, err := n.page(address)
	if err == nil && !strings.Contains(page, "Droplet: web-") {
		err = fmt.Errorf("it is %q", page)
	}
	return err
}

// holder is the id of the droplet that has the reserved IP; zero is none.
func (n *newMachines) holder() int {
	return n.cloud.Holder(n.ip)
}

// holdAptLock has a process hold the locks of apt and dpkg for the next seconds, as DigitalOcean's droplet agent does on first boot.
func holdAptLock(m *machinetest.Machine) {
	m.Run("python3", "-c", `import fcntl, os, time
held, signal = os.pipe()
if os.fork():
    os.read(held, 1)
else:
    os.setsid()
    locks = [open(name, "w") for name in ("/var/lib/apt/lists/lock", "/var/lib/dpkg/lock-frontend")]
    for lock in locks:
        fcntl.lockf(lock, fcntl.LOCK_EX)
    os.closerange(0, 3)
    os.write(signal, b".")
    time.sleep(5)`)
}

var userDataBlock = regexp.MustCompile("(?s)## User data.*?```yaml\n(.*?)```")

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// documented returns the first group of a pattern in a file of the repository.
func documented(t *testing.T, file string, pattern *regexp.Regexp) string {
	t.Helper()
	text, err := os.ReadFile("../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	found := pattern.FindSubmatch(text)
	if found == nil {
		t.Fatalf("%s has nothing that matches %s", file, pattern)
	}
	return string(found[1])
}

// firstPool is the manual's example of user data, with what a simulated DigitalOcean takes beside it.
func (n *newMachines) firstPool() string {
	n.t.Helper()
	return fmt.Sprintf("digitalocean: {url: %q, allow_addresses: [198.18.0.0/15], metadata_url: %q}\ningress: {reserved_ips: [%s]}\n%s",
		machine.CloudURL+"/", machine.MetadataURL, n.ip, documented(n.t, "docs/pools.md", userDataBlock))
}

// TestSetup: three Debian machines become load balancers by one command each and serve at a reserved IP, also when one loses power. Another
// is given back to what it served before.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestSetup(t *testing.T) {
	t.Parallel()
	n := startMachines(t)
	first, last := n.all[0], n.all[2]
	if err := os.WriteFile(first.Path("/root/web.yml"), []byte(n.firstPool()), 0o600); err != nil {
		t.Fatal(err)
	}
	said, err := n.doproxy(first, "not-a-token", "setup", "/root/web.yml")
	if err == nil || !strings.Contains(said, "rejected the token") {
		t.Errorf("with a wrong token: %v, %s", err, said)
	}
	first.Run("mkdir", "-m", "700", "/etc/doproxy")
	holdAptLock(first)
	t.Log(n.mustRun(first, dosim.DefaultToken, "setup", "/root/web.yml"))
	first.Run("sh", "-c", "echo 'name_server: 192.0.2.53' >>/etc/doproxy/doproxy.yml")
	n.mustRun(first, "", "setup") // again
	n.mustRun(first, "", "setup", "/root/web.yml")
	if file := first.Run("cat", "/etc/doproxy/doproxy.yml"); !strings.Contains(file, "192.0.2.53") {
		t.Errorf("it drops what was changed by hand:\n%s", file)
	}

	last.Run("apt-get", "install", "-y", "haproxy")
	if err := os.WriteFile(last.Path("/etc/haproxy/haproxy.cfg"), []byte(formerPage), 0o644); err != nil {
		t.Fatal(err)
	}
	last.Run("systemctl", "restart", "haproxy")
	said, err = n.doproxy(last, first.Run("doproxy", "cluster", "token"), "setup", "--join")
	if err == nil || !strings.Contains(said, "--yes") {
		t.Errorf("it takes over without a question: %v, %s", err, said)
	}
	n.joinWithClosedPort(n.all[1], first)
	for _, m := range n.all[1:] {
		n.mustRun(m, first.Run("doproxy", "cluster", "token"), "setup", "--join", "--yes")
		if err := n.servesDroplets(m.Addresses[0].String()); err != nil {
			t.Errorf("%s is set up and does not serve: %v", m.Name, err)
		}
	}
	eventually(t, "the reserved IP serves", func() error { return n.servesDroplets(n.ip) })

	n.losePower()

	left := n.mustRun(last, "", "leave", "--yes")
	for range 2 {
		if page, err := n.page(last.Addresses[0].String()); page != "former" {
			t.Errorf("after it has left it gives %q, %v\n%s", page, err, left)
		}
		last.Run("systemctl", "restart", "haproxy")
	}
	eventually(t, "the cluster forgets who has left", func() error {
		if nodes := first.Run("doproxy", "nodes"); strings.Contains(nodes, last.Name) {
			return errors.New(nodes)
		}
		return nil
	})
	n.mustRun(last, first.Run("doproxy", "cluster", "token"), "setup", "--join", "--yes")
	if err := n.servesDroplets(last.Addresses[0].String()); err != nil {
		t.Errorf("%s is back and does not serve: %v", last.Name, err)
	}
}

// losePower pulls the plug of the machine that has the reserved IP, and puts it back when another serves there.
func (n *newMachines) losePower() {
	t := n.t
	t.Helper()
	n.awaitMembers()
	was := n.holder()
	if err := n.ids[was].PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	cut := time.Now()
	eventually(t, "another machine serves", func() error {
		if n.holder() == was {
			return errors.New("the machine without power holds the reserved IP")
		}
		return n.servesDroplets(n.ip)
	})
	t.Logf("served again %s after the power cut", time.Since(cut).Round(10*time.Millisecond))
	if err := n.ids[was].PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all nodes are back", func() error {
		if nodes, err := n.doproxy(n.all[0], "", "nodes"); err != nil || strings.Count(nodes, "haproxy: running") != 3 {
			return fmt.Errorf("%w: %s", err, nodes)
		}
		return nil
	})
	n.awaitMembers()
}

// awaitMembers waits until the store can lose a member.
func (n *newMachines) awaitMembers() {
	n.t.Helper()
	eventually(n.t, "the store can lose a member", func() error {
		members, err := n.doproxy(n.all[0], "", "cluster", "members")
		if err != nil || !strings.Contains(members, "the store tolerates losing 1 of them") {
			return fmt.Errorf("%w: %s", err, members)
		}
		return nil
	})
}

// joinWithClosedPort checks that a join fails and names the port if the new machine's own firewall blocks the leader.
func (n *newMachines) joinWithClosedPort(m, member *machinetest.Machine) {
	n.t.Helper()
	m.Run("ip", "rule", "add", "ipproto", "tcp", "sport", "7477", "blackhole")
	said, err := n.doproxy(m, member.Run("doproxy", "cluster", "token"), "setup", "--join", "--yes")
	if err == nil || !strings.Contains(said, ":7477 in the firewall") {
		n.t.Errorf("with port 7477 closed: %v, %s", err, said)
	}
	n.t.Log(said)
	m.Run("ip", "rule", "del", "ipproto", "tcp", "sport", "7477", "blackhole")
}
