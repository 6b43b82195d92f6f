package server_test

import (
	"crypto/ecdsa"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/testutil/poll"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
)

// holder is a client with a certificate.
type holder struct {
	s    *secured
	key  *ecdsa.PrivateKey
	name string // certificates/{serial}
	conn *grpc.ClientConn
}

func (s *secured) holder(t *testing.T, key *ecdsa.PrivateKey, issued *pb.IssueCertificateResponse) *holder {
	t.Helper()
	return &holder{s, key, issued.Certificate.Name, s.dial(t, key, issued.CertificatePem)}
}

// issued returns a client whose certificate was issued two days ago.
func (s *secured) issued(t *testing.T, c *cluster, subject string) *holder {
	t.Helper()
	key, issued := s.issue(t, subject, pb.Role_ROLE_VIEWER)
	h := s.holder(t, key, issued)
	s.age(t, c, h.name)
	return h
}

// age puts the issue of a certificate two days back.
func (s *secured) age(t *testing.T, c *cluster, name string) {
	t.Helper()
	record := *s.mirror.State().Certificates.Get(strings.TrimPrefix(name, "certificates/"))
	record.Created = record.Created.Add(-48 * time.Hour)
	var txn inventory.Txn
	txn.Add(inventory.Put(keys, &record))
	c.commit(txn)
	eventually(t, "the mirror has the record", func() bool {
		return s.mirror.State().Certificates.Get(record.Serial).Created.Equal(record.Created)
	})
}

var eventually = poll.Pace{Interval: time.Millisecond, Timeout: time.Minute}.Until

func (h *holder) renew(t *testing.T) (*holder, error) {
	t.Helper()
	response, err := pb.NewAccessServiceClient(h.conn).RenewCertificate(t.Context(), &pb.RenewCertificateRequest{Request: requestOf(h.key)})
	if err != nil {
		return nil, err
	}
	return h.s.holder(t, h.key, response), nil
}

func (h *holder) call(t *testing.T) error {
	t.Helper()
	_, err := pb.NewAccessServiceClient(h.conn).GetIdentity(t.Context(), &pb.GetIdentityRequest{})
	return err
}

// TestRenewals: however often a client has its certificate renewed, there is one more for a day, one event and one entry of the trail.
func TestRenewals(t *testing.T) {
	c, s := newSecured(t, server.Options{})
	first := s.issued(t, c, "alice")
	c.trail.take()
	last, name := first, ""
	for range 20 {
		next := must(last.renew(t))
		if name == "" {
			name = next.name
		}
		if next.name != name || next.name == first.name {
			t.Fatalf("renewed to %s, then to %s", name, next.name)
		}
		if err := next.call(t); err != nil {
			t.Fatal(err)
		}
		last = next
		if again := must(first.renew(t)); again.name != name { // its answer was lost
			t.Fatalf("the first one was renewed to %s, then to %s", name, again.name)
		}
	}
	list := must(s.access.ListCertificates(t.Context(), &pb.ListCertificatesRequest{})).Certificates
	if len(list) != 2 || time.Until(list[1].ExpireTime.AsTime()) > 24*time.Hour || time.Until(list[0].ExpireTime.AsTime()) < 24*time.Hour {
		t.Errorf("the list is %v", list)
	}
	if entries := c.trail.take(); len(entries) != 1 {
		t.Errorf("the trail has %+v", entries)
	}
	if m := list[0]; m.Subject != "alice" || m.Role != pb.Role_ROLE_VIEWER || m.Creator != "user:root" {
		t.Errorf("renewed as %v", m)
	}

	_, other := newKey()
	_, err := pb.NewAccessServiceClient(first.conn).RenewCertificate(t.Context(), &pb.RenewCertificateRequest{Request: other})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
}

