package e2e

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/released"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestUpgrade: under load and during a rollout, a cluster of the latest release is upgraded node by node, and rolled back node by node.
// The command lines of both versions scale it throughout. Tokens, backups and audit trails stay valid.
//
//test:part old-releases
func TestUpgrade(t *testing.T) {
	t.Parallel()
	previous, current := program(t, released.Newest().Program("doproxy")), program(t, "doproxy")
	c := startWith(t, previous, "--desired", "2")
	c.follows(2)
	load := startLoad(t, c.Nodes, 50)
	spec := c.ok(0, "pools", "get", "web", "-o", "yaml") + "    rollout: {min_healthy_time: 1s, weight_ramp: 1s}\n"
	spec = strings.Replace(spec, "debian-12-x64", "ubuntu-24-04-x64", 1)
	c.ok(0, "apply", "--no-wait", "-f", c.file("pools.yml", spec))
	token := c.token("ci", "--role", "viewer")

	size := 2
	for _, doproxy := range []string{current, previous} {
		for i := range c.Nodes {
			c.replaceAgent(doproxy, i)
			size++
			if scale := []string{"scale", fmt.Sprintf("web=%d", size), "--no-wait"}; i == 1 {
				c.okWith(previous, i, scale...)
			} else {
				c.ok(i, scale...)
			}
		}
		c.follows(size)
		eventually(t, "the rollout is complete", func() error {
			if out := c.ok(0, "rollout", "history", "web"); !strings.Contains(out, "2: ") || !strings.Contains(out, "complete") {
				return fmt.Errorf("%s", out)
			}
			return nil
		})
		if out := c.ok(2, "cluster", "members"); strings.Count(out, "voter") < 3 {
			t.Errorf("the store has the members\n%s", out)
		}
		if out := c.ok(1, "status"); strings.Contains(out, "unreadable") {
			t.Errorf("records were set aside:\n%s", out)
		}
		if r := c.as(token, 1, "whoami"); !strings.HasPrefix(r.stdout, "token:ci, viewer") {
			t.Errorf("the token from before the upgrade: %+v", r)
		}
		c.ok(1, "audit", "verify", filepath.Join(c.dir, c.Nodes[0].Name, "audit.log"), "--node", c.Nodes[0].Name)
		before := c.ok(0, "backup")
		c.ok(0, "restore", "--yes", "-f", c.file("backup.yml", c.okWith(previous, 0, "backup")))
		if after := c.ok(0, "backup"); backupTime.ReplaceAllString(after, "") != backupTime.ReplaceAllString(before, "") {
			t.Errorf("restoring the released version's backup changed\n%s\nto\n%s", before, after)
		}
	}
	load.end()
}

// TestUpgradeWithHTTPS: the certificates and the ACME account of the last released version survive an upgrade and a rollback. Every node
// serves every certificate after each restart, and each version orders one with what the other has stored.
func TestUpgradeWithHTTPS(t *testing.T) {
	t.Parallel()
	previous, current := program(t, released.Newest().Program("doproxy")), program(t, "doproxy")
	ca := certificatestest.Start(t, certificatestest.Options{HTTPPort: dosim.DefaultDropletPort})
	s := &secured{cluster: startWith(t, previous, "--desired", "1", "--name-server", ca.DNS), authority: ca}
	s.follows(1)
	var addresses, names []string
	var clients []*http.Client
	for _, n := range s.Nodes {
		addresses, clients = append(addresses, hostOf(t, n)), append(clients, s.client(n))
	}
	order := func(name string) {
		t.Helper()
		names = append(names, name)
		ca.SetAddresses(name, addresses...)
		https := &pb.Https{Email: "ops@doproxy.test", Names: names, Directory: ca.Directory, DirectoryCa: ca.CA}
		eventually(t, "HTTPS is configured for "+name, func() error {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, err := pb.NewClusterServiceClient(s.connect(s.Nodes[0].GRPC)).UpdateSettings(ctx, &pb.UpdateSettingsRequest{
				Settings: &pb.Settings{Ingress: &pb.Ingress{Https: https}}, UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"ingress.https"}},
			})
			return err
		})
		s.served(0, name, len(s.Nodes))
	}
	order(site)
	first, err := fetch(clients[0], site)
	if err != nil {
		t.Fatal(err)
	}
	for round, doproxy := range []string{current, previous} {
		for i := range s.Nodes {
			s.replaceAgent(doproxy, i)
			for j, client := range clients {
				for _, name := range names {
					if expires, err := fetch(client, name); err != nil || name == site && !expires.Equal(first) {
						t.Fatalf("after the restart of %s, %s serves %s: %v, expiry %s (it was %s)",
							s.Nodes[i].Name, s.Nodes[j].Name, name, err, expires, first)
					}
				}
			}
		}
		order(fmt.Sprintf("new%d.example.com", round))
	}
}

// replaceAgent stops a node's agent, starts a program in its place, and waits until the node is ready.
func (c *cluster) replaceAgent(doproxy string, i int) {
	c.t.Helper()
	kill(c.t, c.Nodes[i].PID, syscall.SIGTERM)
	c.gone(c.Nodes[i].PID)
	c.restartWith(doproxy, i)
	eventually(c.t, c.Nodes[i].Name+" is back", func() error { return ready(c.Nodes[i]) })
}

// okWith is ok with the command line of another version. It retries, because the store may be electing a leader.
func (c *cluster) okWith(doproxy string, i int, args ...string) (out string) {
	c.t.Helper()
	eventually(c.t, "doproxy "+strings.Join(args, " "), func() error {
		r := c.exec(c.t.Context(), doproxy, append([]string{"--server", c.Nodes[i].GRPC}, args...)...)
		const unavailable = 6
		switch out = r.stdout; r.code {
		case 0:
		case unavailable:
			return fmt.Errorf("%+v", r)
		default:
			c.t.Fatalf("%s %s: %+v", doproxy, strings.Join(args, " "), r)
		}
		return nil
	})
	return out
}

// backupTime matches the lines in which two backups of the same settings differ.
var backupTime = regexp.MustCompile(`(?m)^(# time|  time|# Load balancers): .*\n`)
