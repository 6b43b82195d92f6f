package condition

// Names of parameters.
const (
	ParameterCount     = "count"      // how many events were dropped
	ParameterDomain    = "domain"     // the domain that has a DNS record
	ParameterDropletID = "droplet_id" // the droplet that was to be imported
	ParameterField     = "field"      // the template's field that has the problem
	ParameterHost      = "host"       // the name that a certificate or DNS record is for
	ParameterMissing   = "missing"    // "true" if DigitalOcean has no such droplet, otherwise "false"
	ParameterNodes     = "nodes"      // names of nodes, separated by commas
	ParameterReason    = "reason"     // why the droplet was not imported, or the template's field cannot be used
	ParameterRecordID  = "record_id"  // DigitalOcean's ID of a DNS record
	ParameterVariant   = "variant"
	ParameterWebhook   = "webhook"
)

// ParameterProbeHangs is "true" if a probe of a pool got no response either, otherwise "false".
const ParameterProbeHangs = "probe_hangs"

// ParameterKeepRelease is "true" if a rollback would not solve a pool's problem.
const ParameterKeepRelease = "keep_release"

// Names of the parameters of a fix that returns to an earlier generation.
const (
	ParameterGeneration = "generation"  // the one that fails
	ParameterRollbackTo = "rollback_to" // the one to restore
)

// Names of the parameters of incidents, in addition to those of their conditions.
const (
	ParameterKey         = "key"       // pairs the start with the resolution
	ParameterCondition   = "condition" // the condition's type
	ParameterSeverity    = "severity"
	ParameterNeedsAction = "needs_action" // present if webhooks with needs_action get it
	ParameterSince       = "since"        // RFC 3339
	ParameterLaunchName  = "launch_name"  // present if the cluster manages its load balancers
	ParameterClusterUID  = "cluster_uid"  // absent from incidents that were stored without it
	ParameterBecame      = "became"       // the other condition that an outage has turned into
	ParameterBeganAs     = "began_as"     // present if the event announces that change
)
