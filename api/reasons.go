package api

// ErrorDomain is the domain of every google.rpc.ErrorInfo of this API.
const ErrorDomain = "doproxy"

// Reasons of google.rpc.ErrorInfo. They are part of the API: a reason keeps its meaning.

// Reasons of INVALID_ARGUMENT and OUT_OF_RANGE: the request has to be corrected.
const (
	// ReasonInvalid says that fields cannot be as they are. BadRequest names each.
	ReasonInvalid = "INVALID"
	// ReasonRequestIDReused says that the request id was used within the hour for another request.
	ReasonRequestIDReused = "REQUEST_ID_REUSED"
	// ReasonOutOfBounds says that the pool's desired would not be within its min and max.
	ReasonOutOfBounds = "OUT_OF_BOUNDS"
)

// Reasons of UNAUTHENTICATED and PERMISSION_DENIED; nothing was changed.
const (
	// ReasonUnauthenticated says that the call has nothing that says who makes it.
	ReasonUnauthenticated = "UNAUTHENTICATED"
	// ReasonTokenInvalid says that the token is not known, was revoked or has expired.
	ReasonTokenInvalid = "TOKEN_INVALID"
	// ReasonCertificateInvalid says that the certificate is not known, was revoked or has expired.
	ReasonCertificateInvalid = "CERTIFICATE_INVALID"
	// ReasonTooManyFailures says the same of a call from an address that has failed to say who calls again and
	// again. RetryInfo says for how long it should stay silent. Valid credentials are accepted all the same.
	ReasonTooManyFailures = "TOO_MANY_FAILURES"
	// ReasonInventoryOutdated says that the node accepts no token or certificate: it was removed from the store, or has not
	// reached it for days. Another node may.
	ReasonInventoryOutdated = "INVENTORY_OUTDATED"
	// ReasonRoleMissing says that the method takes a role that the caller does not have.
	ReasonRoleMissing = "ROLE_MISSING"
	// ReasonPoolNotGranted says that the request is about pools that the caller's role does not extend to.
	ReasonPoolNotGranted = "POOL_NOT_GRANTED"
	// ReasonNotLocal says that the method can be called only over the node's own Unix socket.
	ReasonNotLocal = "NOT_LOCAL"
)

// Reasons of ALREADY_EXISTS.
const (
	// ReasonTokenExists says that there is a token of that name.
	ReasonTokenExists = "TOKEN_EXISTS"
)

// Reasons of NOT_FOUND. ResourceInfo names what is missing; nothing was changed.
const (
	// ReasonPoolNotFound says that there is no such pool.
	ReasonPoolNotFound = "POOL_NOT_FOUND"
	// ReasonDropletNotFound says that there is no such droplet.
	ReasonDropletNotFound = "DROPLET_NOT_FOUND"
	// ReasonNodeNotFound says that the cluster, or the store, knows no such node.
	ReasonNodeNotFound = "NODE_NOT_FOUND"
	// ReasonReservedIPNotFound says that the settings have no such address.
	ReasonReservedIPNotFound = "RESERVED_IP_NOT_FOUND"
	// ReasonRecordNotFound says that the store has no such record.
	ReasonRecordNotFound = "RECORD_NOT_FOUND"
	// ReasonTokenNotFound says that there is no such token.
	ReasonTokenNotFound = "TOKEN_NOT_FOUND"
	// ReasonCertificateNotFound says that there is no such certificate.
	ReasonCertificateNotFound = "CERTIFICATE_NOT_FOUND"
	// ReasonACMEFailed says that the ACME server is unreachable, or has rejected a request.
	ReasonACMEFailed = "ACME_FAILED"
	// ReasonGenerationNotFound says that the pool has no such generation on record.
	ReasonGenerationNotFound = "GENERATION_NOT_FOUND"
	// ReasonJobNotFound means that the pool's serving release has no such job.
	ReasonJobNotFound = "JOB_NOT_FOUND"
	// ReasonRequestNotFound says that no request of the caller had this id within the hour, or that a change is unknown or expired.
	ReasonRequestNotFound = "REQUEST_NOT_FOUND"
	// ReasonClusterNotFound says that DigitalOcean has no droplets of the cluster that is to be rebuilt.
	ReasonClusterNotFound = "CLUSTER_NOT_FOUND"
)

