package inventory

import (
	"encoding/base64"
	"fmt"
	"strings"
)

// EncryptedPrefix starts a container's secret or registry password in the store. The key's ID, a colon and the result of EncryptKey in
// unpadded base64 follow.
const EncryptedPrefix = "doproxy-encrypted:"

// MaxSecretBytes bounds the names and values of a container's secrets and its registry password together. They must fit into user data.
const MaxSecretBytes = 32 << 10

// ParseEncrypted splits an encrypted value. keyID is empty for plain text.
func ParseEncrypted(value string) (keyID string, ciphertext []byte) {
	rest, ok := strings.CutPrefix(value, EncryptedPrefix)
	keyID, encoded, _ := strings.Cut(rest, ":")
	ciphertext, err := base64.RawStdEncoding.DecodeString(encoded)
	if !ok || err != nil || len(ciphertext) < nonceAndTag {
		return "", nil
	}
	return keyID, ciphertext
}

// nonceAndTag is how many bytes EncryptKey adds.
const nonceAndTag = 12 + 16

// plainSize returns the length of a value before it was encrypted.
func plainSize(value string) int {
	if keyID, ciphertext := ParseEncrypted(value); keyID != "" {
		return len(ciphertext) - nonceAndTag
	}
	return len(value)
}

func (all *violations) checkSecrets(c *Container) {
	size := 0
	if c.Registry != nil {
		size = plainSize(c.Registry.Password)
	}
	for name, value := range c.Secrets {
		size += len(name) + plainSize(value)
		all.check(!strings.Contains(name, "="), "secrets", "", "has a name with = in it: write each as NAME: value")
	}
	all.check(size <= MaxSecretBytes, "secrets", fmt.Sprintf("%d bytes", size),
		fmt.Sprintf("exceeds the limit of %d KiB for a pool's secrets and registry password: shorten or unset some", MaxSecretBytes>>10))
}
