package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// full is the whole status as a node gives it.
func (c *cluster) full(i int) (*pb.GetStatusResponse, error) {
	c.t.Helper()
	conn := c.connect(c.Nodes[i].GRPC)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return pb.NewClusterServiceClient(conn).GetStatus(ctx, &pb.GetStatusRequest{Events: 200})
}

// shows waits until the status is as ok wants it.
func (c *cluster) shows(i int, what string, ok func(*pb.GetStatusResponse) error) {
	c.t.Helper()
	eventually(c.t, what, func() error {
		s, err := c.full(i)
		if err != nil {
			return err
		}
		return ok(s)
	})
}

type bearer string

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(b))
	return http.DefaultTransport.RoundTrip(r)
}

// api is the account as its owner sees it, beside doproxy.
func (c *cluster) api() *godo.Client {
	c.t.Helper()
	api, err := godo.New(&http.Client{Transport: bearer(c.DigitalOcean.Token)}, godo.SetBaseURL(c.DigitalOcean.URL))
	if err != nil {
		c.t.Fatal(err)
	}
	return api
}

// entry is the address of a reserved IP.
func (c *cluster) entry(i int) string {
	c.t.Helper()
	u, err := url.Parse(c.Entry[i])
	if err != nil {
		c.t.Fatal(err)
	}
	return u.Hostname()
}

// holder is the node that DigitalOcean has a reserved IP at, "" if none.
func (c *cluster) holder(address string) (string, error) {
	id, err := c.admin().Holder(context.Background(), address)
	if err != nil || id == 0 {
		return "", err
	}
	droplet, _, err := c.api().Droplets.Get(context.Background(), id)
	if err != nil {
		return "", err
	}
	return droplet.Name, nil
}

// nodeDroplet is the id of a node's own droplet.
func (c *cluster) nodeDroplet(i int) int {
	c.t.Helper()
	all, _, err := c.api().Droplets.ListByName(context.Background(), c.Nodes[i].Name, nil)
	if err != nil || len(all) != 1 {
		c.t.Fatalf("the droplet of %s: %v, %v", c.Nodes[i].Name, all, err)
	}
	return all[0].ID
}

// assignFault makes assigns of reserved IPs to one node go wrong.
func (c *cluster) assignFault(i int, f dosim.Fault) {
	c.t.Helper()
	f.Method, f.Path, f.Body = "POST", "/v2/reserved_ips/{ip}/actions", map[string]any{"droplet_id": c.nodeDroplet(i)}
	if _, err := c.admin().SetFault(context.Background(), f); err != nil {
		c.t.Fatal(err)
	}
}

// awaitHolder waits until DigitalOcean and the cluster agree who holds an address,
// and it is none of the nodes named; it returns the index of the holder.
func (c *cluster) awaitHolder(ask int, address string, not ...string) (at int) {
	c.t.Helper()
	c.shows(ask, address+" is held by another than "+strings.Join(not, ", "), func(s *pb.GetStatusResponse) error {
		there, err := c.holder(address)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(s.ReservedIps, func(r *pb.ReservedIp) bool { return r.Address == address })
		if i < 0 {
			return errors.New("status does not have it")
		}
		r := s.ReservedIps[i]
		if there == "" || r.Node != "nodes/"+there || r.VerifyTime == nil || slices.Contains(not, there) {
			return fmt.Errorf("at DigitalOcean %q, in the status %v", there, r)
		}
		at = slices.IndexFunc(c.Nodes, func(n node) bool { return n.Name == there })
		return nil
	})
	return at
}

// unassign takes an address from its holder behind doproxy's back.
func (c *cluster) unassign(address string) {
	c.t.Helper()
	eventually(c.t, "another unassigns "+address, func() error { // not while an action is under way
		_, _, err := c.api().ReservedIPActions.Unassign(context.Background(), address)
		return err
	})
}

// records are the addresses under the cluster's name, sorted.
func (c *cluster) records() (addresses []string, err error) {
	name, domain, _ := strings.Cut(c.Name, ".")
	all, _, err := c.api().Domains.Records(context.Background(), domain, &godo.ListOptions{PerPage: 200})
	for _, r := range all {
		if r.Name == name && (r.Type == "A" || r.Type == "AAAA") {
			addresses = append(addresses, r.Data)
		}
	}
	slices.Sort(addresses)
	return addresses, err
}

// recorded waits until exactly the nodes with these indexes, and the further
// addresses, are in DNS.
func (c *cluster) recorded(nodes []int, others ...string) {
	c.t.Helper()
	want := slices.Clone(others)
	for _, i := range nodes {
		want = append(want, c.address(i))
	}
	slices.Sort(want)
	eventually(c.t, fmt.Sprintf("DNS has %v", want), func() error {
		got, err := c.records()
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("it has %v", got)
		}
		return err
	})
}

func (c *cluster) address(i int) string {
	host, _, _ := net.SplitHostPort(c.Nodes[i].GRPC)
	return host
}

