package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

const migratingPage = "docs/migrating.md"

var (
	scriptFile      = runBlock(migratingPage, "From DOProxy", 0)
	migrationSteps  = runBlock(migratingPage, "Take over in place", 0)
	scriptCommands  = runBlock(migratingPage, "Take over in place", 1)
	migrationToken  = runBlock(migratingPage, "Add a load balancer", 0)
	migrationJoin   = runBlock(migratingPage, "Add a load balancer", 1)
	migrationReturn = runBlock(migratingPage, "Return to the script", 0)
	_               = skipBlock(migratingPage, "From a managed load balancer or autoscale pool", 0, "it needs a managed load balancer")
	_               = skipBlock(migratingPage, "From Heroku", 0, "TestHerokuRecipe in internal/config/envfile runs it")
)

// scriptDirectory is where the script of 2015 is. The agent cannot read it.
const scriptDirectory = "/root/doproxy"

// scriptReload stands in for `ruby doproxy.rb reload`: it writes haproxy.cfg from the inventory, and reloads HAProxy. Like the script's,
// its configuration binds only the public address, and indents its sections. The arguments are the API's URL, the token, that address, and
// the page's replacement of the reqadd line.
const scriptReload = `#!/bin/sh
set -eu
[ "$*" = 'doproxy.rb reload' ]
cat >haproxy.cfg <<END
global
  chroot /var/lib/haproxy
  stats socket /run/haproxy/admin.sock mode 660 level admin
  user haproxy
  group haproxy
  daemon
defaults
  mode http
  option http-server-close
  timeout connect 5000
  timeout client 50000
  timeout server 50000
  stats uri /stats
  frontend www-http
    bind %[3]s:80
    %[4]s
    default_backend www-backend
  backend www-backend
END
while read -r id; do
  curl -fsS -H 'Authorization: Bearer %[2]s' "%[1]s/v2/droplets/$id" | python3 -c 'import json, sys
d = json.load(sys.stdin)["droplet"]
ip = next(n["ip_address"] for n in d["networks"]["v4"] if n["type"] == "private")
print("  server www-{id} {ip}:80 check # id:{id}, hostname:{name}".format(ip=ip, **d))' >>haproxy.cfg
done <inventory
cp haproxy.cfg /etc/haproxy/haproxy.cfg
systemctl reload haproxy
`

// scriptSite is a simulated DigitalOcean with sites of the script of 2015.
type scriptSite struct {
	*packaged
	standIns standIns
}

func startScriptSite(t *testing.T) *scriptSite {
	t.Helper()
	return newScriptSite(t, startHub(t).StartCloud(dosim.Options{DropletPort: 80}))
}

func newScriptSite(t *testing.T, cloud *machinetest.Cloud) *scriptSite {
	t.Helper()
	s := &scriptSite{packaged: &packaged{T: t, cloud: cloud}}
	key, _, err := s.cloud.API.Keys.Create(t.Context(), &godo.KeyCreateRequest{
		Name: "admin", PublicKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f",
	})
	if err != nil {
		t.Fatal(err)
	}
	// Droplets of this image are HTTP servers of the simulator, and no machines.
	s.standIns = standIns{token: dosim.DefaultToken, sshKeyID: strconv.Itoa(key.ID), image: "ubuntu-24-04-x64"}
	return s
}

// create creates droplets without tags, as the script does.
func (s *scriptSite) create(image string, names ...string) (ids []int) {
	s.Helper()
	created, _, err := s.cloud.API.Droplets.CreateMultiple(s.Context(), &godo.DropletMultiCreateRequest{
		Names: names, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: image},
	})
	if err != nil {
		s.Fatal(err)
	}
	for _, d := range created {
		ids = append(ids, d.ID)
	}
	return ids
}

// boot returns Debian 13 machines that have the package file in scriptDirectory.
func (s *scriptSite) boot(names ...string) (all []*machinetest.Machine) {
	s.Helper()
	deb := debianPackage(s.T)
	for _, id := range s.create("debian-13-x64", names...) {
		_, m := s.cloud.Await(id)
		m.Run("mkdir", "-m", "700", scriptDirectory)
		m.Copy(deb, filepath.Join(scriptDirectory, filepath.Base(deb)))
		all = append(all, m)
	}
	return all
}

