package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/internal/testutil/s3test"
)

const (
	virtualIP  = "10.0.0.100"
	releaseURL = "http://10.0.0.1:8000"
)

// premises is three machines and two servers on one Ethernet segment, with the addresses of the manual. Its network has no route to
// anything else.
type premises struct {
	t      *testing.T
	hub    *machinetest.Hub
	nodes  []*machinetest.Machine
	ca     *hubCA
	client *http.Client
	// pages has the bodies that the pager received, and cloudCalls the paths requested from where DigitalOcean would be.
	pages, cloudCalls sync.Map
}

// TestWithoutDigitalOcean goes from the install script to HTTPS behind keepalived, and then through maintenance and failures.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part machines
func TestWithoutDigitalOcean(t *testing.T) {
	program(t, "keepalived-debs")
	p := newPremises(t)
	p.setUp()
	p.useFeatures()
	p.undisturbed("an agent restart", p.restartAgent)
	p.drainHolder()
	p.cutOffHolder()
	p.loseQuorum()
	p.undisturbed("an upgrade", p.upgrade)
	p.loseMachine()
	p.restoreAfterTotalLoss()
	for path := range p.cloudCalls.Range {
		t.Errorf("a node requested %s from DigitalOcean", path)
	}
	p.undisturbed("adding a token", p.addToken)
}

func newPremises(t *testing.T) *premises {
	p := &premises{t: t, hub: startHub(t)}
	var specs []machine.Spec
	for i := range 3 {
		specs = append(specs, machine.Spec{Name: fmt.Sprint("lb-", i+1), Suite: machine.Debian13})
	}
	p.nodes = p.hub.Boot(specs...)
	p.ca = startHubCA(t, p.hub, virtualIP, 90*24*time.Hour)
	p.client = p.ca.client(virtualIP)
	s3test.Start(t, p.hub.Command, hubS3)
	p.hub.Run("sh", "-ec", `ip link add lan type bridge; ip link set lan address 02:00:00:00:00:01 up
for host in 1 5 6; do ip address add 10.0.0.$host/24 dev lan; done`)
	for i, m := range p.nodes {
		p.hub.Run("sh", "-ec", "ip link add $0 type veth peer name eth1 netns $1; ip link set $0 master lan up", m.Name, p.namespace(m))
		p.sh(m, fmt.Sprintf("ip address add 10.0.0.%d/24 dev eth1; ip link set eth1 up", 11+i))
		p.ca.resolveFor(m.Machine)
		m.Copy(filepath.Join(os.Getenv("DOPROXY_BIN"), "keepalived-debs")+"/.", "/srv/apt")
	}
	p.serve("10.0.0.1:8000", http.FileServer(http.Dir(filepath.Join(os.Getenv("DOPROXY_BIN"), "package"))).ServeHTTP)
	for _, server := range []string{"10.0.0.5", "10.0.0.6"} {
		p.serve(server+":3000", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, server) })
	}
	p.serve("10.0.0.1:8001", func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		p.pages.Store(string(body), true)
	})
	p.serve("10.0.0.1:8002", func(w http.ResponseWriter, r *http.Request) {
		p.cloudCalls.Store(r.URL.Path, true)
		http.NotFound(w, r)
	})
	return p
}

// cloudTrap replaces DigitalOcean's API and metadata service with a server that only records requests.
const cloudTrap = "digitalocean: {url: 'http://10.0.0.1:8002/', metadata_url: 'http://10.0.0.1:8002/metadata/'}\n"

