package cli

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) certsCommand() *cobra.Command {
	list := c.certsListCommand()
	cmd := &cobra.Command{
		Use: "certs", GroupID: groupAccess, Aliases: []string{"cert", "certificates"},
		Short: "Manage client certificates for the API (mTLS)",
		Example: "  doproxy certs issue --name alice --role operator --out alice\n  doproxy certs list\n" +
			"  doproxy certs revoke alice\n  doproxy certs authority > ca.crt",
		RunE: list.RunE,
	}
	cmd.AddCommand(c.certsIssueCommand(), list, c.certsRevokeCommand(), c.certsRenewCommand(), c.certsAuthorityCommand(),
		c.certsRetireCommand())
	return cmd
}

// newRequest returns a request for a certificate of a key.
func newRequest(key crypto.Signer) ([]byte, error) {
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
}

func (c *commands) certsIssueCommand() *cobra.Command {
	g, dir := grant{}, ""
	cmd := &cobra.Command{
		Use: "issue", Short: "Generate a key and issue a client certificate for it",
		Long: `Generate a private key and request a client certificate from the cluster's CA, valid for
90 days. The key never leaves this machine. The command writes DIR/NAME.crt, DIR/NAME.key
and DIR/ca.crt; the first two must not exist yet.`,
		Example: "  doproxy certs issue --name alice --role operator --out alice\n" +
			"  doproxy context add prod --server lb1:7475 --ca-file alice/ca.crt --cert-file alice/alice.crt --key-file alice/alice.key",
	}
	c.addGrantFlags(cmd, &g)
	cmd.Flags().StringVar(&dir, "out", ".", "`DIR` to write the files to")
	_ = cmd.MarkFlagDirname("out")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		wanted := &doproxyv1.Certificate{Subject: g.name}
		var err error
		if wanted.Role, wanted.Pools, err = g.check("certs issue"); err != nil {
			return err
		}
		return s.issueCertificate(wanted, dir)
	})
	return cmd
}

