package e2e

import (
	"errors"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/s3test"
	"github.com/doproxy/doproxy/inventory"
)

// person runs commands in a home directory of their own.
type person struct {
	t         *testing.T
	home      string
	flags     []string
	input     string
	bucketKey map[string]string
}

func newPerson(t *testing.T, flags ...string) person {
	return person{t: t, home: t.TempDir(), flags: flags, bucketKey: s3test.Env}
}

func (p person) try(line string) (result, error) {
	cmd := exec.CommandContext(p.t.Context(), program(p.t, "doproxy"), slices.Concat(p.flags, strings.Fields(line))...)
	var stdout, stderr strings.Builder
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = p.home, []string{"HOME=" + p.home}, strings.NewReader(p.input), &stdout, &stderr
	for name, value := range p.bucketKey {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	err := cmd.Run()
	return result{strings.TrimSpace(stdout.String()), stderr.String(), cmd.ProcessState.ExitCode()}, err
}

func (p person) must(line string) result {
	p.t.Helper()
	r, err := p.try(line)
	if err != nil {
		p.t.Fatalf("doproxy %s: %v: %+v", line, err, r)
	}
	return r
}

func (p person) fails(line, reason string) {
	p.t.Helper()
	if r, err := p.try(line); err == nil || !strings.Contains(r.stderr, reason) {
		p.t.Errorf("doproxy %v %s: want an error with %q, got %+v", p.flags, line, reason, r)
	}
}

// follow runs a step of the procedure, with pairs of a placeholder and its value.
func (p person) follow(step string, values ...string) result {
	p.t.Helper()
	if !strings.Contains(manualSections(p.t)["Remove a colleague"], "doproxy "+step) {
		p.t.Errorf("the procedure lacks `doproxy %s`", step)
	}
	return p.must(strings.NewReplacer(values...).Replace(step))
}

// invite returns the command that uses a new invitation.
func (p person) invite(name string, n node) string {
	return strings.TrimPrefix(p.must("access invite "+name+" --role admin --address "+n.GRPC).stdout, "doproxy ")
}

// logIn opens a session of the web UI, and returns a function that reports whether it still shows the pools.
func (p person) logIn() func() bool {
	link, err := url.Parse(p.must("page").stdout)
	if err != nil {
		p.t.Fatal(err)
	}
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	home, err := browser.PostForm("http://"+link.Host+"/login", link.Query())
	if err != nil {
		p.t.Fatal(err)
	}
	home.Body.Close()
	overview := home.Request.URL.String()
	return func() bool {
		page, err := browser.Get(overview)
		if err != nil {
			p.t.Fatal(err)
		}
		defer page.Body.Close()
		body, _ := io.ReadAll(page.Body)
		return strings.Contains(string(body), "pools/web")
	}
}

// TestRemoveColleague follows the procedure in access.md, and tries what an admin had before. Steps that need whole machines are left
// out: see TestAccessOnMachines for SSH. TestRotateACMEAccount and TestRenewAndRevoke try the keys of HTTPS.
func TestRemoveColleague(t *testing.T) {
	t.Parallel()
	c := start(t, "--store", "raft", "--desired", "0")
	for i := range c.Nodes {
		c.configure(i, func(s string) string { return strings.Replace(s, "\napi:\n", "\napi:\n  tls: {auto: true}\n", 1) })
		c.killed(i)
		c.restart(i)
	}
	c.awaitNewest(0, 1, 2)
	n := c.Nodes[0]
	you, alice, carol := newPerson(t, "--server", "unix://"+n.Socket), newPerson(t), newPerson(t)
	alice.must(you.invite("alice", n))
	carol.must(you.invite("carol", n))

	held := collectCredentials(c, you, alice)
	invitation, joinToken, isLoggedIn := alice.invite("unused", n), alice.must("cluster token").stdout, alice.logIn()
	if !isLoggedIn() {
		t.Fatal("alice has no session")
	}
	alice.must("apply -f " + c.file("web.yml", "{name: web, template: {container: {image: '"+c.Registry+"/app:v1', secrets: {A: old}}}}"))
	s3 := s3test.Start(t, exec.CommandContext, freeport.Address(t))
	folder := s3.URL + "/shop"
	var deleteBucketKey func()
	alice.bucketKey, deleteBucketKey = s3.CreateKey(t, "alice")
	alice.must("backup enable " + folder + " --recovery-key old.key")
	oldBackup, oldCA := alice.must("backup --secrets").stdout, alice.must("certs authority").stdout

	you.fails("access revoke alice", "may still hold token:nested")
	you.follow("access revoke alice --revoke-created")
	you.follow("cluster token revoke --all")
	for _, p := range held {
		p.fails("status", "revoked")
	}
	newPerson(t).fails(invitation, "invitation")
	if isLoggedIn() {
		t.Error("alice's session is still open")
	}
	checkJoinTokenRevoked(c, you, joinToken)

	you.input = c.DigitalOcean.Token
	you.follow("cluster rotate-token")
	if nodes := you.must("nodes -o json").stdout; strings.Count(nodes, inventory.CloudFingerprint(you.input)) != 2 {
		t.Errorf("a node depends on the old DigitalOcean token: %s", nodes)
	}
	checkCloudTokenDeleted(c, you)
	you.follow("backup enable URL --recovery-key new.key", "URL", folder)
	alice.fails("backup download "+folder+" --recovery-key old.key -f -", "another recovery key")
	deleteBucketKey()
	alice.fails("backup list "+folder, "InvalidAccessKeyId")
	oldKey, err := bucket.ReadKey(filepath.Join(alice.home, "old.key"))
	if err != nil || !strings.Contains(oldBackup, oldKey.SigningKey()) ||
		strings.Contains(you.must("backup --secrets").stdout, oldKey.SigningKey()) {
		t.Errorf("the signing key in alice's backup was not replaced (%v)", err)
	}

	you.follow("cluster rotate-ca")
	c.awaitNewest(0, 1)
	carol.follow("client-cert renew")
	you.follow("client-cert retire", "retire", "retire --yes")
	if strings.Contains(oldCA, you.must("certs authority").stdout) || strings.Count(you.must("certs authority").stdout, "BEGIN") != 1 {
		t.Error("the cluster trusts a CA whose key alice could copy")
	}

	you.follow("secret rotate-key")
	you.follow("secret set web -f secrets.env", "secrets.env", c.file("secrets.env", "A=new"))
	keyID := regexp.MustCompile(inventory.EncryptedPrefix + `(\w+)`).FindStringSubmatch(carol.must("backup --secrets").stdout)
	if keyID == nil || strings.Contains(oldBackup, keyID[1]) {
		t.Fatalf("alice's backup has the key of the new secret: %v", keyID)
	}
	you.follow("https rotate-account", "account", "account --yes")
	eventually(t, "backups continue without alice's access key", func() error {
		if !strings.Contains(you.must("backup download "+folder+" --recovery-key new.key -f -").stdout, keyID[1]) {
			return errors.New("the newest one lacks the new secret")
		}
		return nil
	})
}

// checkCloudTokenDeleted deletes the token that the nodes were configured with. The cluster must not need it.
func checkCloudTokenDeleted(c *cluster, you person) {
	send := func(method, path string, want int) {
		req, _ := http.NewRequestWithContext(c.t.Context(), method, strings.TrimSuffix(c.DigitalOcean.URL, "/")+path, nil)
		req.Header.Set("Authorization", "Bearer "+c.DigitalOcean.AgentToken)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			c.t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != want {
			c.t.Errorf("%s %s: got %s, want %d", method, path, res.Status, want)
		}
	}
	send(http.MethodGet, "/v2/droplets", http.StatusOK)
	send(http.MethodDelete, "/_sim/tokens/"+c.DigitalOcean.AgentToken, http.StatusOK)
	send(http.MethodGet, "/v2/droplets", http.StatusUnauthorized)
	you.must("apply -f " + c.file("new.yml",
		"{name: new, desired: 1, backend: {port: 8080, hosts: [new.test]}, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}}"))
}

// collectCredentials returns alice, and a holder of every other kind of API credential that she can get.
func collectCredentials(c *cluster, you, alice person) []person {
	t, n := you.t, c.Nodes[0]
	with := func(flags ...string) person {
		return newPerson(t, append(flags, "--server", n.GRPC, "--ca-file", c.file("ca.crt", you.must("certs authority").stdout))...)
	}
	token := func(creator person, name string) person {
		creator.must("token create --role admin --name " + name + " --output-file token")
		return with("--token-file", filepath.Join(creator.home, "token"))
	}
	laptop, ci := newPerson(t), token(alice, "ci")
	laptop.must(alice.invite("laptop", n))
	alice.must("certs issue --name script --role admin --out .")
	script := with("--cert-file", filepath.Join(alice.home, "script.crt"), "--key-file", filepath.Join(alice.home, "script.key"))
	all := []person{alice, laptop, script, ci, token(ci, "nested"), token(you, "alice")}
	for _, p := range all {
		p.must("whoami")
	}
	return all
}

// checkJoinTokenRevoked removes the last node, which then tries to return with a token.
func checkJoinTokenRevoked(c *cluster, you person, token string) {
	c.killed(2)
	you.must("cluster remove " + c.Nodes[2].Name + " --yes --force")
	c.restart(2)
	eventually(c.t, "the join token is rejected", func() error {
		r := c.local(2, "cluster", "join", token)
		if r.code == 0 {
			c.t.Fatal("a revoked token admitted a node")
		}
		if !strings.Contains(r.stderr, "unknown token") {
			return errors.New(r.stderr)
		}
		return nil
	})
}
