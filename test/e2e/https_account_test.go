package e2e

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/internal/config"
)

// TestRotateACMEAccount tries the account key of a backup at the CA, before and after the rotation.
func TestRotateACMEAccount(t *testing.T) {
	t.Parallel()
	s := startSecuredWith(t, certificatestest.Options{}, []string{"--nodes", "1", "--desired", "0"}, site)
	s.served(0, site, 1)
	you := newPerson(t, "--server", "unix://"+s.Nodes[0].Socket)
	logIn := func(backup string) error {
		doc, err := config.ParseProto("backup", []byte(backup+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode([]byte(doc.Certificates.GetAcmeAccount().GetPrivateKey()))
		key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		account := certificates.Account{Directory: s.authority.Directory, CA: s.authority.CA, Key: key.(crypto.Signer)}
		_, err = new(certificates.ACME).Register(t.Context(), account)
		return err
	}
	old := you.must("backup --secrets").stdout
	you.fails("https rotate-account", "--yes")
	you.must("https rotate-account --dry-run")
	s.authority.SetDown(true)
	you.fails("https rotate-account --yes", "has not deactivated")
	s.authority.SetDown(false)
	if err := logIn(old); err != nil {
		t.Fatalf("before the rotation: %v", err)
	}

	you.must("https rotate-account --yes")
	if refused, ok := errors.AsType[*certificates.RefusedError](logIn(old)); !ok || !strings.Contains(refused.Message, "deactivated") {
		t.Errorf("the previous key gets %v", refused)
	}
	you.must("https revoke " + site + " --yes")
	you.must("restore --yes -f " + s.file("old.yml", old+"\n"))
	eventually(t, "the restored account is replaced", func() error { return logIn(you.must("backup --secrets").stdout) })
}
