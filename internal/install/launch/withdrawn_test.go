package launch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// TestRerunBringsBackNoCredential uses an unfinished launch, because no other applies its file again.
//
//test:tier full
//test:schedule background
func TestRerunBringsBackNoCredential(t *testing.T) {
	first := `ingress: {trusted_proxies: [192.0.2.99]}
pools:
- name: shop
  min: 1
  backend: {hosts: [shop.test], access: [{path: /admin, basic_auth: {user0: '$2y$04$` + strings.Repeat("a", 53) + `'}}]}
  template:
    container:
      image: shop:v1
      port: 8080
      secrets: {DB: secret0}
      registry: {username: ci, password: pull0}
      host_scripts: {setup: echo script0}
`
	correct := filepath.Join(t.TempDir(), "pools.yml")
	for _, credential := range []string{"user", "secret", "pull", "script"} {
		runFirstLaunch(t, first, dosim.Behaviour{NoApp: true}, func(l *firstLaunch) {
			for _, next := range []string{credential + "1", credential + "2"} {
				l.check(os.WriteFile(correct, []byte(strings.Replace(first, credential+"0", next, 1)), 0o600))
				l.Doproxy("apply", "--at-once", "--no-wait", "-f", correct)
				want := l.Doproxy("pool", "show", "-o", "yaml", "shop")

				l.rerun("pool shop is skipped")

				if diff := cmp.Diff(want, l.Doproxy("pool", "show", "-o", "yaml", "shop")); diff != "" {
					l.T().Errorf("after %s, launch changed the pool (-want +got):\n%s", next, diff)
				}
			}
		})
	}
}
