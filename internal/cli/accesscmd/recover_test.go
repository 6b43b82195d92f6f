package accesscmd

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/server/auth"
)

// recoveredAccount is an account with one load balancer and some granted keys.
type recoveredAccount struct {
	cloudAccount
	balancer cloud.Droplet
	keys     []cloudaccess.GrantedKey
}

func (a recoveredAccount) Tagged(context.Context, string) ([]cloud.Droplet, error) {
	return []cloud.Droplet{a.balancer}, nil
}

func (a recoveredAccount) GrantedKeys(context.Context, string) ([]cloudaccess.GrantedKey, error) {
	return a.keys, nil
}

// installInvitingSSH replaces ssh with a script that prints an invitation.
func installInvitingSSH(t *testing.T) {
	t.Helper()
	body, err := json.Marshal(invitation{Servers: []string{"lb.test:7475"}})
	if err != nil {
		t.Fatal(err)
	}
	token, _ := auth.NewToken("recovered")
	script := "#!/bin/sh\necho " + token + "." + base64.RawURLEncoding.EncodeToString(body) + "\n"

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
}

func TestRecoverNamesKeyAsSettingsAcceptIt(t *testing.T) {
	installInvitingSSH(t)
	dir := t.TempDir()
	key, err := loadSSHKey(dir)
	if err != nil {
		t.Fatal(err)
	}
	balancer := cloud.Droplet{Tags: []string{provision.Tag("shop"), provision.HostKeyTag("shop", provision.AuthorizedKey(key))}}
	balancer.Name = "shop-lb-1"
	balancer.Status = "active"
	balancer.PublicIPv4 = netip.MustParseAddr("127.0.0.1")
	fingerprint := ssh.FingerprintLegacyMD5(key)
	other, own := cloudaccess.GrantedKey{ID: "7", Fingerprint: "aa:bb"}, cloudaccess.GrantedKey{ID: "4711", Fingerprint: fingerprint}

	for want, keys := range map[string][]cloudaccess.GrantedKey{"ID 4711": {other, own}, "fingerprint " + fingerprint: {other}} {
		var stderr strings.Builder
		r := &recovery{name: "shop", dir: dir, s: &session.Session{Ctx: t.Context(), ErrOut: &stderr, CLI: &session.CLI{}}}
		r.account = recoveredAccount{balancer: balancer, keys: keys}
		if _, err := r.obtainInvitation("uid", key); err != nil {
			t.Fatal(err)
		}
		if got := stderr.String(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
