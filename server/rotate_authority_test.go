package server_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// client is somebody with a certificate, and with what was the authority's when it was issued.
type client struct {
	key               *ecdsa.PrivateKey
	certificate, root string
}

// reporting has the node report whose certificate it has, as an agent does.
func reporting(t *testing.T, options server.Options) (*cluster, *secured) {
	t.Helper()
	var c atomic.Pointer[cluster]
	var last atomic.Pointer[inventory.NodeAuthorities]
	report := func() {
		if c, a := c.Load(), last.Load(); c != nil && a != nil {
			c.report(&inventory.Node{Name: "lb1", HAProxy: "running", Authorities: *a})
		}
	}
	options.OnAuthorities = func(a inventory.NodeAuthorities) { last.Store(&a); report() }
	made, s := newSecured(t, options)
	c.Store(made)
	report()
	return made, s
}

func (s *secured) newClient(t *testing.T, subject string) client {
	t.Helper()
	key, issued := s.issue(t, subject, pb.Role_ROLE_VIEWER)
	return client{key, issued.CertificatePem, issued.AuthorityPem}
}

// connect makes a connection by which the client calls.
func (c client) connect(t *testing.T, s *secured) *grpc.ClientConn {
	t.Helper()
	block, _ := pem.Decode([]byte(c.certificate))
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{{Certificate: [][]byte{block.Bytes}, PrivateKey: c.key}}}
	config.RootCAs.AppendCertsFromPEM([]byte(c.root))
	conn := must(grpc.NewClient(s.address, grpc.WithTransportCredentials(credentials.NewTLS(config))))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func callAs(t *testing.T, conn *grpc.ClientConn) error {
	t.Helper()
	_, err := pb.NewAccessServiceClient(conn).GetIdentity(t.Context(), &pb.GetIdentityRequest{})
	return err
}

// awaitIssuer waits until the node has a certificate of the authority that signs.
func (s *secured) awaitIssuer(t *testing.T) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		kept := must(authority.OpenNodeCertificate(s.file))
		if kept.Issuer() == inventory.CertificateHash(s.mirror.State().Authority.Signer()) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("the node did not renew its certificate")
		}
	}
}

// TestRotateAuthority: after two rotations, one right after the other, clients of all three authorities call with the files that they
// have, and each can be revoked. Retiring the former ones ends what their clients have open, and what they begin; those of the newest
// notice nothing.
func TestRotateAuthority(t *testing.T) {
	members := &sealer{}
	_, s := reporting(t, server.Options{Sealer: members})
	clients := []client{s.newClient(t, "first")}
	revoked := s.newClient(t, "revoked")
	for _, name := range []string{"second", "third"} {
		before := s.mirror.State().Authority
		res := must(s.access.RotateAuthority(t.Context(), &pb.RotateAuthorityRequest{}))
		if res.Authority.RefreshTime.AsTime().Before(time.Now().Add(authority.Lifetime)) {
			t.Errorf("clients have until %v", res.Authority.RefreshTime.AsTime())
		}
		if now := s.mirror.State().Authority; len(now.Certificates) != len(before.Certificates)+1 || string(now.Key) == string(before.Key) {
			t.Errorf("%d authorities", len(now.Certificates))
		}
		s.awaitIssuer(t)
		clients = append(clients, s.newClient(t, name))
	}
	for i, c := range clients {
		if err := callAs(t, c.connect(t, s)); err != nil {
			t.Errorf("client %d: %v", i, err)
		}
	}
	for _, one := range must(s.access.ListCertificates(t.Context(), &pb.ListCertificatesRequest{})).Certificates {
		if one.Subject == "revoked" {
			must(s.access.RevokeCertificate(t.Context(), &pb.RevokeCertificateRequest{Name: one.Name}))
		}
	}
	wantProblem(t, callAs(t, revoked.connect(t, s)), codes.Unauthenticated, api.ReasonCertificateInvalid)

	var open []*grpc.ClientConn
	var watches []pb.DropletService_WatchDropletsClient
	for _, c := range clients {
		open = append(open, c.connect(t, s))
		watches = append(watches, must(pb.NewDropletServiceClient(open[len(open)-1]).WatchDroplets(t.Context(), &pb.WatchDropletsRequest{})))
		must(watches[len(watches)-1].Recv())
	}
	plan := must(s.access.RetireAuthorities(t.Context(), &pb.RetireAuthoritiesRequest{ValidateOnly: true}))
	if len(plan.Certificates) != 2 || plan.Authority.RefreshTime != nil || len(s.mirror.State().Authority.Certificates) != 3 {
		t.Errorf("the plan is %v", plan)
	}
	_, err := s.access.RetireAuthorities(t.Context(), &pb.RetireAuthoritiesRequest{Etag: "other"})
	wantProblem(t, err, codes.Aborted, api.ReasonPlanChanged)
	done := must(s.access.RetireAuthorities(t.Context(), &pb.RetireAuthoritiesRequest{Etag: plan.Etag}))
	if len(done.Certificates) != 2 || done.Authority.CertificatePem != plan.Authority.CertificatePem {
		t.Errorf("it did %v", done)
	}
	for i := range 2 {
		_, err := watches[i].Recv()
		wantProblem(t, err, codes.Unauthenticated, api.ReasonCertificateInvalid)
		wantProblem(t, callAs(t, open[i]), codes.Unauthenticated, api.ReasonCertificateInvalid)
		eventuallyRefused(t, s, clients[i])
	}
	if err := callAs(t, open[2]); err != nil {
		t.Errorf("the newest client: %v", err)
	}
	third := clients[2]
	third.root = done.Authority.CertificatePem
	if err := callAs(t, third.connect(t, s)); err != nil {
		t.Errorf("the newest client, which knows the newest authority alone: %v", err)
	}
	if list := must(s.access.ListCertificates(t.Context(), &pb.ListCertificatesRequest{})).Certificates; len(list) != 1 {
		t.Errorf("the list is %v", list)
	}
	_, err = s.access.RetireAuthorities(t.Context(), &pb.RetireAuthoritiesRequest{})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonAuthorityRefused)
}