// byName is a client that looks the cluster's name up for each connection.
func (c *cluster) byName() node {
	c.t.Helper()
	u, err := url.Parse(c.Nodes[0].HTTP)
	if err != nil {
		c.t.Fatal(err)
	}
	port := u.Port()
	return node{Name: "by name", HTTP: "http://" + c.Name, dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		addresses, err := c.records()
		if err != nil || len(addresses) == 0 {
			return nil, fmt.Errorf("%s has no address: %w", c.Name, err)
		}
		var d net.Dialer
		return d.DialContext(ctx, network, net.JoinHostPort(addresses[rand.IntN(len(addresses))], port))
	}}
}

// killNode kills a node's agent and HAProxy together, as a dying machine would.
func (c *cluster) killNode(i int) {
	c.t.Helper()
	kill(c.t, c.Nodes[i].PID, syscall.SIGKILL)
	kill(c.t, c.haproxy(i), syscall.SIGKILL)
	c.gone(c.Nodes[i].PID)
}

// haproxy is the process of a node's HAProxy, the master.
func (c *cluster) haproxy(i int) (pid int) {
	c.t.Helper()
	data, err := os.ReadFile(filepath.Join(filepath.Dir(c.Nodes[i].ConfigFile), "haproxy.pid"))
	if err == nil {
		_, err = fmt.Sscan(string(data), &pid)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return pid
}

// TestEntry: reserved IP and DNS name follow the nodes that are fit.
//
//test:tier core
//test:schedule idle
func TestEntry(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.follows(3)
	address := c.entry(0)
	first := c.awaitHolder(0, address)
	c.recorded([]int{0, 1, 2})
	if _, err := answers(node{HTTP: c.Entry[0]}, 6); err != nil {
		t.Errorf("through the reserved IP: %v", err)
	}
	name, domain, _ := strings.Cut(c.Name, ".")
	foreign := c.address(0)[:strings.LastIndex(c.address(0), ".")] + ".99"
	if _, _, err := c.api().Domains.CreateRecord(t.Context(), domain, &godo.DomainRecordEditRequest{Type: "A", Name: name, Data: foreign, TTL: 300}); err != nil {
		t.Fatal(err)
	}

	// Moved by an operator, it does not come back by itself.
	second := (first + 1) % 3
	out := c.ok(0, "failover", address, "--to", c.Nodes[second].Name)
	if !strings.Contains(out, c.Nodes[second].Name) {
		t.Errorf("failover printed %q", out)
	}
	if at := c.awaitHolder(0, address); at != second {
		t.Errorf("failover --to %s: it is at %s", c.Nodes[second].Name, c.Nodes[at].Name)
	}
	if r := c.run(0, "failover", address, "--to", "lb-9"); r.code == 0 || !strings.Contains(r.stderr, "lb-9") {
		t.Errorf("failover to a node that is not: %+v", r)
	}
	if r := c.run(0, "failover", "192.0.2.1"); r.code == 0 || !strings.Contains(r.stderr, "192.0.2.1") {
		t.Errorf("failover of an address that is not ours: %+v", r)
	}

	// What another changes at the API is repaired.
	c.unassign(address)
	c.run(0, "verify", "--repair")
	if at := c.awaitHolder(0, address); at != second {
		t.Errorf("after another unassigned it: at %s", c.Nodes[at].Name)
	}

	// A backup keeps the droplet busy to which the address would go next.
	rest := []int{(second + 1) % 3, (second + 2) % 3}
	c.assignFault(slices.Min(rest), dosim.Fault{Kind: dosim.FaultError, Status: 422, Message: "Droplet already has a pending event."})
	c.ok(0, "failover", address)
	if at := c.awaitHolder(0, address, c.Nodes[second].Name); at != slices.Max(rest) {
		t.Errorf("it went to %s, whose droplet is busy", c.Nodes[at].Name)
	}
	if err := c.admin().ClearFaults(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.ok(0, "failover", address, "--to", c.Nodes[second].Name)
	c.awaitHolder(0, address, c.Nodes[rest[0]].Name, c.Nodes[rest[1]].Name)
	c.run(0, "verify", "--repair") // the backup is over: nothing is held against that droplet

	// A node dies, and DigitalOcean takes the call that gives the address to the next
	// one, and never does it.
	c.assignFault(slices.Min(rest), dosim.Fault{Kind: dosim.FaultStuck})
	c.killNode(second)
	ask := rest[0]
	third := c.awaitHolder(ask, address, c.Nodes[second].Name)
	if third != slices.Max(rest) {
		t.Errorf("it is at %s, to which DigitalOcean does not give it", c.Nodes[third].Name)
	}
	if err := c.admin().ClearFaults(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.recorded(rest, foreign)
	if _, err := answers(node{HTTP: c.Entry[0]}, 6); err != nil {
		t.Errorf("through the reserved IP after its node died: %v", err)
	}
	c.shows(ask, "the status shows the node and the move", func(s *pb.GetStatusResponse) error {
		i := slices.IndexFunc(s.Nodes, func(n *pb.Node) bool { return n.Name == "nodes/"+c.Nodes[second].Name })
		if i < 0 || s.Nodes[i].SilentTime == nil {
			return fmt.Errorf("%s is not shown as silent: %v", c.Nodes[second].Name, s.Nodes)
		}
		if r := s.ReservedIps[0]; r.PreviousNode != "nodes/"+c.Nodes[second].Name || r.Reason == "" {
			return fmt.Errorf("%v", r)
		}
		return nil
	})

	// It comes back, and nothing moves for that.
	c.restart(second)
	c.shows(ask, "the node is back", func(s *pb.GetStatusResponse) error {
		for _, n := range s.Nodes {
			if n.SilentTime != nil || n.Haproxy != "running" {
				return fmt.Errorf("%v", n)
			}
		}
		return nil
	})
	if at := c.awaitHolder(ask, address); at != third {
		t.Errorf("the address moved to %s though its node was well", c.Nodes[at].Name)
	}

	// The holder's disk is copied to another node, which then says that it is the same
	// droplet. Neither passes for the other when one dies.
	clone := slices.Min(rest)
	c.copyIdentity(third, clone)
	c.shows(second, "both are shown", func(s *pb.GetStatusResponse) error {
		for _, i := range []int{third, clone} {
			if !slices.ContainsFunc(s.Conditions, func(x *pb.Condition) bool {
				return x.Type == "node.duplicate" && x.Node == "nodes/"+c.Nodes[i].Name
			}) {
				return fmt.Errorf("no condition of %s: %v", c.Nodes[i].Name, s.Conditions)
			}
		}
		return nil
	})
	c.killNode(third)
	if at := c.awaitHolder(second, address, c.Nodes[third].Name); at != second {
		t.Errorf("it went to %s, which has the droplet id of the node that died", c.Nodes[at].Name)
	}
	c.recorded([]int{second}, foreign)
}

// copyIdentity gives a node's agent the droplet id and addresses of another's.
func (c *cluster) copyIdentity(from, to int) {
	c.t.Helper()
	data, err := os.ReadFile(c.Nodes[to].AgentConfig)
	if err != nil {
		c.t.Fatal(err)
	}
	for key, value := range map[string]any{"droplet_id": c.nodeDroplet(from), "public_ipv4": c.address(from)} {
		line := regexp.MustCompile(key + ": .*")
		if !line.Match(data) {
			c.t.Fatalf("no %s in\n%s", key, data)
		}
		data = line.ReplaceAll(data, fmt.Append(nil, key, ": ", value))
	}
	if err := os.WriteFile(c.Nodes[to].AgentConfig, data, 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.killed(to)
	c.restart(to)
}

// breakableHAProxy is a HAProxy that a test can keep from starting.
type breakableHAProxy struct {
	t    testing.TB
	path string
	flag string
}

func breakable(t testing.TB) *breakableHAProxy {
	t.Helper()
	dir := t.TempDir()
	b := &breakableHAProxy{t: t, path: filepath.Join(dir, "haproxy"), flag: filepath.Join(dir, "broken")}
	script := "#!/bin/sh\n[ -e " + b.flag + " ] && exit 1\nexec /usr/sbin/haproxy \"$@\"\n"
	if err := os.WriteFile(b.path, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *breakableHAProxy) breakIt() {
	if err := os.WriteFile(b.flag, nil, 0o600); err != nil {
		b.t.Fatal(err)
	}
}

func (b *breakableHAProxy) fix() {
	if err := os.Remove(b.flag); err != nil {
		b.t.Fatal(err)
	}
}

// TestRollingRestart drains, stops and starts three nodes, agents and HAProxies,
// one after the other, while clients come by the reserved IP and by name over
// kept connections: no request fails.
//
//test:schedule idle
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.follows(3)
	c.awaitHolder(0, c.entry(0))
	c.recorded([]int{0, 1, 2})
	l := startLoad(t, []node{{Name: "reserved IP", HTTP: c.Entry[0]}, c.byName()}, 100)
	for i := range c.Nodes {
		name, ask := c.Nodes[i].Name, (i+1)%3
		c.ok(ask, "node", "drain", name, "--reason", "upgrade")
		c.awaitHolder(ask, c.entry(0), name)
		kill(t, c.Nodes[i].PID, syscall.SIGTERM)
		c.gone(c.Nodes[i].PID)
		c.stopGracefully(c.haproxy(i))
		c.restart(i)
		eventually(t, name+" is ready", func() error { return ready(c.Nodes[i]) })
		c.ok(ask, "node", "undrain", name)
		c.recorded([]int{0, 1, 2})
		l.more(100)
	}
	l.end()
	c.follows(3)
}

func (c *cluster) gone(pid int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("process %d ends", pid), func() error { return checkExited(pid) })
}

// stopGracefully repeats its signal, because HAProxy's master ignores it during a reload, and a drain can end with one.
func (c *cluster) stopGracefully(master int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("HAProxy %d ends", master), func() error {
		err := checkExited(master)
		if err != nil {
			_ = syscall.Kill(master, syscall.SIGUSR1) // it may have exited since
		}
		return err
	})
}

func checkExited(pid int) error {
	if data, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil && len(data) > 0 {
		return errors.New("it runs")
	}
	return nil
}

func ready(n node) error {
	r, err := http.Get(n.Health + "/readyz")
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("%s", r.Status)
	}
	return nil
}
