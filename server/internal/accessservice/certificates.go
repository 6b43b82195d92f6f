package accessservice

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// maxCertificates limits client certificates, because every node keeps their records in memory.
const maxCertificates = 1000

// maxOfName limits the certificates with one subject.
const maxOfName = 50

var errNoAuthority = &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonCertificateMissing, Subject: "authority",
	Message: "the cluster has no API CA yet: set api.tls.auto in a node's doproxy.yml, or run doproxy client-cert issue"}

// GetAuthority implements pb.AccessServiceServer.
func (s *Service) GetAuthority(context.Context, *pb.GetAuthorityRequest) (*pb.Authority, error) {
	known := s.Store.Mirror.State().Authority
	if known == nil {
		return nil, errNoAuthority
	}
	return authorityToProto(known), nil
}

// authorityToProto returns the CA bundle that clients use to verify nodes.
func authorityToProto(record *inventory.Authority) *pb.Authority {
	m := &pb.Authority{CertificatePem: string(authority.EncodeDER(record.Certificates...))}
	if bundle, err := authority.ParseBundle(record); err == nil {
		if until, ok := bundle.RefreshTime(time.Now()); ok {
			m.RefreshTime = timestamppb.New(until)
		}
	}
	return m
}

// IssueCertificate implements pb.AccessServiceServer.
func (s *Service) IssueCertificate(ctx context.Context, req *pb.IssueCertificateRequest) (*pb.IssueCertificateResponse, error) {
	var v api.Violations
	wanted := req.GetCertificate()
	sshKey := wanted.GetSshPublicKey()
	if sshKey != "" && !sshKeyPattern.MatchString(sshKey) {
		return nil, api.Invalid("certificate.ssh_public_key", "", `must be "ssh-ed25519", a space and the key, without a comment`)
	}
	if name := auth.FromContext(ctx).Invitation; name != "" {
		return s.issue(ctx, &inventory.Certificate{Name: name, SSHKey: sshKey}, req.GetRequest())
	}
	v.Check(inventory.ValidName(wanted.GetSubject()) == nil, "certificate.subject", wanted.GetSubject(),
		"must be 1 to 40 of a-z, 0-9 and inner hyphens")
	role, pools, err := parseGrant(&v, "certificate", wanted.GetRole(), wanted.GetPools())
	if err != nil {
		return nil, err
	}
	if err := v.Err(); err != nil {
		return nil, err
	}
	return s.issue(ctx, &inventory.Certificate{Name: wanted.GetSubject(), Role: role, Pools: pools, SSHKey: sshKey}, req.GetRequest())
}

// issue signs a client certificate and stores its permissions.
func (s *Service) issue(ctx context.Context, record *inventory.Certificate, request []byte) (*pb.IssueCertificateResponse, error) {
	parsed, err := authority.ParseRequest(request)
	if err != nil {
		return nil, api.Invalid("request", "", err.Error())
	}
	if _, err := s.ensureCA(ctx); err != nil {
		return nil, err
	}
	identity := auth.FromContext(ctx)
	now := timing.StampNow()
	issue := txn.Mutation{Target: "issue certificate " + record.Name}
	out, err := txn.Run(ctx, s.Store, issue, func(st *inventory.State) (d txn.Decision[*pb.IssueCertificateResponse], err error) {
		if err := s.redeemInvitation(&identity, st, &d.Txn, record); err != nil {
			return d, err
		}
		for _, pool := range record.Pools {
			if st.Pools.Get(pool) == nil {
				return d, apierror.PoolNotFound(pool)
			}
		}
		issued, err := s.signClient(ctx, st, &d.Txn, record, parsed, now)
		if err != nil {
			return d, err
		}
		valid, ofName := 0, 0
		for _, other := range st.Certificates.All() {
			switch {
			case !other.HasExpired(now) && len(other.Successor) > 0: // its renewal is counted instead
			case !other.HasExpired(now) && st.Authority.Trusts(other):
				valid++
				if other.Name == record.Name {
					ofName++
				}
			case len(d.Txn.Ops) < txn.MaxPruned:
				d.Txn.Add(inventory.Delete(s.Store.Keys, other))
			}
		}
		if valid >= maxCertificates {
			return d, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonInventoryFull, Subject: "certificates",
				Message: fmt.Sprintf("the limit of %d certificates is reached: revoke unused certificates (doproxy client-cert list)",
					maxCertificates)}
		}
		if ofName >= maxOfName {
			return d, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonInventoryFull, Subject: "certificates",
				Message: fmt.Sprintf("the limit of %d certificates for %s is reached: revoke them (doproxy client-cert revoke %[2]s), or use "+
					"another name", maxOfName, record.Name)}
		}
		d.Txn.Add(inventory.Put(s.Store.Keys, record))
		d.Event = &inventory.Event{Type: condition.AccessCertificateIssued,
			Message: fmt.Sprintf("certificate %s (%s) was issued by %s: role %s%s",
				record.Name, record.Serial, identity.Name, record.Role, limitedTo(record.Pools))}
		d.Result = &pb.IssueCertificateResponse{
			Certificate: certificateToProto(record), CertificatePem: string(authority.EncodeDER(issued.Raw)),
			AuthorityPem: authorityToProto(st.Authority).CertificatePem,
		}
		return d, nil
	})
	return out.Result, err
}

