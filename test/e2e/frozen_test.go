package e2e

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/poll"
	"github.com/doproxy/doproxy/internal/testutil/released"
)

// frozenArchive returns the path of a version's stopped cluster. It has the state folders of three nodes, the state of their simulated
// DigitalOcean, backup.yml, and a frozen in frozen.json.
func frozenArchive(version string) string { return "testdata/frozen/" + version + ".tar.zst" }

// frozen describes a stopped cluster, and what it did for its clients. Earlier versions had less to record.
type frozen struct {
	Dir      string // where the cluster ran, as its files name it
	Network  network
	Manifest manifest

	Droplets     map[string]int    // IDs by name
	Secrets      map[string]string // by pool; each new droplet of the pool gets its secret
	Exchanges    []exchange
	Certificates map[string]string // serial numbers by host
	Viewer       string            // the token "ci"

	HasStoreCA              bool // only in 7855c8d
	BackupLacksCertificates bool // only in dc785d52
}

// network is the /16 of a frozen cluster, such as 127.20. Raft's log and the records have its addresses, so it cannot change. Simulators
// choose theirs from 127.64 on.
type network string

// host has the cluster's external services. After the recording, no ACME or DNS server listens there.
func (n network) host() string     { return string(n) + ".0.2" }
func (n network) registry() string { return n.host() + ":5000" }

// claim waits until no other test uses the network, and then serves its container registry until the test ends.
func (n network) claim(t *testing.T) {
	t.Helper()
	var listener net.Listener
	poll.Pace{Interval: time.Second, Timeout: 10 * patience}.Eventually(t, "the network is free", func() (err error) {
		listener, err = net.Listen("tcp", n.registry())
		return err
	})
	server := &http.Server{Handler: registrysim.New(8080), ReadHeaderTimeout: patience}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
}

// simulatorFlags make dosim use the network, and keep its state below a cluster's folder.
func (n network) simulatorFlags(dir string) []string {
	return []string{"--droplet-prefix=" + string(n), "--listen=" + n.host() + ":8099", "--state-file=" + filepath.Join(dir, "dosim", "state.json")}
}

// exchange is a request, and the response that it must get.
type exchange struct {
	Method, URL string // the URL has a password, if any
	Status      int
	Pool        string // empty if no droplet responds
}

// check sends the request through each node.
func (e exchange) check(nodes []node) error {
	for _, n := range nodes {
		client := &http.Client{Timeout: patience, Transport: &http.Transport{DialContext: at([]node{n}, "")[0].dial, DisableKeepAlives: true}}
		request, err := http.NewRequest(e.Method, e.URL, nil)
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		response.Body.Close()

		if pool := poolOf(response); response.StatusCode != e.Status || pool != e.Pool {
			return fmt.Errorf("%s %s at %s: got %d from pool %q, want %d from %q", e.Method, e.URL, n.Name, response.StatusCode, pool, e.Status, e.Pool)
		}
	}
	return nil
}

func poolOf(response *http.Response) string {
	pool, _, _ := strings.Cut(response.Header.Get("X-Droplet-Name"), "-")
	return pool
}

// TestReleasedClusters: all agents of a cluster of each version were stopped, and this version starts in their place. It serves the same
// sites from the same droplets, and can change the cluster. That version's backup restores, there and in a new cluster.
//
//test:part old-releases
func TestReleasedClusters(t *testing.T) {
	t.Parallel()
	if released.IsRecording() {
		t.Run("record", func(t *testing.T) { freeze(t, program(t, "doproxy"), released.Newest().Name()) })
	}

	versions := []string{"*"}
	if need.IsSampling() {
		versions = []string{"7855c8d5", released.Newest().Name()}
	}
	for _, version := range versions {
		released.RunFixtures(t, frozenArchive(version), func(t *testing.T, archive string) {
			t.Parallel()
			c, f := thaw(t, archive)
			c.checkUpgraded(f)
			checkRestored(t, f, filepath.Join(c.dir, "backup.yml"))
		})
	}
}

