package config

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestExampleEmail: an address that Let's Encrypt rejects is accepted with a warning, and HTTPS needs none.
func TestExampleEmail(t *testing.T) {
	for https, isWarned := range map[string]bool{
		"{}":                       false,
		"{email: ops@example.com}": true,
		"{email: ops@Example.ORG}": true,
		"{email: ops@shop.test}":   true,
		"{email: ops@shop.dev}":    false,
		"{email: ops@example.com, directory: 'https://ca.example/dir'}": false,
	} {
		o, err := ParseProto("web.yml", []byte("ingress:\n  https: "+https+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(o.Warnings, "\n"); strings.Contains(got, "ingress.https.email") != isWarned {
			t.Errorf("%s: warnings are %q", https, got)
		}
		text, err := FormatProto(nil, o.Settings, "")
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseProto("backup.yml", text); err != nil || again.Settings.GetIngress().GetHttps() == nil {
			t.Errorf("%s: HTTPS is off after a backup: %v\n%s", https, err, text)
		}
	}
}

func TestCertificatesInBackup(t *testing.T) {
	const pem = "-----BEGIN X-----\nAAAA\n-----END X-----\n"
	want := &pb.RestoreSiteCertificatesRequest{
		AcmeAccount: &pb.AcmeAccountBackup{PrivateKey: pem},
		SiteCertificates: []*pb.SiteCertificateBackup{
			{Host: "*.example.com", Directory: "https://ca.example/dir", Chain: pem + "\n" + pem, PrivateKey: pem}, {Host: "example.com", Chain: pem},
		},
	}
	text, err := FormatCertificates(want)
	if err != nil {
		t.Fatal(err)
	}
	got, err := ParseProto("backup.yml", append([]byte("limits: {}\n"), text...))
	if err != nil || !proto.Equal(got.Certificates, want) {
		t.Errorf("%v, %v\n%s", got, err, text)
	}
}