// signClient signs a client certificate and adds its serial number and hash to the record. The transaction fails if the CA changes
// concurrently.
func (s *Service) signClient(ctx context.Context, st *inventory.State, tx *inventory.Txn, record *inventory.Certificate,
	request *x509.CertificateRequest, now time.Time) (*x509.Certificate, error) {
	if st.Authority == nil {
		return nil, errNoAuthority // it was deleted a moment ago
	}
	guard, _ := inventory.Put(s.Store.Keys, st.Authority)
	tx.Guards = append(tx.Guards, guard)
	signer, err := s.openCA(ctx, st.Authority)
	if err != nil {
		return nil, err
	}
	issued, err := signer.IssueClient(record.Name, request, now)
	if err != nil {
		return nil, err
	}
	identity := auth.FromContext(ctx)
	record.Serial, record.Hash = authority.Serial(issued), auth.CertificateHash(issued)
	record.Authority = inventory.CertificateHash(st.Authority.Signer())
	record.Created, record.Expires, record.Creator = now, issued.NotAfter, cmp.Or(record.Creator, identity.Name)
	return issued, nil
}

// ListCertificates implements pb.AccessServiceServer.
func (s *Service) ListCertificates(context.Context, *pb.ListCertificatesRequest) (*pb.ListCertificatesResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	return &pb.ListCertificatesResponse{Certificates: listCertificates(st, st.Authority.Trusts)}, nil
}

// listCertificates returns the matching client certificates, sorted by name.
func listCertificates(st *inventory.State, fits func(*inventory.Certificate) bool) (list []*pb.Certificate) {
	var all []*inventory.Certificate
	for _, one := range st.Certificates.All() {
		if fits(one) && !one.IsRevoked() {
			all = append(all, one)
		}
	}
	slices.SortFunc(all, compareCertificates)
	for _, one := range all {
		list = append(list, certificateToProto(one))
	}
	return list
}

// compareCertificates orders certificates by name, then newest first.
func compareCertificates(a, b *inventory.Certificate) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), b.Created.Compare(a.Created), strings.Compare(a.Serial, b.Serial))
}

func certificateToProto(c *inventory.Certificate) *pb.Certificate {
	return &pb.Certificate{
		Name: "certificates/" + c.Serial, Subject: c.Name, Role: auth.RoleToProto(c.Role), Pools: poolNames(c.Pools),
		ExpireTime: timestamppb.New(c.Expires), CreateTime: timestamppb.New(c.Created), Creator: c.Creator, SshPublicKey: c.SSHKey,
		AllowApply: c.AllowApply,
	}
}
