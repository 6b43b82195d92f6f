package condition

import "github.com/doproxy/doproxy/inventory"

// Types about TLS certificates.
const (
	HTTPSAccountLocked         inventory.EventType = "https.account_locked"
	HTTPSAuthorityUnavailable  inventory.EventType = "https.authority_unavailable"
	HTTPSElsewhere             inventory.EventType = "https.elsewhere"
	HTTPSEnding                inventory.EventType = "https.ending"
	HTTPSNoSettings            inventory.EventType = "https.no_settings"
	HTTPSNotServed             inventory.EventType = "https.not_served"
	HTTPSOriginExposed         inventory.EventType = "https.origin_exposed"
	HTTPSRefused               inventory.EventType = "https.refused"
	HTTPSRevocationFailed      inventory.EventType = "https.revocation_failed"
	HTTPSSelfSigned            inventory.EventType = "https.self_signed"
	HTTPSUncovered             inventory.EventType = "https.uncovered"
	HTTPSWaiting               inventory.EventType = "https.waiting"
	CertificateChainIncomplete inventory.EventType = "certificate.chain_incomplete"
	CertificateEnding          inventory.EventType = "certificate.ending"

	HTTPSAccountReplaced inventory.EventType = "https.account_replaced"
	HTTPSAdded           inventory.EventType = "https.added"
	HTTPSIssued          inventory.EventType = "https.issued"
	HTTPSRemoved         inventory.EventType = "https.removed"
	HTTPSRenewed         inventory.EventType = "https.renewed"
	HTTPSRevoked         inventory.EventType = "https.revoked"
)

var certificateTypes = []Entry{
	{
		Type: HTTPSAccountLocked, Kind: Condition, Severity: Warning,
		Meaning: "The secret that encrypts certificate keys cannot be unsealed. Retries succeed once half of the store's members are up.",
		Fix:     "Start the store's members that are down, or remove lost ones with doproxy cluster member delete.",
		Traits:  FailsVerify,
		Family:  Certificate,
		Guide:   Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSAuthorityUnavailable, Kind: Condition, Severity: Warning,
		Meaning: "The CA is unreachable or rejects the ACME account.",
		Fix:     "Check the leader's connection to the CA, ingress.https.email and ingress.https.directory.",
		Traits:  FailsVerify,
		Family:  Certificate,
		Guide:   Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSElsewhere, Kind: Condition, Severity: Warning,
		Meaning:    "A host does not resolve to the load balancers, so its certificate is not ordered or renewed.",
		Fix:        "Fix its DNS records, or remove it from ingress.https.names or backend.hosts.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Guide:      Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSEnding, Kind: Condition, Severity: Critical,
		Meaning:    "A custom certificate, or one that could not be renewed, expires soon or has expired.",
		Fix:        "Replace a custom certificate. For others, doproxy https shows why the renewal fails.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Guide:      Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSNoSettings, Kind: Condition, Severity: Warning,
		Meaning: "The store has certificates but no settings, so none is renewed.",
		Fix:     "Restore or apply the settings.",
		Traits:  FailsVerify,
		Family:  Certificate,
		Guide:   Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSNotServed, Kind: Condition, Severity: Warning,
		Meaning:    "Nodes cannot serve a host's certificate.",
		Fix:        "See journalctl -u doproxy on the node.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Guide:      Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSOriginExposed, Kind: Condition, Severity: Critical,
		Meaning:    "A host with a CDN's origin certificate resolves directly to the load balancers, so clients get certificate errors.",
		Fix:        "Proxy its DNS records through the CDN, or replace the certificate with one that browsers trust.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Guide:      Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSRefused, Kind: EventAndCondition, Severity: Warning, Tone: Failure,
		Meaning:    "The CA rejected an order. It is retried later, or immediately after doproxy verify --repair.",
		Fix:        "Correct the cause in the message.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Paging:     Paging{NeedsAction: true},
		Guide:      Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSRevocationFailed, Kind: Condition, Severity: Warning,
		Meaning:    "The CA has not revoked a certificate as requested. The request is retried until the certificate expires.",
		Fix:        "If the error persists, ask the CA to revoke it.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Guide:      Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSSelfSigned, Kind: Condition, Severity: Critical,
		Meaning:    "Nodes serve the self-signed fallback, so clients get certificate errors. The host's other conditions give the cause.",
		Fix:        "See doproxy https.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Guide:      Guide{Links: []Link{ToCertificates}, ReplacesFix: true},
	},
	{
		Type: HTTPSUncovered, Kind: Condition, Severity: Warning,
		Meaning:    "A pool's host is about to lose its certificate, or has none although HTTPS clients are redirected to it.",
		Fix:        "List it in ingress.https.names, or in ingress.https.plain_http if it needs no certificate here.",
		Parameters: []string{ParameterHost},
		Traits:     FailsVerify,
		Family:     Certificate,
		Guide:      Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: HTTPSWaiting, Kind: Condition, Severity: Warning,
		Meaning: "Orders are delayed by the CA's rate limits.",
		Fix:     noFix,
		Family:  Certificate,
		Guide:   Guide{Links: []Link{ToCertificates}},
	},
	{
		Type: CertificateChainIncomplete, Kind: Condition, Severity: Warning,
		Meaning: "A file of haproxy.certificate lacks its intermediate certificate, so some clients reject it.",
		Fix:     "Append the issuer's certificate to the file.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: CertificateEnding, Kind: Condition, Severity: Warning,
		Meaning: "A certificate that doproxy does not renew expires soon or has expired: haproxy.certificate, api.tls, etcd.cert_file or " +
			"etcd.ca_file on a node, or a CA in a pool's backend.tls.",
		Fix:   "Replace it.",
		Guide: Guide{Links: []Link{ToNodes}},
	},

	{
		Type: HTTPSAccountReplaced, Kind: Event,
		Meaning: "The cluster gets a new ACME account because the secret of the previous one is lost, as after doproxy cluster recover, " +
			"or because the CA has deactivated it. Valid certificates are kept.",
	},
	{Type: HTTPSAdded, Kind: Event, Meaning: "A custom certificate is added or replaced."},
	{
		Type: HTTPSIssued, Kind: Event,
		Meaning:    "A host's first TLS certificate is issued.",
		Parameters: []string{ParameterHost},
	},
	{Type: HTTPSRemoved, Kind: Event, Tone: Caution, Meaning: "A custom certificate is removed."},
	{
		Type: HTTPSRenewed, Kind: Event,
		Meaning:    "A TLS certificate is renewed.",
		Parameters: []string{ParameterHost},
	},
	{
		Type: HTTPSRevoked, Kind: Event,
		Meaning:    "The CA has revoked a certificate after doproxy https revoke.",
		Parameters: []string{ParameterHost},
	},
}