// eventuallyRefused waits until the client cannot even connect.
func eventuallyRefused(t *testing.T, s *secured, c client) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		err := callAs(t, c.connect(t, s))
		if code, _, _ := problemOf(err); code == codes.Unavailable {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("it still connects: %v", err)
		}
	}
}

// TestRetireWaitsForNodes: former authorities are trusted for as long as a node shows a certificate of theirs. Interrupted there, the
// request changes nothing, and another goes on.
//
//test:race
func TestRetireWaitsForNodes(t *testing.T) {
	c, s := reporting(t, server.Options{})
	alice := s.newClient(t, "alice")
	former := inventory.NodeAuthorities{Issuer: inventory.CertificateHash(s.mirror.State().Authority.Signer())}
	must(s.access.RotateAuthority(t.Context(), &pb.RotateAuthorityRequest{}))
	c.report(&inventory.Node{Name: "lb2", HAProxy: "running", Authorities: former})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	retire := func(ctx context.Context) {
		_, err := s.access.RetireAuthorities(ctx, &pb.RetireAuthoritiesRequest{})
		ended <- err
	}
	go retire(ctx)
	wake, unsubscribe := s.mirror.Subscribe()
	defer unsubscribe()
	for !s.mirror.State().Authority.Retiring {
		<-wake
	}
	cancel()
	if err := <-ended; err == nil || len(s.mirror.State().Authority.Certificates) != 2 {
		t.Errorf("it ended with %v", err)
	}
	if err := callAs(t, alice.connect(t, s)); err != nil {
		t.Errorf("a client of the former authority: %v", err)
	}
	go retire(t.Context())
	newest := inventory.NodeAuthorities{Issuer: inventory.CertificateHash(s.mirror.State().Authority.Signer())}
	c.report(&inventory.Node{Name: "lb2", HAProxy: "running", Authorities: newest})
	if err := <-ended; err != nil || len(s.mirror.State().Authority.Certificates) != 1 {
		t.Errorf("it ended with %v", err)
	}
}

// TestTooManyAuthorities: nobody can have nodes show clients more and more certificates.
func TestTooManyAuthorities(t *testing.T) {
	_, s := reporting(t, server.Options{})
	for range 20 {
		_, err := s.access.RotateAuthority(t.Context(), &pb.RotateAuthorityRequest{})
		if err == nil {
			continue
		}
		wantProblem(t, err, codes.FailedPrecondition, api.ReasonAuthorityRefused)
		end, _ := must(authority.ParseBundle(s.mirror.State().Authority)).End()
		if !strings.Contains(err.Error(), end.UTC().Format(time.DateTime)) {
			t.Errorf("it does not say when: %v", err)
		}
		return
	}
	t.Error("20 authorities are trusted")
}

// TestRotateNoAuthority: a cluster whose API has no certificates gets no authority by the way.
func TestRotateNoAuthority(t *testing.T) {
	c := newCluster(t, 1)
	access := pb.NewAccessServiceClient(c.nodes[0].conn)
	_, err := access.RotateAuthority(t.Context(), &pb.RotateAuthorityRequest{})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonCertificateMissing)
	_, err = access.RetireAuthorities(t.Context(), &pb.RetireAuthoritiesRequest{})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonCertificateMissing)
}

