// Package agenttest runs a whole cluster in one test, in simulated time: the real agents
// and the real command line, on a store, a network and HAProxies in memory, with
// DigitalOcean simulated. An hour of the cluster takes about a second.
//
//	func TestScaleOut(t *testing.T) {
//		agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
//			c.Doproxy("scale", "web=3")
//			c.AwaitServing("web", 3)
//			c.Leader().Crash()
//			c.Doproxy("scale", "web=1")
//			c.AwaitServing("web", 1)
//		})
//	}
//
// Time stands still while any goroutine works, and jumps to the next timer when all wait:
// see testing/synctest. So a test waits with Await or time.Sleep for as long as it likes,
// and must not use the machine's network nor start processes.
package agenttest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/digitalocean/godo"
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/internal/install/upgrade/upgradecmd"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// Options say what a cluster is made of. The zero value is three nodes and a
// DigitalOcean that is as slow as the real one.
type Options struct {
	Nodes int // 0: 3
	// ReservedIP gives the cluster a reserved IP, through which its clients come in.
	ReservedIP bool
	// Cloud is how the simulated DigitalOcean behaves. Without any delay set, a droplet
	// boots for 20 s and its app starts 5 s later.
	Cloud dosim.Options
	// StoreLatency is how far the first node is from the store; each other one is a little farther. With some, the same node wins a race
	// in each run.
	StoreLatency time.Duration
	// Configure changes a node's doproxy.yml before it is read; nil changes nothing. It
	// has one pool, "web", of no droplets.
	Configure func(node string, file *config.File)
	// Resolver looks up members.
	Resolver fleet.Resolver
	// OnCall gets each call of an agent to DigitalOcean before it is sent, from any goroutine; nil does nothing.
	OnCall func(c *Cluster, n *Node, r *http.Request)
	// CertificateFault returns the error of a step, "register", "locate", "order" or "finish", of getting a certificate. It may be nil.
	CertificateFault func(step string) error
	// Locate returns why a name does not resolve to the cluster. Without it, all do.
	Locate func(ctx context.Context, name string) error
	// Resolve returns the addresses of a host that has a CDN's origin certificate. Without it, there are none.
	Resolve func(name string) ([]netip.Addr, error)
	// CertificateLife returns how long a new certificate lasts, which is then backdated by an hour. Without it that is 90 days.
	CertificateLife func() time.Duration
	// Env is the environment of commands.
	Env map[string]string
	// Supervisor names what restarts the agents. Without one they accept no restart request.
	Supervisor string
	// Launched gives the nodes the names and tag of `doproxy launch`, and models of SSH and of the integrated store's membership.
	Launched bool
	// LaunchName is the name that was given to `doproxy launch`. It defaults to the name of the cluster.
	LaunchName string
	// SSHFault returns the error of the leader's login to a new load balancer. It may be nil.
	SSHFault func() error
	// OnJoin receives each node that is added later, from any goroutine, before CurrentNodes has it. It may be nil.
	OnJoin func(n *Node)
	// RealisticChecks has HAProxy check each server on its own schedule, with the configured timeout, rise and fall, also during Skip.
	// Otherwise it checks all servers together, which is cheaper, and waits for 2 s.
	RealisticChecks bool
	// Log receives the logs of the agents and of DigitalOcean. The default is the test's output.
	Log io.Writer
}

// Cluster is a running cluster. Its methods end the test when something fails.
type Cluster struct {
	// Nodes are the load balancers that the cluster began with. See also CurrentNodes.
	Nodes []*Node
	// Cloud sets faults at the simulated DigitalOcean and counts its calls.
	Cloud dosim.Admin
	// API calls the simulated DigitalOcean as another user of the account does.
	API *godo.Client
	// Registry is every container registry. By default it has any image, which exposes the port of simulated droplets.
	Registry *registrysim.Registry
	// Store is the test's own connection to the store.
	Store *inventorytest.Memory
	// ReservedIP is the zero Addr unless Options ask for one.
	ReservedIP netip.Addr

	t       *testing.T
	options Options
	dir     string
	network *network
	sim     *dosim.Sim
	client  http.RoundTripper // reaches DigitalOcean, the droplets and the agents
	logger  *slog.Logger
	mirror  *mirror.Mirror
	ctx     context.Context // ends with the cluster
	begun   time.Time

	machines *machines
	agents   *sync.WaitGroup
}

// Elapsed is the simulated time since the cluster began.
func (c *Cluster) Elapsed() time.Duration { return time.Since(c.begun).Round(time.Millisecond) }

// T returns the test that runs in simulated time. Only it may be ended with FailNow.
func (c *Cluster) T() *testing.T { return c.t }

// Context ends with the cluster.
func (c *Cluster) Context() context.Context { return c.ctx }

// Run gives test a running cluster, and ends the cluster afterwards.
func Run(t *testing.T, o Options, test func(c *Cluster)) {
	t.Helper()
	if testing.Short() {
		// `make race` is short. In a bubble, Go 1.26 crashes under the race detector when a timer is set to a time that
		// has passed, as net/http does with connections in memory: https://github.com/golang/go/issues/78156
		t.Skip("the race detector and simulated time do not go together here")
	}
	rerun.Forbid(t, rerun.SimulatedTime)

	// The command line listens for signals. What the first listener starts must not
	// belong to the test's simulated time.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGPIPE)
	signal.Stop(signals)
	synctest.Test(t, func(t *testing.T) { test(start(t, o)) })
}