func (s *scriptSite) write(m *machinetest.Machine, path, text string) {
	s.Helper()
	if err := os.WriteFile(m.Path(path), []byte(text), 0o700); err != nil {
		s.Fatal(err)
	}
}

// serveByScript has a machine serve new droplets as the script leaves it, and returns their IDs.
func (s *scriptSite) serveByScript(m *machinetest.Machine, names ...string) []int {
	s.Helper()
	ids, inventory := s.create(s.standIns.image, names...), ""
	for _, id := range ids {
		inventory += strconv.Itoa(id) + "\n"
	}
	m.Run("apt-get", "install", "-y", "haproxy", "curl")
	eventually(s.T, "the script's droplets serve", func() error {
		for _, d := range s.cloud.Droplets() {
			if slices.Contains(ids, d.ID) && d.App != "serving" {
				return fmt.Errorf("got %s for %s, want serving", d.App, d.Name)
			}
		}
		return nil
	})

	simulator := fmt.Sprintf("digitalocean: {url: %q, allow_addresses: [198.18.0.0/15], metadata_url: %q}\n",
		machine.CloudURL+"/", machine.MetadataURL)
	s.write(m, scriptDirectory+"/doproxy.yml", scriptFile.printed(s.T, s.standIns)+simulator)
	s.write(m, scriptDirectory+"/inventory", inventory)
	s.write(m, scriptDirectory+"/user-data.yml", "#cloud-config\n")
	header := printedSpan(s.T, migratingPage, "Old systems", "http-request add-header", s.standIns)
	s.write(m, "/usr/local/bin/ruby", fmt.Sprintf(scriptReload, machine.CloudURL, dosim.DefaultToken, m.Addresses[0], header))
	s.mustType(m, "", "ruby doproxy.rb reload")
	m.Run("rm", "/usr/local/bin/ruby") // the script does not run on a current Ruby, so no step may need it
	eventually(s.T, "the script's site serves", func() error { return s.ask(m.Addresses[0].String()) })
	return ids
}

// shell runs commands in scriptDirectory until one fails.
func (s *scriptSite) shell(m *machinetest.Machine, input, commands string) (string, error) {
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Minute)
	defer cancel()
	cmd := m.Command(ctx, "sh", "-ec", "cd "+scriptDirectory+"\n"+commands)
	cmd.Stdin, cmd.WaitDelay = strings.NewReader(input), time.Second
	out, err := cmd.CombinedOutput()
	s.Logf("%s: %s\n%s", m.Name, commands, out)
	return string(out), err
}

func (s *scriptSite) mustType(m *machinetest.Machine, input, commands string) string {
	s.Helper()
	out, err := s.shell(m, input, commands)
	if err != nil {
		s.Fatalf("%s: got %v, want success of:\n%s", m.Name, err, commands)
	}
	return out
}

// follow runs a block of the page.
func (s *scriptSite) follow(m *machinetest.Machine, input string, b pageBlock) string {
	s.Helper()
	return s.mustType(m, input, b.printed(s.T, s.standIns))
}

// mustFail runs commands that are to fail with a message.
func (s *scriptSite) mustFail(m *machinetest.Machine, input, commands, want string) {
	s.Helper()
	if out, err := s.shell(m, input, commands); err == nil || !strings.Contains(out, want) {
		s.Fatalf("%s: got %v and %q, want a failure with %q", commands, err, out, want)
	}
}

var printedID = regexp.MustCompile(`[ (]id: (\d+)`)

// printedIDs returns the droplets that `doproxy print` lists.
func printedIDs(m *machinetest.Machine) (ids []int) {
	for _, match := range printedID.FindAllStringSubmatch(m.Run("doproxy", "print"), -1) {
		id, _ := strconv.Atoi(match[1])
		ids = append(ids, id)
	}
	return slices.Sorted(slices.Values(ids))
}

// failedRequest is a request that got no 200.
type failedRequest struct {
	begin, end time.Time
	err        error
}

// watch sends requests to a machine until stop is called, or the test ends.
func (s *scriptSite) watch(m *machinetest.Machine) (stop func() []failedRequest) {
	return s.watchAddress(m.Addresses[0].String())
}

