package releases_test

import (
	"crypto/ed25519"
	"path/filepath"
	"strings"
	"testing"

	"github.com/digitalocean/godo"
	"golang.org/x/crypto/ssh"
)

func TestOnlyAdminRollsBackAccessToDroplets(t *testing.T) {
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	for field, keys := range map[string]string{
		"template.tags":     "tags: [is-shop, database]",
		"template.ssh_keys": "tags: [is-shop], ssh_keys: ['" + ssh.FingerprintLegacyMD5(key) + "']",
	} {
		t.Run(field, func(t *testing.T) {
			without := shop("min: 1")
			with := strings.Replace(without, "tags: [is-shop]", keys, 1)
			run(t, without, func(s site) {
				_, _, err := s.API.Keys.Create(s.Context(), &godo.KeyCreateRequest{Name: "alice", PublicKey: string(ssh.MarshalAuthorizedKey(key))})
				s.check(err)
				s.expect(0, "apply -f "+s.file("pools:\n"+with))
				token := filepath.Join(s.t.TempDir(), "token")
				s.expect(0, "token create --name alice --role operator --pool shop --output-file "+token)
				removal := "apply -f " + s.file("pools:\n"+without)

				s.expect(0, removal+" --no-wait")
				s.expect(0, "rollback shop --token-file "+token) // the rollout is unfinished

				s.expect(0, removal)
				s.expect(8, "rollback shop --token-file "+token, field, "have an admin roll back")
				s.expect(0, "rollback shop")
			})
		})
	}
}
