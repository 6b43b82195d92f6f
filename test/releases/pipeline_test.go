package releases_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

//test:tier core
func TestPipelineNeedsNoSecretFiles(t *testing.T) {
	folder := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(folder, name)
	}
	run(t, worker("v1", "secrets: {KEY: a-long-secret}, registry: {username: ci, password: a-password}"), func(s site) {
		token := filepath.Join(folder, "ci.token")
		s.expect(0, "token create --name ci --role operator --pool jobs --allow-apply --output-file "+token)
		apply := func(keys string) string {
			return "apply --token-file " + token + " " + write("pools.yml", "pools:\n"+worker("v2", keys))
		}
		before := s.State().Pools.Get("jobs").Template.Container

		s.expect(2, apply("secrets_file: missing.env"), "remove secrets_file")
		s.expect(2, apply("secrets_file: "+write("empty.env", "")), "remove secrets_file")
		s.expect(2, apply("registry: {username: ci, password_file: missing.token}"), "remove password_file")
		s.expect(0, apply("registry: {username: ci}"))

		after := s.State().Pools.Get("jobs").Template.Container
		if diff := cmp.Diff(before.Secrets, after.Secrets) + cmp.Diff(before.Registry, after.Registry); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}
