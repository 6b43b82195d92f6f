package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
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
// The command lines of both versions scale it throughout. Tokens, backups and audit trails stay valid. A container pool keeps its droplets,
// also the one that is kept for a rollback, and each version serves the routes with match that the other has written.
//
//test:part old-releases
func TestUpgrade(t *testing.T) {
	t.Parallel()
	previous, current := program(t, released.Newest().Program("doproxy")), program(t, "doproxy")
	c := startWith(t, previous, "--desired", "2")
	c.follows(2)
	c.createUpgradedApp(previous)
	kept := c.dropletIDs() // those of web join them once its rollout is complete
	maps.DeleteFunc(kept, func(name string, _ int) bool { return !strings.HasPrefix(name, "app-") })
	load := startLoad(t, append(expectingPool(c.Nodes, "http://shop.test/", "app"), expectingPool(c.Nodes, "http://www.test/", "web")...), 50)
	spec := withNewImage(c.ok(0, "pools", "get", "web", "-o", "yaml"))
	c.ok(0, "apply", "--no-wait", "-f", c.file("pools.yml", spec))
	token := c.token("ci", "--role", "viewer")

	size := 2
	for _, doproxy := range []string{current, previous} {
		for i := range c.Nodes {
			c.replaceAgent(doproxy, i)
			c.checkKeeps(kept)
			size++
			if scale := []string{"scale", fmt.Sprintf("web=%d", size), "--no-wait"}; i == 1 {
				c.okWith(previous, i, scale...)
			} else {
				c.ok(i, scale...)
			}
		}
		eventually(t, "the rollout is complete", func() error {
			if out := c.ok(0, "rollout", "history", "web"); !secondIsComplete.MatchString(out) {
				return fmt.Errorf("%s", out)
			}
			return nil
		})
		c.follows(size, "app-0", "app-1")
		c.checkKeeps(kept)
		kept = c.dropletIDs()
		c.checkStoreAndAccess(token)
		if doproxy == current { // so that the release serves a pool that this version has written
			c.ok(0, "apply", "-f", c.upgradedAppFile("v2", "POST, PUT"))
		}
		c.checkServes(frozen{Exchanges: upgradedExchanges})
		before := c.ok(0, "backup", "--allow-incomplete")
		c.ok(0, "restore", "--yes", "-f", c.file("backup.yml", c.okWith(previous, 0, "backup")))
		if after := c.ok(0, "backup", "--allow-incomplete"); backupTime.ReplaceAllString(after, "") != backupTime.ReplaceAllString(before, "") {
			t.Errorf("restoring the released version's backup changed\n%s\nto\n%s", before, after)
		}
	}

	c.okWith(previous, 0, "rollout", "undo", "app")
	c.checkKeeps(map[string]int{"app-0": kept["app-0"]})
	c.awaitContainer("app-0", "running")
	load.end()
}

// secondIsComplete matches the history of a pool whose second generation has rolled out.
var secondIsComplete = regexp.MustCompile(`(?m)^2: .*\bcomplete\b`)

// withNewImage returns a printed pool with another image and a quick rollout.
func withNewImage(spec string) string {
	spec = regexp.MustCompile(`(?m)^    rollout:.*\n(      .*\n)*`).ReplaceAllString(spec, "")
	return strings.Replace(spec, "debian-12-x64", "ubuntu-24-04-x64", 1) + "    rollout: {min_healthy_time: 1s, weight_ramp: 1s}\n"
}

// upgradedExchanges tell the pool app's routes from prefixes, once it matches PUT too.
var upgradedExchanges = []exchange{
	{http.MethodPut, "http://shop.test/", http.StatusOK, "app"},
	{http.MethodGet, "http://shop.test/", http.StatusOK, "web"},
	{http.MethodGet, "http://shop.test/version", http.StatusOK, "app"},
	{http.MethodGet, "http://shop.test/version/2", http.StatusOK, "web"},
}

