package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/testutil/need"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// patience is how long a condition may take on a busy machine.
const patience = 3 * time.Minute

// nodeConfig leaves every timing at its default. The keys under haproxy let several nodes share this machine.
const nodeConfig = `
node: {node}
token: {token}
digitalocean: {url: "http://{api}/"}
{store}
state_dir: {dir}
api: {socket: {dir}/api.sock}
advertise: {public_ipv4: {public}, private_ipv4: {private}, droplet_id: {droplet}, region: nyc3}
haproxy: {mode: managed, admin_socket: {dir}/admin.sock, log: stderr, memory_mib: 1024, maxconn: {maxconn}}
firewalls: {managed: false}
ingress:
  reserved_ips: [{reserved}]
  dns: [{domain: {domain}, name: www}]
notifications:
  webhooks: [{name: pager, url: "http://{pager}/", incidents: warning, secret: whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=}]
pools:
`

// The pool web is the site whose clients are judged. The pool blog gets requests only in the rows that send some.
const (
	web  = "web"
	blog = "blog"
)

// poolConfig returns an item of a file's pools. options are further keys of its backend.
func poolConfig(name, options string) string {
	return fmt.Sprintf(`
  - name: %s
    min: 1
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}
    backend: {port: %d, health_path: /health, hosts: [%[1]s.%[3]s], %[4]s}
`, name, dosim.DefaultDropletPort, domain, options)
}

// cluster is three load balancers with everything around them.
type cluster struct {
	t       *testing.T
	dir     string
	network *network
	cloud   *cloud
	pager   *pager
	nodes   []*node
	// background has the goroutines that end with the test's context.
	background sync.WaitGroup
}

type node struct {
	dosim.Machine
	dir string
	api *client.Client
}

// startCluster returns a healthy cluster in which every node has a DNS record.
func startCluster(t *testing.T, r row) *cluster {
	dir, err := os.MkdirTemp("", "dp") // short, for the Unix sockets
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: dir}
	t.Cleanup(c.removeFiles)
	c.network = startNetwork(t)
	c.cloud = startCloud(t, c.network, []string{"lb-1", "lb-2", "lb-3"})
	c.pager = startPager(t, c.network)
	t.Cleanup(c.background.Wait)

	for _, m := range c.network.machines() {
		c.network.connect(m)
	}
	store := "store: raft"
	if r.store == etcd {
		store = c.startEtcd()
	}
	if r.store == localEtcd {
		store = c.startEtcdMembers()
	}
	for _, m := range c.network.machines() {
		c.addNode(m, store, r.fault.maxconn)
	}
	if r.store == raft {
		c.formRaft()
	}
	c.await("the cluster is healthy", c.checkHealthy)
	c.raiseHAProxyPriority()
	return c
}

// raiseHAProxyPriority extends raisePriority to the HAProxies. Each has a session of its own, which Linux may schedule as a separate group.
func (c *cluster) raiseHAProxyPriority() {
	for _, n := range c.nodes {
		c.network.shell(fmt.Sprintf(`group=/proc/$(head -n 1 %s/haproxy.pid)/autogroup; echo -10 >$group || true`, n.dir))
	}
}

// removeFiles keeps the logs of a row that has failed.
func (c *cluster) removeFiles() {
	if c.t.Failed() {
		c.t.Logf("the logs are in %s", c.dir)
		return
	}
	if err := os.RemoveAll(c.dir); err != nil {
		c.t.Error(err)
	}
}

// startEtcd starts one member on the private network, and returns the nodes' settings for it.
func (c *cluster) startEtcd() string {
	url := "http://" + etcdHost + ":2379"
	c.network.spawn(fmt.Sprintf("%s --data-dir %s/etcd --log-level warn --listen-client-urls %s --advertise-client-urls %[3]s",
		need.Built(c.t, "etcd"), c.dir, url), filepath.Join(c.dir, "etcd.log"))
	return fmt.Sprintf("etcd: {endpoints: [%q]}", url)
}