func (p *premises) setUp() {
	first := p.nodes[0]
	for _, m := range p.nodes {
		p.sh(m, "index-packages; curl -fsSL "+releaseURL+"/install.sh | sh -s -- --from "+releaseURL)
	}
	p.write(first, "/root/shop.yml", cloudTrap+strings.NewReplacer(
		"email:", fmt.Sprintf("directory: %q, directory_ca: %q, email:", p.ca.directory, p.ca.serverPEM),
		"hosts:", "access: [{path: /admin, allow: [198.51.100.0/24]}], hosts:",
	).Replace(p.manual("```yaml\n(.*?)```"))+"notifications: {webhooks: [{name: pager, url: 'http://10.0.0.1:8001/', incidents: warning, "+
		"secret: whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=}]}\n")
	p.write(first, "/root/tag.yml", cloudTrap+"pools: [{name: shop, members: {tag: web}}]\n")
	p.rejects(first, "echo | doproxy setup shop.yml", "--no-cloud")
	p.rejects(first, "doproxy setup --no-cloud shop.yml", "--address")
	p.rejects(first, "doproxy setup --no-cloud tag.yml", "cannot use members.tag")
	p.sh(first, "test ! -e /etc/doproxy")

	setup := p.manual(`\$ (doproxy setup .*?)\n`)
	p.t.Log(p.sh(first, setup))
	p.sh(first, setup+"; doproxy setup; doproxy agent --check")
	for i, m := range p.nodes {
		if i > 0 {
			p.sh(m, fmt.Sprintf("echo '%s' | doproxy setup --join --address 10.0.0.%d", p.sh(first, "doproxy cluster token 2>/dev/null"), 11+i))
		}
		p.sh(m, "apt-get install -y keepalived")
		p.write(m, "/etc/keepalived/keepalived.conf",
			strings.NewReplacer("eth0", "eth1", "150", fmt.Sprint(150-50*i)).Replace(p.manual("(# /etc/keepalived/.*?)```")))
		p.sh(m, "systemctl restart keepalived")
	}
	eventually(p.t, "the virtual IP serves HTTPS", p.visit)
	p.awaitHealthy()
}

func (p *premises) useFeatures() {
	first := p.nodes[0]
	if _, err := p.get("/admin"); !errors.Is(err, refusal(http.StatusForbidden)) {
		p.t.Errorf("the access rule does not apply: %v", err)
	}
	p.rejects(first, "doproxy apply -f tag.yml", "DigitalOcean is required")
	p.write(first, "/root/loop.yml", fmt.Sprintf("pools: [{name: loop, members: {addresses: [%s]}, backend: {plaintext_over_internet: true}}]\n",
		p.nodes[1].Addresses[0])) // not the address that setup was given
	p.rejects(first, "doproxy apply -f loop.yml", "requests would loop")
	p.undisturbed("drains of the servers", func() {
		for _, server := range []string{"10.0.0.5", "10.0.0.6"} {
			p.sh(first, "doproxy drain "+server)
			for range 6 {
				if got, err := p.get("/"); err != nil || got == server {
					p.t.Errorf("with %s drained: %q, %v", server, got, err)
				}
			}
			p.sh(first, "doproxy undrain "+server)
		}
		p.await(p.others(p.holder())[0], "doproxy status", `traffic: shop \(requests/s: [1-9]`)
	})
	p.sh(first, "doproxy verify; doproxy backup enable "+hubFolder+" --recovery-key shop.key")
	if log := p.sh(first, "journalctl -u haproxy"); strings.Count(log, "doproxy_stats/") > 5 {
		p.t.Errorf("keepalived's checks flood the log:\n%s", log)
	}
}

// outlastChecks waits until keepalived has run more checks on a node than it takes to fail over.
func (p *premises) outlastChecks(m *machinetest.Machine) {
	p.sh(m, `count() { curl -fs 'http://127.0.0.1:8404/;csv' | grep ^doproxy_stats, | cut -d , -f 8; }
end=$(($(count) + 12)); while [ "$(count)" -lt "$end" ]; do end=$((end + 1)); sleep 1; done`)
}

func (p *premises) restartAgent() {
	m := p.holder()
	p.sh(m, "systemctl stop doproxy")
	p.outlastChecks(m)
	p.sh(m, "systemctl start doproxy")
	p.awaitHealthy()
}

