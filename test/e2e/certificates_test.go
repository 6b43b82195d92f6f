package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	grpcstatus "google.golang.org/grpc/status"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestCertificates: one line in doproxy.yml gives a node TLS, a certificate says who calls, and one that is revoked ends what
// its owner has open.
func TestCertificates(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "0")
	n := c.Nodes[0]
	config, err := os.ReadFile(n.AgentConfig)
	if err != nil {
		t.Fatal(err)
	}
	secured := strings.Replace(string(config), "\napi:\n", "\napi:\n  tls: {auto: true}\n", 1)
	if err := os.WriteFile(n.AgentConfig, []byte(secured), 0o600); err != nil {
		t.Fatal(err)
	}
	c.killed(0)
	c.restart(0)

	dir := filepath.Join(c.dir, "alice")
	file := func(name string) string { return filepath.Join(dir, name) }
	socket := func(args ...string) string {
		t.Helper()
		r := c.exec(t.Context(), program(t, "doproxy"), append([]string{"--server", "unix:" + n.Socket}, args...)...)
		if r.code != 0 {
			t.Fatalf("doproxy %q: %+v", args, r)
		}
		return r.stdout
	}
	eventually(t, "the node has a certificate", func() error {
		conn, err := tls.Dial("tcp", n.GRPC, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	socket("certs", "issue", "--name", "alice", "--role", "viewer", "--out", dir)
	if authority := socket("certs", "authority"); !strings.HasPrefix(authority, "-----BEGIN CERTIFICATE-----") {
		t.Errorf("the authority is %q", authority)
	}
	asAlice := []string{"--ca-file", file("ca.crt"), "--cert-file", file("alice.crt"), "--key-file", file("alice.key")}
	if who := c.ok(0, append(asAlice, "whoami")...); who != "issued-certificate:alice, viewer\n" {
		t.Errorf("she is %q", who)
	}
	const denied = 8
	if r := c.run(0, append(asAlice, "scale", "web=1")...); r.code != denied || !strings.Contains(r.stderr, "issued-certificate:alice has the role viewer") {
		t.Errorf("a viewer scales: %+v", r)
	}

	pair, err := tls.LoadX509KeyPair(file("alice.crt"), file("alice.key"))
	if err != nil {
		t.Fatal(err)
	}
	authority, err := os.ReadFile(file("ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	conn, err := grpc.NewClient(n.GRPC, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{
		RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12,
	})))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	watch, err := pb.NewDropletServiceClient(conn).WatchDroplets(ctx, &pb.WatchDropletsRequest{})
	if err == nil {
		_, err = watch.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	socket("certs", "revoke", "alice")
	for err = nil; err == nil; _, err = watch.Recv() {
	}
	if grpcstatus.Code(err) != codes.Unauthenticated {
		t.Errorf("her open stream ended with %v", err)
	}
	if r := c.run(0, append(asAlice, "whoami")...); r.code != denied || !strings.Contains(r.stderr, "it was revoked") {
		t.Errorf("with a revoked certificate: %+v", r)
	}
}

// certified is a client that calls the API with the files that `certs issue` wrote.
type certified struct {
	dir, name string
	roots     *x509.CertPool
	pair      tls.Certificate
}

// certified issues a certificate to a client.
func (c *cluster) certified(i int, name string) *certified {
	c.t.Helper()
	one := &certified{dir: filepath.Join(c.dir, name), name: name}
	if r := c.local(i, "certs", "issue", "--name", name, "--role", "viewer", "--out", one.dir); r.code != 0 {
		c.t.Fatalf("certs issue: %+v", r)
	}
	one.read(c.t)
	return one
}

func (c *certified) file(suffix string) string { return filepath.Join(c.dir, c.name+suffix) }

// read reads the files again.
func (c *certified) read(t testing.TB) {
	t.Helper()
	authorities, err := os.ReadFile(filepath.Join(c.dir, "ca.crt"))
	if err == nil {
		c.pair, err = tls.LoadX509KeyPair(c.file(".crt"), c.file(".key"))
	}
	if err != nil {
		t.Fatal(err)
	}
	c.roots = x509.NewCertPool()
	c.roots.AppendCertsFromPEM(authorities)
}

func (c *certified) connect(n node) (*grpc.ClientConn, error) {
	return grpc.NewClient(n.GRPC, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{
		RootCAs: c.roots, Certificates: []tls.Certificate{c.pair}, MinVersion: tls.VersionTLS12,
	})))
}

