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

// plainSize returns the length of a value before it was encrypted.
func plainSize(value string) int {
	const nonceAndTag = 12 + 16
	if !strings.HasPrefix(value, EncryptedPrefix) {
		return len(value)
	}
	return base64.RawStdEncoding.DecodedLen(len(value)-strings.LastIndex(value, ":")-1) - nonceAndTag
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