func (s *scriptSite) watchAddress(address string) (stop func() []failedRequest) {
	ctx, cancel := context.WithCancel(s.Context())
	var clients sync.WaitGroup
	failures := make([][]failedRequest, 2)
	for i := range failures {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				begin := time.Now()
				if err := s.ask(address); err != nil {
					failures[i] = append(failures[i], failedRequest{begin, time.Now(), err})
				}
			}
		})
	}
	s.Cleanup(clients.Wait)
	return func() []failedRequest {
		cancel()
		clients.Wait()
		return slices.SortedFunc(slices.Values(slices.Concat(failures...)), func(a, b failedRequest) int { return a.begin.Compare(b.begin) })
	}
}

// checkOnlyRestartFails fails the test for requests that failed outside HAProxy's last restart, and logs for how long the others did.
func (s *scriptSite) checkOnlyRestartFails(m *machinetest.Machine, failures []failedRequest) {
	s.Helper()
	timestamp := func(property string) time.Time {
		at, err := time.Parse("Mon 2006-01-02 15:04:05.999999 MST",
			m.Run("systemctl", "show", "--timestamp=us+utc", "--value", "--property", property, "haproxy"))
		if err != nil {
			s.Fatal(err)
		}
		return at
	}
	stopped, started := timestamp("ActiveExitTimestamp"), timestamp("ActiveEnterTimestamp")
	if len(failures) > 0 {
		s.Logf("%d requests failed within %v; the restart took %v",
			len(failures), failures[len(failures)-1].end.Sub(failures[0].begin), started.Sub(stopped))
	}

	s.checkNoneFails(slices.DeleteFunc(failures, func(f failedRequest) bool { return f.end.After(stopped) && f.begin.Before(started) }))
}

func (s *scriptSite) checkNoneFails(failures []failedRequest) {
	s.Helper()
	if len(failures) > 0 {
		rerun.Forbid(s.T, rerun.FailedRequest)
		s.Errorf("got %d failed requests, want 0; the first at %s: %v", len(failures), failures[0].begin.Format(time.StampMicro), failures[0].err)
	}
}

// TestMigration follows docs/migrating.md on a site under load, and adds a load balancer.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestMigration(t *testing.T) {
	t.Parallel()
	s := startScriptSite(t)
	machines := s.boot("lb-1", "lb-2")
	first, second := machines[0], machines[1]
	droplets := s.serveByScript(first, "auto-nginx-0", "auto-nginx-1", "auto-nginx-1") // the script reuses names after a delete
	stop := s.watch(first)

	said := s.follow(first, "", migrationSteps)
	if want := "not used: haproxy_cfg_path, haproxy_cfg_file, haproxy_template_file"; !strings.Contains(said, want) {
		t.Errorf("got %q, want %q", said, want)
	}
	if diff := cmp.Diff(droplets, printedIDs(first)); diff != "" {
		t.Fatalf("imported droplets (-want +got):\n%s", diff)
	}
	if said, want := s.mustType(first, "", "doproxy setup doproxy.yml"), "is not imported"; !strings.Contains(said, want) {
		t.Errorf("a second setup: got %q, want %q", said, want)
	}

	s.follow(first, "", scriptCommands)
	if got := printedIDs(first); len(got) != len(droplets) || slices.Equal(got, droplets) {
		t.Errorf("after create and delete: got %v, want %v with one replaced", got, droplets)
	}

	token := first.Run("sh", "-c", migrationToken.printed(t, s.standIns))
	s.follow(second, token+"\n", migrationJoin)
	if err := s.ask(second.Addresses[0].String()); err != nil {
		t.Errorf("the second load balancer: got %v, want 200", err)
	}
	s.checkOnlyRestartFails(first, stop())
	s.checkServerTimeout(first, 50*time.Second)
	s.checkServerTimeout(second, 50*time.Second)

	s.write(first, scriptDirectory+"/user-data.yml", "#cloud-config\n# edited\n")
	apply := printedSpan(t, migratingPage, "Differences from the script", "doproxy apply", s.standIns)
	if said := s.mustType(first, "", apply); !strings.Contains(said, "user_data") {
		t.Errorf("after an edit of user-data.yml: got %q, want a change of user_data", said)
	}
}

