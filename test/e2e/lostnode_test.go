package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestLostNodeOnRaftHasOneFix checks that all problems which follow from a lost node name one command, and that it ends them.
//
//test:schedule idle
func TestLostNodeOnRaftHasOneFix(t *testing.T) {
	t.Parallel()
	c := start(t, "--desired", "2")
	file := filepath.Join(t.TempDir(), "pool.yml")
	if err := os.WriteFile(file, []byte(surgePool), 0o600); err != nil {
		t.Fatal(err)
	}
	c.ok(0, "apply", "--yes", "-f", file)
	c.awaitOutput("cluster member list", "tolerates losing 1")

	c.killNode(2)
	c.awaitOutput("status -o json", "node.silent", "its HAProxy may still be serving: scale-in is suspended")
	const fix = "cluster member delete lb-3"
	advised := regexp.MustCompile(`doproxy ([a-z ]+ delete lb-3)`).FindAllStringSubmatch(c.ok(0, "status", "-o", "json"), -1)
	if len(advised) == 0 {
		t.Fatalf("got no command that removes the node, want %q", fix)
	}
	for _, match := range advised {
		if match[1] != fix {
			t.Errorf("got the fix %q, want %q", match[1], fix)
		}
	}

	c.ok(0, append(strings.Fields(advised[0][1]), "--yes")...) // --yes stands for the answer at the prompt

	// Two voters cannot survive another loss, and that is all that is left to report.
	want := []string{"problem: warning ingress.no_failover"}
	problem := regexp.MustCompile(`(?m)^problem: \S+ \S+`)
	eventually(t, "the lost node's problems end", func() error {
		r := c.run(0, "status")
		if got := problem.FindAllString(r.stdout, -1); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q, in %+v", got, want, r)
		}
		return nil
	})
}