// Reasons of ABORTED: something changed in the meantime.
const (
	// ReasonPoolChanged says that the pool no longer has the etag given.
	ReasonPoolChanged = "POOL_CHANGED"
	// ReasonSettingsChanged says that the settings no longer have the etag given.
	ReasonSettingsChanged = "SETTINGS_CHANGED"
	// ReasonRolloutChanged says that the pool's rollout is no longer that of the generation given.
	ReasonRolloutChanged = "ROLLOUT_CHANGED"
	// ReasonInventoryChanged says that the inventory no longer has the etag given.
	ReasonInventoryChanged = "INVENTORY_CHANGED"
	// ReasonRecordChanged says that the record no longer has the revision given.
	ReasonRecordChanged = "RECORD_CHANGED"
	// ReasonPlanChanged says that the request would do something other than what its etag stands for.
	ReasonPlanChanged = "PLAN_CHANGED"
	// ReasonContended says that others changed the same thing again and again; nothing was changed.
	ReasonContended = "CONTENDED"
	// ReasonOverridden says that the request that is followed was replaced by another one, or rolled back.
	ReasonOverridden = "OVERRIDDEN"
)

// Reasons of FAILED_PRECONDITION: somebody has to act first.
const (
	// ReasonCertificateMissing says that the caller shows no certificate that could be renewed, or that the cluster has no
	// authority yet.
	ReasonCertificateMissing = "CERTIFICATE_MISSING"
	// ReasonAuthorityRefused says that the API's authority cannot be rotated, or former ones retired, now.
	ReasonAuthorityRefused = "AUTHORITY_REFUSED"
	// ReasonPoolNotEmpty says that the pool has droplets or is to have some.
	ReasonPoolNotEmpty = "POOL_NOT_EMPTY"
	// ReasonPoolLocked means that another caller has locked a pool that the release would change.
	ReasonPoolLocked = "POOL_LOCKED"
	// ReasonNoAutoscaler says that the pool has no autoscaler that does what the request is about.
	ReasonNoAutoscaler = "NO_AUTOSCALER"
	// ReasonNoRollout says that no rollout of the pool is under way.
	ReasonNoRollout = "NO_ROLLOUT"
	// ReasonNotPromotable means that the latest deploy of the pool whose image is to be promoted does not serve, or has failed.
	ReasonNotPromotable = "NOT_PROMOTABLE"
	// ReasonRolloutNotPaused says that the pool's rollout is not paused.
	ReasonRolloutNotPaused = "ROLLOUT_NOT_PAUSED"
	// ReasonRolloutPending says that the pool's rollout is paused, or its canary is judged, and that comes before a restart.
	ReasonRolloutPending = "ROLLOUT_PENDING"
	// ReasonNoCanary says that the pool's rollout has no canary now.
	ReasonNoCanary = "NO_CANARY"
	// ReasonNothingToUndo says that it is not clear to which template the pool would go back.
	ReasonNothingToUndo = "NOTHING_TO_UNDO"
	// ReasonDropletProtected says that a droplet that is to be deleted is protected.
	ReasonDropletProtected = "DROPLET_PROTECTED"
	// ReasonDropletLeaving says that a droplet that is to be protected is being deleted already.
	ReasonDropletLeaving = "DROPLET_LEAVING"
	// ReasonCreatesBlocked says that no droplet is created in the pool, or deleted, until somebody acts.
	ReasonCreatesBlocked = "CREATES_BLOCKED"
	// ReasonPaused says that every change at DigitalOcean is stopped.
	ReasonPaused = "PAUSED"
	// ReasonOperationStopped says that the operation which is followed does not go on until somebody acts.
	ReasonOperationStopped = "OPERATION_STOPPED"
	// ReasonNoVariants says that all of the pool's droplets are alike.
	ReasonNoVariants = "NO_VARIANTS"
	// ReasonNothingHeld says that the scale-in guard holds nothing.
	ReasonNothingHeld = "NOTHING_HELD"
	// ReasonNotHeld says that the scale-in guard does not hold one of the droplets named.
	ReasonNotHeld = "NOT_HELD"
	// ReasonJobBlocked means that a job's previous run has not ended, or that its pool is scaled to zero, has its work stopped, or
	// runs too many one-off commands.
	ReasonJobBlocked = "JOB_BLOCKED"
	// ReasonWorkStopped means that maintenance keeps a worker pool at zero droplets.
	ReasonWorkStopped = "WORK_STOPPED"
	// ReasonSecretsUnsettled means that a secret that was set during maintenance has not finished rolling out, or was rolled back.
	ReasonSecretsUnsettled = "SECRETS_UNSETTLED"
	// ReasonLastNode says that no other node serves.
	ReasonLastNode = "LAST_NODE"
	// ReasonLastMember means that a drain would leave a pool without a healthy member.
	ReasonLastMember = "LAST_MEMBER"
	// ReasonMemberNotFound means that no pool has a member with that name or address.
	ReasonMemberNotFound = "MEMBER_NOT_FOUND"
	// ReasonPoolHasMembers means that the request applies only to pools with a template.
	ReasonPoolHasMembers = "POOL_HAS_MEMBERS"
	// ReasonNodeAlive says that the node is live, and only a silent one can be forgotten.
	ReasonNodeAlive = "NODE_ALIVE"
	// ReasonVersionSkew says that a live node runs an older version, which would ignore what is asked. ErrorInfo names it as node, or
	// several with commas in between.
	ReasonVersionSkew = "VERSION_SKEW"
	// ReasonNodeSilent says that the node is silent, and only the agent of a live one can be restarted.
	ReasonNodeSilent = "NODE_SILENT"
	// ReasonNodeUnmanaged says that the leader does not manage the node's droplet, and so cannot replace it.
	ReasonNodeUnmanaged = "NODE_UNMANAGED"
	// ReasonNoSupervisor says that nothing would start the node's agent again.
	ReasonNoSupervisor = "NO_SUPERVISOR"
	// ReasonRestartUnderWay says that another node is not back from its restart.
	ReasonRestartUnderWay = "RESTART_UNDER_WAY"
	// ReasonNodeUnfit says that the node cannot hold the address, or that no node can.
	ReasonNodeUnfit = "NODE_UNFIT"
	// ReasonNoPage says that the node serves no page.
	ReasonNoPage = "NO_PAGE"
	// ReasonRenderFailed says that there is no valid configuration of HAProxy to show.
	ReasonRenderFailed = "RENDER_FAILED"
	// ReasonInventoryFull says that there are as many pools, or as much user data, as there can be.
	ReasonInventoryFull = "INVENTORY_FULL"
	// ReasonExchangeTooLarge says that pools exchange more hosts and paths than one transaction takes.
	ReasonExchangeTooLarge = "EXCHANGE_TOO_LARGE"
	// ReasonSafeguardRemoved means that the change would remove a safeguard that the request does not name. ErrorInfo has their keys as
	// fields, with commas in between.
	ReasonSafeguardRemoved = "SAFEGUARD_REMOVED"
	// ReasonRecordUnreadable says that a record that the change needs cannot be read.
	ReasonRecordUnreadable = "RECORD_UNREADABLE"
	// ReasonRecordInUse says that the record is not ignored, and can only be changed through what it is about.
	ReasonRecordInUse = "RECORD_IN_USE"
	// ReasonUntrusted says that the store lost the cluster, or that a newer doproxy wrote it.
	ReasonUntrusted = "INVENTORY_UNTRUSTED"
	// ReasonStoreNotEmpty says that the store has an inventory.
	ReasonStoreNotEmpty = "STORE_NOT_EMPTY"
	// ReasonStoreRejects says that the store answers and takes no changes, or none of this user.
	ReasonStoreRejects = "STORE_REJECTS"
	// ReasonStoreRefused says that the change of the store makes no sense now or would stop it.
	ReasonStoreRefused = "STORE_REFUSED"
	// ReasonRaftNotConfigured says that the node's configuration has no raft.address.
	ReasonRaftNotConfigured = "RAFT_NOT_CONFIGURED"
)