// TestMigrationAndReturn takes the page's way back to the script under load, after the droplets have changed and the agent has stopped.
// It then moves to doproxy again.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestMigrationAndReturn(t *testing.T) {
	t.Parallel()
	s := startScriptSite(t)
	m := s.boot("lb-1")[0]
	s.serveByScript(m, "auto-nginx-0")
	s.follow(m, "", migrationSteps)
	stop := s.watch(m)
	s.follow(m, "", scriptCommands)
	droplets := printedIDs(m)

	s.mustFail(m, "", "doproxy leave --force --yes", "return-to-the-script")
	s.mustFail(m, "", "systemctl stop doproxy; doproxy leave --force --yes", "return-to-the-script")
	s.follow(m, "", migrationReturn)
	s.checkInventory(m, droplets[0])
	if got := m.Run("curl", "-fsS", "http://"+m.Addresses[0].String()+"/stats"); !strings.Contains(got, "www-backend") {
		t.Errorf("got %q, want the script's statistics page", got)
	}
	s.checkNoneFails(stop())

	s.deleteClusterTag(droplets[0])
	s.follow(m, "", migrationSteps)
	if diff := cmp.Diff(droplets, printedIDs(m)); diff != "" {
		t.Errorf("droplets of the second move (-want +got):\n%s", diff)
	}
}

// checkServerTimeout checks the timeout of the configuration that the agent has written.
func (s *scriptSite) checkServerTimeout(m *machinetest.Machine, want time.Duration) {
	s.Helper()
	content := []byte(m.Run("cat", "/etc/haproxy/doproxy.cfg"))
	if !haproxy.IsOwnFile(content) {
		s.Fatalf("%s: got the script's configuration, want the agent's", m.Name)
	}
	line := regexp.MustCompile(`timeout server (\S+)`).FindSubmatch(content)
	if got, err := time.ParseDuration(string(line[1])); err != nil || got != want {
		s.Errorf("%s: got %q, want %v", m.Name, line[0], want)
	}
}

// checkSlowRequest sends a request that takes 31 s: longer than doproxy's default timeout, and shorter than the script's.
func (s *scriptSite) checkSlowRequest(m *machinetest.Machine, droplets []int) {
	s.Helper()
	for _, id := range droplets {
		if _, err := s.cloud.Admin.SetDroplet(s.Context(), id, dosim.DropletChange{Slow: new(dosim.Duration(time.Second))}); err != nil {
			s.Fatal(err)
		}
	}
	if got := statusOf(m, "/slow?ms=30000"); got != "200" {
		s.Errorf("a request of 31 s: got the status %s, want 200", got)
	}
}

func statusOf(m *machinetest.Machine, path string) string {
	return m.Run("curl", "-so", "/dev/null", "-w", "%{http_code}", "http://"+m.Addresses[0].String()+path)
}

// TestMigrationOfOwnDirectives has a deny rule and a longer timeout in the script's configuration, and uses the owner's etcd. After the way
// back, the next setup must create a new cluster.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestMigrationOfOwnDirectives(t *testing.T) {
	t.Parallel()
	s := startScriptSite(t)
	m := s.boot("lb-1")[0]
	droplets := s.serveByScript(m, "auto-nginx-0", "auto-nginx-1")
	m.Copy(program(t, "etcd"), "/root/etcd")
	m.Copy(program(t, "etcdctl"), "/root/etcdctl")
	m.Run("systemd-run", "/root/etcd", "--data-dir=/root/data")
	s.mustType(m, "", `echo 'etcd: {endpoints: ["http://127.0.0.1:2379"]}' >>doproxy.yml
sed -i -e '/frontend/a http-request deny if { path_beg /admin }' -e 's/client 50000/client 2m/' /etc/haproxy/haproxy.cfg
systemctl reload haproxy`)

	s.mustFail(m, "", migrationSteps.printed(t, s.standIns), "does not carry over: http-request deny if { path_beg /admin }")
	if got := statusOf(m, "/admin"); got != "403" {
		t.Errorf("without the owner's agreement: got the status %s, want 403", got)
	}
	s.mustType(m, "", "doproxy setup --yes --drop-directives doproxy.yml")
	s.checkServerTimeout(m, 50*time.Second)
	s.checkSlowRequest(m, droplets)
	s.mustType(m, "", "doproxy setup --yes doproxy.yml")
	if got, want := m.Run("cat", "/etc/doproxy/doproxy.yml"), "client: 2m"; !strings.Contains(got, want) {
		t.Errorf("after a second setup: got %q, want %q in it", got, want)
	}

	s.follow(m, "", migrationReturn)
	if got := m.Run("/root/etcdctl", "get", "--keys-only", "--prefix", "/doproxy/"); got != "" {
		t.Errorf("after the way back: got the keys %q, want none", got)
	}
	s.deleteClusterTag(droplets[0])
	s.mustType(m, "", "doproxy setup --yes --drop-directives doproxy.yml")
	if diff := cmp.Diff(droplets, printedIDs(m)); diff != "" {
		t.Errorf("droplets of the second move (-want +got):\n%s", diff)
	}
}

