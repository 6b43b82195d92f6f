package condition

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// expiryNotice is how long before its expiry a credential is reported, unless that is over a quarter of its lifetime.
	expiryNotice = 14 * 24 * time.Hour
	// temporaryLifetime is the lifetime up to which a credential is meant to expire.
	temporaryLifetime = 7 * 24 * time.Hour
)

// expiringCredentials reports the next token and the next client certificate to expire, or one that has. It omits their names, which only
// admins may list.
func expiringCredentials(st *inventory.State, now time.Time) []inventory.Condition {
	token := expiry{now: now, oldest: oldestReportedExpiry(st, now)}
	certificate := token
	for t := range st.Tokens.Values() {
		if t.InvitationHash == "" {
			token.consider(t.Created, t.Expires)
		}
	}
	for c := range st.Certificates.Values() {
		if !c.IsRevoked() && len(c.Successor) == 0 {
			certificate.consider(c.Created, c.Expires)
		}
	}
	return append(token.conditions("an API token", "find it with `doproxy token list`, create its replacement, and revoke it"),
		certificate.conditions("a client certificate",
			"find it with `doproxy client-cert list`; its holder runs `doproxy client-cert renew`, or you revoke it if it is unused")...)
}

// oldestReportedExpiry returns how long ago a credential may have expired and still be reported. An open incident extends that, because
// it must not resolve while the credential stays broken.
func oldestReportedExpiry(st *inventory.State, now time.Time) time.Time {
	oldest := now.Add(-expiryNotice)
	for i := range st.Incidents.Values() {
		if i.Condition.Type == condition.AccessExpiring {
			oldest = timing.Sooner(oldest, i.Condition.Since)
		}
	}
	return oldest
}

// expiry finds the earliest expiry that is due for a warning, and since when. at is zero if there is none.
type expiry struct {
	now, oldest time.Time
	at, since   time.Time
}

func (e *expiry) consider(created, expires time.Time) {
	lifetime := expires.Sub(created)
	since := expires.Add(-min(expiryNotice, lifetime/4))
	isDue := lifetime > temporaryLifetime && e.now.After(since) && expires.After(e.oldest)
	if isDue && (e.at.IsZero() || expires.Before(e.at)) {
		e.at = expires
		e.since = since
	}
}

func (e *expiry) conditions(credential, fix string) []inventory.Condition {
	if e.at.IsZero() {
		return nil
	}
	verb := " expires at "
	if !e.now.Before(e.at) {
		verb = " expired at "
	}
	return []inventory.Condition{{
		Key: string(condition.AccessExpiring) + " " + credential, Type: condition.AccessExpiring, Since: e.since,
		Message: credential + verb + e.at.UTC().Format(time.RFC3339), Fix: fix,
	}}
}
