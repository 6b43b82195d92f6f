package inventory

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
)

// NoCloudToken is the Node.CloudFingerprint of a node without a DigitalOcean token.
const NoCloudToken = "none"

const cloudTokenKey = "cloud-token"

var cloudTokenKind = &Kind{
	Layout:   cloudTokenKey,
	Value:    "each rotated DigitalOcean token, encrypted with the one that it replaced",
	Writer:   "any node, guarded",
	Lifetime: Kept,
	field:    one(func(s *State) **CloudToken { return &s.CloudToken }),
}

// CloudToken is the chain of DigitalOcean token rotations. A node that holds any token of the chain can derive the current one, however
// long it was down. The record alone reveals no token. A nil *CloudToken is an empty chain.
type CloudToken struct {
	// Rotations are the new tokens, oldest first, each encrypted with the token that it replaced.
	Rotations [][]byte `json:"rotations"`

	Mod Revision `json:"-"`

	unknown unknown
}

// Resolve returns the latest successor of a token, or the token itself if it was never replaced.
func (c *CloudToken) Resolve(token string) string {
	if c == nil || token == "" {
		return token
	}
	for _, rotation := range c.Rotations {
		if next, err := DecryptKey(deriveFromToken("key", token), rotation, cloudTokenKey); err == nil {
			token = string(next)
		}
	}
	return token
}

// Rotate returns a copy of the chain in which next replaces current.
func (c *CloudToken) Rotate(current, next string) (*CloudToken, error) {
	var chain CloudToken
	if c != nil {
		chain = *c
	}
	rotation, err := EncryptKey(deriveFromToken("key", current), []byte(next), cloudTokenKey)
	chain.Rotations = append(slices.Clip(chain.Rotations), rotation)
	return &chain, err
}

// CloudFingerprint identifies a DigitalOcean token without revealing it.
func CloudFingerprint(token string) string {
	if token == "" {
		return NoCloudToken
	}
	return hex.EncodeToString(deriveFromToken("fingerprint", token)[:6])
}

// deriveFromToken needs no key stretching, because DigitalOcean generates its tokens randomly.
func deriveFromToken(purpose, token string) []byte {
	sum := sha256.Sum256([]byte("doproxy " + purpose + "\x00" + token))
	return sum[:]
}

func (*CloudToken) place() (folder, name string)    { return cloudTokenKey, "" }
func (c *CloudToken) header() (*Revision, *unknown) { return &c.Mod, &c.unknown }
func (c *CloudToken) check() error {
	if len(c.Rotations) == 0 {
		return errors.New("it has no rotations")
	}
	return nil
}