func (s *scriptSite) checkInventory(m *machinetest.Machine, droplet int) {
	s.Helper()
	if got, want := m.Run("cat", scriptDirectory+"/inventory"), strconv.Itoa(droplet); got != want {
		s.Fatalf("got the inventory %q, want %q", got, want)
	}
}

// deleteClusterTag deletes the tag doproxy:UID that a droplet has.
func (s *scriptSite) deleteClusterTag(droplet int) {
	s.Helper()
	d, _, err := s.cloud.API.Droplets.Get(s.Context(), droplet)
	if err != nil {
		s.Fatal(err)
	}
	i := slices.IndexFunc(d.Tags, func(tag string) bool { return strings.HasPrefix(tag, "doproxy:") })
	if i < 0 {
		s.Fatalf("got the tags %q, want doproxy:UID among them", d.Tags)
	}
	if _, err := s.cloud.API.Tags.Delete(s.Context(), d.Tags[i]); err != nil {
		s.Fatal(err)
	}
}

// TestMigrationInterrupted has setup fail before it restarts HAProxy, and takes the way back while nothing is imported.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestMigrationInterrupted(t *testing.T) {
	t.Parallel()
	s := startScriptSite(t)
	m := s.boot("lb-1")[0]
	droplets := s.serveByScript(m, "auto-nginx-0")
	s.mustType(m, "", "apt-get install -y ./doproxy_*_amd64.deb")
	stop := s.watch(m)

	s.mustFail(m, "", migrationReturn.printed(t, s.standIns), "doproxy.cfg")
	s.checkInventory(m, droplets[0])

	s.write(m, scriptDirectory+"/systemctl", "#!/bin/sh\n[ \"$*\" != 'restart haproxy' ] && exec /usr/bin/systemctl \"$@\"\n")
	s.mustFail(m, "", `PATH="$PWD:$PATH" doproxy setup --yes doproxy.yml`, "`doproxy setup --yes doproxy.yml`")
	s.mustFail(m, "", "doproxy setup --yes", "would not import them")

	s.follow(m, "", migrationReturn)
	s.checkInventory(m, droplets[0])
	s.checkNoneFails(stop())
}

