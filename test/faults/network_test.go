package faults

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// The addresses of a network, besides those that the simulator gives to droplets. A node reaches the first three over its public link.
const (
	apiHost     = "192.0.2.10"
	pagerHost   = "192.0.2.20"
	clientHost  = "203.0.113.7"
	etcdHost    = "198.18.0.5"
	privateNet  = "198.18.0.0/17"
	reservedNet = "198.18.252.0/23"
)

// nodeImage is the image of the load balancers' droplets. Other droplets are HTTP servers of the simulator.
const nodeImage = "debian-13-x64"

// network is a router without a route to the outside. Each node is a network namespace with a public and a private link to it.
// DigitalOcean, the pager, the clients, the pools' droplets and etcd are addresses of the router itself.
//
// It implements dosim.Machines, to learn the nodes' addresses and where the reserved IP points.
type network struct {
	t   *testing.T
	hub *machine.Hub

	changed chan struct{}
	mu      sync.Mutex
	account dosim.Wanted
}

// requireNamespaces skips the test where whole machines are skipped. It needs none of their disks.
func requireNamespaces(t *testing.T) {
	t.Helper()
	need.Root(t, "create network namespaces")

	required := os.Getenv(machinetest.Required)
	if required == "no" {
		t.Skipf("%s is no", machinetest.Required)
	}
	err := machine.Check()
	if err != nil && required == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// startNetwork returns a network that ends with the test, together with all processes in it.
func startNetwork(t *testing.T) *network {
	hub, err := machine.Start(t.Context(), machine.Options{})
	if err != nil {
		t.Fatal(err)
	}
	n := &network{t: t, hub: hub, changed: make(chan struct{}, 1)}
	var forwarding sync.WaitGroup
	t.Cleanup(func() {
		forwarding.Wait()
		if err := hub.Close(); err != nil {
			t.Error(err)
		}
	})

	// Connections are tracked from the start, so that a later rule knows who opened them. One that got no response is soon forgotten, or a
	// client that reused its port would reach the previous holder.
	n.shell(fmt.Sprintf(`
		for address in %[1]s %[2]s %[3]s; do ip address add $address/32 dev lo; done
		ip route add local %[4]s dev lo src %[3]s table main
		echo 'table ip tracking { chain arriving { type filter hook prerouting priority 0; ct state new accept; }; }' | nft -f -
		for state in syn_sent fin_wait last_ack; do echo 2 >/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_$state; done`,
		apiHost, pagerHost, clientHost, reservedNet))
	forwarding.Go(func() { n.forwardReservedIPs(t.Context()) })
	return n
}

// run runs a script on the router, which sees only the processes of this network.
func (n *network) run(ctx context.Context, script string) (string, error) {
	out, err := n.hub.Command(ctx, "sh", "-euc", script).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return string(out), nil
}

// shell is run for a script that must succeed.
func (n *network) shell(script string) string {
	n.t.Helper()
	out, err := n.run(n.t.Context(), script)
	if err != nil {
		n.t.Fatal(err)
	}
	return out
}

// spawn starts a daemon with an empty environment. It has one thread, as on the smallest droplet, and collects garbage rarely, to leave
// CPU time for the other clusters.
func (n *network) spawn(command, log string) {
	n.t.Helper()
	n.shell(fmt.Sprintf(`env -i PATH="$PATH" GOMAXPROCS=1 GOGC=400 %s </dev/null >>%s 2>&1 &`, command, log))
}

// serve serves HTTP on port 80 of one of the router's addresses.
func (n *network) serve(host string, handler http.Handler) {
	listener, err := n.listen(host + ":80")
	if err != nil {
		n.t.Fatal(err)
	}
	server := &http.Server{Handler: handler}
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(listener) })
	n.t.Cleanup(func() {
		server.Close()
		serving.Wait()
	})
}

func (n *network) listen(address string) (net.Listener, error) {
	return n.hub.Listen(context.Background(), "tcp4", address)
}