// upgradedAppFile writes the container pool app, which gets the requests for shop.test with some methods.
func (c *cluster) upgradedAppFile(tag, methods string) string {
	return c.file("app.yml", fmt.Sprintf(`name: app
desired: 1
template: {region: nyc3, size: s-1vcpu-1gb, container: {image: "%s/app:%s"}}
rollout: {min_healthy_time: 1s, weight_ramp: 1s, keep_previous: 1h}
backend:
  check_interval: 1s
  routes: [{host: shop.test, match: {methods: [%s]}}, {host: shop.test, path: /version, exact: true}]
`, c.Registry, tag, methods))
}

// createUpgradedApp creates the pool app and deploys to it, so that app-1 serves and app-0 is kept for a rollback.
func (c *cluster) createUpgradedApp(doproxy string) {
	c.t.Helper()
	for _, tag := range []string{"v1", "v2"} {
		c.okWith(doproxy, 0, "apply", "-f", c.upgradedAppFile(tag, "POST"))
	}
	c.awaitContainer("app-0", "stopped")
}

func (c *cluster) awaitContainer(droplet, want string) {
	c.t.Helper()
	eventually(c.t, "the container of "+droplet+" is "+want, func() error {
		all, err := c.admin().Droplets(c.t.Context())
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all, func(d dosim.DropletView) bool { return d.Name == droplet })
		if i < 0 {
			return errors.New("the droplet does not exist")
		}
		if got := all[i].Container; got != want {
			return fmt.Errorf("it is %s", got)
		}
		return nil
	})
}

// expectingPool returns nodes at which a load requests a URL, and counts a response from another pool as a failure.
func expectingPool(nodes []node, url, pool string) []node {
	nodes = at(nodes, url)
	for i, n := range nodes {
		nodes[i].transport = poolTransport{pool, &http.Transport{DialContext: n.dial, MaxIdleConnsPerHost: 10, IdleConnTimeout: idleTimeout}}
	}
	return nodes
}

type poolTransport struct {
	pool string
	next http.RoundTripper
}

func (p poolTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := p.next.RoundTrip(r)
	if err != nil || poolOf(response) == p.pool {
		return response, err
	}
	response.Body.Close()
	return nil, fmt.Errorf("got %s from pool %q, want a response from %q", response.Status, poolOf(response), p.pool)
}

// TestUpgradeWithHTTPS: the certificates and the ACME account of the last released version survive an upgrade and a rollback. Every node
// serves every certificate after each restart, and each version orders one with what the other has stored.
func TestUpgradeWithHTTPS(t *testing.T) {
	t.Parallel()
	previous, current := program(t, released.Newest().Program("doproxy")), program(t, "doproxy")
	ca := certificatestest.Start(t, certificatestest.Options{HTTPPort: dosim.DefaultDropletPort})
	s := &secured{cluster: startWith(t, previous, "--desired", "1", "--name-server", ca.DNS), authority: ca}
	s.follows(1)
	var names []string
	var clients []*http.Client
	for _, n := range s.Nodes {
		clients = append(clients, s.client(n))
	}
	order := func(name string) {
		t.Helper()
		names = append(names, name)
		s.order(names...)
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

// order makes some names the cluster's, and waits until every node has a certificate for the last.
func (s *secured) order(names ...string) {
	s.t.Helper()
	name := names[len(names)-1]
	var addresses []string
	for _, n := range s.Nodes {
		addresses = append(addresses, hostOf(s.t, n))
	}
	s.authority.SetAddresses(name, addresses...)

	https := &pb.Https{Email: "ops@doproxy.test", Names: names, Directory: s.authority.Directory, DirectoryCa: s.authority.CA}
	eventually(s.t, "HTTPS is configured for "+name, func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), patience)
		defer cancel()
		_, err := pb.NewClusterServiceClient(s.connect(s.Nodes[0].GRPC)).UpdateSettings(ctx, &pb.UpdateSettingsRequest{
			Settings: &pb.Settings{Ingress: &pb.Ingress{Https: https}}, UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"ingress.https"}},
		})
		return err
	})
	s.served(0, name, len(s.Nodes))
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
