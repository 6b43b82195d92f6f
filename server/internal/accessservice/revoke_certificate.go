package accessservice

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// maxRevoked limits the revocations in one transaction, leaving room for guards. Earlier versions allowed more certificates per
// subject.
const maxRevoked = inventory.MaxOps - 8

// RevokeCertificate implements pb.AccessServiceServer. It revokes the whole renewal chain, which shares one key.
func (s *Service) RevokeCertificate(ctx context.Context, req *pb.RevokeCertificateRequest) (*pb.RevokeCertificateResponse, error) {
	serial, ok := strings.CutPrefix(req.GetName(), "certificates/")
	if !ok || serial == "" || strings.Contains(serial, "/") {
		return nil, api.Invalid("name", req.GetName(), `must be "certificates/" and the certificate's serial number, in hex`)
	}
	var named *inventory.Certificate
	// Older clients revoke a list of certificates one by one, so the other records must remain.
	isDeleted := func(one *inventory.Certificate) bool { return one.Serial == serial }
	_, err := s.revokeCertificates(ctx, serial, isDeleted, func(st *inventory.State) ([]*inventory.Certificate, error) {
		if named = st.Certificates.Get(serial); named == nil {
			return nil, &api.Error{Code: codes.NotFound, Reason: api.ReasonCertificateNotFound, Missing: []string{req.GetName()},
				Message: fmt.Sprintf("certificate %s not found: list certificates with doproxy client-cert list", serial)}
		}
		return append(renewalsOf(st, named), named), nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.RevokeCertificateResponse{Certificate: certificateToProto(named)}, nil
}

// RevokeCertificates implements pb.AccessServiceServer.
func (s *Service) RevokeCertificates(ctx context.Context, req *pb.RevokeCertificatesRequest) (*pb.RevokeCertificatesResponse, error) {
	subject := req.GetSubject()
	if inventory.ValidName(subject) != nil {
		return nil, api.Invalid("subject", subject, "must be 1 to 40 of a-z, 0-9 and inner hyphens")
	}
	if _, err := s.Store.CatchUp(ctx); err != nil { // another node may have issued one a moment ago
		return nil, err
	}
	isBegun := false
	isDeleted := func(*inventory.Certificate) bool { return true }
	revoked, err := s.revokeCertificates(ctx, subject, isDeleted, func(st *inventory.State) (found []*inventory.Certificate, err error) {
		for _, one := range st.Certificates.All() {
			if one.Name == subject && !one.IsRevoked() {
				found = append(found, one)
			}
		}
		if len(found) == 0 && !isBegun {
			return nil, &api.Error{Code: codes.NotFound, Reason: api.ReasonCertificateNotFound, Missing: []string{subject},
				Message: fmt.Sprintf("no certificate found for %s: list certificates with doproxy client-cert list", subject)}
		}
		isBegun = true
		return found, nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(revoked, compareCertificates)
	response := &pb.RevokeCertificatesResponse{}
	for _, one := range revoked {
		response.Certificates = append(response.Certificates, certificateToProto(one))
	}
	return response, nil
}

// revokeCertificates revokes the certificates that find returns, maxRevoked per transaction. A concurrent renewal causes a conflict:
// either it fails, or find runs again and returns the new certificate too. Records are deleted if isDeleted says so, and otherwise
// marked.
func (s *Service) revokeCertificates(ctx context.Context, target string, isDeleted func(*inventory.Certificate) bool,
	find func(*inventory.State) ([]*inventory.Certificate, error)) (revoked []*inventory.Certificate, err error) {
	identity := auth.FromContext(ctx)
	for isLast := false; !isLast; {
		revoke := txn.Mutation{Target: "revoke certificate " + target}
		out, err := txn.Run(ctx, s.Store, revoke, func(st *inventory.State) (d txn.Decision[[]*inventory.Certificate], err error) {
			found, err := find(st)
			if err != nil {
				return d, err
			}
			isLast = len(found) <= maxRevoked
			d.Result = found[:min(len(found), maxRevoked)]
			now := timing.StampNow()
			for _, one := range d.Result {
				if isDeleted(one) {
					d.Txn.Add(inventory.Delete(s.Store.Keys, one))
					continue
				}
				former := *one
				former.Revoke(now)
				d.Txn.Add(inventory.Put(s.Store.Keys, &former))
			}
			d.Event = revocationEvent(d.Result, identity.Name)
			return d, nil
		})
		if err != nil {
			return nil, err
		}
		revoked = append(revoked, out.Result...)
	}
	return revoked, nil
}

func revocationEvent(revoked []*inventory.Certificate, by string) *inventory.Event {
	if len(revoked) == 0 {
		return nil
	}
	one := revoked[len(revoked)-1]
	message := fmt.Sprintf("certificate %s (%s) was revoked by %s", one.Name, one.Serial, by)
	if len(revoked) > 1 {
		message = fmt.Sprintf("%d certificates of %s were revoked by %s", len(revoked), one.Name, by)
	}
	return &inventory.Event{Type: condition.AccessCertificateRevoked, Message: message}
}

// renewalsOf returns the other unrevoked certificates of a renewal chain. Earlier versions did not record chains, so it includes every
// later certificate that the subject issued to itself.
func renewalsOf(st *inventory.State, one *inventory.Certificate) (others []*inventory.Certificate) {
	origins := map[string]bool{one.FirstSerial(): true}
	for _, other := range st.Certificates.All() {
		if other.Origin == "" && other.Name == one.Name && other.Creator == "certificate:"+one.Name && other.Created.After(one.Created) {
			origins[other.Serial] = true
		}
	}
	for _, other := range st.Certificates.All() {
		if origins[other.FirstSerial()] && other.Serial != one.Serial && !other.IsRevoked() {
			others = append(others, other)
		}
	}
	return others
}
