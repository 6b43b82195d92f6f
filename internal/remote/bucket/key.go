package bucket

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

const signaturePrefix = "# doproxy-signature-v1: "

// ErrOtherKey means that an object needs another key.
var ErrOtherKey = errors.New("encrypted for another recovery key")

// RecoveryKey decrypts and verifies objects. Its file is an ordinary age identity, from which the signing key is derived.
type RecoveryKey struct{ identity *age.X25519Identity }

// CreateKey writes a new key to a file, which must not exist.
func CreateKey(path string) (RecoveryKey, error) {
	identity, err := age.GenerateX25519Identity() //nolint:staticcheck // Released versions accept no other type of key.
	if err != nil {
		return RecoveryKey{}, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return RecoveryKey{}, err
	}
	_, err = fmt.Fprintf(f, "# doproxy recovery key. Backups cannot be restored without it.\n# public key: %s\n%s\n",
		identity.Recipient(), identity)
	return RecoveryKey{identity}, errors.Join(err, f.Sync(), f.Close())
}

// padding matches the spaces that a password manager or an editor may add around a line.
var padding = lazyregexp.New(`(?m)^\s+|[ \t\r]+$`)

// ReadKey reads a key's file. Its errors never quote the content.
func ReadKey(path string) (RecoveryKey, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return RecoveryKey{}, err
	}
	if all, err := age.ParseIdentities(bytes.NewReader(padding.ReplaceAll(text, nil))); err == nil && len(all) == 1 {
		if identity, ok := all[0].(*age.X25519Identity); ok {
			return RecoveryKey{identity}, nil
		}
	}
	return RecoveryKey{}, fmt.Errorf("%s is not a recovery key: it must have one line that begins with AGE-SECRET-KEY-1", path)
}

// Recipient returns the public key that objects are encrypted to.
func (k RecoveryKey) Recipient() string { return k.identity.Recipient().String() }

// SigningKey returns the value of backups.signing_key. It does not reveal the recovery key.
func (k RecoveryKey) SigningKey() string { return base64.StdEncoding.EncodeToString(k.signer().Seed()) }

func (k RecoveryKey) signer() ed25519.PrivateKey {
	mac := hmac.New(sha256.New, []byte(k.identity.String()))
	mac.Write([]byte("doproxy backup signing key v1"))
	return ed25519.NewKeyFromSeed(mac.Sum(nil))
}

func signedMessage(name string, content []byte) []byte {
	return fmt.Appendf(nil, "doproxy backup v1\n%s\n%x", name, sha256.Sum256(content))
}

// Seal signs and encrypts the content of an object.
func Seal(settings *inventory.Backups, name string, content []byte) ([]byte, error) {
	recipient, err := age.ParseX25519Recipient(settings.Recipient) //nolint:staticcheck // See CreateKey.
	switch {
	case err != nil || settings.Signer() == nil:
		return nil, errors.New("backups.recipient or backups.signing_key is not a valid key")
	case len(content) > MaxContent:
		return nil, fmt.Errorf("%s exceeds the limit of %d MiB", name, MaxContent>>20)
	}
	var sealed bytes.Buffer
	w, err := age.Encrypt(&sealed, recipient)
	if err != nil {
		return nil, err
	}
	signature := ed25519.Sign(settings.Signer(), signedMessage(name, content))
	_, err = fmt.Fprintf(w, "%s%s\n%s", signaturePrefix, base64.StdEncoding.EncodeToString(signature), content)
	err = errors.Join(err, w.Close())
	return sealed.Bytes(), err
}

// Open decrypts an object, and returns its content if the cluster signed it under this name.
func (k RecoveryKey) Open(name string, sealed []byte) ([]byte, error) {
	r, err := age.Decrypt(bytes.NewReader(sealed), k.identity)
	if _, isOther := errors.AsType[*age.NoIdentityMatchError](err); isOther {
		return nil, fmt.Errorf("%s was %w", name, ErrOtherKey)
	}
	var plain []byte
	if err == nil {
		plain, err = io.ReadAll(r)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged, and cannot be decrypted", name)
	}
	line, content, _ := bytes.Cut(plain, []byte("\n"))
	signature, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(string(line), signaturePrefix))
	if err != nil || !ed25519.Verify(k.signer().Public().(ed25519.PublicKey), signedMessage(name, content), signature) {
		return nil, fmt.Errorf("%s has an invalid signature: it was renamed, or the cluster did not write it", name)
	}
	return content, nil
}
