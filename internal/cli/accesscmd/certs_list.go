package accesscmd

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func serialOf(name string) string { return strings.TrimPrefix(name, "certificates/") }

func listCertificates(s *session.Session) ([]*doproxyv1.Certificate, error) {
	res, err := s.ListCertificates(s.Ctx, &doproxyv1.ListCertificatesRequest{})
	return res.GetCertificates(), err
}

func runCertsList(s *session.Session, _ []string) error {
	certificates, err := listCertificates(s)
	if err != nil {
		return err
	}
	if s.Op == "certs" && s.Format != "json" { // the earlier name of client-cert, which other tools use for sites
		s.Noticef("certs lists the API's client certificates; for your sites' TLS certificates, run `doproxy https list`")
	}
	return session.ShowList(s, "certificates", certificates, view.ClientCertificateColumns(s.Options.Now()), nil,
		"There are no client certificates. Issue one with `doproxy client-cert issue`.")
}

func revokeCertificate(s *session.Session, name string) (*doproxyv1.RevokeCertificateResponse, error) {
	res, err := s.RevokeCertificate(s.Ctx, &doproxyv1.RevokeCertificateRequest{Name: name})
	if isAlreadyRevoked(err) {
		return &doproxyv1.RevokeCertificateResponse{Certificate: &doproxyv1.Certificate{Name: name, Subject: serialOf(name)}}, nil
	}
	return res, err
}

// revokeCertificates revokes certificates by serial number or by subject.
func revokeCertificates(s *session.Session, who string) ([]*doproxyv1.Certificate, error) {
	if serialPattern.MatchString(who) {
		res, err := revokeCertificate(s, "certificates/"+who)
		if err == nil {
			return []*doproxyv1.Certificate{res.GetCertificate()}, nil
		}
		if client.ReasonOf(err) != api.ReasonCertificateNotFound {
			return nil, err
		}
	}
	res, err := s.RevokeCertificates(s.Ctx, &doproxyv1.RevokeCertificatesRequest{Subject: who})
	if isAlreadyRevoked(err) {
		return nil, nil
	}
	return res.GetCertificates(), err
}

// serialPattern matches serial numbers. A subject can match too, so subjects are tried next.
var serialPattern = regexp.MustCompile(`^[0-9a-f]{32}$`)

func runCertsRevoke(s *session.Session, args []string) error {
	who := serialOf(args[0])
	revoked, err := revokeCertificates(s, who)
	switch {
	case client.ReasonOf(err) == api.ReasonCertificateNotFound:
		certificates, _ := listCertificates(s)
		question := suggest.Question(who, output.Names(certificates, (*doproxyv1.Certificate).GetSubject))
		return clierr.New(clierr.ExitNotFound, fmt.Errorf("no certificate has that name or serial number%s", question),
			"see `doproxy client-cert list`")
	case err != nil:
		return err
	}
	which := "the certificates" // the response that listed them was lost
	if len(revoked) > 0 {
		which, who = view.Counted(len(revoked), "certificate"), revoked[0].GetSubject()
	}
	return s.Showf(map[string]any{"revoked": output.ProtoList(revoked)}, "Revoked %s of %s: calls with %s are now rejected.\n",
		which, who, output.If(len(revoked) == 1, "it", "them"))
}

func subjectCandidates(s *session.Session, _ []string) []string {
	certificates, _ := listCertificates(s)
	return output.Names(certificates, func(one *doproxyv1.Certificate) string {
		return one.GetSubject() + "\t" + view.Grant(one.GetRole(), one.GetPools())
	})
}