// startInterval is the time between the starts of two agents.
const startInterval = 70 * time.Millisecond

func start(t *testing.T, o Options) *Cluster {
	t.Helper()
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.Log == nil {
		o.Log = t.Output()
	}
	o.LaunchName = cmp.Or(o.LaunchName, clusterName)
	ctx, cancel := context.WithCancel(context.Background())
	c := &Cluster{
		t: t, options: o, dir: shortTempDir(t), network: newNetwork(), ctx: ctx, begun: time.Now(), Store: inventorytest.NewMemory(),
		Registry: registrysim.New(dosim.DefaultDropletPort),
		machines: &machines{}, agents: &sync.WaitGroup{},
	}
	c.logger = slog.New(slog.NewTextHandler(o.Log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			a.Value = slog.DurationValue(c.Elapsed())
		}
		return a
	}}))
	t.Cleanup(cancel)
	c.mirror = mirror.New(c.Store, keys, slog.New(slog.DiscardHandler))
	go func() { _ = c.mirror.Run(ctx) }() // its only error is ctx's
	c.startCloud()
	for i := range o.Nodes {
		c.Nodes = append(c.Nodes, newNode(c, c.NodeName(i+1)))
		c.machines.add(c.Nodes[i])
	}
	c.createLoadBalancers()
	t.Cleanup(func() {
		for _, n := range c.CurrentNodes() {
			n.Stop()
		}
		cancel() // a node may have joined meanwhile
		c.agents.Wait()
	})
	for _, n := range c.CurrentNodes() {
		n.configure(nil)
	}
	c.startAgents()
	if o.Launched {
		go c.destroyDeleted()
	}
	return c
}

// startAgents starts them one after the other, and at the same times in each run, so that what they do every second has the same order.
func (c *Cluster) startAgents() {
	for _, n := range c.CurrentNodes() {
		n.Start()
		c.Await(n.Name+" is ready", n.Ready)
		time.Sleep(startInterval - c.Elapsed()%startInterval)
	}
}

// Skip lets a long time pass at no cost: agents stop and HAProxies check nothing until it is over.
func (c *Cluster) Skip(d time.Duration) {
	c.t.Helper()
	for _, n := range c.CurrentNodes() {
		n.Stop()
		n.stopChecks()
	}
	c.machines.mu.Lock()
	c.machines.skipEnd = time.Now().Add(d)
	c.machines.mu.Unlock()
	time.Sleep(d)
	for _, n := range c.CurrentNodes() {
		n.startChecks()
	}
	c.startAgents()
}

// Doproxy runs a command line, such as "scale", "web=3", and returns what it prints. It
// asks any node that runs. A command that fails ends the test.
func (c *Cluster) Doproxy(args ...string) string {
	c.t.Helper()
	out, errs, exit := c.Try(args...)
	if exit != cli.ExitOK {
		c.t.Fatalf("doproxy %s: exit code %d\n%s%s", strings.Join(args, " "), exit, out, errs)
	}
	return out
}

// Try is Doproxy for a command that may fail.
func (c *Cluster) Try(args ...string) (stdout, stderr string, exit int) {
	return c.TryInTerminal("", args...)
}

// TryInTerminal is Try with a person who answers a question. Without an answer, standard input is not a terminal.
func (c *Cluster) TryInTerminal(answer string, args ...string) (stdout, stderr string, exit int) {
	return c.execute(c.CurrentNodes(), answer, args)
}

// Try is Cluster.Try on this node alone.
func (n *Node) Try(args ...string) (stdout, stderr string, exit int) {
	return n.cluster.execute([]*Node{n}, "", args)
}

// Type runs a command line whose standard output and standard error are each a terminal or a pipe, and returns its exit code.
func (c *Cluster) Type(stdout, stderr io.Writer, args ...string) int {
	return c.executeOn(c.CurrentNodes(), "", stdout, stderr, args)
}

func (c *Cluster) execute(nodes []*Node, answer string, args []string) (stdout, stderr string, exit int) {
	var out, errs bytes.Buffer
	exit = c.executeOn(nodes, answer, &out, &errs, args)
	return out.String(), errs.String(), exit
}

func (c *Cluster) executeOn(nodes []*Node, answer string, stdout, stderr io.Writer, args []string) int {
	if len(nodes) == 0 { // without --server, the command would use this machine's agent
		_, _ = io.WriteString(stderr, "no load balancer exists")
		return 1
	}
	env := c.options.Env // cobra keeps every command in a global map, so a closure over c would keep the whole cluster
	root := &cobra.Command{Use: "doproxy"}
	cli.Add(root, cli.Options{
		Parse:  config.ParseProto,
		Format: func(d cli.Document) ([]byte, error) { return config.FormatProto(d.Pools, d.Settings, "") },
		Getenv: func(name string) string { return env[name] },
		Dial:   c.network.Dial,

		Terminal:    terminaltest.Size,
		Interactive: func(io.Reader) bool { return answer != "" },
	}, upgradecmd.Add)
	var servers []string
	for _, n := range nodes {
		servers = append(servers, n.APIAddress())
	}
	root.SetIn(strings.NewReader(answer))
	root.SetOut(stdout)
	root.SetErr(stderr)
	return cli.Execute(c.ctx, root, append([]string{"--server", strings.Join(servers, ",")}, args...))
}