// watch opens a stream.
func (c *certified) watch(ctx context.Context, t *testing.T, n node) pb.DropletService_WatchDropletsClient {
	t.Helper()
	conn, err := c.connect(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	stream, err := pb.NewDropletServiceClient(conn).WatchDroplets(ctx, &pb.WatchDropletsRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

// callAlways has a client call the nodes, over a new connection each time, until the function that it returns is called, which fails
// the test on any call that failed.
func (c *certified) callAlways(t *testing.T, nodes ...node) (end func()) {
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(stop)
	var calls atomic.Int64
	var callers sync.WaitGroup
	for _, n := range nodes {
		callers.Go(func() {
			for ctx.Err() == nil {
				began := time.Now()
				conn, err := c.connect(n)
				if err == nil {
					callCtx, cancel := context.WithTimeout(context.Background(), patience)
					_, err = pb.NewClusterServiceClient(conn).GetStatus(callCtx, &pb.GetStatusRequest{})
					cancel()
					conn.Close()
				}
				if calls.Add(1); err != nil {
					t.Errorf("%s %s: a call of %s failed: %v", began.Format("15:04:05.000"), n.Name, c.name, err)
					return
				}
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	return func() {
		t.Helper()
		stop()
		callers.Wait()
		t.Logf("%d calls of %s", calls.Load(), c.name)
	}
}

// awaitNewest waits until a client that knows only the newest authority recognises each node.
func (c *cluster) awaitNewest(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		n := c.Nodes[i]
		eventually(c.t, n.Name+" has a certificate of the newest authority", func() error {
			newest, err := c.newest(i)
			if err != nil {
				return err
			}
			conn, err := tls.Dial("tcp", n.GRPC, &tls.Config{RootCAs: newest, NextProtos: []string{"h2"}})
			if err == nil {
				err = conn.Close()
			}
			return err
		})
	}
}

// newest returns the authority that signs, as a node knows it.
func (c *cluster) newest(i int) (*x509.CertPool, error) {
	r := c.local(i, "certs", "authority")
	last := strings.LastIndex(r.stdout, "-----BEGIN")
	if r.code != 0 || last < 0 {
		return nil, errors.New(r.stderr)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(r.stdout[last:]))
	return pool, nil
}

// leaderOf returns who leads, as a node says that is asked over its Unix socket.
func (c *cluster) leaderOf(i int) (leader int) {
	c.t.Helper()
	eventually(c.t, "somebody leads", func() error {
		r := c.local(i, "status", "-o", "json")
		var s status
		if err := json.Unmarshal([]byte(r.stdout), &s); err != nil {
			return fmt.Errorf("%s%w", r.stderr, err)
		}
		leader = slices.IndexFunc(c.Nodes, func(n node) bool { return "nodes/"+n.Name == s.Leader })
		if leader < 0 {
			return fmt.Errorf("the leader is %q", s.Leader)
		}
		return nil
	})
	return leader
}

// TestRotateCA: all keys are replaced while clients call the API with the files that they have, and others use the load balancers. The
// leader dies in the middle, and there is another rotation at once. Then the former keys are retired: what their clients have open ends,
// and who has fetched what is new notices nothing.
func TestRotateCA(t *testing.T) {
	t.Parallel()
	c := start(t, "--desired", "2")
	c.follows(2)
	for i := range c.Nodes {
		c.configure(i, func(s string) string { return strings.Replace(s, "\napi:\n", "\napi:\n  tls: {auto: true}\n", 1) })
		c.killed(i)
		c.restart(i)
	}
	ok := func(i int, args ...string) string {
		t.Helper()
		r := c.local(i, args...)
		if r.code != 0 {
			t.Fatalf("doproxy %q: %+v", args, r)
		}
		return r.stdout
	}
	eventually(t, "the cluster has an authority", func() error {
		_, err := c.newest(0)
		return err
	})
	c.awaitNewest(0, 1, 2)
	dies := c.leaderOf(0)
	asked, other := (dies+1)%3, (dies+2)%3
	alice, bob := c.certified(asked, "alice"), c.certified(asked, "bob")
	requests := startLoad(t, c.Nodes, 50)
	endAlice := alice.callAlways(t, c.Nodes[asked], c.Nodes[other])

	t.Log(ok(asked, "cluster", "rotate-ca"))
	c.killed(dies)
	eventually(t, "the authority is rotated once more", func() error { // the store may have no leader yet
		if r := c.local(asked, "cluster", "rotate-ca", "--only", "api"); r.code != 0 {
			return errors.New(r.stderr)
		}
		return nil
	})
	c.restart(dies)
	c.awaitNewest(0, 1, 2)
	requests.more(200)
	endAlice()
	eventually(t, "both changes of the authority are events", func() error {
		if events := ok(asked, "events"); strings.Count(events, "the API CA was rotated") != 2 {
			return fmt.Errorf("the events are\n%s", events)
		}
		return nil
	})

	// Alice keeps her files up to date, and Bob does not.
	r := c.run(asked, "--ca-file", filepath.Join(alice.dir, "ca.crt"), "--cert-file", alice.file(".crt"), "--key-file", alice.file(".key"), "certs", "renew")
	if r.code != 0 || !strings.Contains(r.stderr, "added 2 certificates") {
		t.Errorf("certs renew: %+v", r)
	}
	alice.read(t)
	r = c.run(asked, "--ca-file", filepath.Join(bob.dir, "ca.crt"), "--cert-file", bob.file(".crt"), "--key-file", bob.file(".key"), "whoami")
	if r.code != 0 || !strings.Contains(r.stderr, "client-cert authority --update") {
		t.Errorf("Bob is not warned: %+v", r)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	endAlice = alice.callAlways(t, c.Nodes...)
	stream := bob.watch(ctx, t, c.Nodes[dies])
	t.Log(ok(asked, "certs", "retire", "--yes"))
	var err error
	for err == nil {
		_, err = stream.Recv()
	}
	if grpcstatus.Code(err) != codes.Unauthenticated {
		t.Errorf("Bob's open stream ended with %v", err)
	}
	r = c.run(asked, "--ca-file", filepath.Join(bob.dir, "ca.crt"), "--cert-file", bob.file(".crt"), "--key-file", bob.file(".key"), "whoami")
	if r.code == 0 || !strings.Contains(r.stderr, "client-cert authority") {
		t.Errorf("Bob still calls: %+v", r)
	}
	requests.more(200)
	endAlice()
	requests.end()
}