func (c *cluster) addNode(m dosim.Machine, store string, maxconn int) {
	n := &node{Machine: m, dir: filepath.Join(c.dir, m.Name)}
	if err := os.Mkdir(n.dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	config := strings.NewReplacer(
		"{node}", m.Name, "{dir}", n.dir, "{store}", store, "{maxconn}", fmt.Sprint(maxconn),
		"{public}", m.Public.String(), "{private}", m.Private.String(), "{droplet}", fmt.Sprint(m.ID),
		"{token}", dosim.DefaultToken, "{api}", apiHost, "{pager}", pagerHost, "{domain}", domain, "{reserved}", c.cloud.reservedIP.String(),
	).Replace(nodeConfig)
	c.writeFile(filepath.Join(n.dir, "doproxy.yml"), config+poolConfig(web, "")+poolConfig(blog, ""))

	c.startAgent(n)

	var err error
	if n.api, err = client.Open(client.Options{Servers: []string{n.socket()}, Getenv: func(string) string { return "" }}); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(n.api.Close)
	c.nodes = append(c.nodes, n)
}

func (c *cluster) writeFile(path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (n *node) socket() string { return "unix://" + n.dir + "/api.sock" }

// supervisor is a script that runs an agent again after a requested restart, once the node's holdFile is gone.
const supervisor = `while DOPROXY_SUPERVISOR=sh %s agent --config %s/doproxy.yml; [ $? = %d ]; do while [ -e %s ]; do sleep 0.2; done; done`

func (n *node) holdFile() string { return filepath.Join(n.dir, "hold") }

// startAgent starts a node's agent, which starts its HAProxy. Nothing restarts an agent that exits unasked, so that fails the row.
func (c *cluster) startAgent(n *node) {
	script := fmt.Sprintf(supervisor, program(c.t), n.dir, clierr.ExitRestart, n.holdFile())
	c.network.spawn(fmt.Sprintf("ip netns exec %s sh -c '%s'", n.Name, script), n.dir+".log")
}

// signal sends a signal to the processes in a node's namespace whose name matches a shell pattern.
func (c *cluster) signal(n *node, signal, pattern string) {
	c.network.shell(fmt.Sprintf(`
		found=
		for pid in $(ip netns pids %s); do
			case $(cat /proc/$pid/comm) in %s) found="$found $pid" ;; esac
		done
		kill -%s $found`, n.Name, pattern, signal))
}

func (c *cluster) formRaft() {
	for _, n := range c.nodes {
		c.await(n.Name+" listens", func() error {
			_, err := os.Stat(filepath.Join(n.dir, "api.sock"))
			return err
		})
	}
	first := c.nodes[0]
	c.doproxy(first, "cluster init")
	for _, n := range c.nodes[1:] {
		c.network.shell(c.command(first, "cluster token") + " | " + c.command(n, "cluster join -"))
	}

	c.await("every node votes", func() error {
		store, err := first.api.GetStore(c.t.Context(), &pb.GetStoreRequest{})
		for _, m := range store.GetMembership().GetMembers() {
			if !m.GetVoter() || !m.GetHealthy() {
				return fmt.Errorf("not a healthy voter: %v", m)
			}
		}
		return err
	})
}

// command returns the command line that runs the CLI against a node.
func (c *cluster) command(n *node, args string) string {
	return fmt.Sprintf("env -i HOME=%s %s --server %s %s", c.dir, program(c.t), n.socket(), args)
}

func (c *cluster) doproxy(n *node, args string) {
	c.t.Helper()
	c.network.shell(c.command(n, args))
}

// applyBlog changes options of the backend of the pool blog, and waits for the result.
func (c *cluster) applyBlog(options, flags string) {
	c.t.Helper()
	file := filepath.Join(c.dir, "blog.yml")
	c.writeFile(file, "pools:"+poolConfig(blog, options))
	c.doproxy(c.nodes[0], "apply --yes -f "+file+" "+flags)
}

func (n *node) status(ctx context.Context) (*pb.GetStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return n.api.GetStatus(ctx, &pb.GetStatusRequest{Events: 1})
}

// leader returns the name of the leader as this node knows it, or "".
func (n *node) leader(ctx context.Context) string {
	status, _ := n.status(ctx)
	return strings.TrimPrefix(status.GetLeader(), "nodes/")
}

// checkHealthy returns an error unless every node has a DNS record, serves the site and reports no problem.
func (c *cluster) checkHealthy() error {
	if records := c.cloud.records(); len(records) != len(c.nodes) {
		return fmt.Errorf("the DNS records are %v, want one for each node", records)
	}
	if c.cloud.holder() == "" {
		return errors.New("the reserved IP is unassigned")
	}
	for _, n := range c.nodes {
		if err := c.get(c.t.Context(), n.Public, web); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		status, err := n.status(c.t.Context())
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		if health := status.GetHealth(); health.GetState() != pb.Health_STATE_HEALTHY {
			return fmt.Errorf("%s reports %v", n.Name, health.GetProblems())
		}
	}
	return nil
}

// poll calls check until it returns nil, and otherwise returns its last error.
func poll(timeout time.Duration, check func() error) error {
	for deadline := time.Now().Add(timeout); ; time.Sleep(500 * time.Millisecond) {
		if err := check(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (c *cluster) await(what string, check func() error) {
	c.t.Helper()
	if err := poll(patience, check); err != nil {
		c.t.Fatalf("waiting until %s: %v", what, err)
	}
}

// every calls f at an interval in the background, until ctx ends.
func (c *cluster) every(ctx context.Context, interval time.Duration, f func()) {
	c.background.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				f()
			}
		}
	})
}
