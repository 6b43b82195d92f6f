package cli

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// restoreBatch is how many certificates RestoreSiteCertificates takes in one request.
const restoreBatch = 50

// restoreCertificates shows which of a backup's certificates the cluster lacks, asks, and stores them with the ACME account. It runs before
// the settings and pools are applied: the leader would otherwise order certificates for their names.
func (s *session) restoreCertificates(doc *Document, how *applying) error {
	if doc.Certificates == nil {
		return nil
	}
	if s.op != "restore" {
		s.warnf("%s ignores the certificates in %s: `doproxy restore` brings them back", s.op, clean(how.file))
		return nil
	}
	what, err := s.sendCertificates(doc.Certificates, true)
	switch {
	case status.Code(err) == codes.Unimplemented:
		s.warnf("this node's version cannot restore the backup's certificates: upgrade it, and restore again")
		return nil
	case err != nil || what == "":
		return err
	case how.dryRun:
		s.tell("Would restore " + what + ".\n")
		return nil
	case !how.yes:
		if err := s.agree("Restore "+what+how.target+"?", "look with --dry-run, then "+how.unasked); err != nil {
			return err
		}
	}
	if what, err = s.sendCertificates(doc.Certificates, false); err == nil && what != "" {
		s.tell("Restored " + what + ".\n")
	}
	return err
}

// sendCertificates has the cluster store a backup's certificates, or only check them. It names what differs; empty if nothing does.
func (s *session) sendCertificates(all *doproxyv1.RestoreSiteCertificatesRequest, validate bool) (string, error) {
	batches := slices.Collect(slices.Chunk(all.GetSiteCertificates(), restoreBatch))
	if len(batches) == 0 {
		batches = append(batches, nil)
	}
	var hosts, what []string
	for _, batch := range batches {
		var res *doproxyv1.RestoreSiteCertificatesResponse
		err := s.Try(s.ctx, client.Changing, func(ctx context.Context, _ func()) (err error) {
			res, err = s.RestoreSiteCertificates(ctx,
				&doproxyv1.RestoreSiteCertificatesRequest{AcmeAccount: all.GetAcmeAccount(), SiteCertificates: batch, ValidateOnly: validate})
			return err
		})
		if err != nil {
			return "", err
		}
		if hosts = append(hosts, res.GetRestoredHosts()...); res.GetAcmeAccountRestored() {
			what = []string{"the ACME account"}
		}
	}
	if len(hosts) > 0 {
		what = append(what, countedAs(len(hosts), "certificate", "certificates")+" ("+someHosts(hosts)+")")
	}
	return strings.Join(what, " and "), nil
}
