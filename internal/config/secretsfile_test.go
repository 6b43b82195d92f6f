package config_test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/doproxy/doproxy/internal/config"
)

// TestLaunchPassesSecrets checks that the file for the first node has the exact values of secrets_file, however YAML would read them.
func TestLaunchPassesSecrets(t *testing.T) {
	want := map[string]string{"EMPTY": "", "NULL": "null", "NO": "0123", "PEM": " a\n\tb: #c\n\n", "QUOTED": "“x”", "URL": "a://b:$c@d"}
	dir, env := t.TempDir(), ""
	for name, value := range want {
		env += name + "='" + value + "'\n"
	}
	for name, text := range map[string]string{
		"web.env": env, "web.yml": "pools: [{name: web, template: {container: {image: nginx, secrets_file: web.env}}}]",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	shared, err := config.LoadShared(filepath.Join(dir, "web.yml"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := shared.YAML(nil)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := config.ParseDocument("node.yml", text)
	if err != nil {
		t.Fatal(err)
	}
	if got := doc.Pools[0].Template.Container.Secrets; !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
