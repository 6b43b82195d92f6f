package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/certificates/certificatestest"
)

// keeping is a cluster whose certificate for site must never be ordered again.
type keeping struct {
	*secured
	roots  *x509.CertPool
	serial string
	names  []string
}

func startKeeping(t *testing.T, args ...string) *keeping {
	t.Helper()
	k := &keeping{secured: startSecuredWith(t, certificatestest.Options{}, args, site), roots: x509.NewCertPool(), names: []string{site}}
	k.isLocal = true
	k.roots.AppendCertsFromPEM([]byte(k.authority.Roots()))
	k.served(0, site, len(k.Nodes))
	k.savedWith(3)
	var err error
	if k.serial, err = k.serialAt(0); err != nil {
		t.Fatal(err)
	}
	return k
}

// serialAt returns the serial number of the valid certificate that a node serves for site.
func (k *keeping) serialAt(i int) (string, error) {
	conn, err := tls.Dial("tcp", net.JoinHostPort(hostOf(k.t, k.Nodes[i]), "8443"), &tls.Config{ServerName: site, RootCAs: k.roots})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String(), nil
}

// kept waits until the store and all nodes have the first certificate.
func (k *keeping) kept(after string) {
	k.t.Helper()
	k.t.Log("after", after)
	k.served(0, site, len(k.Nodes))
	eventually(k.t, "the store can decrypt the key", func() error {
		if r := k.run(0, "backup", "--secrets"); !strings.Contains(r.stdout, "host: "+site) {
			return errors.New(r.stderr)
		}
		return nil
	})
	for i, n := range k.Nodes {
		eventually(k.t, n.Name+" serves a valid certificate", func() error {
			serial, err := k.serialAt(i)
			if err == nil && serial != k.serial {
				k.t.Fatalf("after %s, %s serves another certificate", after, n.Name)
			}
			return err
		})
	}
}

// accountKey returns the ACME account's key as a backup has it.
func (k *keeping) accountKey() string {
	_, key, _ := strings.Cut(k.ok(0, "backup", "--secrets"), "acme_account_key:")
	key, _, _ = strings.Cut(key, "-----END")
	return key
}

// allVote waits until every node is a voter of the store.
func (k *keeping) allVote() {
	k.t.Helper()
	eventually(k.t, "all members vote", func() error {
		out := k.ok(0, "cluster", "members", "-o", "json")
		if strings.Count(strings.ReplaceAll(out, " ", ""), `"voter":true`) != len(k.Nodes) {
			return errors.New(out)
		}
		return nil
	})
}

// orders adds a name, and waits for its certificate. No other is issued.
func (k *keeping) orders() {
	k.t.Helper()
	name := fmt.Sprintf("n%d.example.com", len(k.names))
	k.names = append(k.names, name)
	k.authority.SetAddresses(name, hostOf(k.t, k.Nodes[0]))
	file := filepath.Join(k.dir, "https.yml")
	text := fmt.Sprintf("ingress:\n  https: {names: [%s], directory: %q, directory_ca: %q}\n", strings.Join(k.names, ", "),
		k.authority.Directory, k.authority.CA)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		k.t.Fatal(err)
	}
	k.ok(0, "apply", "-f", file, "--no-wait")
	k.served(0, name, len(k.Nodes))
	if n := k.authority.Count("Issued certificate serial"); n != len(k.names) {
		k.t.Fatalf("%d certificates were issued for %d names", n, len(k.names))
	}
}

// wipe ends a node and deletes what it has on disk.
func (k *keeping) wipe(i int) {
	k.t.Helper()
	k.killNode(i)
	n := k.Nodes[i]
	dir := filepath.Dir(n.AgentConfig)
	for _, path := range []string{filepath.Join(dir, "raft"), filepath.Join(dir, "inventory.json"), n.ConfigFile, n.ConfigFile + ".https"} {
		if err := os.RemoveAll(path); err != nil {
			k.t.Fatal(err)
		}
	}
}

