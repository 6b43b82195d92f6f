package certificates

import "github.com/doproxy/doproxy/inventory"

// Types of events and conditions of the certificates that the cluster gets by itself.
const (
	// EventIssued is recorded when a host's first TLS certificate is issued.
	EventIssued inventory.EventType = "https.issued"
	// EventRenewed is recorded when a TLS certificate is renewed.
	EventRenewed inventory.EventType = "https.renewed"
	// EventAdded is recorded when a custom certificate is added or replaced.
	EventAdded inventory.EventType = "https.added"
	// EventRemoved is recorded when a custom certificate is removed.
	EventRemoved inventory.EventType = "https.removed"
	// EventRefused is an event and a condition: the CA rejected an order. It is retried later, or immediately after doproxy verify --repair.
	// Severity: warning. Fix: Correct the cause in the message.
	EventRefused inventory.EventType = "https.refused"
	// EventElsewhere is a condition: a host does not resolve to the load balancers, so its certificate is not ordered or renewed.
	// Severity: warning. Fix: Fix its DNS records, or remove it from ingress.https.names or backend.hosts.
	EventElsewhere inventory.EventType = "https.elsewhere"
	// EventEnding is a condition: a custom certificate, or one that could not be renewed, expires soon or has expired.
	// Severity: critical. Fix: Replace a custom certificate. For others, doproxy https shows why the renewal fails.
	EventEnding inventory.EventType = "https.ending"
	// EventWaiting is a condition: orders are delayed by the CA's rate limits.
	// Severity: warning. Fix: None needed.
	EventWaiting inventory.EventType = "https.waiting"
	// EventAuthorityUnavailable is a condition: the CA is unreachable or rejects the ACME account.
	// Severity: warning. Fix: Check the leader's connection to the CA, ingress.https.email and ingress.https.directory.
	EventAuthorityUnavailable inventory.EventType = "https.authority_unavailable"
	// EventAccountLocked is a condition: the secret that encrypts certificate keys cannot be unsealed. Retries succeed once half of the
	// store's members are up.
	// Severity: warning. Fix: Start the store's members that are down, or remove lost ones with doproxy cluster member delete.
	EventAccountLocked inventory.EventType = "https.account_locked"
	// EventNotServed is a condition: nodes cannot serve a host's certificate.
	// Severity: warning. Fix: See journalctl -u doproxy on the node.
	EventNotServed inventory.EventType = "https.not_served"
	// EventSelfSigned is a condition: nodes serve the self-signed fallback, so clients get certificate errors. The host's other conditions
	// give the cause.
	// Severity: critical. Fix: See doproxy https.
	EventSelfSigned inventory.EventType = "https.self_signed"
	// EventNoSettings is a condition: the store has certificates but no settings, so none is renewed.
	// Severity: warning. Fix: Restore or apply the settings.
	EventNoSettings inventory.EventType = "https.no_settings"
	// EventAccountReplaced is recorded when the cluster gets a new ACME account because the secret of the previous one is lost, as after
	// doproxy cluster recover, or because the CA has deactivated it. Valid certificates are kept.
	EventAccountReplaced inventory.EventType = "https.account_replaced"
	// EventRevoked is recorded when the CA has revoked a certificate after doproxy https revoke.
	EventRevoked inventory.EventType = "https.revoked"
	// EventRevocationFailed is a condition: the CA has not revoked a certificate as requested. The request is retried until the certificate
	// expires.
	// Severity: warning. Fix: If the error persists, ask the CA to revoke it.
	EventRevocationFailed inventory.EventType = "https.revocation_failed"
)

// VerifyConditions are the conditions that mean that a name is served without a valid certificate, or that a certificate cannot be
// renewed. `doproxy verify` reports them. All are the leader's.
var VerifyConditions = []inventory.EventType{
	EventSelfSigned, EventNotServed, EventEnding, EventElsewhere, EventRefused, EventAuthorityUnavailable, EventAccountLocked,
	EventNoSettings, EventRevocationFailed,
}

// ParameterHost is the name that an event or a condition is about.
const ParameterHost = "host"

// EventParameters has the names of the parameters of each type that has some.
var EventParameters = map[inventory.EventType][]string{
	EventIssued:           {ParameterHost},
	EventRenewed:          {ParameterHost},
	EventRefused:          {ParameterHost},
	EventElsewhere:        {ParameterHost},
	EventEnding:           {ParameterHost},
	EventNotServed:        {ParameterHost},
	EventSelfSigned:       {ParameterHost},
	EventRevoked:          {ParameterHost},
	EventRevocationFailed: {ParameterHost},
}