func (p *premises) drainHolder() {
	m, stop := p.holder(), p.load()
	p.sh(m, "doproxy node drain "+m.Name)
	if p.holder() == m {
		p.t.Error("the drain ended before the virtual IP moved")
	}
	if failures := stop("a drain"); len(failures) > 1 { // the client has one connection, which may be open at the move
		rerun.Forbid(p.t, rerun.FailedRequest)
		p.t.Errorf("requests failed: %v", failures)
	}
	p.undisturbed("maintenance of the drained node", func() {
		p.sh(m, "systemctl restart haproxy doproxy")
		p.rejects(m, "curl -fsS http://127.0.0.1:8404/serving", "503")
		p.sh(m, "doproxy node undrain "+m.Name)
		p.awaitHealthy()
	})
}

// cutOffHolder takes the servers away from the node with the virtual IP, and then from all nodes.
func (p *premises) cutOffHolder() {
	const servers = "for host in 5 6; do ip route %s prohibit 10.0.0.$host; done"
	m, cut := p.holder(), time.Now()
	p.sh(m, fmt.Sprintf(servers, "add"))
	p.await(m, "curl -fsS http://127.0.0.1:8404/serving", "503")
	p.await(m, "ip address show to "+virtualIP, "^$")
	eventually(p.t, "another node serves", p.visit)
	p.t.Logf("served again %s after the cut", time.Since(cut).Round(100*time.Millisecond))

	p.undisturbed("a cut-off node without its agent", func() {
		p.sh(m, "systemctl stop doproxy")
		p.await(m, "curl -fsS http://127.0.0.1:8404/serving", "200 OK")
		p.sh(m, "systemctl start doproxy")
	})

	holder := p.holder()
	for _, other := range p.others(m) {
		p.sh(other, fmt.Sprintf(servers, "add"))
	}
	p.await(holder, "doproxy status", "pool.down")
	for range 3 {
		p.outlastChecks(holder)
	}
	if got := p.holder(); got != holder {
		p.t.Errorf("while no node reaches a server: got the virtual IP on %s, want it on %s", got.Name, holder.Name)
	}
	for _, m := range p.nodes {
		p.sh(m, fmt.Sprintf(servers, "del"))
	}
	eventually(p.t, "the site serves", p.visit)
	stop := p.load() // only requests show that the pool has recovered
	p.awaitHealthy()
	stop("the recovery")
}

func (p *premises) upgrade() {
	first := p.nodes[0]
	key := p.sh(first, "ssh-keygen -q -t ed25519 -N '' -f key; cat key.pub")
	for _, m := range p.nodes {
		p.sh(m, "mkdir -p .ssh; echo '"+key+"' >>.ssh/authorized_keys")
	}
	sum := p.sh(first, "cp /usr/bin/doproxy next; echo next >>next; sha256sum <next")
	p.t.Log(p.sh(first, "./next upgrade --min-healthy=1s --ssh-identity key"))
	for _, m := range p.nodes {
		if p.sh(m, "sha256sum </proc/"+state(m, "doproxy", "MainPID")+"/exe") != sum {
			p.t.Errorf("%s runs the previous binary", m.Name)
		}
	}
	p.awaitHealthy()
}

func (p *premises) loseQuorum() {
	m := p.holder()
	p.undisturbed("a lost quorum", func() {
		for _, other := range p.others(m) {
			p.sh(other, "systemctl stop doproxy")
		}
		p.await(m, "curl -s http://127.0.0.1:7476/readyz", "not ready")
		p.sh(m, "systemctl restart doproxy")
		p.outlastChecks(m)
	})
	p.sh(m, "systemctl stop haproxy")
	eventually(p.t, "the virtual IP fails over without a quorum", p.visit)
	for _, m := range p.nodes {
		p.sh(m, "systemctl start haproxy doproxy")
	}
	p.awaitHealthy()
}