// TestHTTPSSurvivesTheStore: certificates are not ordered again after members get new keys or are replaced, after a recovery that loses
// the secret, or after all load balancers are lost.
func TestHTTPSSurvivesTheStore(t *testing.T) {
	t.Parallel()
	k := startKeeping(t)
	account := k.accountKey()
	k.ok(0, "cluster", "rotate-ca", "--only", "members")
	for _, i := range []int{2, 1} {
		k.wipe(i)
		k.restart(i)
		k.ok(i, "cluster", "join", strings.TrimSpace(k.ok(0, "cluster", "token")))
		k.kept("a member is replaced")
		k.allVote()
	}
	if k.accountKey() != account {
		t.Error("the ACME account was replaced with the members")
	}

	k.wipe(1)
	k.wipe(2)
	k.killNode(0) // its HAProxy too, which starts from the files
	recovery := exec.Command(program(t, "doproxy"), "cluster", "recover", "--config", k.Nodes[0].AgentConfig, "--yes")
	if out, err := recovery.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for i := range k.Nodes {
		k.restart(i)
	}
	k.joinStore()
	k.kept("cluster recover")
	k.orders()

	backup := filepath.Join(k.dir, "backup.yml")
	k.ok(0, "backup", "--secrets", "-f", backup)
	if out := k.ok(0, "backup", "--allow-incomplete"); strings.Contains(out, "PRIVATE KEY") || strings.Contains(out, "site_certificates") {
		t.Errorf("a backup without --secrets has keys:\n%s", out)
	}
	status, err := k.full(0)
	if err != nil {
		t.Fatal(err)
	}
	for i := range k.Nodes {
		k.wipe(i)
	}
	for i := range k.Nodes {
		k.restart(i)
	}
	k.ok(0, "cluster", "init", "--force")
	k.joinStore()
	k.ok(0, "rebuild", "--from-cloud", "--uid", status.GetUid(), "--yes")
	if out := k.ok(0, "restore", "-f", backup, "--yes"); !strings.Contains(out, "Restored the ACME account and 2 certificates") {
		t.Errorf("restore printed %s", out)
	}
	k.kept("the loss of all load balancers")
	if out := k.ok(0, "restore", "-f", backup, "--yes"); strings.Contains(out, "Restored") {
		t.Errorf("a second restore printed %s", out)
	}
	k.orders()
}

// TestHTTPSSurvivesAnotherStore: certificates are not ordered again after a rebuild, after unreadable records are deleted, or after a
// migration in either direction.
func TestHTTPSSurvivesAnotherStore(t *testing.T) {
	t.Parallel()
	k := startKeeping(t, "--store", "etcd", "--etcd-members", "1")
	status, err := k.full(0)
	if err != nil {
		t.Fatal(err)
	}
	members := k.stopEtcd()
	for _, dir := range k.memberDirs() {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	k.startMembers(members, "new")
	k.killed(1)
	k.restart(1)
	k.ok(0, "rebuild", "--from-cloud", "--uid", status.GetUid(), "--yes")
	k.kept("rebuild")

	backup, etcd := filepath.Join(k.dir, "backup.yml"), k.etcd()
	k.ok(0, "backup", "--secrets", "-f", backup)
	for _, key := range []string{"site-certificates/" + site, "acme", "settings"} {
		if _, err := etcd.Put(t.Context(), "/doproxy/dev/"+key, "damaged"); err != nil {
			t.Fatal(err)
		}
		k.killed(0)
		k.restart(0)
		k.ok(0, "store", "delete", key, "--yes")
		k.killed(0)
		k.restart(0)
		k.kept("store delete " + key)
	}
	if out := k.ok(0, "restore", "-f", backup, "--yes", "--no-wait"); !strings.Contains(out, "Restored the ACME account.") {
		t.Errorf("restore printed %s", out)
	}

	restart := func(change func(i int, config string) string) {
		for i := range k.Nodes {
			k.killed(i)
			k.configure(i, func(s string) string { return change(i, s) })
			k.restart(i)
		}
	}
	restart(func(i int, s string) string { return s + "\nraft:\n  address: " + hostOf(t, k.Nodes[i]) + ":7477\n" })
	k.formStore()
	for _, way := range [][2]string{{"etcd", "raft"}, {"raft", "etcd"}} {
		k.ok(1, "store", "migrate", "--from", way[0], "--to", way[1], "--yes")
		restart(func(_ int, s string) string {
			return strings.Replace(s, "store: "+way[0]+"\n", "store: "+way[1]+"\n", 1)
		})
		k.kept("store migrate --to " + way[1])
		k.orders()
	}
}
