package agenttest

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/server/auth"
)

// Node is a load balancer: a HAProxy, which always runs, and an agent, which may not.
type Node struct {
	Name    string
	HAProxy *HAProxy
	// Store is the agent's connection to the store, for faults. Each start has its own.
	Store   *inventorytest.Memory
	cluster *Cluster
	droplet int        // that it runs on
	address netip.Addr // of that droplet
	config  *config.Config
	cancel  context.CancelFunc // nil while the agent does not run
	ended   chan struct{}      // closed when the last agent has ended

	index          int             // in the order of creation
	life           context.Context // ends when the node is expelled
	endLife        context.CancelFunc
	supervisor     supervisor
	stopChecks     context.CancelFunc
	held           heldCommits
	private        privateFaults
	public         publicNetwork
	clockOffset    atomic.Int64 // see SetClock
	isShuttingDown atomic.Bool

	machine    context.Context // ends with Destroy
	endMachine context.CancelFunc
}

const clusterName = "test"

var keys = inventory.KeysOf(clusterName)

func newNode(c *Cluster, name string) *Node {
	n := &Node{Name: name, index: c.machines.nextIndex(), HAProxy: newHAProxy(c.client, c.sim), cluster: c, ended: make(chan struct{})}
	n.machine, n.endMachine = context.WithCancel(c.ctx)
	n.life, n.endLife = context.WithCancel(c.ctx)
	n.Install(Binary{Version: "test"})
	close(n.ended)
	if c.options.RealisticChecks {
		n.HAProxy.startChecking = func(key string, s *server) { go n.HAProxy.checkUntilRemoved(n.machine, key, s) }
	}
	n.startChecks()
	return n
}

// startChecks has HAProxy check its servers until stopChecks is called.
func (n *Node) startChecks() {
	var ctx context.Context
	ctx, n.stopChecks = context.WithCancel(n.machine)
	if !n.cluster.options.RealisticChecks {
		go n.HAProxy.run(ctx)
	}
}

// Dir is the folder of the node's files.
func (n *Node) Dir() string { return filepath.Join(n.cluster.dir, n.Name) }

// configure writes and reads the node's doproxy.yml. change may be nil.
func (n *Node) configure(change func(*config.File)) {
	c, dir := n.cluster, n.Dir()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	file := config.File{
		Cluster: clusterName, Node: n.Name, StateDir: dir,
		Token: Token, DigitalOcean: config.DigitalOcean{URL: "http://" + cloudAddress},
		Store: config.StoreEtcd, Etcd: config.Etcd{Endpoints: []string{"http://127.0.0.1:2379"}}, // it is not asked
		// The default binds depend on the sockets of this machine, which take long to read.
		HAProxy: config.HAProxy{Mode: config.Managed, Bind: []string{"0.0.0.0:80"}},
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
	if change != nil {
		change(&file)
	}
	data, err := file.YAML()
	if err != nil {
		c.t.Fatal(err)
	}
	if n.config, err = config.Parse(filepath.Join(dir, "doproxy.yml"), data, nil); err != nil {
		c.t.Fatal(err)
	}
	n.config.Supervisor = c.options.Supervisor
}

// Reconfigure restarts the agent with a change to its initial doproxy.yml.
func (n *Node) Reconfigure(change func(*config.File)) {
	n.Stop()
	n.configure(change)
	n.Start()
	n.cluster.Await(n.Name+" is ready", n.Ready)
}

// APIAddress returns the value of --server that selects this node.
func (n *Node) APIAddress() string { return n.address.String() + ":7475" }

func (n *Node) httpAddress() string { return n.address.String() + ":7476" }

// Ready returns nil if the agent is in step with the store and its HAProxy runs what the
// inventory says; otherwise it says what is missing.
func (n *Node) Ready() error {
	_, err := get(n.cluster.ctx, n.cluster.client, "http://"+n.httpAddress()+"/readyz")
	return err
}

// IsRunning says whether the agent does.
func (n *Node) IsRunning() bool { return n.cancel != nil && !n.IsExpelled() }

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
	n.public.isPoweredOff.Store(false)
	n.Store = c.Store.Connect()
	n.SetStoreDelay(0)
	ctx, cancel := context.WithCancel(n.life)
	store, started, ended := n.Store, make(chan struct{}), make(chan struct{})
	n.cancel, n.ended = cancel, ended
	c.agents.Go(func() {
		defer close(ended)
		n.supervise(ctx, store, sync.OnceFunc(func() { close(started) }))
	})
	<-started
}

// runAgent runs one agent process. It calls started once its ports are open.
func (n *Node) runAgent(ctx context.Context, b Binary, store *inventorytest.Memory, started func()) error {
	c, peerAddress := n.cluster, n.address.String()+":7478"
	api, apiErr := c.network.Listen(n.APIAddress())
	health, healthErr := c.network.Listen(n.httpAddress())
	peers, peersErr := c.network.Listen(peerAddress)
	started()
	if err := errors.Join(apiErr, healthErr, peersErr); err != nil {
		return err
	}
	ca := authority{c.options.CertificateFault, c.options.CertificateLife, c.options.Locate, c.options.Resolve}
	o := agent.Options{
		Config: n.config, Version: b.Version, Logger: c.logger.With("node", n.Name),
		Store: connection{store, &n.held, c.options.StoreLatency > 0}, Registry: c.Registry,
		Cloud:     outbound{n.lacksAPI, observed{n, cloudflare{n.public.isAPIBlocked.Load, c.client}}},
		Authority: ca, Locator: ca, Resolver: c.options.Resolver,
		API: []net.Listener{auth.AsPeer(api, auth.SocketPeer{})}, HTTP: localListener{health},
		Peer: peers, PeerAddress: peerAddress, DialPeer: n.dialPeer, DialPublic: n.dialPublic,
		Units:          container.Client{Dial: c.dialNode},
		Prometheus:     &http.Transport{DialContext: c.network.Dial, DisableKeepAlives: true},
		Webhooks:       outbound{n.public.isCut.Load, &http.Transport{DialContext: c.network.Dial, DisableKeepAlives: true}},
		Now:            func() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) },
		IsShuttingDown: func(context.Context) bool { return n.isShuttingDown.Load() },
		HAProxy: func(onStatus func(haproxy.Status), onSample func(haproxy.Sample)) (agent.HAProxy, error) {
			d := newDriver(n.HAProxy, onStatus, onSample)
			d.startDelay = n.startDelays().HAProxy
			if c.options.Launched {
				d.status.Binds = "0.0.0.0:80"
			}
			return d, nil
		},
	}
	if b.MissingFeatures > 0 {
		o.Store = olderConnection{o.Store, b.MissingFeatures}
	}
	if c.options.Launched {
		o.Membership, o.Installer = membership{c, store}, installer{n}
	}
	return agent.Run(ctx, o)
}

// observed is a node's way to DigitalOcean, for Options.OnCall.
type observed struct {
	node *Node
	next http.RoundTripper
}

func (o observed) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") == "" { // a test of the route, which is no call of the account
		o.node.public.pings.Add(1)
	} else if onCall := o.node.cluster.options.OnCall; onCall != nil {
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
	n.public.isPoweredOff.Store(true)
	n.HAProxy.SetRunning(false)
	n.Crash()
}

// PowerOn starts a machine that was off.
func (n *Node) PowerOn() {
	n.HAProxy.SetRunning(true)
	n.Start()
}
