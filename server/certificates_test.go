package server_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// secured is a node whose certificate is of the cluster's own authority.
type secured struct {
	*node
	access  pb.AccessServiceClient // as root, on the node
	address string
	file    string // of the node's certificate
	// beforeCommit, if it has one, is called before the node's next commit.
	beforeCommit atomic.Pointer[func()]
}

func newSecured(t *testing.T, options server.Options) (*cluster, *secured) {
	t.Helper()
	s := &secured{file: filepath.Join(t.TempDir(), "api.pem")}
	certificate := must(authority.OpenNodeCertificate(s.file))
	config := must(server.LoadTLS(server.TLSFiles{Cluster: certificate}, slog.New(slog.DiscardHandler)))
	l := must(server.Listen(t.Context(), "127.0.0.1:0", config))
	c := newCluster(t, 0)
	c.before = func() {
		if do := s.beforeCommit.Swap(nil); do != nil {
			(*do)()
		}
	}
	options.Certificate = certificate
	c.options = options
	s.node, s.address = c.start("lb1", l), l.Addr().String()
	c.nodes = append(c.nodes, s.node)
	s.access = pb.NewAccessServiceClient(s.conn)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = s.server.KeepCertificates(ctx, []string{"localhost", "127.0.0.1"}) }()
	t.Cleanup(func() { cancel(); <-done })
	for deadline := time.Now().Add(time.Minute); must(authority.OpenNodeCertificate(s.file)).TLS() == nil; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the node got no certificate")
		}
	}
	return c, s
}

// newKey returns a client's key, and the request for its certificate.
func newKey() (*ecdsa.PrivateKey, []byte) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	return key, requestOf(key)
}

func requestOf(key *ecdsa.PrivateKey) []byte {
	return must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key))
}

// dial connects with a client's certificate, unless that is empty.
func (s *secured) dial(t *testing.T, key *ecdsa.PrivateKey, certificate string) *grpc.ClientConn {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM([]byte(must(s.access.GetAuthority(t.Context(), &pb.GetAuthorityRequest{})).CertificatePem)) {
		t.Fatal("the authority has no certificate")
	}
	if certificate != "" {
		block, _ := pem.Decode([]byte(certificate))
		config.Certificates = []tls.Certificate{{Certificate: [][]byte{block.Bytes}, PrivateKey: key}}
	}
	conn := must(grpc.NewClient(s.address, grpc.WithTransportCredentials(credentials.NewTLS(config))))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func (s *secured) issue(t *testing.T, subject string, role pb.Role) (*ecdsa.PrivateKey, *pb.IssueCertificateResponse) {
	t.Helper()
	key, request := newKey()
	return key, must(s.access.IssueCertificate(t.Context(), &pb.IssueCertificateRequest{
		Certificate: &pb.Certificate{Subject: subject, Role: role}, Request: request,
	}))
}

// TestIssuedCertificates: a certificate says who calls, its record what they may do, and revoking ends streams too.
func TestIssuedCertificates(t *testing.T) {
	_, s := newSecured(t, server.Options{})
	key, issued := s.issue(t, "alice", pb.Role_ROLE_VIEWER)
	conn := s.dial(t, key, issued.CertificatePem)
	me := must(pb.NewAccessServiceClient(conn).GetIdentity(t.Context(), &pb.GetIdentityRequest{}))
	if me.Name != "issued-certificate:alice" || me.Role != pb.Role_ROLE_VIEWER {
		t.Errorf("she is %v", me)
	}
	_, err := pb.NewClusterServiceClient(conn).Pause(t.Context(), &pb.PauseRequest{})
	wantProblem(t, err, codes.PermissionDenied, api.ReasonRoleMissing)
	_, err = pb.NewAccessServiceClient(s.dial(t, nil, "")).GetIdentity(t.Context(), &pb.GetIdentityRequest{})
	wantProblem(t, err, codes.Unauthenticated, api.ReasonUnauthenticated)

	_, err = s.access.RenewCertificate(t.Context(), &pb.RenewCertificateRequest{Request: requestOf(key)}) // root shows none
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonCertificateMissing)

	watch := must(pb.NewDropletServiceClient(conn).WatchDroplets(t.Context(), &pb.WatchDropletsRequest{}))
	must(watch.Recv())
	must(s.access.RevokeCertificate(t.Context(), &pb.RevokeCertificateRequest{Name: issued.Certificate.Name}))
	_, err = watch.Recv()
	wantProblem(t, err, codes.Unauthenticated, api.ReasonCertificateInvalid)
	_, err = pb.NewAccessServiceClient(conn).GetIdentity(t.Context(), &pb.GetIdentityRequest{})
	wantProblem(t, err, codes.Unauthenticated, api.ReasonCertificateInvalid)
	_, err = s.access.RevokeCertificate(t.Context(), &pb.RevokeCertificateRequest{Name: issued.Certificate.Name})
	wantProblem(t, err, codes.NotFound, api.ReasonCertificateNotFound)
}

