package cli

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestCerts(t *testing.T) {
	b := newBench(t)
	dir := filepath.Join(filepath.Dir(b.sock), "alice")
	cert, key, ca := filepath.Join(dir, "alice.crt"), filepath.Join(dir, "alice.key"), filepath.Join(dir, "ca.crt")
	b.want(0, "There are no client certificates. Issue one with `doproxy client-cert issue`.\n", "", "certs", "list")
	b.want(0, "Issued certificate alice: operator of web, until 2026-05-30T12:00:00Z.\nTo use it: --ca-file "+ca+" --cert-file "+cert+" --key-file "+key+
		", or `doproxy context add`\n", "", "certs", "issue", "--name", "alice", "--role", "operator", "--pool", "web", "--out", dir)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	authorities, err := os.ReadFile(ca)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(authorities) {
		t.Fatalf("%s: %v", ca, err)
	}
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: epoch, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		t.Error(err)
	}
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v, %v", info, err)
	}
	b.want(0, string(authorities), "", "certs", "authority")
	b.want(0, "alice  operator  web  in 90d  0s  user:root  00\n", "", "certs", "list")

	mine := []string{"--cert-file", cert, "--key-file", key}
	b.want(0, cert+" is valid until 2026-05-30T12:00:00Z: not renewed.\n", "", append(mine, "certs", "renew", "--within", "30d")...)
	b.want(0, "Renewed "+cert+": valid until 2026-05-30T12:00:00Z.\n", "", append(mine, "certs", "renew", "--within", "91d")...)
	renewed, err := tls.LoadX509KeyPair(cert, key)
	if err != nil || renewed.Leaf.SerialNumber.Cmp(pair.Leaf.SerialNumber) == 0 {
		t.Errorf("the renewed one: %v, %v", renewed.Leaf.SerialNumber, err)
	}
	b.want(ExitUsage, "", "doproxy: certs renew: no client certificate is configured\n"+
		"  fix: pass --cert-file and --key-file, or use a context that has a certificate\n", "certs", "renew")
	b.want(ExitNotFound, "", "doproxy: certs revoke alcie: no certificate has that name or serial number: did you mean alice?\n  fix: see `doproxy client-cert list`\n", "certs", "revoke", "alcie")
	b.want(0, "Revoked 2 certificates of alice: calls with them are now rejected.\n", "", "certs", "revoke", "alice")
}

// A certificate whose files cannot be written is of no use to anybody, and does not stay.
func TestCertsThatCannotBeWritten(t *testing.T) {
	b := newBench(t)
	dir := filepath.Dir(b.sock)
	if err := os.Mkdir(filepath.Join(dir, "alice.key"), 0o700); err != nil {
		t.Fatal(err)
	}
	got := b.run("certs", "issue", "--name", "alice", "--role", "viewer", "--out", dir)
	if got.exit != ExitUnwritten || !strings.Contains(got.err, "so it was revoked") || len(b.fake.certificates) > 0 {
		t.Errorf("exit %d, %d certificates:\n%s", got.exit, len(b.fake.certificates), got.err)
	}
}

// Issuing twice loses neither the first key nor what recognises another cluster's nodes, and says what else is valid.
func TestCertsTwice(t *testing.T) {
	b := newBench(t)
	dir := filepath.Join(filepath.Dir(b.sock), "alice")
	issue := func(out string) []string {
		return []string{"certs", "issue", "--name", "alice", "--role", "viewer", "--out", out}
	}
	if got := b.run(issue(dir)...); got.exit != 0 || got.err != "" {
		t.Fatalf("%+v", got)
	}
	key, err := os.ReadFile(filepath.Join(dir, "alice.key"))
	if err != nil {
		t.Fatal(err)
	}
	b.want(ExitUsage, "", "doproxy: certs issue: "+filepath.Join(dir, "alice.key")+" already exists and would be overwritten\n"+
		"  fix: choose another path with --out, or remove the file if it is no longer needed\n"+
		"  fix: to renew a certificate: `doproxy client-cert renew`\n", issue(dir)...)
	if after, err := os.ReadFile(filepath.Join(dir, "alice.key")); err != nil || string(after) != string(key) || len(b.fake.certificates) != 1 {
		t.Errorf("the key changed, or another certificate was issued: %v, %v", err, b.fake.certificates)
	}
	if got := b.run(issue(dir + "2")...); got.exit != 0 || !strings.Contains(got.err, "also valid for alice: 00. To revoke one") {
		t.Errorf("another one: %+v", got)
	}
	other := "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	ca := b.write("ca.crt", other)
	if got := b.run(issue(filepath.Dir(b.sock))...); got.exit != ExitUnwritten || !strings.Contains(got.err, "ca.crt belongs to another cluster") || len(b.fake.certificates) != 2 {
		t.Errorf("in the folder of another cluster: %+v", got)
	}
	if data, err := os.ReadFile(ca); err != nil || string(data) != other {
		t.Errorf("its authority is now %s, %v", data, err)
	}
	token := b.write("token", "doproxy_ci_1")
	if got := b.run("token", "create", "--name", "cd", "--role", "viewer", "--output-file", token); got.exit != ExitUsage || len(b.fake.tokens) > 0 {
		t.Errorf("over another token: %+v", got)
	}
}