// TestFormerAuthorityEnds: a former authority goes by itself when all nodes say that nothing is valid any more that it signed, and not
// because one has a clock that is ahead.
func TestFormerAuthorityEnds(t *testing.T) {
	c, s := reporting(t, server.Options{})
	c.report(&inventory.Node{Name: "lb2", HAProxy: "running"})
	rotated := time.Now().Add(-authority.Lifetime - 48*time.Hour)
	former, next := must(authority.New("test", rotated.Add(-time.Hour))), must(authority.New("test", rotated))
	record := &inventory.Authority{Certificates: [][]byte{former.Certificate().Raw}, Key: next.Key(), Created: rotated}
	must(must(authority.ParseBundle(record)).Rotate(former, next)).Encode(record)
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Leader(), Value: []byte("lb1")}, inventory.Overwrite(keys, record, 0)}})

	ended := inventory.NodeAuthorities{Ended: inventory.CertificateHash(former.Certificate().Raw)}
	await := func(what string, is func(*inventory.State) bool) {
		t.Helper()
		wake, cancel := s.mirror.Subscribe()
		defer cancel()
		for deadline := time.After(time.Minute); !is(s.mirror.State()); {
			select {
			case <-wake:
			case <-deadline:
				t.Fatal(what)
			}
		}
	}
	await("lb1 does not say that the authority has ended", func(st *inventory.State) bool {
		return st.Nodes.Get("lb1").Authorities.Ended == ended.Ended
	})
	s.issue(t, "alice", pb.Role_ROLE_VIEWER)
	if n := len(s.mirror.State().Authority.Certificates); n != 2 {
		t.Errorf("one node alone ended an authority: %d are left", n)
	}
	c.report(&inventory.Node{Name: "lb2", HAProxy: "running", Authorities: ended})
	await("the former authority does not end", func(st *inventory.State) bool { return len(st.Authority.Certificates) == 1 })
}

// TestAuthorityAfterMove: a store without the CA gets a new one automatically, without the old key. The node keeps its
// certificate, by which clients recognise it, until the former authority is retired.
func TestAuthorityAfterMove(t *testing.T) {
	c, s := reporting(t, server.Options{})
	alice := s.newClient(t, "alice")
	former := s.mirror.State().Authority
	_, remove := inventory.Delete(keys, former)
	c.commit(inventory.Txn{Ops: []inventory.Op{remove}})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		kept := must(authority.OpenNodeCertificate(s.file))
		if kept.Issuer() != inventory.CertificateHash(former.Signer()) {
			t.Fatal("the node has another certificate, by which clients do not recognise it")
		}
		if len(kept.Authorities()) == 2 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the node does not know the newest authority")
		}
	}
	until := must(s.access.GetAuthority(t.Context(), &pb.GetAuthorityRequest{})).RefreshTime.AsTime()
	if until.Before(time.Now().Add(21*24*time.Hour)) || until.After(time.Now().Add(30*24*time.Hour)) {
		t.Errorf("clients have until %v", until)
	}
	bob := s.newClient(t, "bob")
	for _, one := range []client{alice, bob} {
		if err := callAs(t, one.connect(t, s)); err != nil {
			t.Error(err)
		}
	}
	bob.root = must(s.access.RetireAuthorities(t.Context(), &pb.RetireAuthoritiesRequest{})).Authority.CertificatePem
	if err := callAs(t, bob.connect(t, s)); err != nil {
		t.Error(err)
	}
	eventuallyRefused(t, s, alice)
}

func TestAuthorityFromTheFuture(t *testing.T) {
	c, s := reporting(t, server.Options{})
	earlier := s.newClient(t, "alice")
	record := *s.mirror.State().Authority
	former := must(authority.Parse(record.Signer(), record.Key))
	next := must(authority.New("test", time.Now().AddDate(0, 0, 400)))
	must(must(authority.ParseBundle(&record)).Rotate(former, next)).Encode(&record)
	record.Key = next.Key()

	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, &record, 0)}})
	s.awaitIssuer(t)

	for name, caller := range map[string]client{"from before the rotation": earlier, "from after it": s.newClient(t, "bob")} {
		if err := callAs(t, caller.connect(t, s)); err != nil {
			t.Errorf("a client %s: got %v, want no error", name, err)
		}
	}
	_, err := s.access.RetireAuthorities(t.Context(), &pb.RetireAuthoritiesRequest{})
	if got := len(s.mirror.State().Authority.Certificates); got != 2 {
		t.Errorf("got %d CAs after retiring (error: %v), want the previous one to stay", got, err)
	}
}
