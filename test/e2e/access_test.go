package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// nobody is the user of that name.
const nobody = 65534

// as runs doproxy against a node with another token than the cluster's; an empty one is none.
func (c *cluster) as(token string, i int, args ...string) result {
	c.t.Helper()
	other := *c
	other.Token = token
	return other.run(i, args...)
}

// local runs doproxy on a node, over its Unix socket and without a token.
func (c *cluster) local(i int, args ...string) result {
	c.t.Helper()
	other := *c
	other.Token = ""
	return other.exec(c.t.Context(), program(c.t, "doproxy"), append([]string{"--server", "unix://" + c.Nodes[i].Socket}, args...)...)
}

// refused fails unless a command was refused with a text that has all of these parts.
func refused(t *testing.T, what string, r result, parts ...string) {
	t.Helper()
	if r.code == 0 {
		t.Errorf("%s was let in: %s", what, r.stdout)
	}
	for _, part := range parts {
		if !strings.Contains(r.stderr, part) {
			t.Errorf("%s: %q is not in %s", what, part, r.stderr)
		}
	}
}

// token makes a token with these flags.
func (c *cluster) token(args ...string) string {
	c.t.Helper()
	return strings.TrimSpace(c.ok(0, append([]string{"token", "create", "--name"}, args...)...))
}

// auditEntry is what the tests use of an event of the audit trail.
type auditEntry struct {
	Type       string
	Parameters struct{ Identity, Method, Outcome string }
}

// awaitAudit waits until the audit trail has a refused call of an identity to a method.
func (c *cluster) awaitAudit(identity, method string) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("the trail has %s calling %s", identity, method), func() error {
		r := c.run(0, "events", "--audit", "-o", "json")
		var all struct{ Events []auditEntry }
		if err := json.Unmarshal([]byte(r.stdout), &all); err != nil {
			return fmt.Errorf("%w: %s%s", err, r.stdout, r.stderr)
		}
		for _, e := range all.Events {
			if e.Type == "audit.refused" && e.Parameters.Identity == identity && strings.HasSuffix(e.Parameters.Method, method) {
				return nil
			}
		}
		return fmt.Errorf("it has %v", all.Events)
	})
}

// TestIntruders: whoever may not call the API is refused with a reason and a line in the audit trail, and no client of the
// load balancers notices.
func TestIntruders(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "2", "--desired", "2")
	c.follows(2)
	load := startLoad(t, c.Nodes, 50)

	t.Run("another user of the machine", func(t *testing.T) {
		if os.Getuid() != 0 {
			t.Skip("only root can run a program as another user")
		}
		dir := t.TempDir()
		for _, path := range []string{c.dir, filepath.Dir(c.Nodes[0].Socket), dir, filepath.Dir(dir)} {
			if err := os.Chmod(path, 0o711); err != nil {
				t.Fatal(err)
			}
		}
		copied := filepath.Join(dir, "doproxy")
		data, err := os.ReadFile(program(t, "doproxy"))
		if err == nil {
			err = os.WriteFile(copied, data, 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"scale", "web=9"}, {"backup", "--secrets"}, {"cluster", "token"}, {"token", "create", "--name", "mine", "--role", "admin"}} {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			cmd := exec.CommandContext(ctx, copied, append([]string{"--server", "unix://" + c.Nodes[0].Socket}, args...)...)
			cmd.Dir, cmd.Env = "/", []string{"HOME=/nonexistent"}
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
			out, err := cmd.CombinedOutput()
			cancel()
			if err == nil || !strings.Contains(string(out), "user:nobody") || !strings.Contains(string(out), "no role") {
				t.Errorf("%v: %v\n%s", args, err, out)
			}
		}
		c.awaitAudit("user:nobody", "ScalePool")
	})

	t.Run("a host with a connection", func(t *testing.T) {
		refused(t, "a call without a token", c.as("", 0, "scale", "web=9"), "token")
		made := c.token("short", "--role", "admin")
		refused(t, "a token with another secret", c.as(made[:len(made)-4]+"0000", 0, "scale", "web=9"), "short")
	})

	t.Run("roles that are too small", func(t *testing.T) {
		viewer, operator := c.token("viewer", "--role", "viewer"), c.token("operator", "--role", "operator", "--pool", "web")
		for _, args := range [][]string{{"scale", "web=9"}, {"create"}, {"pause"}, {"backup", "--secrets"}, {"cluster", "token"}, {"token", "list"}, {"store", "records"}} {
			refused(t, "a viewer", c.as(viewer, 0, args...), "viewer")
		}
		for _, args := range [][]string{{"pause"}, {"node", "drain", "lb-2"}, {"cluster", "remove", "lb-2", "--yes"}, {"token", "create", "--name", "x", "--role", "admin"}} {
			refused(t, "an operator of one pool", c.as(operator, 0, args...), "operator")
		}
		if r := c.as(viewer, 0, "status"); r.code != 0 {
			t.Errorf("a viewer gets no status: %s", r.stderr)
		}
		if r := c.as(operator, 0, "scale", "web=3"); r.code != 0 {
			t.Errorf("an operator cannot scale: %s", r.stderr)
		}
		c.awaitAudit("token:viewer", "ScalePool")
		c.awaitAudit("token:operator", "CreateToken")
	})

	t.Run("a token that is revoked while it is used", func(t *testing.T) {
		used := c.token("watcher", "--role", "viewer")
		watch := exec.Command(program(t, "doproxy"), "--server", c.Nodes[1].GRPC, "watch", "-o", "json")
		watch.Env = append(os.Environ(), "DOPROXY_API_TOKEN="+used)
		errs, err := watch.StderrPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := watch.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := watch.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil { // the last events, when it is let in
			t.Fatal(err)
		}
		c.ok(0, "token", "revoke", "watcher")
		said, _ := bufio.NewReader(errs).ReadString('\n')
		if err := watch.Wait(); err == nil || !strings.Contains(said, "watcher") {
			t.Errorf("the watch ended with %v and said %q", err, said)
		}
	})

	if r := c.local(0, "audit", "verify", filepath.Join(c.dir, "lb-1", "audit.log")); r.code != 0 {
		t.Errorf("the trail does not hold: %s%s", r.stdout, r.stderr)
	}
	load.end()
}

