package provision

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
	"golang.org/x/crypto/ssh"
)

// KeyPair is an SSH key.
type KeyPair struct {
	Private string // in OpenSSH's form
	Public  string // a line of authorized_keys, without a comment
}

// NewKeyPair generates an Ed25519 key.
func NewKeyPair() (KeyPair, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return KeyPair{}, err
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		return KeyPair{}, err
	}
	key, err := ssh.NewPublicKey(public)
	if err != nil {
		return KeyPair{}, err
	}
	return KeyPair{string(pem.EncodeToMemory(block)), AuthorizedKey(key)}, nil
}

// AuthorizedKey formats a key as a line of authorized_keys.
func AuthorizedKey(key ssh.PublicKey) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

// bootstrapComment marks the one-time key in authorized_keys.
const bootstrapComment = "doproxy-bootstrap"

// UserData returns a new machine's user data. It has the first host key, which authenticates the first connection. Every process on the
// machine can read it, so that connection replaces the key. bootstrapKey, if set, is a public key that logs in until RevokeBootstrapKey.
func UserData(host KeyPair, bootstrapKey string) (string, error) {
	data := map[string]any{
		"ssh_deletekeys": true,
		"ssh_keys":       map[string]string{"ed25519_private": host.Private, "ed25519_public": host.Public},
	}
	if bootstrapKey != "" {
		data["ssh_pwauth"] = false
		data["runcmd"] = []string{
			`chage -d "$(date +%F)" root`, // without an account key the password is expired, and sshd runs no command
			fmt.Sprintf("(umask 077; mkdir -p /root/.ssh; echo 'restrict %s %s' >>/root/.ssh/authorized_keys)", bootstrapKey, bootstrapComment),
		}
	}
	text, err := yaml.Marshal(data)
	return "#cloud-config\n" + string(text), err
}

// RevokeBootstrapKey removes the one-time key of UserData.
func (r *Remote) RevokeBootstrapKey(ctx context.Context) error {
	_, err := r.Run(ctx, "sed -i '/ "+bootstrapComment+"$/d' /root/.ssh/authorized_keys", nil, nil)
	return err
}

// ReadAuthorizedKeys returns the fingerprints of the keys that may log in as root without restrictions.
func (r *Remote) ReadAuthorizedKeys(ctx context.Context) (fingerprints []string, err error) {
	text, err := r.ReadFile(ctx, "/root/.ssh/authorized_keys")
	for line := range bytes.Lines(text) {
		if key, _, options, _, err := ssh.ParseAuthorizedKey(line); err == nil && len(options) == 0 {
			fingerprints = append(fingerprints, ssh.FingerprintLegacyMD5(key))
		}
	}
	return fingerprints, err
}

// Both commands can be repeated after an interruption.
const (
	prepareHostKey = `cd /etc/ssh && { [ -s doproxy_new_key.pub ] || { rm -f doproxy_new_key* && ` +
		`ssh-keygen -q -t ed25519 -N '' -C '' -f doproxy_new_key; }; } && cat doproxy_new_key.pub`
	activateHostKey = `cd /etc/ssh && cp doproxy_new_key.pub ssh_host_ed25519_key.pub && cp doproxy_new_key ssh_host_ed25519_key && ` +
		`systemctl reload-or-restart ssh && rm doproxy_new_key*`
)

// PrepareHostKey generates the machine's permanent host key and returns its public half. Record it before ActivateHostKey.
func (r *Remote) PrepareHostKey(ctx context.Context) (string, error) {
	made, err := r.Run(ctx, prepareHostKey, nil, nil)
	if err != nil {
		return "", err
	}
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(made)) //nolint:dogsled // Only the key is needed.
	if err != nil || key.Type() != ssh.KeyAlgoED25519 {
		return "", fmt.Errorf("expected a key from ssh-keygen, got %.80q", made)
	}
	return AuthorizedKey(key), nil
}

// ActivateHostKey makes sshd present the prepared key to new connections.
func (r *Remote) ActivateHostKey(ctx context.Context) error {
	_, err := r.Run(ctx, activateHostKey, nil, nil)
	return err
}