// loseMachine cuts the power of the node with the virtual IP, and later restores it.
func (p *premises) loseMachine() {
	m, all := p.holder(), p.nodes
	p.nodes = p.others(m)
	p.pages.Clear()
	cut := time.Now()
	p.powerOff(m)
	eventually(p.t, "another machine serves", p.visit)
	p.t.Logf("served again %s after the power cut", time.Since(cut).Round(100*time.Millisecond))
	p.undisturbed("the outage and return of a node", func() {
		eventually(p.t, "the pager is told", func() error {
			for body := range p.pages.Range {
				if text := body.(string); strings.Contains(text, "incident.started") && strings.Contains(text, m.Name) {
					return nil
				}
			}
			return errors.New("no incident names " + m.Name)
		})
		p.sh(p.nodes[0], "doproxy token create --name ci --role viewer")
		p.hub.Run("ip", "link", "set", m.Name, "up")
		if err := errors.Join(m.PowerOn(p.t.Context()), m.WaitReady(p.t.Context())); err != nil {
			p.t.Fatal(err)
		}
		p.nodes = all
		p.awaitHealthy()
		p.outlastChecks(m)
	})
}

// restoreAfterTotalLoss turns off two nodes and erases the third. Its first new configuration lets no node lead, by mistake.
func (p *premises) restoreAfterTotalLoss() {
	m, before := p.nodes[0], p.certificate()
	p.powerOff(p.nodes[1])
	p.powerOff(p.nodes[2])
	p.nodes = p.nodes[:1]
	const erase = "systemctl stop doproxy haproxy; rm -rf /var/lib/doproxy /etc/haproxy/doproxy.cfg*; "
	p.sh(m, erase+"sed -i s/^no_cloud/never_lead/ /etc/doproxy/doproxy.yml; systemctl start doproxy")
	if said := p.sh(m, "doproxy cluster init"); !strings.Contains(said, "no node may lead") {
		p.t.Errorf("cluster init does not warn:\n%s", said)
	}
	p.write(m, "/root/node.yml", cloudTrap)
	p.sh(m, erase+"rm -rf /etc/doproxy /run/haproxy-master.sock; doproxy setup --no-cloud node.yml --address 10.0.0.1"+m.Name[len("lb-"):])
	p.t.Log(p.sh(m, "doproxy restore --yes -f "+hubFolder+" --recovery-key shop.key"))
	eventually(p.t, "the restored cluster serves", p.visit)
	if p.certificate() != before {
		p.t.Error("the certificate was not restored")
	}
}

func (p *premises) addToken() {
	m := p.nodes[0]
	p.hub.StartCloud(dosim.Options{})
	p.write(m, "/root/token", dosim.DefaultToken)
	p.sh(m, "sed -i 's|http://10.0.0.1:8002|"+machine.CloudURL+"|' /etc/doproxy/doproxy.yml")
	p.sh(m, p.manual("(install -m 600 .*?)```"))
	p.write(m, "/root/web.yml", "pools: [{name: web, desired: 1, template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}, "+
		"backend: {port: 8080}}]\n")
	p.await(m, "doproxy apply -f web.yml", "Success")
}

// undisturbed fails the test if a request fails or the virtual IP moves during an action.
func (p *premises) undisturbed(what string, action func()) {
	holder, stop := p.holder(), p.load()
	action()
	if failures := stop(what); len(failures) > 0 || p.holder() != holder {
		rerun.Forbid(p.t, rerun.FailedRequest)
		p.t.Errorf("%s: the virtual IP went from %s to %s, and these requests failed: %v", what, holder.Name, p.holder().Name, failures)
	}
}

// load sends up to ten requests a second until stop is called.
func (p *premises) load() (stop func(what string) []error) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var client sync.WaitGroup
	var failures []error
	sent := 0
	client.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			sent++
			if err := p.visit(); err != nil {
				failures = append(failures, err)
			}
		}
	})
	return func(what string) []error {
		cancel()
		client.Wait()
		p.t.Logf("%s: %d of %d requests failed", what, len(failures), sent)
		return failures
	}
}