// connect creates the namespace of a droplet. As at DigitalOcean, eth0 has the default route, the public address and the anchor IP, and
// eth1 leads only to the VPC.
func (n *network) connect(m dosim.Machine) {
	n.shell(fmt.Sprintf(`
		node=%s public=%s anchor=%s private=%s vpc=%s client=%s router=%s
		ip netns add $node
		ip link add $node-public up type veth peer name eth0 netns $node
		ip link add $node-private up type veth peer name eth1 netns $node
		ip route add $public dev $node-public src $client
		ip route add $anchor dev $node-public src $client
		ip route add $private dev $node-private
		ip -n $node -batch - <<-END
			link set lo up
			link set eth0 up
			link set eth1 up
			address add $public/32 dev eth0
			address add $anchor/32 dev eth0
			address add $private/32 dev eth1
			route add default via $router dev eth0 onlink src $public
			route add $vpc via $router dev eth1 onlink src $private
		END`, m.Name, m.Public, m.Anchor, m.Private, privateNet, clientHost, machine.HubAddress))
}

// drop makes the router silently drop the packets that match any of these nftables expressions, also those of open connections. It
// replaces the previous expressions. Address resolution is not affected, so no sender gets an error.
func (n *network) drop(matches ...string) {
	n.t.Helper()
	var rules strings.Builder
	for _, match := range matches {
		fmt.Fprintf(&rules, "%s drop\n", match)
	}
	var chains strings.Builder
	for _, hook := range []string{"input", "forward", "postrouting"} {
		fmt.Fprintf(&chains, "chain on-%s { type filter hook %[1]s priority 0\n%s}\n", hook, &rules)
	}
	n.shell(replaceTable("faults", chains.String()))
}

// replaceTable returns a script that replaces a table of nftables atomically.
func replaceTable(name, chains string) string {
	return fmt.Sprintf("nft -f - <<'END'\ntable ip %s\ndelete table ip %[1]s\ntable ip %[1]s {\n%s}\nEND", name, chains)
}

// forwardReservedIPs sends new connections for a reserved IP to its holder's anchor IP, until ctx ends.
func (n *network) forwardReservedIPs(ctx context.Context) {
	var loaded string
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.changed:
		}

		chains := translationChains(n.machines())
		if chains == loaded {
			continue
		}
		if _, err := n.run(ctx, replaceTable("reserved", chains)); err != nil && ctx.Err() == nil {
			n.t.Error(err)
		}
		loaded = chains
	}
}

func translationChains(machines []dosim.Machine) string {
	var forward, hairpin string
	for _, m := range machines {
		if m.ReservedIP.IsValid() {
			forward += fmt.Sprintf("ip daddr %s dnat to %s\n", m.ReservedIP, m.Anchor)
			// A holder that requests its own reserved IP would reject packets from its own address.
			hairpin += fmt.Sprintf("ip saddr %s ip daddr %s snat to %s\n", m.Public, m.Anchor, m.ReservedIP)
		}
	}
	return fmt.Sprintf("chain nodes { type nat hook prerouting priority -100\n%s}\n"+
		"chain clients { type nat hook output priority -100\n%[1]s}\n"+
		"chain hairpin { type nat hook postrouting priority 100\n%s}\n", forward, hairpin)
}

func (n *network) machines() []dosim.Machine {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.account.Machines
}

// nodeAt returns the name of the node with a public address, or the address itself if no node has it.
func (n *network) nodeAt(address netip.Addr) string {
	for _, m := range n.machines() {
		if m.Public == address {
			return m.Name
		}
	}
	return address.String()
}

func (n *network) HasImage(slug string) bool { return slug == nodeImage }

func (n *network) IsReached(int) bool { return true }

func (n *network) Apply(account dosim.Wanted) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.account = account
	select {
	case n.changed <- struct{}{}:
	default:
	}
}