// After a rotation the file of authorities gets the new one, by itself where a certificate is renewed, and nothing else is lost from it.
func TestCertsAuthorityUpdate(t *testing.T) {
	b := newBench(t)
	dir := filepath.Join(filepath.Dir(b.sock), "alice")
	cert, key, ca := filepath.Join(dir, "alice.crt"), filepath.Join(dir, "alice.key"), filepath.Join(dir, "ca.crt")
	b.run("certs", "issue", "--name", "alice", "--role", "viewer", "--out", dir)
	if err := os.Chmod(ca, 0o644); err != nil {
		t.Fatal(err)
	}
	mine := []string{"--ca-file", ca, "--cert-file", cert, "--key-file", key, "certs"}
	b.want(0, ca+" is already up to date.\n", "", append(mine, "authority", "--update")...)
	b.run("cluster", "rotate-ca")
	b.want(0, "Added 1 certificate to "+ca+".\n", "", append(mine, "authority", "--update")...)
	b.run("cluster", "rotate-ca")
	b.want(0, cert+" is valid until 2026-05-30T12:00:00Z: not renewed.\n", "doproxy: added 1 certificate to "+ca+"\n", append(mine, "renew", "--within", "30d")...)
	b.run("cluster", "rotate-ca")
	b.want(0, "Renewed "+cert+": valid until 2026-05-30T12:00:00Z.\n", "doproxy: added 1 certificate to "+ca+"\n", append(mine, "renew")...)
	info, err := os.Stat(ca)
	if data, _ := os.ReadFile(ca); err != nil || string(data) != b.fake.authorityPEM() || info.Mode().Perm() != 0o644 {
		t.Errorf("%v, %v: it is\n%s", err, info.Mode(), data)
	}

	b.want(ExitUsage, "", "doproxy: certs authority: --update: no CA bundle is configured\n  fix: pass --ca-file, or use a context that has one\n",
		"certs", "authority", "--update")
}

func TestCertsRetire(t *testing.T) {
	b := newBench(t)
	b.run("certs", "issue", "--name", "alice", "--role", "viewer", "--out", filepath.Dir(b.sock))
	b.want(0, "1 client certificate will be revoked: alice (00).\n", "", "certs", "retire", "--dry-run")
	b.want(ExitUsage, "1 client certificate will be revoked: alice (00).\n", "doproxy: certs retire: confirmation is required, but there is no "+
		"terminal; nothing was changed\n"+
		"  fix: preview with `doproxy certs retire --dry-run`, then add --yes\n", "certs", "retire")
	b.want(0, "Success: certificates from previous CAs are now rejected.\n"+
		"1 client certificate revoked: alice (00).\n"+
		"Replace each client's --ca-file with the output of `doproxy client-cert authority`: a client that keeps an old CA\n"+
		"still trusts anyone who has its key.\n", "", "certs", "retire", "--yes")
	b.want(0, "No client has a certificate from a previous CA.\n", "", "certs", "retire", "--dry-run")
}

func TestCertificateRenewsInUse(t *testing.T) {
	b := newBench(t)
	home := t.TempDir()
	b.env["DOPROXY_CLI_CONFIG"] = filepath.Join(home, "config.yml")
	files := filepath.Join(home, "clusters", "prod", "alice")
	b.run("certs", "issue", "--name", "alice", "--role", "admin", "--out", filepath.Dir(files))
	b.run("context", "add", "prod", "--use", "--server", "unix://"+b.sock, "--cert-file", files+".crt", "--key-file", files+".key")
	delete(b.env, "DOPROXY_SERVER")
	issued, err := os.ReadFile(files + ".crt")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		days      int
		ci        string
		isRenewed bool
	}{{29, "", false}, {31, "true", false}, {31, "", true}} {
		b.env["CI"], b.now = c.ci, func() time.Time { return epoch.AddDate(0, 0, c.days) }
		got := b.run("whoami")
		if now, _ := os.ReadFile(files + ".crt"); got.exit != 0 || (string(now) != string(issued)) != c.isRenewed {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