// DeleteRecords deletes the records of the store whose keys begin with a prefix, such as
// "droplets/", as an accident or an intruder may.
func (c *Cluster) DeleteRecords(prefix string) {
	c.t.Helper()
	records, err := c.Store.List(c.ctx, keys.Prefix()+prefix)
	if err != nil {
		c.t.Fatal(err)
	}
	var txn inventory.Txn
	for _, kv := range records.KVs {
		txn.Ops = append(txn.Ops, inventory.Op{Key: kv.Key, Delete: true})
	}
	if _, err := c.Store.Commit(c.ctx, txn); err != nil {
		c.t.Fatal(err)
	}
}

// PutRecord writes a record of the store by its key, such as "settings", as another version of
// doproxy may have written it.
func (c *Cluster) PutRecord(key, value string) {
	c.t.Helper()
	txn := inventory.Txn{Ops: []inventory.Op{{Key: keys.Prefix() + key, Value: []byte(value)}}}
	if _, err := c.Store.Commit(c.ctx, txn); err != nil {
		c.t.Fatal(err)
	}
}

// ChangePool changes a pool's record as a controller of the leader does, which knows the pool's
// droplets.
func (c *Cluster) ChangePool(name string, change func(*inventory.Pool, []*inventory.Droplet)) {
	c.t.Helper()
	c.Await("pool "+name+" is changed", func() error {
		state := c.State()
		pool := *state.Pools.Get(name)
		change(&pool, state.PoolDroplets(name))
		var txn inventory.Txn
		txn.Add(inventory.Put(keys, &pool))
		_, err := c.Store.Commit(c.ctx, txn)
		return err
	})
}

// awaitLimit is how long Await waits, in simulated time.
const awaitLimit = 30 * time.Minute

// Await waits until check returns nil. After half an hour the test fails with what is
// waited for and the last error.
func (c *Cluster) Await(what string, check func() error) {
	c.t.Helper()
	var err error
	for deadline := time.Now().Add(awaitLimit); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if err = check(); err == nil {
			return
		}
	}
	c.t.Fatalf("waited %s until %s: %v", awaitLimit, what, err)
}

// Leader waits until a running node leads, and returns it.
func (c *Cluster) Leader() *Node {
	c.t.Helper()
	var leader *Node
	c.Await("a node leads", func() error {
		name := c.State().Leader.Name
		if leader = c.Node(name); leader == nil || !leader.IsRunning() {
			return fmt.Errorf("the leader on record is %q", name)
		}
		return nil
	})
	return leader
}

// State returns what the store holds now.
func (c *Cluster) State() *inventory.State {
	synctest.Wait() // until the mirror has the last change
	return c.mirror.State()
}

// LastState is State for other goroutines than the test's own: it does not wait for changes that are on their way.
func (c *Cluster) LastState() *inventory.State { return c.mirror.State() }

// LeaderOnRecord returns the name of the node that holds the leader key at this moment; empty if none does.
func (c *Cluster) LeaderOnRecord() string {
	kv, err := inventory.Get(c.ctx, c.Store, keys.Leader())
	if err != nil {
		return "" // the cluster ends
	}
	return string(kv.Value)
}

// Conditions returns what the leader and all nodes report.
func (c *Cluster) Conditions() []inventory.Condition {
	var all []inventory.Condition
	state := c.State()
	if state.Report != nil {
		all = append(all, state.Report.Conditions...)
	}
	for _, n := range state.SortedNodes() {
		all = append(all, n.Conditions...)
	}
	return all
}

// AwaitServing waits until a pool has this many droplets: every HAProxy whose agent runs
// sends requests to the same ones, and DigitalOcean has no others.
func (c *Cluster) AwaitServing(pool string, droplets int) {
	c.t.Helper()
	c.Await(fmt.Sprintf("%d droplets of pool %s serve", droplets, pool), func() error { return c.CheckServing(pool, droplets) })
}

// CheckServing returns nil if the condition of AwaitServing holds now.
func (c *Cluster) CheckServing(pool string, droplets int) error {
	exist := c.Droplets(pool)
	if len(exist) != droplets {
		return fmt.Errorf("DigitalOcean has %q", exist)
	}
	for _, n := range c.CurrentNodes() {
		if serving := n.HAProxy.Servers(pool); n.IsRunning() && !slices.Equal(serving, exist) {
			return fmt.Errorf("%s serves with %q, and DigitalOcean has %q", n.Name, serving, exist)
		}
	}
	return nil
}

// shortTempDir is t.TempDir without the test's name, which would make the paths of Unix sockets too long.
func shortTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "dp")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
