package e2e

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// chainMember is a certificate of a test's own CA hierarchy.
type chainMember struct {
	template    *x509.Certificate
	key         *rsa.PrivateKey
	pem, keyPEM string
}

// newChainMember returns a leaf if the name is a host, and a root if there is no issuer.
func newChainMember(t *testing.T, name string, bits int, issuer *chainMember) *chainMember {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, bits)
	if err != nil {
		t.Fatal(err)
	}
	m := &chainMember{key: key, template: &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, BasicConstraintsValid: true,
		IsCA: !strings.Contains(name, "."), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}}
	if issuer == nil {
		issuer = m
	}
	der, err := x509.CreateCertificate(rand.Reader, m.template, issuer.template, key.Public(), issuer.key)
	if err != nil {
		t.Fatal(err)
	}
	m.pem = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	m.keyPEM = string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	return m
}

func TestGateForCertificates(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	root, weak := newChainMember(t, "root", 2048, nil), newChainMember(t, "weak", 1024, nil)
	issuer, other := newChainMember(t, "issuer", 2048, root), newChainMember(t, "other", 2048, root)
	a, b := newChainMember(t, "a.test", 2048, issuer), newChainMember(t, "b.test", 2048, issuer)
	add := func(leaf *chainMember, rest string, flags ...string) []string {
		return append([]string{"https", "add", c.file("bundle.pem", leaf.pem+rest+leaf.keyPEM)}, flags...)
	}
	curl := func(host string) result {
		return c.exec(t.Context(), "curl", "-sS", "--noproxy", "*", "--cacert", c.file("root.pem", root.pem),
			"--resolve", host+":8443:"+hostOf(t, c.Nodes[0]), "https://"+host+":8443/")
	}
	refused(t, "a weak root", c.run(0, add(a, issuer.pem+weak.pem, "--dry-run")...), "certificate 3 (CN=weak)")
	refused(t, "a wrong intermediate", c.run(0, add(a, other.pem)...), "certificate 2 (CN=other)")
	const untrusted = 60
	if r := c.run(0, add(a, "")...); r.code != 0 || !strings.Contains(r.stderr, "lacks its issuer") || curl("a.test").code != untrusted {
		t.Errorf("a missing intermediate: %+v", r)
	}
	c.ok(0, add(a, issuer.pem)...)
	if r := curl("a.test"); r.code != 0 {
		t.Fatalf("with the intermediate: %+v", r)
	}

	// A backup of an earlier version may have a chain that HAProxy rejects.
	backup := filepath.Join(c.dir, "backup.yml")
	c.ok(0, "backup", "--secrets", "-f", backup)
	c.ok(0, "https", "remove", "a.test", "--yes")
	text, err := os.ReadFile(backup)
	if err != nil {
		t.Fatal(err)
	}
	end := regexp.MustCompile(`(?s)site_certificates:.*?\n( +)-----END CERTIFICATE-----\n`).FindStringSubmatch(string(text))
	indented := regexp.MustCompile(`(?m)^.`).ReplaceAllString(weak.pem, end[1]+"$0")
	c.file("backup.yml", strings.Replace(string(text), end[0], end[0]+indented, 1))
	refused(t, "a restored weak root", c.run(0, "restore", "-f", backup, "--yes"), "a.test", "HAProxy rejected")
	c.ok(0, add(b, issuer.pem)...)
	c.ok(0, "reload")
	pid := c.haproxy(0)
	kill(t, pid, syscall.SIGKILL)
	eventually(t, "HAProxy serves again", func() error {
		if isNew, r := c.haproxy(0) != pid, curl("b.test"); !isNew || r.code != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	c.ok(0, add(a, issuer.pem)...)
	if r := curl("a.test"); r.code != 0 {
		t.Errorf("after the correction: %+v", r)
	}
}

// While one node rejects a pool, commands about other pools and settings succeed.
func TestGateForPools(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "2", "--desired", "1")
	taken, err := net.Listen("tcp", hostOf(t, c.Nodes[1])+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	app := serveAll(t)
	apply := func(name, backend string) []string {
		text := fmt.Sprintf("pools: [{name: %s, members: {addresses: ['127.0.0.1:%d']}, backend: {check_interval: 200ms, %s}}]\n", name, app, backend)
		return []string{"apply", "-f", c.file(name+".yml", text)}
	}
	refused(t, "a busy port", c.run(0, apply("db", fmt.Sprint("access: [{allow: [0.0.0.0/0, '::/0']}], tcp_port: ", taken.Addr().(*net.TCPAddr).Port))...), "pool db", c.Nodes[1].Name)
	c.ok(0, apply("shop", "hosts: [shop.test]")...)
	c.ok(0, apply("shop", "hosts: [shop.test], response_headers: {X-Version: second}")...)
	c.ok(0, "apply", "-f", c.file("ingress.yml", "ingress: {max_header_kib: 20}\n"))
	for _, n := range c.Nodes {
		if r := c.exec(t.Context(), "curl", "-sSfi", "--noproxy", "*", "-H", "Host: shop.test", n.HTTP); r.code != 0 || !strings.Contains(r.stdout, "second") {
			t.Errorf("%s: %+v", n.Name, r)
		}
	}
	c.says(0, "all changes except those of pool db")
}