// checkUpgraded checks a thawed cluster, restores its own backup, and adds a droplet to each pool with a secret.
func (c *cluster) checkUpgraded(f frozen) {
	c.checkServes(f)
	c.checkStoreAndAccess(f.Viewer)
	if f.HasStoreCA {
		c.checkStoreCAIsRetired()
	}

	c.ok(0, "restore", "--yes", "-f", filepath.Join(c.dir, "backup.yml"))
	if diff := cmp.Diff(f.Droplets, c.dropletIDs()); diff != "" {
		c.t.Errorf("droplets after the upgrade and a restore (-want +got):\n%s", diff)
	}

	for pool := range f.Secrets {
		c.ok(1, "scale", pool+"=+1")
	}
	c.checkSecrets(f.Secrets, f.Droplets)
	c.checkKeeps(f.Droplets)
	if got, want := c.droplets(), len(f.Droplets)+len(f.Secrets); len(got) != want {
		c.t.Errorf("after scaling, got the droplets %v, want %d", got, want)
	}
	c.checkServes(f)
}

// checkRestored restores a frozen cluster's backup in a new cluster, which has another account.
func checkRestored(t *testing.T, f frozen, backup string) {
	c := start(t, "--nodes", "1", "--desired", "0", "--name-server", f.Network.host()+":8053")
	c.ok(0, "restore", "--yes", "--no-wait", "-f", backup) // it would wait for the other account's reserved IP
	if f.BackupLacksCertificates {
		f.Certificates = nil
	}
	c.checkServes(f)
	c.checkSecrets(f.Secrets, nil)
}

// thaw unpacks a frozen cluster, and starts its simulator and this version's agents.
func thaw(t *testing.T, archive string) (*cluster, frozen) {
	t.Helper()
	haproxy, unpacked := need.Installed(t, "haproxy"), t.TempDir()
	unpack(t, archive, unpacked)
	var f frozen
	if err := json.Unmarshal([]byte(fileText(t, filepath.Join(unpacked, "frozen.json"))), &f); err != nil {
		t.Fatal(err)
	}

	f.Network.claim(t) // before the cluster, so that it is released after it
	c := newCluster(t)
	hostRun(t, "cp", "-a", unpacked+"/.", c.dir)
	c.manifest, c.isLocal = f.Manifest, f.Manifest.Token == ""
	c.startSimulator(f.Network)

	relocate := strings.NewReplacer(f.Dir, c.dir, frozenHAProxy, haproxy).Replace
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.AgentConfig, n.Socket = relocate(n.AgentConfig), relocate(n.Socket)
		c.configure(i, relocate)
		c.file(n.Name+"/log", "")
		c.restart(i)
	}
	c.awaitReady()
	return c, f
}

// startSimulator starts dosim, which `dev --stop` ends with the other processes in the cluster's folder.
func (c *cluster) startSimulator(n network) {
	c.t.Helper()
	cmd := exec.Command(program(c.t, "dosim"), append(n.simulatorFlags(c.dir),
		"--boot-delay=100ms", "--app-delay=50ms", "--list-lag=50ms", "--rate-limit-minute=0", "--entry-port=8080",
		"--limited-token=agent-token="+strings.Join(digitalocean.LeastScopes(), ","))...)
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	go cmd.Wait()

	eventually(c.t, "the simulator responds", func() error {
		_, err := c.admin().Droplets(c.t.Context())
		return err
	})
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	for _, n := range c.Nodes {
		eventually(c.t, n.Name+" is ready", func() error { return ready(n) })
	}
	c.leader(0)
}

// checkServes waits until every node gives clients what the frozen cluster gave them.
func (c *cluster) checkServes(f frozen) {
	c.t.Helper()
	for _, e := range f.Exchanges {
		eventually(c.t, "a request gets its response", func() error { return e.check(c.Nodes) })
	}
	for host, want := range f.Certificates {
		for _, n := range c.Nodes {
			eventually(c.t, n.Name+" serves the certificate of "+host, func() error {
				if got, err := servedSerial(c.t, n, host); got != want {
					return errors.Join(err, fmt.Errorf("got the serial number %q, want %q", got, want))
				}
				return nil
			})
		}
	}
}