// TestRemovedMember: a node that was removed from the store has no part in it any more, with all that its disk held, and the
// token with which it once joined lets nobody in again.
func TestRemovedMember(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "3", "--desired", "1")
	c.follows(1)
	load := startLoad(t, c.Nodes[:2], 50)
	thief, other := c.token("thief", "--role", "admin"), c.token("other", "--role", "admin")
	eventually(t, "all nodes know the tokens", func() error {
		if r := c.as(other, 2, "backup", "--secrets"); r.code != 0 {
			return fmt.Errorf("%s", r.stderr)
		}
		return nil
	})
	used := strings.TrimSpace(c.ok(0, "cluster", "token", "-o", "json"))
	var made struct{ Token string }
	if err := json.Unmarshal([]byte(used), &made); err != nil {
		t.Fatalf("%v: %s", err, used)
	}
	c.savedWith(1)
	c.killed(2)
	c.ok(0, "cluster", "remove", "lb-3", "--yes", "--force")
	c.restart(2) // with its key, its certificate and its log
	local := func(args ...string) result { return c.local(2, args...) }
	eventually(t, "the removed node knows", func() error {
		if r := local("cluster", "members"); !strings.Contains(r.stdout+r.stderr, "removed") {
			return fmt.Errorf("it says %s%s", r.stdout, r.stderr)
		}
		return nil
	})
	c.ok(0, "token", "revoke", "thief") // which the removed node does not learn
	for _, token := range []string{thief, other} {
		eventually(t, "the removed node accepts no token", func() error {
			if r := c.as(token, 2, "backup", "--secrets"); r.code == 0 || !strings.Contains(r.stderr, "removed") {
				return fmt.Errorf("exit code %d: %s", r.code, r.stderr)
			}
			return nil
		})
	}
	if r := local("backup", "--secrets"); r.code != 0 {
		t.Errorf("root of the removed node gets no backup: %s", r.stderr)
	}
	if r := local("scale", "web=5", "--timeout", "5s"); r.code == 0 {
		t.Errorf("the removed node scales: %s", r.stdout)
	}
	if out := c.ok(0, "cluster", "members"); strings.Contains(out, "lb-3") {
		t.Errorf("the store lists the removed node:\n%s", out)
	}

	eventually(t, "it joins with a new token", func() error {
		if r := local("cluster", "join", made.Token); r.code != 0 {
			return fmt.Errorf("%s", r.stderr)
		}
		return nil
	})
	c.killed(2)
	c.ok(0, "cluster", "remove", "lb-3", "--yes", "--force")
	c.restart(2)
	time.Sleep(time.Second) // it may still be starting: a refusal has to be for the token
	eventually(t, "the token is refused", func() error {
		r := local("cluster", "join", made.Token)
		if r.code == 0 {
			rerun.Forbid(t, rerun.ViolatedInvariant)
			t.Fatal("a token let a node in twice")
		}
		if !strings.Contains(r.stderr, "unknown token") {
			return fmt.Errorf("%s", r.stderr)
		}
		return nil
	})
	load.end()
}
