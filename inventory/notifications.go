package inventory

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Notifications say where events are sent.
type Notifications struct {
	Webhooks []Webhook `json:"webhooks,omitempty" none:"none" most:"20"`
	// HeartbeatURL is that of a dead man's switch.
	HeartbeatURL string `json:"heartbeat_url,omitempty" none:"no heartbeat" check:"webhook_url"`
}

// HeartbeatURL returns the URL that the leader pings, or "".
func (s *Settings) HeartbeatURL() string {
	if s.Notifications == nil {
		return ""
	}
	return s.Notifications.HeartbeatURL
}

// Webhooks are those of the settings.
func (s *Settings) Webhooks() []Webhook {
	if s.Notifications == nil {
		return nil
	}
	return s.Notifications.Webhooks
}

// Webhook is a URL that the leader sends events to. Levels do not cover the members of a list's elements, so nothing rejects a new
// one beside an older node, which drops it.
type Webhook struct {
	Name string `json:"name" check:"name"`
	URL  string `json:"url" check:"webhook_url"`
	// Secret signs what is sent, see SigningKey.
	Secret string `json:"secret,omitempty" none:"not signed" file:"secret_file"`
	Format string `json:"format,omitempty" oneof:"standard slack discord ntfy pagerduty alertmanager"`
	// Types, Pools and NeedsAction choose events. Each that is set must fit.
	Types       []string `json:"types,omitempty" none:"all but audit events" check:"event_type"`
	Pools       []string `json:"pools,omitempty" none:"all pools, plus cluster-wide events" check:"name"`
	NeedsAction bool     `json:"needs_action,omitempty"`
	// Incidents is the lowest severity of the incidents that are sent instead of events.
	Incidents string `json:"incidents,omitempty" oneof:"critical warning info" none:"events"`
	// Group merges incidents that start together, in the standard format.
	Group bool `json:"group,omitempty"`
	// RoutingKey and the values of Headers are secrets.
	RoutingKey string            `json:"routing_key,omitempty" none:"none" file:"routing_key_file"`
	Headers    map[string]string `json:"headers,omitempty" none:"none" most:"10"`
}

