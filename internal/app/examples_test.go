package app

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

var yamlExample = regexp.MustCompile("(?s)```ya?ml\n(.*?)```")

// TestDocumentedYAML applies each YAML example of the README and the manual to a new simulated cluster.
func TestDocumentedYAML(t *testing.T) {
	// Prometheus queries use the default transport, and must not reach the addresses in the examples.
	transport := http.DefaultTransport
	http.DefaultTransport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("the test has no network")
	}}
	t.Cleanup(func() { http.DefaultTransport = transport })

	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range yamlExample.FindAllStringSubmatch(string(text), -1) {
			found++
			t.Run(filepath.Base(page), func(t *testing.T) { applyExample(t, m[1]) })
		}
	}
	if found < 30 {
		t.Errorf("the pages have %d YAML examples", found)
	}
}

func applyExample(t *testing.T, example string) {
	t.Helper()
	t.Log(example)
	switch firstLine, _, _ := strings.Cut(example, "\n"); firstLine {
	case "# alertmanager.yml", "# .github/workflows/deploy.yml": // for other programs
		if err := yaml.Unmarshal([]byte(example), new(map[string]any)); err != nil {
			t.Error(err)
		}
		return
	case "# /etc/doproxy/doproxy.yml": // package config loads these as an agent does
		if !config.HasClusterKey([]byte(example)) {
			return
		}
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"example.yml": example, "user-data.yml": "#cloud-config\n", "app-ca.pem": inventorytest.CA, "inventory": "4202645\n",
		"maintenance.html": "<h1>Back at ten</h1>", "error.html": "<h1>Sorry</h1>",
		"secrets.env": "LOG_TOKEN=example-token\n", "setup.sh": "true\n", "shutdown.sh": "true\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	agenttest.Run(t, agenttest.Options{Nodes: 1, Configure: withoutPools}, func(c *agenttest.Cluster) {
		c.Doproxy("apply", "-f", filepath.Join(dir, "example.yml"), "--yes", "--no-wait")
	})
}
