package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestChangedPools: pools that were changed in doproxy.yml are not brought by a restart.
// The status and --check say so, and which apply brings them; --check also says what
// DigitalOcean has retired, and what it could not ask.
func TestChangedPools(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	file := c.Nodes[0].AgentConfig
	edit := func(old, text string) {
		t.Helper()
		data, err := os.ReadFile(file)
		if err != nil || !strings.Contains(string(data), old) {
			t.Fatalf("%v: no %q in\n%s", err, old, data)
		}
		if err := os.WriteFile(file, []byte(strings.Replace(string(data), old, text, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := func() string {
		t.Helper()
		r := c.run(0, "agent", "--check", "--config", file)
		if r.code != 0 || !strings.Contains(r.stdout, "is valid") {
			t.Fatalf("--check: %+v", r)
		}
		return r.stderr
	}
	if out := check(); out != "" {
		t.Errorf("--check of what the cluster has printed\n%s", out)
	}
	eventually(t, "the agent has seen its file and the cluster agree", func() error {
		_, err := os.Stat(strings.TrimSuffix(file, "doproxy.yml") + "config.json")
		return err
	})

	edit("size: s-1vcpu-1gb", "size: s-2vcpu-2gb")
	if out := check(); !strings.Contains(out, "desired: 1 → 0 unless") {
		t.Errorf("--check printed\n%s", out)
	}
	edit("desired: 0", "desired: 2")
	c.killed(0)
	c.restart(0)
	const differs = "template.size: s-1vcpu-1gb → s-2vcpu-2gb"
	c.says(0, differs+".*apply -f "+file)
	c.says(0, "desired: 1 → 2.*apply -f "+file)
	if out := check(); !strings.Contains(out, differs) {
		t.Errorf("--check printed\n%s", out)
	}
	if r := c.run(0, "agent", "--check", "--config", file, "-o", "json"); r.code != 0 || r.stderr != "" || !json.Valid([]byte(r.stdout)) || !strings.Contains(r.stdout, differs) {
		t.Errorf("--check -o json: %+v", r)
	}
	c.ok(0, "apply", "-f", file, "--no-wait")
	c.shows(0, "the cluster has what the file says", func(s *pb.GetStatusResponse) error {
		for _, n := range s.Nodes {
			if len(n.Conditions) > 0 {
				return fmt.Errorf("%v", n.Conditions)
			}
		}
		return nil
	})

	edit("image: debian-12-x64", "image: debian-12-x64\n      user_data: '#cloud-config'")
	c.ok(0, "apply", "-f", file, "--no-wait")
	if out := check(); out != "" {
		t.Errorf("--check of what the cluster has, with user data, printed\n%s", out)
	}

	if err := c.admin().Retire(context.Background(), "s-2vcpu-2gb"); err != nil {
		t.Fatal(err)
	}
	if out := check(); !strings.Contains(out, "template.size: s-2vcpu-2gb is retired") {
		t.Errorf("--check of a retired size printed\n%s", out)
	}
	edit(c.DigitalOcean.URL, "http://127.0.0.1:9")
	edit("size: s-2vcpu-2gb", "size: 1gb")
	if out := check(); !strings.Contains(out, "not checked: whether the resources in the template of pool web exist at DigitalOcean") || !strings.Contains(out, "1gb is a size from before 2018") {
		t.Errorf("--check without DigitalOcean printed\n%s", out)
	}
}