// WebhookProgress is how far a webhook has come with the events.
type WebhookProgress struct {
	Name string `json:"name"`
	// Last is the id of the last event, by the order in which they were recorded, that is done with: the receiver has taken it, or the
	// webhook does not want it.
	Last string `json:"last"`
	// Dropped counts the events that waited for too long since the receiver last took one.
	Dropped int         `json:"dropped,omitempty"`
	Alerts  *OpenAlerts `json:"alerts,omitempty"`
	// Receiver is a hash of the webhook's destination and filters. When it changes, the webhook gets the open incidents.
	Receiver string `json:"receiver,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// OpenAlerts are the alerts that a webhook which groups incidents has triggered, and those that any webhook is owed.
type OpenAlerts struct {
	// ByKey has the keys of each alert's unresolved incidents.
	ByKey map[string][]string `json:"by_key"`
	// Unannounced has the sorted keys of open incidents that the webhook has not been sent.
	Unannounced []string `json:"unannounced,omitempty"`
}

func (w *WebhookProgress) place() (folder, name string)  { return webhookFolder, w.Name }
func (w *WebhookProgress) header() (*Revision, *unknown) { return &w.Mod, &w.unknown }
func (w *WebhookProgress) check() error                  { return ValidName(w.Name) }

// Values of Webhook.Format, other than the standard one.
const (
	FormatSlack        = "slack"
	FormatDiscord      = "discord"
	FormatNtfy         = "ntfy"
	FormatPagerDuty    = "pagerduty"
	FormatAlertmanager = "alertmanager"
)

// secretPrefix is what secrets of webhooks begin with (standardwebhooks.com).
const secretPrefix = "whsec_"

const (
	secretFix = "must be whsec_ and 24 to 64 random bytes in base64: generate one with `echo whsec_$(openssl rand -base64 32)`"
	urlFix    = "must be a URL that begins with https:// or http://"
)

var (
	webhookHeader  = lazyregexp.New(`^[\w-]{1,100}\n[ -~]+$`)
	reservedHeader = lazyregexp.New(`(?i)^(host|connection|user-agent|transfer-encoding|content-.*|webhook-.*)$`)
)

// SigningKey returns the key of the signatures; nil without a secret.
func (w *Webhook) SigningKey() []byte {
	text, _ := strings.CutPrefix(w.Secret, secretPrefix)
	key, _ := base64.StdEncoding.DecodeString(text)
	return key
}

// Violations implements schema.Checker. What it says of a secret does not have the secret in it.
func (w *Webhook) Violations() []Violation {
	var all violations
	all.check(w.Incidents == "" || !w.NeedsAction, "needs_action", true, "selects events, which incidents replaces: remove one of them")
	isStandard := w.Format == "" || w.Format == "standard"
	all.check(w.Incidents != "" || !w.Group && w.Format != FormatPagerDuty && w.Format != FormatAlertmanager, "incidents", "",
		"is required by group, pagerduty and alertmanager: set it to critical, warning or info")
	all.check(isStandard || !w.Group, "group", true, "is only for the standard format, because the others always group: remove it")
	if w.Format == FormatPagerDuty {
		all.check(len(strings.TrimSpace(w.RoutingKey)) == 32 || secret.IsHash(w.RoutingKey), "routing_key", "",
			"must be the 32-character key of an Events API v2 integration")
	} else {
		all.check(w.RoutingKey == "", "routing_key", "", "is only for format pagerduty: remove it")
	}
	if u, err := url.Parse(w.URL); err == nil && u.Host != "" && strings.Trim(u.Path, "/") == "" {
		all.check(w.Format != FormatNtfy, "url", "", "has no topic: use a URL such as https://ntfy.sh/TOPIC")
		all.check(w.Format != FormatAlertmanager, "url", "", "has no path: append /api/v2/alerts")
	}
	for name, value := range lists.ByKey(w.Headers) {
		all.check(webhookHeader.MatchString(name+"\n"+value) && len(value) <= 4096, "headers."+name, "***",
			"must be a header name with a value of 1 to 4096 printable ASCII characters")
		all.check(!reservedHeader.MatchString(name), "headers."+name, "***", "is set by doproxy: remove it")
	}
	text, hasPrefix := strings.CutPrefix(w.Secret, secretPrefix)
	size := len(w.SigningKey())
	switch {
	case w.Secret == "":
		all.check(!isStandard, "secret", "", "is missing, and is required to sign events: it "+secretFix)
	case !secret.IsHash(text): // a hash stands for the secret that the cluster has
		all.check(hasPrefix && size >= 24 && size <= 64, "secret", "", secretFix)
	}
	return all
}

// Violations implements schema.Checker.
func (n *Notifications) Violations() []Violation {
	var all violations
	for i, w := range n.Webhooks {
		isTaken := slices.ContainsFunc(n.Webhooks[:i], func(other Webhook) bool { return other.Name == w.Name })
		all.check(!isTaken, fmt.Sprintf("webhooks[%d].name", i), w.Name, "is the name of two webhooks: rename one")
	}
	return all
}

func checkWebhookURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || len(text) > 2048 {
		return urlFix
	}
	if a, err := netip.ParseAddr(u.Hostname()); err == nil {
		return CheckReceiver(a)
	}
	return ""
}

// CheckReceiver says why no webhook may lead to an address, or nothing. Clouds keep credentials of the machine at link-local ones.
func CheckReceiver(a netip.Addr) string {
	a = a.Unmap()
	return unless(!a.IsLinkLocalUnicast() && !a.IsMulticast() && !a.IsUnspecified(),
		"is a link-local or non-host address, which is not allowed: use the receiver's own address")
}

// WithSecrets returns the settings with another text in place of each secret in them, as PoolSpec.WithSecrets does.
func (s Settings) WithSecrets(replace func(field, text string) string) Settings {
	s.Ingress.HTTPS = s.Ingress.HTTPS.withSecrets(replace)
	s.Backups = s.Backups.withSecrets(replace)
	if s.Notifications == nil {
		return s
	}
	webhooks := slices.Clone(s.Notifications.Webhooks)
	s.Notifications = &Notifications{Webhooks: webhooks, HeartbeatURL: replaceURLSecrets(s.HeartbeatURL(), func(text string) string {
		return replace("notifications.heartbeat_url", text)
	})}
	for i := range webhooks {
		w, at := &webhooks[i], fmt.Sprintf("notifications.webhooks[%d].", i)
		w.URL = replaceURLSecrets(w.URL, func(text string) string { return replace(at+"url", text) })
		w.Secret = secret.Replace(w.Secret, func(text string) string { return replace(at+"secret", text) })
		if w.RoutingKey != "" {
			w.RoutingKey = replace(at+"routing_key", w.RoutingKey)
		}
		w.Headers = maps.Clone(w.Headers)
		for name, value := range lists.ByKey(w.Headers) {
			w.Headers[name] = replace(at+"headers."+name, value)
		}
	}
	return s
}

// urlTarget splits a URL after the character that ends its host. The rest is its path, query and fragment.
var urlTarget = lazyregexp.New(`(?s)^((?:[^/?#]*//)?[^/?#]*[/?#])(.+)$`)

// replaceURLSecrets replaces the password of a webhook's URL, and everything after its host: many receivers authenticate by that alone.
func replaceURLSecrets(text string, replace func(secret string) string) string {
	parts := urlTarget.FindStringSubmatch(text)
	if parts == nil || strings.HasSuffix(parts[1], ":/") { // the URL ends with its host
		return secret.Replace(text, replace)
	}
	return secret.Replace(parts[1], replace) + replace(parts[2])
}
