package e2e

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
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

// TestCurlDeploy runs the example in docs/api.md that deploys and waits. Its exit code must tell a rollback from a success.
//
//test:schedule idle (it waits for two rollouts)
func TestCurlDeploy(t *testing.T) {
	t.Parallel()
	need.Installed(t, "jq")
	text, err := os.ReadFile("../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	settingsAndDeploy := regexp.MustCompile("(?s)## curl\n.*?```sh\n(umask[^\n]*\n[^\n]*\n).*?```sh\n(operation=.*?)```")
	example := settingsAndDeploy.FindStringSubmatch(string(text))
	if example == nil {
		t.Fatal("docs/api.md has no example that deploys with curl")
	}

	c := start(t, "--nodes", "1", "--desired", "2")
	c.editWeb("rollout: {min_healthy_time: 3s}", "")
	script := strings.NewReplacer("127.64.255.1:7475", c.Nodes[0].GRPC, "$DEMO_REGISTRY", c.Registry).Replace(example[1] + example[2])
	for _, test := range []struct {
		tag, outcome string
		code         int
	}{{"v2", "complete", 0}, {"broken", "rolled-back", 22}} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
		got := c.exec(ctx, "sh", "-c", "cd "+t.TempDir()+"\n"+strings.Replace(script, "app:v2", "app:"+test.tag, 1))
		cancel()
		if got.code != test.code || !strings.Contains(got.stdout, `"`+test.outcome+`"`) {
			t.Errorf("%s: got exit code %d, want %d and %s:\n%s%s", test.tag, got.code, test.code, test.outcome, got.stdout, got.stderr)
		}
	}
}