func (s *session) issueCertificate(wanted *doproxyv1.Certificate, dir string) error {
	const op = "certs issue"
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return usage("%s: %w", op, err)
	}
	base := filepath.Join(dir, wanted.GetSubject())
	certFile, keyFile, caFile := base+".crt", base+".key", filepath.Join(dir, "ca.crt")
	for _, file := range []string{keyFile, certFile} {
		if err := checkNothingLost(op, file, "--out"); err != nil {
			err.Fix = append(err.Fix, "to renew a certificate: `doproxy certs renew`")
			return err
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	request, err := newRequest(key)
	if err != nil {
		return err
	}
	res, err := s.IssueCertificate(s.ctx, &doproxyv1.IssueCertificateRequest{Certificate: wanted, Request: request})
	if err != nil {
		return s.notFormed("doproxy certs list", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err = checkAuthority(caFile, res.GetAuthorityPem()); err == nil { // else nothing is written
		err = cmp.Or(inventory.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
			inventory.WriteFile(certFile, []byte(res.GetCertificatePem())), inventory.WriteFile(caFile, []byte(res.GetAuthorityPem())))
	}
	if err != nil {
		return s.lostSecret(err, func() error {
			_, err := s.revokeCertificate(res.GetCertificate().GetName())
			return err
		})
	}
	s.noticeOthers(res.GetCertificate())
	made := res.GetCertificate()
	return s.outcome(map[string]any{"certificate": protoJSON(made), "cert_file": certFile, "key_file": keyFile, "ca_file": caFile},
		"Issued certificate %s: %s, until %s.\nTo use it: --ca-file %s --cert-file %s --key-file %s, or `doproxy context add`\n",
		made.GetSubject(), grantText(made.GetRole(), made.GetPools()), made.GetExpireTime().AsTime().Format(time.RFC3339),
		caFile, certFile, keyFile)
}

// noticeOthers says which other certificates of the same name are valid. A failure says nothing: what was asked for is done.
func (s *session) noticeOthers(made *doproxyv1.Certificate) {
	all, err := s.listCertificates()
	if err != nil {
		return
	}
	var others []string
	for _, one := range all {
		if one.GetSubject() == made.GetSubject() && one.GetName() != made.GetName() && s.opts.Now().Before(one.GetExpireTime().AsTime()) {
			others = append(others, clean(serialOf(one.GetName())))
		}
	}
	const most = 3
	switch {
	case len(others) == 0:
	case len(others) <= most:
		s.noticef("also valid for %s: %s. To revoke one: `doproxy certs revoke SERIAL`", clean(made.GetSubject()), strings.Join(others, ", "))
	default:
		s.noticef("%d other certificates of %s stay valid: see `doproxy certs list`", len(others), clean(made.GetSubject()))
	}
}

func (c *commands) certsRenewCommand() *cobra.Command {
	within := ""
	cmd := &cobra.Command{
		Use: "renew", Short: "Renew your client certificate in place",
		Long: `Request a new certificate for the same key and overwrite the current file (from
--cert-file, DOPROXY_CERT_FILE or the context). After cluster rotate-ca, the new CA
certificate is also added to the --ca-file bundle.`,
		Example: "  doproxy certs renew\n  doproxy certs renew --within 30d    # every day, from cron",
	}
	cmd.Flags().StringVar(&within, "within", "", "renew only if it expires within this `TIME`, such as 30d")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		const op = "certs renew"
		file := s.Via.CertFile.Value
		if file == "" {
			return s.fail(usage("%s: no client certificate is configured", op),
				"pass --cert-file and --key-file, or use a context that has a certificate")
		}
		pair, err := tls.LoadX509KeyPair(file, s.Via.KeyFile.Value)
		if err != nil {
			return usage("%s: %w", op, err)
		}
		if within != "" {
			life, err := lifetime(within)
			if err != nil {
				return usage("%s: --within: %w", op, err)
			}
			if left := pair.Leaf.NotAfter.Sub(s.opts.Now()); left > life {
				s.updateAuthorities("")
				return s.renewed(nil, file, pair.Leaf.NotAfter)
			}
		}
		key, ok := pair.PrivateKey.(crypto.Signer)
		if !ok {
			return usage("%s: the key in %s cannot sign", op, s.Via.KeyFile.Value)
		}
		request, err := newRequest(key)
		if err != nil {
			return err
		}
		res, err := s.RenewCertificate(s.ctx, &doproxyv1.RenewCertificateRequest{Request: request})
		if err != nil {
			return err
		}
		if block, _ := pem.Decode([]byte(res.GetCertificatePem())); block != nil && bytes.Equal(block.Bytes, pair.Leaf.Raw) {
			s.updateAuthorities(res.GetAuthorityPem())
			return s.renewed(nil, file, pair.Leaf.NotAfter) // it was issued a moment ago
		}
		if err := inventory.WriteFile(file, []byte(res.GetCertificatePem())); err != nil {
			return fmt.Errorf("the current certificate was kept: %w", err)
		}
		s.updateAuthorities(res.GetAuthorityPem())
		return s.renewed(res.GetCertificate(), file, res.GetCertificate().GetExpireTime().AsTime())
	})
	return cmd
}

// updateAuthorities adds to the file of --ca-file, if there is one, which authorities of the cluster it lacks. If authorities is
// empty, they are asked for. A failure is a warning: the certificate is as it should be.
func (s *session) updateAuthorities(authorities string) {
	file := s.Via.CAFile.Value
	if file == "" {
		return
	}
	if authorities == "" {
		res, err := s.GetAuthority(s.ctx, &doproxyv1.GetAuthorityRequest{})
		if err != nil {
			s.warnf("the CA bundle %s may be out of date: %v", file, err)
			return
		}
		authorities = res.GetCertificatePem()
	}
	added, err := addAuthorities(file, authorities)
	if err != nil {
		s.warnf("the CA bundle %s is out of date: %v", file, err)
		return
	}
	s.Via.Updated()
	if added > 0 {
		s.noticef("added %s to %s", countedTo(int64(added), "certificate"), file)
	}
}

func (s *session) renewed(made *doproxyv1.Certificate, file string, until time.Time) error {
	value, text := map[string]any{"certificate": nil, "cert_file": file}, "%s is valid until %s: not renewed.\n"
	if made != nil {
		value["certificate"], text = protoJSON(made), "Renewed %s: valid until %s.\n"
	}
	return s.outcome(value, text, file, until.Format(time.RFC3339))
}