// TestMigrationMistakes checks that no other setup takes the script's site down.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestMigrationMistakes(t *testing.T) {
	t.Parallel()
	s := startScriptSite(t)
	machines := s.boot("lb-1", "lb-2")
	first, second := machines[0], machines[1]
	s.serveByScript(first, "auto-nginx-0")
	s.serveByScript(second, "other-0")
	s.mustType(first, "", "apt-get install -y ./doproxy_*_amd64.deb; cp doproxy.yml inventory user-data.yml /etc/doproxy; doproxy setup --yes")
	s.checkServerTimeout(first, 50*time.Second)
	stop := s.watch(second)

	s.mustType(second, "", "apt-get install -y ./doproxy_*_amd64.deb")
	s.mustFail(second, "", "doproxy print", "docs/migrating.md")
	s.mustFail(second, dosim.DefaultToken+"\n", "doproxy setup --yes", "would not import them")
	s.mustFail(second, "", "cp doproxy.yml user-data.yml /tmp; doproxy setup --yes /tmp/doproxy.yml", "/tmp/inventory")
	s.mustFail(second, "", "echo '  reqadd X-Old: yes' >>/etc/haproxy/haproxy.cfg; doproxy setup --yes doproxy.yml", "would not start again")
	s.mustType(second, "", "cp haproxy.cfg /etc/haproxy")
	if got := second.Run("ls", "-A", "/etc/doproxy"); got != "" {
		t.Errorf("after rejected setups: got %q in /etc/doproxy, want nothing", got)
	}

	s.mustFail(second, first.Run("doproxy", "cluster", "token")+"\n", "doproxy setup --join --yes", "some of its droplets are not imported")
	s.mustType(second, "", "doproxy droplet import --yes inventory; doproxy setup --join --yes")
	s.checkOnlyRestartFails(second, stop())
}

// TestMigrationOfAnotherPort has the script's configuration listen on a second port, which holds the takeover back. Running setup again
// must not undo a correction of the pool.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestMigrationOfAnotherPort(t *testing.T) {
	t.Parallel()
	s := startScriptSite(t)
	m := s.boot("lb-1")[0]
	s.serveByScript(m, "auto-nginx-0")
	s.mustType(m, "", `sed -i '/frontend/a bind :8080' /etc/haproxy/haproxy.cfg; systemctl reload haproxy`)
	stop := s.watch(m)

	s.mustFail(m, "", migrationSteps.printed(t, s.standIns), "does not carry over: bind :8080")
	const setup = "doproxy setup --yes --drop-directives doproxy.yml"
	s.mustFail(m, "", setup, "it also listens on port 8080")
	if got, want := m.Run("ss", "-Hltn", "sport = :80"), "0.0.0.0:80"; !strings.Contains(got, want) {
		t.Errorf("got the listeners %q, want %s, which the takeover can keep", got, want)
	}
	s.mustType(m, "", `sed 's/s-1vcpu-1gb/s-1vcpu-2gb/' doproxy.yml >corrected.yml; doproxy apply --no-wait -f corrected.yml
sed -i 's/^haproxy:$/&\n  bind: ["*:80", "*:8080"]/' /etc/doproxy/doproxy.yml`)
	if said, want := s.mustType(m, "", setup), "differs in pool web"; !strings.Contains(said, want) {
		t.Errorf("got %q, want %q", said, want)
	}
	if err := s.ask(m.Addresses[0].String() + ":8080"); err != nil {
		t.Errorf("port 8080: got %v, want 200", err)
	}
	s.checkOnlyRestartFails(m, stop())
}

// TestMigrationBegunByHand starts the agent and installs the drop-in without `setup`, and follows the advice that this gets.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestMigrationBegunByHand(t *testing.T) {
	t.Parallel()
	s := startScriptSite(t)
	m := s.boot("lb-1")[0]
	droplets := s.serveByScript(m, "auto-nginx-0")
	stop := s.watch(m)

	s.mustType(m, "", `apt-get install -y ./doproxy_*_amd64.deb
install -m 640 -g doproxy doproxy.yml inventory user-data.yml /etc/doproxy
systemctl start doproxy`)
	eventually(t, "status advises setup", func() error {
		out, _ := m.Command(t.Context(), "doproxy", "status").CombinedOutput()
		if got, want := strings.Join(strings.Fields(string(out)), " "), "run `doproxy setup`"; !strings.Contains(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})

	m.Run("mkdir", "-p", "/etc/systemd/system/haproxy.service.d")
	m.Copy("../../deploy/haproxy-override.conf", "/etc/systemd/system/haproxy.service.d/doproxy.conf")
	s.mustFail(m, "", "doproxy agent --check --config /etc/doproxy/doproxy.yml", "HAProxy cannot start")

	s.mustType(m, "", "doproxy setup --yes /etc/doproxy/doproxy.yml; doproxy create")
	if got := printedIDs(m); !slices.Contains(got, droplets[0]) {
		t.Errorf("got the droplets %v, want %d among them", got, droplets[0])
	}
	s.checkOnlyRestartFails(m, stop())
}
