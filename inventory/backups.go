package inventory

import (
	"crypto/ed25519"
	"encoding/base64"
	"net/url"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Backups say where the leader writes automatic backups.
type Backups struct {
	URL             string `json:"url,omitempty" none:"" check:"webhook_url" fold:"idn"`
	AccessKeyID     string `json:"access_key_id,omitempty" none:""`
	SecretAccessKey string `json:"secret_access_key,omitempty" none:"" file:"secret_access_key_file"`
	// Recipient and SigningKey derive from the recovery key. Neither can decrypt a backup.
	Recipient  string `json:"recipient,omitempty" none:""`
	SigningKey string `json:"signing_key,omitempty" none:"" file:"signing_key_file"`
	KeepDays   int    `json:"keep_days,omitempty" default:"30" min:"1" max:"36500"`
	Disabled   bool   `json:"disabled,omitempty"`
}

// IsEnabled reports whether the leader writes backups. b may be nil.
func (b *Backups) IsEnabled() bool { return b != nil && !b.Disabled }

var recipientPattern = lazyregexp.New(`^age1[02-9ac-hj-np-z]{58}$`)

// Violations implements schema.Checker. They never contain a secret.
func (b *Backups) Violations() []Violation {
	if b.Disabled {
		return nil
	}
	const fix = "`doproxy backup enable` sets it"
	var all violations
	u, err := url.Parse(b.URL)
	all.check(b.URL != "" && (err != nil || u.User == nil && u.RawQuery == ""), "url", "",
		"must be https://ENDPOINT/BUCKET/FOLDER, without credentials or a query")
	all.check(b.AccessKeyID != "", "access_key_id", "", "is missing: "+fix)
	all.check(b.SecretAccessKey != "", "secret_access_key", "", "is missing: "+fix)
	all.check(recipientPattern.MatchString(b.Recipient), "recipient", "", "must be an age public key, which begins with age1: "+fix)
	all.check(b.Signer() != nil || secret.IsHash(b.SigningKey), "signing_key", "", "must be 32 bytes in base64: "+fix)
	return all
}

// Signer returns the decoded SigningKey, or nil if it is invalid.
func (b *Backups) Signer() ed25519.PrivateKey {
	seed, err := base64.StdEncoding.DecodeString(strings.TrimSpace(b.SigningKey))
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil
	}
	return ed25519.NewKeyFromSeed(seed)
}

// withSecrets is the part of Settings.WithSecrets for b, which may be nil.
func (b *Backups) withSecrets(replace func(field, text string) string) *Backups {
	if b == nil {
		return nil
	}
	next := *b
	if b.SecretAccessKey != "" {
		next.SecretAccessKey = replace("backups.secret_access_key", b.SecretAccessKey)
	}
	if b.SigningKey != "" {
		next.SigningKey = replace("backups.signing_key", b.SigningKey)
	}
	return &next
}

// LastBackup is the newest automatic backup that the cluster wrote.
type LastBackup struct {
	URL  string    `json:"url"`
	Time time.Time `json:"time"`
	// Digest is a keyed hash of the configuration and credentials in it.
	Digest string `json:"digest"`
	Pools  int    `json:"pools"`

	Mod Revision `json:"-"`

	unknown unknown
}

func (*LastBackup) place() (folder, name string)    { return lastBackupKey, "" }
func (b *LastBackup) header() (*Revision, *unknown) { return &b.Mod, &b.unknown }
func (*LastBackup) check() error                    { return nil }