// TestRevokeWhileRenewed: no order of revocations and renewals leaves somebody a certificate that is valid.
func TestRevokeWhileRenewed(t *testing.T) {
	c, s := newSecured(t, server.Options{})
	byName := func() error {
		_, err := s.access.RevokeCertificates(t.Context(), &pb.RevokeCertificatesRequest{Subject: "alice"})
		return err
	}
	bySerial := func(name string) error {
		_, err := s.access.RevokeCertificate(t.Context(), &pb.RevokeCertificateRequest{Name: name})
		return err
	}
	for what, revoke := range map[string]func(*holder) error{
		"by name":   func(*holder) error { return byName() },
		"by serial": func(h *holder) error { return bySerial(h.name) },
		// As earlier versions of the command do.
		"one by one": func(*holder) error {
			for _, one := range must(s.access.ListCertificates(t.Context(), &pb.ListCertificatesRequest{})).Certificates {
				if err := bySerial(one.Name); one.Subject == "alice" && err != nil {
					return fmt.Errorf("%s: %w", one.Name, err)
				}
			}
			return nil
		},
	} {
		t.Run(what, func(t *testing.T) {
			h := s.issued(t, c, "alice")
			var renewed *holder
			during := func() { renewed = must(h.renew(t)) }
			s.beforeCommit.Store(&during)
			if err := revoke(h); err != nil {
				t.Fatal(err)
			}
			wantProblem(t, h.call(t), codes.Unauthenticated, api.ReasonCertificateInvalid)
			wantProblem(t, renewed.call(t), codes.Unauthenticated, api.ReasonCertificateInvalid)

			h = s.issued(t, c, "alice")
			var revoked error
			during = func() { revoked = revoke(h) }
			s.beforeCommit.Store(&during)
			if _, err := h.renew(t); err == nil || revoked != nil {
				t.Errorf("renewed while it was revoked (%v)", revoked)
			}

			h = s.issued(t, c, "alice")
			renewed = must(h.renew(t))
			if err := revoke(renewed); err != nil {
				t.Fatal(err)
			}
			wantProblem(t, h.call(t), codes.Unauthenticated, api.ReasonCertificateInvalid)
			if list := must(s.access.ListCertificates(t.Context(), &pb.ListCertificatesRequest{})).Certificates; len(list) > 0 {
				t.Errorf("left are %v", list)
			}
		})
	}
	wantProblem(t, byName(), codes.NotFound, api.ReasonCertificateNotFound)
}

// TestManyCertificates: earlier versions let a client have hundreds. They block nobody else, and go at once.
func TestManyCertificates(t *testing.T) {
	c, s := newSecured(t, server.Options{})
	h := s.issued(t, c, "alice")
	first := s.mirror.State().Certificates.Get(strings.TrimPrefix(h.name, "certificates/"))
	const many = 300
	for i := 0; i < many; {
		var txn inventory.Txn
		for ; i < many && len(txn.Ops) < 100; i++ {
			one := inventory.Certificate{Serial: fmt.Sprintf("%032x", i), Hash: "x", Name: "alice", Role: inventory.RoleViewer,
				Creator: "certificate:alice", Created: first.Created.Add(48*time.Hour + time.Duration(i)), Expires: first.Expires}
			txn.Add(inventory.Put(keys, &one))
		}
		c.commit(txn)
	}
	eventually(t, "the mirror has all certificates", func() bool { return s.mirror.State().Certificates.Len() == many+1 })
	_, request := newKey()
	_, err := s.access.IssueCertificate(t.Context(), &pb.IssueCertificateRequest{
		Certificate: &pb.Certificate{Subject: "alice", Role: pb.Role_ROLE_VIEWER}, Request: request,
	})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonInventoryFull)
	s.issue(t, "bob", pb.Role_ROLE_VIEWER)
	must(h.renew(t))
	if got := must(s.access.RevokeCertificate(t.Context(), &pb.RevokeCertificateRequest{Name: h.name})).Certificate; got.Subject != "alice" {
		t.Errorf("revoked %v", got)
	}
	if list := must(s.access.ListCertificates(t.Context(), &pb.ListCertificatesRequest{})).Certificates; len(list) != 1 || list[0].Subject != "bob" {
		t.Errorf("left are %d, the first is %v", len(list), list[0])
	}
}
