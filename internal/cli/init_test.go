package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/config"
)

// folderContents returns the files of the working directory, by name.
func folderContents(t *testing.T) map[string]string {
	t.Helper()
	names, err := filepath.Glob("*")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, name := range names {
		data, _ := os.ReadFile(name) // a dangling link is empty
		files[name] = string(data)
	}
	return files
}

func TestInitAsks(t *testing.T) {
	t.Chdir(t.TempDir())
	b := newBench(t)
	b.answer = "My Shop\nghcr.io/acme/shop:v1\nhttps://www.example.com/\nwww.example.com\n"
	got := b.run("init")
	if got.exit != ExitOK {
		t.Fatalf("got %+v, want exit code 0", got)
	}
	if want := "write www.example.com"; !strings.Contains(got.err, want) {
		t.Errorf("got the prompts %q, want %q in them", got.err, want)
	}

	schema, err := config.JSONSchema("pools")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"doproxy.schema.json": string(schema), "pools.yml": `# yaml-language-server: $schema=doproxy.schema.json
pools:
  - name: web
    min: 2  # droplets; with two, one can fail
    template:
      size: s-1vcpu-1gb
      container:
        image: "ghcr.io/acme/shop:v1"  # built for linux/amd64
        # port: 8080  # unless the image exposes it
        # release_command: [bin/migrate]  # runs once before each release starts
        # env: {LOG_LEVEL: info}
        # secrets_file: secrets.env  # NAME=value lines
        # registry: {username: ci, password_file: registry.token}  # for a private image
    backend:
      # health_path: /health  # must respond with status 200 to 399; the default is /
      hosts: [www.example.com]  # the pool gets only the requests for these names
  # A worker gets no requests, and shares the image, env and secrets of web. See: doproxy help workers
  # - name: worker
  #   worker: true
  #   min: 1
  #   template:
  #     container:
  #       from: web
  #       command: [bin/jobs]
ingress:  # apply replaces the cluster's whole section, so add any keys that it has
  https: {}  # certificates from Let's Encrypt for the pools' hosts
`}
	if diff := cmp.Diff(want, folderContents(t)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestInitWritesInternationalDomainInASCII(t *testing.T) {
	t.Chdir(t.TempDir())
	newBench(t).run("init", "--image", "nginx", "--domain", "bücher.example")
	if got, want := folderContents(t)["pools.yml"], "xn--bcher-kva.example"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

func TestInitOverwritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	b := newBench(t)
	if err := os.WriteFile("doproxy.schema.json", []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("elsewhere.yml", "link.yml"); err != nil {
		t.Fatal(err)
	}
	b.want(ExitOK, "Wrote pools.yml: pool web runs nginx.\n"+
		"  No port was found: set port in the file, unless the image exposes it.\n"+
		"  No health path was found: set health_path, unless / responds with 200 to 399.\n"+
		"  No migration was found: set release_command if the application needs one.\n"+
		"\nCreate a cluster for it:\n  doproxy launch pools.yml\n"+
		"Or apply it to a cluster that you have:\n  doproxy apply -f pools.yml\n", "", "init", "--image", "nginx")
	before := folderContents(t)
	if got := before["doproxy.schema.json"]; got != "{}" {
		t.Errorf("got a schema of %d bytes, want the existing one", len(got))
	}

	for _, file := range []string{"pools.yml", "link.yml"} {
		b.want(ExitRefused, "", "doproxy: init: "+file+" already exists; nothing was changed\n"+
			"  fix: edit that file, or name a new one with `doproxy init FILE`\n", "init", file, "--image", "caddy")
	}
	if diff := cmp.Diff(before, folderContents(t)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestInitRejects(t *testing.T) {
	t.Chdir(t.TempDir())
	b := newBench(t)
	for args, want := range map[string]string{
		"":                               "--image",
		"nginx":                          `"nginx" is not the name of a YAML file`,
		"a.yml -f b.yml":                 "both name the file",
		"--image https://a/b":            `--image "https://a/b" must be an image`,
		"--image a --domain 203.0.113.7": `--domain "203.0.113.7" must be one domain name`,
		"--image a --domain a_b.example": `--domain "a_b.example" must be one domain name`,
		"--image a --from fly.toml":      "fly.toml cannot be read",
		"--image a --from ../fly.toml":   "is outside this folder",
		"--image a --name Web":           `--name "Web"`,
		"--image a --region NYC!":        `--region "NYC!"`,
		"--image a --port 0":             "--port 0 must be 1 to 65535",
		"--image a --port 70000":         "--port 70000 must be 1 to 65535",
		"--image a --port 22":            "--port 22 is used",
	} {
		got := b.run(strings.Fields("init " + args)...)
		if got.exit != ExitUsage || !strings.Contains(got.err, want) {
			t.Errorf("init %s: got %+v, want exit code %d and %q", args, got, ExitUsage, want)
		}
	}
	if got := folderContents(t); len(got) > 0 {
		t.Errorf("got %d files, want none", len(got))
	}
}