func servedSerial(t testing.TB, n node, host string) (string, error) {
	conn, err := tls.Dial("tcp", net.JoinHostPort(hostOf(t, n), "8443"), &tls.Config{ServerName: host, InsecureSkipVerify: true})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String(), nil
}

// checkStoreAndAccess checks that the store has all its voters and can read all its records, and that the token "ci" and an audit trail
// stay valid. A version that had no tokens had no audit trail either.
func (c *cluster) checkStoreAndAccess(viewer string) {
	c.t.Helper()
	if out := c.ok(2, "cluster", "members"); strings.Count(out, "voter") < len(c.Nodes) {
		c.t.Errorf("the store has these members, want %d voters:\n%s", len(c.Nodes), out)
	}
	if out := c.ok(1, "status"); strings.Contains(out, "unreadable") {
		c.t.Errorf("records were quarantined:\n%s", out)
	}
	if viewer == "" {
		return
	}

	if r := c.as(viewer, 1, "whoami"); !strings.HasPrefix(r.stdout, "token:ci, viewer") {
		c.t.Errorf("whoami: got %+v, want the viewer token:ci", r)
	}
	c.ok(1, "audit", "verify", filepath.Join(c.dir, c.Nodes[0].Name, "audit.log"), "--node", c.Nodes[0].Name)
}

// checkStoreCAIsRetired checks that the members stop authenticating by a CA, and still know each other after they all restart.
func (c *cluster) checkStoreCAIsRetired() {
	c.t.Helper()
	eventually(c.t, "the store's CA is deleted", func() error {
		for _, n := range c.Nodes {
			if strings.Contains(fileText(c.t, filepath.Join(c.dir, n.Name, "log")), "deleted the store's old CA") {
				return nil
			}
		}
		return errors.New("no agent has logged it")
	})

	for _, n := range c.Nodes {
		kill(c.t, n.PID, syscall.SIGTERM)
		c.gone(n.PID)
	}
	for i := range c.Nodes {
		c.restart(i)
	}
	c.awaitReady()
	c.ok(0, "cluster", "rotate-ca", "--only", "members") // which a store with a CA rejects
}

// dropletIDs returns the IDs of the pools' droplets at the cloud, by name.
func (c *cluster) dropletIDs() map[string]int {
	c.t.Helper()
	all, err := c.admin().Droplets(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}

	ids := map[string]int{}
	for _, d := range all {
		if !strings.HasPrefix(d.Name, "lb-") {
			ids[d.Name] = d.ID
		}
	}
	return ids
}

// checkKeeps fails unless some droplets still exist, with their IDs.
func (c *cluster) checkKeeps(want map[string]int) {
	c.t.Helper()
	got := c.dropletIDs()
	maps.DeleteFunc(got, func(name string, _ int) bool { return want[name] == 0 })
	if diff := cmp.Diff(want, got); diff != "" {
		c.t.Errorf("droplets were deleted or replaced (-want +got):\n%s", diff)
	}
}

// checkSecrets fails unless each pool has a droplet that is not among the old ones, and that got the pool's secret.
func (c *cluster) checkSecrets(secrets map[string]string, old map[string]int) {
	c.t.Helper()
	all, err := c.admin().Droplets(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}

	got := map[string]string{}
	for _, d := range all {
		pool, _, _ := strings.Cut(d.Name, "-")
		container, _ := unit.ParseUserData(d.UserData)
		secret := secrets[pool]
		hasSecret := strings.Contains(d.UserData, secret) || slices.Contains(slices.Collect(maps.Values(container.Secrets)), secret)
		if secret != "" && old[d.Name] == 0 && hasSecret {
			got[pool] = secret
		}
	}
	if diff := cmp.Diff(secrets, got); diff != "" {
		c.t.Errorf("secrets of new droplets, by pool (-want +got):\n%s", diff)
	}
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	decompressed, err := zstd.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer decompressed.Close()

	tar := exec.Command("tar", "--extract", "--no-same-owner", "--directory", dir)
	tar.Stdin = decompressed
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v\n%s", archive, err, out)
	}
}
