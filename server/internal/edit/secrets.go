package edit

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

// secretHolder is a specification with secrets in it, such as inventory.PoolSpec.
type secretHolder[T any] interface {
	WithSecrets(replace func(field, text string) string) T
}

// withSecretsOf replaces the hashes in wanted with the matching secrets of known. prefix precedes field names in violations.
func withSecretsOf[K secretHolder[K], T secretHolder[T]](meta *inventory.Meta, known K, wanted T, prefix string, v *api.Violations) T {
	var secrets []string
	known.WithSecrets(func(_, text string) string {
		secrets = append(secrets, text)
		return text
	})
	return wanted.WithSecrets(func(field, text string) string {
		if !secret.IsHash(text) {
			return text
		}
		if i := slices.IndexFunc(secrets, func(data string) bool { return api.HasSecretHash(meta, data, text) }); i >= 0 {
			return secrets[i]
		}
		v.Check(false, prefix+field, text, "is a placeholder for an unknown secret: specify the secret itself, or use a backup made with "+
			"--secrets")
		return text
	})
}

// WithSettingsSecrets is withSecretsOf for the settings.
func WithSettingsSecrets(st *inventory.State, wanted inventory.Settings, v *api.Violations) inventory.Settings {
	wanted = withSecretsOf(st.Meta, partlyHashedURLs(*st.Settings), partlyHashedURLs(wanted), "settings.", v).settings()
	return withSecretsOf(st.Meta, *st.Settings, wanted, "settings.", v)
}

// partlyHashedURLs are settings as older backups have them: only the parts of a webhook's URL that have a secret's form are hashes.
type partlyHashedURLs inventory.Settings

func (s partlyHashedURLs) settings() inventory.Settings { return inventory.Settings(s) }

// WithSecrets implements secretHolder.
func (s partlyHashedURLs) WithSecrets(replace func(field, text string) string) partlyHashedURLs {
	if s.Notifications == nil {
		return s
	}
	webhooks := slices.Clone(s.Notifications.Webhooks)
	s.Notifications = &inventory.Notifications{Webhooks: webhooks, HeartbeatURL: s.Notifications.HeartbeatURL}
	for i := range webhooks {
		webhooks[i].URL = secret.Replace(webhooks[i].URL, func(text string) string {
			return replace(fmt.Sprintf("notifications.webhooks[%d].url", i), text)
		})
	}
	return s
}
