package launch

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"go.yaml.in/yaml/v4"
	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/inventory"
)

// keyPair is an SSH key.
type keyPair struct {
	private string // in OpenSSH's form
	public  string // a line of authorized_keys, without a comment
}

func newKeyPair() (keyPair, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return keyPair{}, err
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		return keyPair{}, err
	}
	key, err := ssh.NewPublicKey(public)
	if err != nil {
		return keyPair{}, err
	}
	return keyPair{string(pem.EncodeToMemory(block)), authorizedKey(key)}, nil
}

func authorizedKey(key ssh.PublicKey) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

const loginKeyFile = "id_ed25519"

// loginKey returns the key that logs in to the cluster's machines. It is made if the folder has none.
func (f *folder) loginKey() (ssh.Signer, error) {
	path := f.file(loginKeyFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		var pair keyPair
		if pair, err = newKeyPair(); err != nil {
			return nil, err
		}
		data = []byte(pair.private)
		if err = inventory.WritePrivate(path, data); err == nil {
			err = inventory.WritePrivate(path+".pub", []byte(pair.public+"\n"))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("SSH key: %w", err)
	}
	signer, err := ssh.ParsePrivateKey(data)
	if err != nil {
		return nil, fmt.Errorf("SSH key %s: %w", path, err)
	}
	return signer, nil
}

// userData returns what a new machine gets: its first host key, so that the first connection already knows whom it reaches. Everybody on
// the machine can read it, so that nothing else secret belongs there, and the key is replaced over that connection.
func userData(host keyPair) (string, error) {
	text, err := yaml.Marshal(map[string]any{
		"ssh_deletekeys": true,
		"ssh_keys":       map[string]string{"ed25519_private": host.private, "ed25519_public": host.public},
	})
	if err != nil {
		return "", err
	}
	return "#cloud-config\n" + string(text), nil
}
