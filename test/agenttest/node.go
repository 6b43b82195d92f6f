package agenttest

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/server/auth"
)

// Node is a load balancer: a HAProxy, which always runs, and an agent, which may not.
type Node struct {
	Name    string
	HAProxy *HAProxy
	// Version is that of the agent from its next start on.
	Version string
	// Store is the agent's connection to the store, for faults. Each start has its own.
	Store   *inventorytest.Memory
	cluster *Cluster
	droplet int        // that it runs on
	address netip.Addr // of that droplet
	config  *config.Config
	cancel  context.CancelFunc // nil while the agent does not run
	ended   chan struct{}      // closed when the last agent has ended

	stopChecks     context.CancelFunc
	held           heldCommits
	clockOffset    atomic.Int64 // see SetClock
	isShuttingDown atomic.Bool
}

const clusterName = "test"

var keys = inventory.KeysOf(clusterName)

func newNode(c *Cluster, name string) *Node {
	n := &Node{Name: name, Version: "test", HAProxy: newHAProxy(c.client), cluster: c, ended: make(chan struct{})}
	close(n.ended)
	n.startChecks()
	return n
}

// startChecks has HAProxy check its servers until stopChecks is called.
func (n *Node) startChecks() {
	var ctx context.Context
	ctx, n.stopChecks = context.WithCancel(n.cluster.ctx)
	go n.HAProxy.run(ctx)
}

// Dir is the folder of the node's files.
func (n *Node) Dir() string { return filepath.Join(n.cluster.dir, n.Name) }

// configure writes and reads the node's doproxy.yml.
func (n *Node) configure() {
	c, dir := n.cluster, n.Dir()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	file := config.File{
		Cluster: clusterName, Node: n.Name, StateDir: dir,
		Token: Token, DigitalOcean: config.DigitalOcean{URL: "http://" + cloudAddress},
		Store: config.StoreEtcd, Etcd: config.Etcd{Endpoints: []string{"http://127.0.0.1:2379"}}, // it is not asked
		HAProxy: config.HAProxy{Mode: config.Managed},
		Advertise: config.Advertise{
			PublicIPv4: n.address, PrivateIPv4: n.address, Droplet: int64(n.droplet), Region: region,
		},
		Pools: []config.PoolFile{{PoolSpec: inventory.PoolSpec{
			Name: "web", Max: 50,
			Template: inventory.Template{Region: region, Size: "s-1vcpu-1gb", Image: "debian-12-x64"},
			Backend:  inventory.Backend{Port: dosim.DefaultDropletPort, HealthPath: "/health"},
		}}},
	}
	if c.ReservedIP.IsValid() {
		file.Ingress.ReservedIPs = []netip.Addr{c.ReservedIP}
	}
	if c.options.Configure != nil {
		c.options.Configure(n.Name, &file)
	}
	data, err := file.YAML()
	if err != nil {
		c.t.Fatal(err)
	}
	if n.config, err = config.Parse(filepath.Join(dir, "doproxy.yml"), data, nil); err != nil {
		c.t.Fatal(err)
	}
}

func (n *Node) apiAddress() string { return n.address.String() + ":7475" }

func (n *Node) httpAddress() string { return n.address.String() + ":7476" }

// Ready returns nil if the agent is in step with the store and its HAProxy runs what the
// inventory says; otherwise it says what is missing.
func (n *Node) Ready() error {
	_, err := get(n.cluster.ctx, n.cluster.client, "http://"+n.httpAddress()+"/readyz")
	return err
}

// IsRunning says whether the agent does.
func (n *Node) IsRunning() bool { return n.cancel != nil }

// SetClock sets the node's clock ahead of the others' by so much, also while the agent runs.
func (n *Node) SetClock(ahead time.Duration) { n.clockOffset.Store(int64(ahead)) }

// Start starts the agent, on what the one before has left on disk.
func (n *Node) Start() {
	c := n.cluster
	c.t.Helper()
	if n.IsRunning() {
		c.t.Fatalf("%s runs already", n.Name)
	}
	<-n.ended // a crash takes a moment
	api, err := c.network.Listen(n.apiAddress())
	if err != nil {
		c.t.Fatal(err)
	}
	health, err := c.network.Listen(n.httpAddress())
	if err != nil {
		c.t.Fatal(err)
	}
	peerAddress := n.address.String() + ":7478"
	peers, err := c.network.Listen(peerAddress)
	if err != nil {
		c.t.Fatal(err)
	}
	n.Store = c.Store.Connect()
	n.SetStoreDelay(0)
	ctx, cancel := context.WithCancel(c.ctx)
	n.cancel, n.ended = cancel, make(chan struct{})
	go func(ended chan struct{}, version string) {
		defer close(ended)
		err := agent.Run(ctx, agent.Options{
			Config: n.config, Version: version, Logger: c.logger.With("node", n.Name),
			Store: connection{n.Store, &n.held}, Cloud: observed{n, c.client},
			Authority: authority{c.options.CertificateFault}, Locator: authority{c.options.CertificateFault},
			API: []net.Listener{auth.AsPeer(api, auth.SocketPeer{})}, HTTP: localListener{health},
			Peer: peers, PeerAddress: peerAddress, DialPeer: c.network.Dial,
			Webhooks:       &http.Transport{DialContext: c.network.Dial, DisableKeepAlives: true},
			Now:            func() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) },
			IsShuttingDown: func(context.Context) bool { return n.isShuttingDown.Load() },
			HAProxy: func(onStatus func(haproxy.Status), onSample func(haproxy.Sample)) (agent.HAProxy, error) {
				return newDriver(n.HAProxy, onStatus, onSample), nil
			},
		})
		if ctx.Err() == nil {
			c.t.Errorf("the agent of %s ended by itself: %v", n.Name, err)
		}
	}(n.ended, n.Version)
}

// observed is a node's way to DigitalOcean, for Options.OnCall.
type observed struct {
	node *Node
	next http.RoundTripper
}

func (o observed) RoundTrip(r *http.Request) (*http.Response, error) {
	if onCall := o.node.cluster.options.OnCall; onCall != nil {
		onCall(o.node.cluster, o.node, r)
	}
	return o.next.RoundTrip(r)
}

// Stop ends the agent as systemd does. It may be called more than once.
func (n *Node) Stop() {
	if n.IsRunning() {
		n.cancel()
		n.cancel = nil
	}
	<-n.ended
}

// ShutDown ends the machine in order: first the agent, then HAProxy.
func (n *Node) ShutDown() {
	n.isShuttingDown.Store(true)
	n.Stop()
	n.HAProxy.SetRunning(false)
	n.isShuttingDown.Store(false)
}

// Crash ends the agent as `kill -9` does: nobody hears of it.
func (n *Node) Crash() {
	n.Store.Partition()
	n.cancel()
	n.cancel = nil
}

// PowerOff ends the whole machine: HAProxy takes no connection any more, and the agent ends
// as with Crash.
func (n *Node) PowerOff() {
	n.HAProxy.SetRunning(false)
	n.Crash()
}

// PowerOn starts a machine that was off.
func (n *Node) PowerOn() {
	n.HAProxy.SetRunning(true)
	n.Start()
}
