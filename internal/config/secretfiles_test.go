package config

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestLaunchWarnsOfExposedSecretFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	const container = "template: {container: {image: a, secrets_file: a.env}}"
	err := os.CopyFS(".", fstest.MapFS{
		"Dockerfile": {}, "a.env": {Data: []byte("KEY=a-long-secret")},
		"pools.yml": {Data: []byte("pools: [{name: a, " + container + "}, {name: b, worker: true, " + container + "}]")},
	})
	if err != nil {
		t.Fatal(err)
	}
	shared, err := LoadShared("pools.yml")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(shared.Warnings, "\n"), "add /a.env to .dockerignore"; strings.Count(got, want) != 1 {
		t.Errorf("got %q, want %q once", got, want)
	}
}

func TestHugeFileIsNotScanned(t *testing.T) {
	data := make([]byte, MaxFile+1)
	copy(data, "services:\n  web: {}\n") // a scan would report a Compose file
	if _, err := ParseDocument("a.yml", data); err == nil || !strings.Contains(err.Error(), "the limit is") {
		t.Errorf("got %v, want the limit", err)
	}
}
