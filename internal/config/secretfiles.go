package config

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/config/ignorefile"
)

// secretFileKeys are the keys of pools and settings whose files have nothing but secrets.
var secretFileKeys = []string{
	"secrets_file", "password_file", "secret_access_key_file", "signing_key_file", "eab_secret_file", "secret_file", "routing_key_file",
}

// workstation returns the world for one file of apply or launch, which may be in an application's repository. It warns once of each file.
func workstation() world {
	w := machine(nil)
	isChecked := map[string]bool{}
	w.exposures = func(path string) []string {
		if isChecked[path] {
			return nil
		}
		isChecked[path] = true
		return ignorefile.Warnings(path)
	}
	return w
}

// warnOfExposure warns if a key names a file with secrets that git or an image build would take.
func (r *resolver) warnOfExposure(key, name string) {
	if r.exposures == nil || !slices.Contains(secretFileKeys, key[strings.LastIndex(key, ".")+1:]) {
		return
	}
	for _, warning := range r.exposures(r.path(name)) {
		r.warnf(key, "%s", warning)
	}
}

// storedSecretFix continues the error of a missing or empty file, if a pool keeps its stored value without the key.
func storedSecretFix(key string) string {
	switch {
	case strings.HasSuffix(key, "container.secrets_file"):
		return "; once the pool has its secrets, remove secrets_file instead: apply keeps them, so CI needs no copy"
	case strings.HasSuffix(key, "registry.password_file"):
		return "; once the pool has its password, remove password_file instead: apply keeps it, so CI needs no copy"
	}
	return ""
}