func (p *premises) get(path string) (string, error) {
	res, err := p.client.Get("https://shop.example.com" + path)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return "", refusal(res.StatusCode)
	}
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

func (p *premises) visit() error {
	_, err := p.get("/")
	return err
}

// certificate returns the serial number of the site's certificate.
func (p *premises) certificate() string {
	res, err := p.client.Get("https://shop.example.com/")
	if err != nil {
		p.t.Fatal(err)
	}
	defer res.Body.Close()
	return res.TLS.PeerCertificates[0].SerialNumber.String()
}

// holder returns the only node that has the virtual IP.
func (p *premises) holder() *machinetest.Machine {
	p.t.Helper()
	all := slices.DeleteFunc(slices.Clone(p.nodes), func(m *machinetest.Machine) bool { return p.sh(m, "ip address show to "+virtualIP) == "" })
	if len(all) != 1 {
		p.t.Fatalf("%d nodes have the virtual IP", len(all))
	}
	return all[0]
}

func (p *premises) others(m *machinetest.Machine) []*machinetest.Machine {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(other *machinetest.Machine) bool { return other == m })
}

func (p *premises) powerOff(m *machinetest.Machine) {
	p.hub.Run("ip", "link", "set", m.Name, "down")
	if err := m.PowerOff(p.t.Context()); err != nil {
		p.t.Fatal(err)
	}
	p.hub.Run("ip", "-n", p.namespace(m), "address", "flush", "to", virtualIP) // the namespace outlives the machine
}

// namespace returns a machine's network namespace, which has the name of its first interface in the hub.
func (p *premises) namespace(m *machinetest.Machine) string {
	return strings.Fields(p.hub.Run("ip", "route", "show", m.Addresses[0].String()))[2]
}

func (p *premises) awaitHealthy() {
	p.t.Helper()
	p.await(p.nodes[0], "doproxy cluster members", "tolerates losing 1")
	for _, m := range p.nodes {
		p.await(m, "curl -fsS http://127.0.0.1:8404/serving; doproxy status", "health: healthy")
	}
}

// manual returns the first group of a pattern in the page under test.
func (p *premises) manual(pattern string) string {
	return documented(p.t, "docs/without-digitalocean.md", regexp.MustCompile("(?s)"+pattern))
}

func (p *premises) serve(address string, handler http.HandlerFunc) {
	l, err := p.hub.Listen(p.t.Context(), "tcp", address)
	if err != nil {
		p.t.Fatal(err)
	}
	server := &http.Server{Handler: handler}
	go server.Serve(l)
	p.t.Cleanup(func() { server.Close() })
}

func (p *premises) write(m *machinetest.Machine, path, text string) {
	if err := os.WriteFile(m.Path(path), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// try runs a script in root's home directory, with the bucket's access key.
func (p *premises) try(m *machinetest.Machine, script string) (string, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Minute)
	defer cancel()
	for name, value := range s3test.Env {
		script = "export " + name + "=" + value + "\n" + script
	}
	cmd := m.Command(ctx, "sh", "-ec", "cd /root\n"+script)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (p *premises) sh(m *machinetest.Machine, script string) string {
	p.t.Helper()
	out, err := p.try(m, script)
	if err != nil {
		p.t.Fatalf("%s: %s: %v\n%s", m.Name, script, err, out)
	}
	return out
}

func (p *premises) rejects(m *machinetest.Machine, script, want string) {
	p.t.Helper()
	if out, err := p.try(m, script); err == nil || !strings.Contains(out, want) {
		p.t.Errorf("%s: want an error with %q, got %v\n%s", script, want, err, out)
	}
}

func (p *premises) await(m *machinetest.Machine, script, pattern string) {
	p.t.Helper()
	eventually(p.t, script+" prints "+pattern, func() error {
		if out, _ := p.try(m, script); !regexp.MustCompile(pattern).MatchString(out) {
			return errors.New(out)
		}
		return nil
	})
}
