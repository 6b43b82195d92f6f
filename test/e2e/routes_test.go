package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

// TestLostRequestsAreSaid: a pool whose requests another one gets, here by the operator's own template, is no success: apply, status and
// verify name what is lost. Once the template is right, they are content.
func TestLostRequestsAreSaid(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	c.follows(1)
	template := filepath.Join(c.dir, "haproxy.tmpl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(template, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	right := haproxy.DefaultTemplate()
	wrong := strings.Replace(right, "use_backend %[var(txn.pool)]", "use_backend web", 1)
	if wrong == right {
		t.Fatal("the template has another line now")
	}
	write(wrong)
	c.configure(0, func(file string) string {
		return strings.Replace(file, "haproxy:\n", "haproxy:\n  template: "+template+"\n", 1)
	})
	c.killed(0)
	c.restart(0)
	eventually(t, "the agent is back", func() error { _, err := c.full(0); return err })

	pool := c.file("shop.yml", "name: shop\ndesired: 1\nmax: 2\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}\n"+
		"backend: {port: 8080, health_path: /health, hosts: [shop.example.com]}\n")
	const lost = "requests for shop.example.com/ do not reach pool shop on lb-1: pool web receives them"
	for _, command := range [][]string{{"apply", "-f", pool}, {"status"}, {"verify"}} {
		r := c.run(0, command...)
		text := strings.Join(strings.Fields(r.stdout+r.stderr), " ")
		if !strings.Contains(text, lost) || r.code == 0 && command[0] != "status" {
			t.Errorf("%s: exit code %d\n%s%s", command[0], r.code, r.stdout, r.stderr)
		}
	}

	write(right)
	c.ok(0, "reload")
	eventually(t, "verify is content", func() error {
		if r := c.run(0, "verify"); r.code != 0 {
			return fmt.Errorf("exit code %d: %s%s", r.code, r.stdout, r.stderr)
		}
		return nil
	})
	c.ok(0, "apply", "-f", pool)

	// An option that the template ignores is named too.
	write(strings.Replace(right, "if .StickyCookie", "if false", 1))
	sticky := c.file("sticky.yml", "name: shop\ndesired: 1\nmax: 2\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}\n"+
		"backend: {port: 8080, health_path: /health, hosts: [shop.example.com], sticky_cookie: SRV}\n")
	for _, command := range [][]string{{"apply", "-f", sticky}, {"status"}, {"generate", "--template", template}} {
		if r := c.run(0, command...); r.code != 0 || !strings.Contains(r.stdout+r.stderr, "ignores backend.sticky_cookie of pool shop") {
			t.Errorf("%s: exit code %d\n%s%s", command[0], r.code, r.stdout, r.stderr)
		}
	}
}
