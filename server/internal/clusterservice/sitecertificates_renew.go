package clusterservice

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// RenewSiteCertificate implements pb.ClusterServiceServer.
func (s *Service) RenewSiteCertificate(ctx context.Context, req *pb.RenewSiteCertificateRequest) (*pb.RenewSiteCertificateResponse, error) {
	host := inventory.CanonicalHost(req.GetHost())
	if host == "" {
		return nil, api.Invalid("host", "", "is missing: give a name that `doproxy https` lists")
	}
	m := txn.For(req, "renew the certificate of "+host)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.RenewSiteCertificateResponse], err error) {
		stored, wanted := st.SiteCertificates.Get(host), st.SiteNames()
		if stored == nil || stored.Chain == "" {
			return d, noSiteCertificate(st, host)
		}
		if stored.Custom || req.GetRevoke() && inventory.IsCustomDirectory(stored.Directory) {
			return d, api.Invalid("host", host, "has a custom certificate: renew or revoke it at its CA, then run `doproxy https add`")
		}
		isRenewable := slices.Contains(wanted, host) && stored.Unwanted.IsZero()
		if !isRenewable && !req.GetRevoke() {
			return d, api.Invalid("host", host, "no longer needs a certificate of its own: it can be revoked, but not renewed")
		}
		next := *stored
		next.RenewNumber, next.RetryAt, next.Reason = next.Number, time.Time{}, ""
		if req.GetRevoke() && !slices.ContainsFunc(next.Revocations, func(r inventory.SiteRevocation) bool { return r.Chain == next.Chain }) {
			next.Order = nil // its key may have leaked too
			next.Revocations = append(slices.Clone(next.Revocations), inventory.SiteRevocation{
				Requested: timing.StampNow(), Directory: next.Directory, Chain: next.Chain, Key: next.Key, Ends: next.Ends,
			})
		}
		d.Txn.Add(inventory.Put(s.Store.Keys, &next))
		c := view.SiteCertificate(st, host, hostcert.New(st, time.Now()))
		c.RenewalRequested, c.RevocationPending = isRenewable, len(next.Revocations) > 0
		d.Operation = txn.Awaiting(change.ForCertificates(host)...)
		d.Result = &pb.RenewSiteCertificateResponse{Certificate: c}
		return d, nil
	})
	return out.Result, err
}

func noSiteCertificate(st *inventory.State, host string) error {
	fix := "`doproxy https` lists the certificates"
	if wildcard := inventory.CoveringName(st.SiteNames(), host); wildcard != "" {
		fix = "name the wildcard " + wildcard + ", which covers it"
	} else if slices.Contains(certificateFileNames(st), host) {
		fix = "it is served from haproxy.certificate, so use the tool that issued that file"
	}
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonCertificateNotFound, Missing: []string{"siteCertificates/" + host},
		Message: "ingress.https has no certificate for " + host + ": " + fix}
}
