package cli

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func serialOf(name string) string { return strings.TrimPrefix(name, "certificates/") }

func (s *session) listCertificates() ([]*doproxyv1.Certificate, error) {
	res, err := s.ListCertificates(s.ctx, &doproxyv1.ListCertificatesRequest{})
	return res.GetCertificates(), err
}

func (c *commands) certsListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the client certificates issued by the cluster's CA",
		Example: "  doproxy certs list\n  doproxy certs list -o json | jq -r '.certificates[].subject'",
		RunE: c.run(func(s *session, _ []string) error {
			certificates, err := s.listCertificates()
			if err != nil {
				return err
			}
			return list(s, "certificates", certificates, view.ClientCertificateColumns(s.opts.Now()), nil,
				"There are no client certificates. Issue one with `doproxy certs issue`.")
		}),
	}
}

func (s *session) revokeCertificate(name string) (*doproxyv1.RevokeCertificateResponse, error) {
	res, err := s.RevokeCertificate(s.ctx, &doproxyv1.RevokeCertificateRequest{Name: name})
	if s.isGone(err) {
		return &doproxyv1.RevokeCertificateResponse{Certificate: &doproxyv1.Certificate{Name: name, Subject: serialOf(name)}}, nil
	}
	return res, err
}

// revokeCertificates revokes those of a name, or the one with this serial number.
func (s *session) revokeCertificates(who string) ([]*doproxyv1.Certificate, error) {
	if serialPattern.MatchString(who) {
		res, err := s.revokeCertificate("certificates/" + who)
		if err == nil {
			return []*doproxyv1.Certificate{res.GetCertificate()}, nil
		}
		if client.ReasonOf(err) != api.ReasonCertificateNotFound {
			return nil, err
		}
	}
	res, err := s.RevokeCertificates(s.ctx, &doproxyv1.RevokeCertificatesRequest{Subject: who})
	if s.isGone(err) {
		return nil, nil
	}
	return res.GetCertificates(), err
}

// serialPattern matches serial numbers, and a few names, which are tried next.
var serialPattern = regexp.MustCompile(`^[0-9a-f]{32}$`)

func (c *commands) certsRevokeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "revoke NAME", Short: "Revoke client certificates immediately, including for calls in progress",
		Long: `Revoke all certificates of NAME, including renewals in progress. Given a serial number,
revoke that certificate and its renewals.`,
		Example: "  doproxy certs revoke alice",
		ValidArgsFunction: c.offer(1, func(s *session, _ []string) []string {
			certificates, _ := s.listCertificates()
			return wordsOf(certificates, func(one *doproxyv1.Certificate) string {
				return one.GetSubject() + "\t" + grantText(one.GetRole(), one.GetPools())
			})
		}),
		RunE: c.run(func(s *session, args []string) error {
			who := serialOf(args[0])
			revoked, err := s.revokeCertificates(who)
			switch {
			case client.ReasonOf(err) == api.ReasonCertificateNotFound:
				certificates, _ := s.listCertificates()
				question := suggest.Question(who, wordsOf(certificates, (*doproxyv1.Certificate).GetSubject))
				return exitWith(ExitNotFound, fmt.Errorf("no certificate has that name or serial number%s", question),
					"see `doproxy certs list`")
			case err != nil:
				return err
			}
			which := "the certificates" // the answer that has them was lost
			if len(revoked) > 0 {
				which, who = view.Counted(len(revoked), "certificate"), revoked[0].GetSubject()
			}
			return s.outcome(map[string]any{"revoked": protoList(revoked)}, "Revoked %s of %s: calls with %s are now rejected.\n",
				which, who, either(len(revoked) == 1, "it", "them"))
		}),
	}
}
