package agent

import "github.com/doproxy/doproxy/inventory"

// Types of events and conditions of an agent.
const (
	// EventStoreReadOnly is a condition: the store is read-only.
	// Severity: critical. Fix: See docs/troubleshooting.md#the-store-is-read-only.
	EventStoreReadOnly inventory.EventType = "store.read_only"
	// EventEndpointUnreachable is a condition: a node has had no connection to one of its etcd.endpoints for five minutes.
	// Severity: warning. Fix: Start the member. If it was replaced, update etcd.endpoints and restart the agent.
	EventEndpointUnreachable inventory.EventType = "store.endpoint_unreachable"
	// EventTLSFilesInvalid is a condition: a node's etcd.ca_file, cert_file or key_file has failed to load for five minutes. The agent
	// uses the previous contents.
	// Severity: warning. Fix: Correct the files before the agent restarts.
	EventTLSFilesInvalid inventory.EventType = "store.tls_files_invalid"
	// EventCertificatesWithoutRoles is a condition: client certificates from a CA in api.tls have full access because they have no roles.
	// Severity: warning. Fix: Assign roles in api.roles.
	EventCertificatesWithoutRoles inventory.EventType = "access.certificates_without_roles"
	// EventCertificateEnding is a condition: a certificate that doproxy does not renew expires soon or has expired: haproxy.certificate,
	// api.tls, etcd.cert_file or etcd.ca_file on a node, or a CA in a pool's backend.tls.
	// Severity: warning. Fix: Replace it.
	EventCertificateEnding inventory.EventType = "certificate.ending"
	// EventLeaderHandedOver is recorded when the leader resigns because DigitalOcean's API responds to another node and not to it.
	EventLeaderHandedOver inventory.EventType = "leader.handed_over"
	// EventConfigDiffers is a condition: a pool, limits or ingress changed in doproxy.yml and now differs from the cluster.
	// Severity: warning. Fix: Run doproxy apply -f FILE.
	EventConfigDiffers inventory.EventType = "config.differs"
	// EventProgramReplaced is a condition: another version is installed on a node, but its agent still runs the previous one.
	// Severity: info. Fix: After a package upgrade it restarts automatically once all other nodes are up; otherwise run doproxy node restart
	// --all.
	EventProgramReplaced inventory.EventType = "node.upgrade"
	// EventUpdatesPending is a condition: a load balancer has pending security updates, or cannot find out.
	// Severity: info. Fix: Replace it with doproxy node replace, or set load_balancers.max_age.
	EventUpdatesPending inventory.EventType = "node.updates_pending"
	// EventUpdatesFailed is a condition: a new load balancer could not install its security updates, and serves without them.
	// Severity: warning. Fix: Install them on the node, or replace it with doproxy node replace.
	EventUpdatesFailed inventory.EventType = "node.updates_failed"
	// EventRebootRequired is a condition: an update on a load balancer takes effect only after a reboot.
	// Severity: info. Fix: Replace it, or drain and reboot it.
	EventRebootRequired inventory.EventType = "node.reboot_required"
	// EventTokenMissingScopes is a condition: DigitalOcean rejected the leader's requests because its token lacks scopes.
	// Severity: warning. Fix: Create a token with the scopes in docs/configuration.md, and run doproxy cluster rotate-token.
	EventTokenMissingScopes inventory.EventType = "token.missing_scopes"
	// EventTokenExcessScopes is a condition: the leader's DigitalOcean token has more scopes than doproxy needs.
	// Severity: info. Fix: Create a token with the scopes in docs/configuration.md, and run doproxy cluster rotate-token.
	EventTokenExcessScopes inventory.EventType = "token.excess_scopes"
)
