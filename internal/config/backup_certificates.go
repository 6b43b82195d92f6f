package config

import (
	"fmt"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// certificatesKey is where a backup with secrets has the ACME account and the certificates of ingress.https.
const certificatesKey = "site_certificates"

// certificatesFile is what a backup has at certificatesKey.
type certificatesFile struct {
	AccountKey   string            `json:"acme_account_key,omitzero"`
	Certificates []certificateFile `json:"certificates,omitzero"`
}

type certificateFile struct {
	Host       string `json:"host,omitzero"`
	Directory  string `json:"directory,omitzero"`
	Chain      string `json:"chain,omitzero"`
	PrivateKey string `json:"private_key,omitzero"`
}

// request returns the file's content in the form that the API takes; nil for nil.
func (f *certificatesFile) request() *pb.RestoreSiteCertificatesRequest {
	if f == nil {
		return nil
	}
	m := new(pb.RestoreSiteCertificatesRequest)
	if f.AccountKey != "" {
		m.AcmeAccount = &pb.AcmeAccountBackup{PrivateKey: f.AccountKey}
	}
	for _, c := range f.Certificates {
		m.SiteCertificates = append(m.SiteCertificates,
			&pb.SiteCertificateBackup{Host: c.Host, Directory: c.Directory, Chain: c.Chain, PrivateKey: c.PrivateKey})
	}
	return m
}

// FormatCertificates writes the ACME account and certificates as a top-level key of a backup, which ParseDocument reads back. It returns
// nothing for nil.
func FormatCertificates(m *pb.RestoreSiteCertificatesRequest) ([]byte, error) {
	if m == nil {
		return nil, nil
	}
	f := certificatesFile{AccountKey: m.GetAcmeAccount().GetPrivateKey()}
	for _, c := range m.GetSiteCertificates() {
		f.Certificates = append(f.Certificates, certificateFile{c.GetHost(), c.GetDirectory(), c.GetChain(), c.GetPrivateKey()})
	}
	data, err := encode(struct {
		File certificatesFile `json:"site_certificates"`
	}{f})
	if err != nil {
		return nil, fmt.Errorf("writing certificates as YAML: %w", err)
	}
	return data, nil
}
