package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestCurlExamples runs the lines with curl in docs/api.md as they are, but for the address.
func TestCurlExamples(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	script := regexp.MustCompile("(?s)## curl\n.*?```sh\n(.*?)```").FindStringSubmatch(string(text))
	if script == nil {
		t.Fatal("docs/api.md has no block with curl")
	}
	c := start(t, "--nodes", "1", "--desired", "3")
	lines := "cd " + t.TempDir() + "\n" + strings.ReplaceAll(script[1], "127.64.255.1:7475", c.Nodes[0].GRPC)
	r := c.exec(t.Context(), "sh", "-exc", lines)
	for _, want := range []string{`"name": "pools/web"`, `"desired": 4`, `"done":true`, `"min": 2`, `"events": [`, `{"result":{"pool":`} {
		if !strings.Contains(r.stdout, want) {
			t.Errorf("the output lacks %s", want)
		}
	}
	if r.code != 0 || strings.Contains(strings.ReplaceAll(r.stderr, "printf", ""), "curl: ") {
		t.Errorf("exit code %d: %s%s", r.code, r.stderr, r.stdout)
	}
	if pool := c.ok(0, "pools", "get", "web", "-o", "json"); !strings.Contains(pool, `"desired": 5`) || !strings.Contains(pool, `"min": 0`) {
		t.Errorf("the pool is %s", pool)
	}
}