// TestForgedCertificate: who has the authority's key makes certificates, and none of them lets anybody in, whatever api.roles
// gives to certificates.
func TestForgedCertificate(t *testing.T) {
	_, s := newSecured(t, server.Options{Roles: map[string]inventory.Role{"certificate:*": inventory.RoleAdmin}})
	s.issue(t, "alice", pb.Role_ROLE_ADMIN)
	record := s.mirror.State().Authority
	stolen := must(authority.Parse(record.Certificates[0], record.Key))
	key, request := newKey()
	forged := must(stolen.IssueClient("alice", must(authority.ParseRequest(request)), time.Now()))
	conn := s.dial(t, key, string(authority.EncodeDER(forged.Raw)))
	_, err := pb.NewAccessServiceClient(conn).GetIdentity(t.Context(), &pb.GetIdentityRequest{})
	wantProblem(t, err, codes.Unauthenticated, api.ReasonCertificateInvalid)
}

// TestNoAuthority: reading its certificate does not make one.
func TestNoAuthority(t *testing.T) {
	c := newCluster(t, 1)
	_, err := pb.NewAccessServiceClient(c.nodes[0].conn).GetAuthority(t.Context(), &pb.GetAuthorityRequest{})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonCertificateMissing)
	if c.nodes[0].mirror.State().Authority != nil {
		t.Error("there is one now")
	}
}

// TestNodeCertificateStays: a node shows its certificate after a restart, before the store answers, and accepts those of clients.
func TestNodeCertificateStays(t *testing.T) {
	_, s := newSecured(t, server.Options{})
	kept := must(authority.OpenNodeCertificate(s.file))
	if kept.TLS() == nil || len(kept.Authorities()) != 1 {
		t.Fatalf("the file has %v, %v", kept.TLS(), kept.Authorities())
	}
	now := time.Now()
	for _, c := range []struct {
		hosts []string
		now   time.Time
		want  bool
	}{
		{[]string{"127.0.0.1", "localhost"}, now, false},
		{[]string{"127.0.0.1", "localhost", "lb.example.com"}, now, true},
		{[]string{"127.0.0.1", "localhost"}, now.Add(authority.Lifetime / 2), false},
		{[]string{"127.0.0.1", "localhost"}, now.Add(authority.Lifetime * 3 / 4), true},
	} {
		if got := kept.IsDue(c.hosts, c.now); got != c.want {
			t.Errorf("for %v after %v it is due: %v", c.hosts, c.now.Sub(now), got)
		}
	}
}

// sealer is for a number of members, which is the first byte of what it seals.
type sealer struct{ members, lost atomic.Int32 }

func (s *sealer) Seal(_ context.Context, secret []byte) ([]byte, error) {
	sealed := []byte{byte(s.members.Load())}
	for _, b := range secret {
		sealed = append(sealed, b^0x55)
	}
	return sealed, nil
}

func (s *sealer) Unseal(ctx context.Context, sealed []byte) ([]byte, error) {
	if lost := s.lost.Load(); lost != 0 && sealed[0] == byte(lost) {
		return nil, inventory.ErrSecretLost
	}
	secret, err := s.Seal(ctx, sealed[1:])
	return secret[1:], err
}

func (s *sealer) NeedsSealing(sealed []byte) bool { return sealed[0] != byte(s.members.Load()) }

// TestAuthorityKeyIsSealed: the inventory does not have the key as it is, and the leader seals it anew when the members change.
func TestAuthorityKeyIsSealed(t *testing.T) {
	members := &sealer{}
	members.members.Store(1)
	c, s := newSecured(t, server.Options{Sealer: members})
	if _, err := x509.ParseECPrivateKey(s.mirror.State().Authority.Key[1:]); err == nil {
		t.Error("the key can be read")
	}
	members.members.Store(3)
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Leader(), Value: []byte("lb1")}}})
	for wake, cancel := s.mirror.Subscribe(); ; <-wake {
		if s.mirror.State().Authority.Key[0] == 3 {
			cancel()
			break
		}
	}
	s.issue(t, "alice", pb.Role_ROLE_VIEWER)
}

// TestAuthorityKeyIsLost: after a recovery that loses the key, the leader creates a new CA, and clients of the previous one keep working.
func TestAuthorityKeyIsLost(t *testing.T) {
	members := &sealer{}
	members.members.Store(3)
	c, s := newSecured(t, server.Options{Sealer: members})
	alice := s.newClient(t, "alice")
	members.lost.Store(3)
	members.members.Store(1)
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Leader(), Value: []byte("lb1")}}})
	waitEvent(t, c.nodes[0], condition.AccessAuthorityRotated)
	s.issue(t, "bob", pb.Role_ROLE_VIEWER)
	if err := callAs(t, alice.connect(t, s)); err != nil {
		t.Error(err)
	}
}

func TestCertificatesThatAreNotIssued(t *testing.T) {
	_, s := newSecured(t, server.Options{})
	_, request := newKey()
	weak := must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader))))
	alice := &pb.Certificate{Subject: "alice", Role: pb.Role_ROLE_VIEWER}
	for _, m := range []*pb.IssueCertificateRequest{
		{}, {Certificate: alice}, {Certificate: alice, Request: request[:len(request)-1]}, {Certificate: alice, Request: weak},
		{Certificate: &pb.Certificate{Subject: "../alice", Role: pb.Role_ROLE_VIEWER}, Request: request},
		{Certificate: &pb.Certificate{Subject: "alice"}, Request: request},
		{Certificate: &pb.Certificate{Subject: "alice", Role: pb.Role_ROLE_ADMIN, Pools: []string{"pools/web"}}, Request: request},
	} {
		_, err := s.access.IssueCertificate(t.Context(), m)
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
}
