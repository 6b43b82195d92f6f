package etcdhost

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/inventory/etcd"
)

// tunnelTimeout bounds a call from a workstation, which may be far away.
const tunnelTimeout = 10 * time.Second

// Member is an entry of etcd's member list.
type Member = etcdrepair.Member

// Member returns the entry that the host has once it has joined, without the ID.
func (h Host) Member() Member { return Member{Name: h.Name, PeerURLs: []string{h.PeerURL()}} }

// Cluster changes the members of a launched etcd, for launch and for the leader.
type Cluster struct {
	*etcd.Store
	// Peer returns what a new member takes from an existing one: CA and PeerEnv.
	Peer func(context.Context) (Bootstrap, error)
	// Insist repeats a call for some time while it fails. etcd rejects changes during an election, and until all members have been
	// connected for five seconds.
	Insist func(context.Context, func() error) error
}

// OpenCluster reaches etcd through the host's SSH connection. The caller sets Insist, and closes the cluster.
func (h Host) OpenCluster(ctx context.Context) (*Cluster, error) {
	ca, err := h.ReadCA(ctx)
	if err != nil {
		return nil, err
	}
	certPEM, keyPEM, err := issue(ca, newTemplate("launch"))
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	roots.AddCert(ca.Cert)
	store, err := etcd.Dial(etcd.Config{
		Endpoints: []string{loopbackURL}, Timeout: tunnelTimeout,
		TLS:  &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return h.Dial(ctx, "tcp", address) },
	})
	if err != nil {
		return nil, err
	}
	return &Cluster{Store: store, Peer: func(ctx context.Context) (Bootstrap, error) {
		env, err := h.ReadFile(ctx, envFile)
		return Bootstrap{CA: ca, PeerEnv: env}, err
	}}, nil
}

// LocalPeer is Cluster.Peer for the member on this machine.
func LocalPeer(context.Context) (Bootstrap, error) {
	certPEM, certErr := os.ReadFile(CAFile)
	keyPEM, keyErr := os.ReadFile(caKeyFile)
	env, envErr := os.ReadFile(envFile)
	if err := errors.Join(certErr, keyErr, envErr); err != nil {
		return Bootstrap{}, err
	}
	ca, err := decodeCA(certPEM, keyPEM)
	return Bootstrap{CA: ca, PeerEnv: env}, err
}

// Remove removes a member if it is listed.
func (c *Cluster) Remove(ctx context.Context, m Member) error {
	return c.Insist(ctx, func() error { return c.RemoveMember(ctx, m.ID) })
}

// Add gives a host that is not listed a member with an empty data directory. It starts the member before it adds it. In the other order, an
// interruption could leave one of two voters, and so no quorum.
func (c *Cluster) Add(ctx context.Context, h Host) error {
	b, err := c.Peer(ctx)
	if err != nil {
		return err
	}
	var found etcd.Survey
	if err := c.Insist(ctx, func() (err error) {
		found, err = c.Survey(ctx)
		return err
	}); err != nil {
		return err
	}
	b.Members = []Member{h.Member()}
	for _, m := range found.Members {
		b.Members = append(b.Members, m.Member)
	}

	if err := h.Configure(ctx, b); err != nil {
		return err
	}
	if err := h.Start(ctx); err != nil {
		return err
	}
	if err := c.Insist(ctx, func() error { return c.AddMember(ctx, h.PeerURL()) }); err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	return nil
}

// RemoveCommand returns the shell command with which an operator removes the member with a name.
func RemoveCommand(name string) string {
	return "etcdctl member remove $(etcdctl member list | grep ', " + name + ",' | cut -d, -f1)"
}
