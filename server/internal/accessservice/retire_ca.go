package accessservice

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// renewTimeout is how long nodes have to renew their certificates before previous CAs are retired.
const renewTimeout = 30 * time.Second

// RetireAuthorities implements pb.AccessServiceServer. It marks the previous CAs as retiring, and removes them once no node serves
// their certificates. After an interruption they remain trusted, and a retry continues.
func (s *Service) RetireAuthorities(ctx context.Context, req *pb.RetireAuthoritiesRequest) (*pb.RetireAuthoritiesResponse, error) {
	identity := auth.FromContext(ctx)
	announce := txn.For(req, "announce the retirement of CAs")
	out, err := txn.Run(ctx, s.Store, announce, func(st *inventory.State) (d txn.Decision[*pb.RetireAuthoritiesResponse], err error) {
		known := st.Authority
		switch {
		case known == nil:
			return d, errNoAuthority
		case len(known.Certificates) < 2:
			return d, authorityRefused("the cluster has no previous CA to retire: replace the current CA first with doproxy cluster " +
				"rotate-ca")
		}
		if err := checkSignerHasBegun(known); err != nil {
			return d, err
		}
		d.Result = retirement(st)
		if req.GetEtag() != "" && req.GetEtag() != d.Result.GetEtag() {
			return d, apierror.PlanChanged(d.Result.GetEtag())
		}
		next := *known
		next.Retiring = true
		d.Txn.Add(inventory.Put(s.Store.Keys, &next))
		return d, nil
	})
	if err != nil || req.GetValidateOnly() {
		return out.Result, err
	}
	if err := s.awaitRenewal(ctx); err != nil {
		return nil, err
	}
	retire := txn.Mutation{Target: "retire previous CAs"}
	out, err = txn.Run(ctx, s.Store, retire, func(st *inventory.State) (d txn.Decision[*pb.RetireAuthoritiesResponse], err error) {
		if st.Authority == nil || !st.Authority.Retiring || retirement(st).GetEtag() != out.Result.GetEtag() {
			return d, authorityRefused("another request changed the CAs concurrently: see doproxy client-cert authority")
		}
		d.Result = retirement(st)
		next := retired(st.Authority)
		d.Txn.Add(inventory.Put(s.Store.Keys, next))
		d.Event = &inventory.Event{Type: condition.AccessAuthoritiesRetired,
			Message: fmt.Sprintf("%s retired %d previous API CAs and their %d client certificates",
				identity.Name, len(st.Authority.Certificates)-1, len(d.Result.GetCertificates()))}
		return d, nil
	})
	return out.Result, err
}

// checkSignerHasBegun rejects a CA that was made while a clock was ahead. It works only through the CAs before it.
func checkSignerHasBegun(known *inventory.Authority) error {
	signer, err := x509.ParseCertificate(known.Signer())
	if err != nil {
		return err
	}
	if time.Now().Before(signer.NotBefore) {
		return authorityRefused(fmt.Sprintf("the current CA is not valid before %s, so no client could connect without the previous one: "+
			"check the clock, and run doproxy cluster rotate-ca again", signer.NotBefore.Format(time.DateTime)))
	}
	return nil
}

// retired returns the record without previous CAs.
func retired(known *inventory.Authority) *inventory.Authority {
	left := *known
	left.Certificates, left.CrossCertificates, left.Retiring = [][]byte{known.Signer()}, nil, false
	return &left
}

// retirement describes the effect of retiring the previous CAs now.
func retirement(st *inventory.State) *pb.RetireAuthoritiesResponse {
	left := retired(st.Authority)
	return &pb.RetireAuthoritiesResponse{
		Authority:    authorityToProto(left),
		Certificates: listCertificates(st, func(c *inventory.Certificate) bool { return st.Authority.Trusts(c) && !left.Trusts(c) }),
		Etag:         inventory.CertificateHash(bytes.Join(st.Authority.Certificates, nil)),
	}
}

// awaitRenewal waits until no node serves a certificate from a previous CA.
func (s *Service) awaitRenewal(ctx context.Context) error {
	wake, cancel := s.Store.Mirror.Subscribe()
	defer cancel()
	deadline := time.NewTimer(renewTimeout)
	defer deadline.Stop()
	for {
		var late []string
		st := s.Store.Mirror.State()
		if st.Authority == nil {
			return errNoAuthority
		}
		for _, n := range st.Nodes.All() {
			if n.Authorities.Issuer != "" && n.Authorities.Issuer != inventory.CertificateHash(st.Authority.Signer()) {
				late = append(late, n.Name)
			}
		}
		if len(late) == 0 {
			return nil
		}
		select {
		case <-wake:
		case <-deadline.C:
			return authorityRefused(fmt.Sprintf("%s did not renew the API certificate within %s, so nothing was retired: fix the error in "+
				"the agent's log or stop that agent, then retry", strings.Join(late, ", "), renewTimeout))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
