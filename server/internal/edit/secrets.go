package edit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

// secretHolder is a specification with secrets in it, such as inventory.PoolSpec.
type secretHolder[T any] interface {
	WithSecrets(replace func(field, text string) string) T
}

// knownSecret is a stored secret, with the path of its field.
type knownSecret struct{ field, text string }

// adminSection matches the sections of a pool that have secrets, and that only an admin may change.
var adminSection = regexp.MustCompile(
	`^(template\.container\.host_scripts|backend\.(routes|rules|access|variables)|autoscaling\.metrics)\b`)

var listIndex = regexp.MustCompile(`\[\d+\]`)

// hashResolver replaces the hashes in a request with the secrets that they stand for.
type hashResolver struct {
	meta *inventory.Meta
	// isAdmin lets a hash move a secret of an adminSection to another field. Other callers could read it there, for example in the
	// container's environment.
	isAdmin bool
	prefix  string // precedes field names in violations
	v       *api.Violations
}

// withSecretsOf replaces the hashes in wanted with the matching secrets of known.
func withSecretsOf[K secretHolder[K], T secretHolder[T]](r hashResolver, known K, wanted T) T {
	var secrets []knownSecret
	known.WithSecrets(func(field, text string) string {
		secrets = append(secrets, knownSecret{field, text})
		return text
	})
	return wanted.WithSecrets(func(field, text string) string { return r.resolve(secrets, field, text) })
}

// resolve returns the secret that the text of a field stands for, or the text itself if it is no hash.
func (r hashResolver) resolve(secrets []knownSecret, field, text string) string {
	if !secret.IsHash(text) {
		return text
	}
	for _, s := range secrets {
		if r.mayUse(s, field) && api.HasSecretHash(r.meta, s.text, text) {
			return s.text
		}
	}
	r.v.Check(false, r.prefix+field, text, "is a placeholder for an unknown secret: specify the secret itself, or use a backup made with "+
		"--secrets")
	return text
}

// mayUse reports whether the caller may put a secret into a field.
func (r hashResolver) mayUse(s knownSecret, field string) bool {
	if r.isAdmin || !adminSection.MatchString(s.field) {
		return true
	}
	return listIndex.ReplaceAllString(field, "") == listIndex.ReplaceAllString(s.field, "")
}

// withScriptParts is a pool whose secrets include the parts of its host scripts that have a secret's form. Older backups have hashes of
// only those.
type withScriptParts struct{ inventory.PoolSpec }

// WithSecrets implements secretHolder.
func (s withScriptParts) WithSecrets(replace func(field, text string) string) withScriptParts {
	return withScriptParts{s.PoolSpec.WithSecrets(func(field, text string) string {
		if strings.HasPrefix(field, "template.container.host_scripts.") {
			text = secret.Replace(text, func(part string) string { return replace(field, part) })
		}
		return replace(field, text)
	})}
}

// WithSettingsSecrets is withSecretsOf for the settings.
func WithSettingsSecrets(st *inventory.State, wanted inventory.Settings, v *api.Violations) inventory.Settings {
	r := hashResolver{meta: st.Meta, prefix: "settings.", v: v}
	wanted = withSecretsOf(r, partlyHashedURLs(*st.Settings), partlyHashedURLs(wanted)).settings()
	return withSecretsOf(r, *st.Settings, wanted)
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
