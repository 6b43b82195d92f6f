package condition

import "github.com/doproxy/doproxy/inventory"

// Types about credentials, secrets and the audit log.
const (
	AccessExpiring     inventory.EventType = "access.expiring"
	AuditCut           inventory.EventType = "audit.cut"
	AuditFailing       inventory.EventType = "audit.failing"
	SecretsLost        inventory.EventType = "secrets.lost"
	SecretsReverted    inventory.EventType = "secrets.reverted"
	TokenExcessScopes  inventory.EventType = "token.excess_scopes"
	TokenMissingScopes inventory.EventType = "token.missing_scopes"
	TokenRejected      inventory.EventType = "token.rejected"
	TokenShortLived    inventory.EventType = "token.short_lived"

	AccessAuthoritiesRetired inventory.EventType = "access.authorities_retired"
	AccessAuthorityRotated   inventory.EventType = "access.authority_rotated"
	AccessCertificateIssued  inventory.EventType = "access.certificate_issued"
	AccessCertificateRevoked inventory.EventType = "access.certificate_revoked"
	AccessTokenCreated       inventory.EventType = "access.token_created"
	AccessTokenRevoked       inventory.EventType = "access.token_revoked"
	SecretsKeyRotated        inventory.EventType = "secrets.key_rotated"
	TokenRotated             inventory.EventType = "token.rotated"
)

var accessTypes = []Entry{
	{
		Type: AccessExpiring, Kind: Condition, Severity: Warning,
		Meaning: "An API token or a client certificate expires soon.",
		Fix:     "Replace or renew it, or revoke it if it is no longer used.",
	},
	{
		Type: AuditCut, Kind: EventAndCondition, Severity: Warning,
		Meaning: "A node's audit log was truncated or modified externally.",
		Fix: "On that node, inspect it with doproxy audit verify and clear the condition with doproxy audit acknowledge. " +
			"A new machine that reuses a node name starts a new log.",
	},
	{
		Type: AuditFailing, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "A node cannot write its audit log. Calls are still served, and recent entries are buffered in memory.",
		Fix:     "Free disk space.",
	},
	{
		Type: SecretsLost, Kind: Condition, Severity: Critical,
		Meaning: "A pool's secrets cannot be decrypted, so it cannot create droplets. Running droplets keep serving.",
		Fix: "Set the secrets again, restore a backup made with --secrets, or start the agents once with the previous DigitalOcean " +
			"token and resume the pool.",
		Traits: Cappable,
	},
	{
		Type: SecretsReverted, Kind: Condition, Severity: Warning,
		Meaning:  "A rollback has undone the change of a secret before that had finished rolling out.",
		Fix:      "Set the secret again, even to its current value, or delete it.",
		Paging:   Paging{NeedsAction: true, AddsImpact: true},
		Progress: Unrelated,
	},
	{
		Type: TokenExcessScopes, Kind: Condition, Severity: Info,
		Meaning: "The leader's DigitalOcean token has more scopes than doproxy needs.",
		Fix:     "Create a token with the scopes in doproxy help docs/configuration.md#token-scopes, and run doproxy cluster rotate-token.",
		Paging:  Paging{AddsImpact: true},
	},
	{
		Type: TokenMissingScopes, Kind: Condition, Severity: Warning,
		Meaning: "DigitalOcean rejected the leader's requests because its token lacks scopes.",
		Fix:     "Create a token with the scopes in doproxy help docs/configuration.md#token-scopes, and run doproxy cluster rotate-token.",
		Traits:  FailsVerify,
		Paging:  Paging{AddsImpact: true},
	},
	{
		Type: TokenRejected, Kind: Condition, Severity: Critical,
		Meaning: "DigitalOcean rejects the API token, so failover, healing and scaling do not work.",
		Fix:     "Create a new token, and run doproxy cluster rotate-token.",
		Paging:  Paging{AddsImpact: true},
	},
	{
		Type: TokenShortLived, Kind: Condition, Severity: Warning,
		Meaning: "The leader's DigitalOcean token is an OAuth token, such as doctl's. Failover, healing and scaling stop when it expires.",
		Fix:     "Create a personal access token, and run doproxy cluster rotate-token.",
		Paging:  Paging{NeedsAction: true, AddsImpact: true},
	},

	{Type: AccessAuthoritiesRetired, Kind: Event, Meaning: "Previous API CAs are retired and their certificates become invalid."},
	{Type: AccessAuthorityRotated, Kind: Event, Meaning: "The API CA is rotated."},
	{Type: AccessCertificateIssued, Kind: Event, Meaning: "The API CA issues a client certificate."},
	{Type: AccessCertificateRevoked, Kind: Event, Meaning: "A client's certificate is revoked."},
	{Type: AccessTokenCreated, Kind: Event, Meaning: "An API token is created."},
	{Type: AccessTokenRevoked, Kind: Event, Meaning: "An API token is revoked."},
	{
		Type: inventory.EventCallMade, Kind: Event,
		Meaning:    "An API call makes or attempts a change. See doproxy events --audit.",
		Parameters: []string{"address", "count", "credential", "identity", "method", "outcome", "request_id", "role", "target"},
	},
	{
		Type: inventory.EventCallRefused, Kind: Event, Tone: Failure,
		Meaning:    "An API call is denied. Repeats are aggregated. See doproxy events --audit.",
		Parameters: []string{"address", "count", "credential", "identity", "method", "outcome", "request_id", "role", "target"},
	},
	{Type: SecretsKeyRotated, Kind: Event, Meaning: "The key of the pools' secrets is rotated."},
	{Type: TokenRotated, Kind: Event, Meaning: "The DigitalOcean token is replaced."},
}
