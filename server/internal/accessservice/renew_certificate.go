package accessservice

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/transport"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// renewalInterval is both the minimum age for a renewal and how long the renewed certificate stays valid. A renewal chain therefore
// has at most two valid certificates.
const renewalInterval = 24 * time.Hour

var errNothingToRenew = &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonCertificateMissing, Subject: "certificate",
	Message: "renewal requires a client certificate issued by the cluster's CA: present it (--cert-file, --key-file) and send no token"}

// RenewCertificate implements pb.AccessServiceServer. It updates the old certificate in the same transaction, so a concurrent
// revocation either prevents the renewal or covers both certificates.
func (s *Service) RenewCertificate(ctx context.Context, req *pb.RenewCertificateRequest) (*pb.IssueCertificateResponse, error) {
	identity := auth.FromContext(ctx)
	if identity.Serial == "" {
		return nil, errNothingToRenew
	}
	shown := transport.ConnectionOf(ctx).TLS.PeerCertificates[0]
	request, err := authority.ParseRequest(req.GetRequest())
	if err != nil {
		return nil, api.Invalid("request", "", err.Error())
	}
	if public, ok := shown.PublicKey.(*ecdsa.PublicKey); !ok || !public.Equal(request.PublicKey) {
		return nil, api.Invalid("request", "", "must use the key of the certificate being renewed: for a new key, ask an administrator for "+
			"a new certificate (doproxy client-cert issue)")
	}
	now := timing.StampNow()
	st := s.Store.Mirror.State()
	if latest, err := findRenewal(st, &identity, shown, now); err == nil && !latest.isDue {
		trail.FromContext(ctx).MarkReadOnly()
		return renewalResponse(st, latest), nil
	}
	if _, err := s.ensureCA(ctx); err != nil {
		return nil, err
	}
	renew := txn.Mutation{Target: "renew certificate " + identity.Serial}
	out, err := txn.Run(ctx, s.Store, renew, func(st *inventory.State) (d txn.Decision[*pb.IssueCertificateResponse], err error) {
		latest, err := findRenewal(st, &identity, shown, now)
		if err != nil {
			return d, err
		}
		if !latest.isDue {
			d.Result = renewalResponse(st, latest)
			return d, nil
		}
		former := *latest.record
		record := &inventory.Certificate{
			Name: former.Name, Role: former.Role, Pools: former.Pools, SSHKey: former.SSHKey, Origin: former.FirstSerial(), Creator: former.Creator,
			AllowApply: former.AllowApply,
		}
		issued, err := s.signClient(ctx, st, &d.Txn, record, request, now)
		if err != nil {
			return d, err
		}
		former.Successor = issued.Raw
		if end := now.Add(renewalInterval); end.Before(former.Expires) {
			former.Expires = end
		}
		d.Result = renewalResponse(st, renewal{record: record, certificate: issued})
		d.Txn.Add(inventory.Put(s.Store.Keys, &former))
		d.Txn.Add(inventory.Put(s.Store.Keys, record))
		d.Event = &inventory.Event{Type: condition.AccessCertificateIssued,
			Message: fmt.Sprintf("certificate %s (%s) was renewed: the new one is %s",
				former.Name, former.Serial, record.Serial)}
		return d, nil
	})
	return out.Result, err
}

func renewalResponse(st *inventory.State, r renewal) *pb.IssueCertificateResponse {
	return &pb.IssueCertificateResponse{
		Certificate: certificateToProto(r.record), CertificatePem: string(authority.EncodeDER(r.certificate.Raw)),
		AuthorityPem: authorityToProto(st.Authority).GetCertificatePem(),
	}
}

// renewal is the newest certificate of a renewal chain.
type renewal struct {
	record      *inventory.Certificate
	certificate *x509.Certificate
	isDue       bool // a day after issuance, or after a CA rotation
}

// findRenewal returns the latest renewal of the presented certificate, or that certificate. A client that lost the response retries
// with the old one.
func findRenewal(st *inventory.State, caller *auth.Identity, shown *x509.Certificate, now time.Time) (renewal, error) {
	r := renewal{record: st.Certificates.Get(caller.Serial), certificate: shown}
	if r.record == nil || r.record.IsRevoked() {
		return r, &api.Error{Code: codes.Unauthenticated, Reason: api.ReasonCertificateInvalid,
			Message: caller.Name + " presented a revoked certificate, which cannot be renewed"}
	}
	for len(r.record.Successor) > 0 {
		next, err := x509.ParseCertificate(r.record.Successor)
		if err != nil {
			return r, fmt.Errorf("read the renewal of %s: %w", r.record.Serial, err)
		}
		record := st.Certificates.Get(authority.Serial(next))
		if record == nil || record.IsRevoked() {
			break
		}
		r.record, r.certificate = record, next
	}
	r.isDue = now.Sub(r.record.Created) >= renewalInterval || !isSignedBy(st.Authority, r.certificate)
	return r, nil
}

// isSignedBy reports whether the signing CA issued a certificate.
func isSignedBy(known *inventory.Authority, certificate *x509.Certificate) bool {
	if known == nil {
		return false
	}
	signer, err := x509.ParseCertificate(known.Signer())
	return err == nil && certificate.CheckSignatureFrom(signer) == nil
}