// ReasonOperationStalled is the reason of DEADLINE_EXCEEDED: the operation which is followed makes no progress for too long.
const ReasonOperationStalled = "OPERATION_STALLED"

// ReasonOperationFailed is the reason of UNKNOWN: the work of an operation, such as a job or a traffic shift, ended without success.
const ReasonOperationFailed = "OPERATION_FAILED"

// Reasons of UNAVAILABLE: another node, or the same one later, may answer.
const (
	// ReasonStoreUnavailable says that the store does not answer; nothing was changed.
	ReasonStoreUnavailable = "STORE_UNAVAILABLE"
	// ReasonOutcomeUnknown says that the store did not answer in time; the change may have been made.
	ReasonOutcomeUnknown = "OUTCOME_UNKNOWN"
	// ReasonNodeBehind says that the node's copy of the inventory lags behind the store; nothing was changed.
	ReasonNodeBehind = "NODE_BEHIND"
	// ReasonInventoryNotReady says that the node has no copy of the inventory yet.
	ReasonInventoryNotReady = "INVENTORY_NOT_READY"
	// ReasonCloudRequired says that the request needs DigitalOcean, and a node runs without it; nothing was changed.
	ReasonCloudRequired = "CLOUD_REQUIRED"
	// ReasonCloudUnavailable says that DigitalOcean does not answer what the request needs; nothing was changed.
	ReasonCloudUnavailable = "CLOUD_UNAVAILABLE"
	// ReasonRegistryUnavailable means that a container registry is unreachable, failing or rate-limiting; nothing was changed.
	ReasonRegistryUnavailable = "REGISTRY_UNAVAILABLE"
	// ReasonShuttingDown says that the node stops; the work that the call followed goes on.
	ReasonShuttingDown = "SHUTTING_DOWN"
)

// ReasonQuotaExceeded is the reason of RESOURCE_EXHAUSTED: this caller asks too much of the node. Others
// are not affected. RetryInfo says when another request may come.
const ReasonQuotaExceeded = "QUOTA_EXCEEDED"

// ReasonInternal is the reason of INTERNAL: a bug. The node's log has more.
const ReasonInternal = "INTERNAL"
