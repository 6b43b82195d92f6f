// Package secret decides what is a secret: by the form of a text, wherever somebody put it, and by the name of what has it. Events,
// the audit trail, logs, errors and what the API answers go by it.
package secret

import (
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// hidden stands in place of a secret.
const hidden = "***"

// sum matches the hash that stands in place of a secret where that is not shown.
const sum = "sha256:[0-9a-f]{64}"

// forms match secrets by what they look like. The first group is what may be shown of one, the second the secret itself, or its hash. Names
// of pools, droplets and nodes have no underscore, and none is as long as a join token.
var forms = []*lazyregexp.Regexp{
	lazyregexp.New(`(doproxy_[a-z0-9-]{1,40}_)(` + sum + `|[0-9a-fA-F]{16,})`),
	lazyregexp.New(`(doproxy-join-[0-9]+-)(` + sum + `|[A-Za-z0-9_-]{60,})`),
	lazyregexp.New(`(do[opr]_v1_)(` + sum + `|[0-9a-fA-F]{16,})`),
	lazyregexp.New(`(whsec_)(` + sum + `|[A-Za-z0-9+/]{16,}={0,2})`),
	// The URL of an incoming webhook is its password.
	lazyregexp.New(`(https://(?:hooks\.slack\.com/[a-z]+|(?:[a-z]+\.)?discord(?:app)?\.com/api/webhooks)/)(` + sum + `|[^\s"'?]+)`),
	// The end may be missing, where a text was cut.
	lazyregexp.New(`(?s)(-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----)(` + sum + `|.*?(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|$))`),
	// An option of a command, unless its value is a variable.
	lazyregexp.New(`(--[a-z-]*(?:password|secret|token|api-key)=)(` + sum + `|[^\s"'$][^\s"']*)`),
	// The password of a URL. One with a slash in it is none for programs, but people write it: what stands after the colon of a host is a
	// port, and has digits alone.
	lazyregexp.New(`([A-Za-z][A-Za-z0-9+.-]*://[^\s/?#:@\["']*:)([^\s/?#"']+|[^\s/?#"']*[^\s/?#"'0-9][/?#][^\s"'@]*)@`),
}

// marks are in every text that has a secret's form.
var marks = []string{"://", "_v1_", "doproxy", "whsec_", "PRIVATE KEY", "password=", "secret=", "token=", "api-key="}

var hash = lazyregexp.New("^" + sum + "$")

// IsHash says whether a text is a hash that stands for a secret.
func IsHash(text string) bool { return hash.MatchString(text) }

// Hide returns a text without the secrets that are in it, which it has by their form.
func Hide(text string) string {
	return Replace(text, func(secret string) string {
		if IsHash(secret) {
			return secret
		}
		return hidden
	})
}

// HideValue is Hide for the value of a header or variable, which is hidden whole if its name is that of a secret.
func HideValue(name, value string) string {
	if value != "" && IsName(name) {
		return hidden
	}
	return Hide(value)
}

// HideAll returns texts, by name, without the secrets that are in them.
func HideAll(texts map[string]string) map[string]string {
	texts = maps.Clone(texts)
	for name, text := range texts {
		texts[name] = Hide(text)
	}
	return texts
}

// Has says whether a text has something of a secret's form in it.
func Has(text string) bool { return Hide(text) != text }

// Replace returns a text with another one in place of each secret, or hash of one, that is in it.
func Replace(text string, replace func(secret string) string) string {
	if !slices.ContainsFunc(marks, func(mark string) bool { return strings.Contains(text, mark) }) {
		return text
	}
	for _, form := range forms {
		var b strings.Builder
		end := 0
		for _, at := range form.FindAllStringSubmatchIndex(text, -1) {
			b.WriteString(text[end:at[4]] + replace(text[at[4]:at[5]]))
			end = at[5]
		}
		text = b.String() + text[end:]
	}
	return text
}

// names are the last words of the names of what has a secret.
var names = []string{
	"user_data", "token", "secret", "password", "passwd", "private_key", "api_key", "hash_key", "authorization",
	"signing_key", "secret_access_key", "routing_key", "secret_key", "secret_key_base", "master_key", "encryption_key", "pass", "passphrase",
}

// IsName says whether a field or variable of this name has a secret, such as password or stats_password.
func IsName(name string) bool {
	name = strings.ReplaceAll(strings.ToLower(name), "-", "_")
	return slices.ContainsFunc(names, func(last string) bool {
		before, isLast := strings.CutSuffix(name, last)
		return isLast && (before == "" || strings.HasSuffix(before, "_"))
	})
}

// HideAttr is slog.HandlerOptions.ReplaceAttr of a log without secrets. The message is an attribute too.
func HideAttr(_ []string, a slog.Attr) slog.Attr {
	switch a.Value.Kind() {
	case slog.KindString:
		a.Value = slog.StringValue(Hide(a.Value.String()))
	case slog.KindAny:
		if text := a.Value.String(); Has(text) {
			a.Value = slog.StringValue(Hide(text))
		}
	}
	return a
}
