package condition

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Names of parameters.
const (
	ParameterCount     = "count"      // how many events were dropped
	ParameterDropletID = "droplet_id" // the droplet that was to be imported
	ParameterField     = "field"      // the template's field that has the problem
	ParameterHost      = "host"       // the name that a certificate is for
	ParameterMissing   = "missing"    // "true" if DigitalOcean has no such droplet, otherwise "false"
	ParameterNodes     = "nodes"      // names of nodes, separated by commas
	ParameterReason    = "reason"     // why the droplet was not imported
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

// Names of the parameters of incidents. Package webhook describes them.
const (
	ParameterKey         = "key"
	ParameterCondition   = "condition"
	ParameterSeverity    = "severity"
	ParameterNeedsAction = "needs_action"
	ParameterSince       = "since"
	ParameterLaunchName  = "launch_name"
	ParameterClusterUID  = "cluster_uid"
	ParameterBecame      = "became"
	ParameterBeganAs     = "began_as"
)

// ParametersOf returns the parameters of each type that has some, among the given types or prefixes of types.
func ParametersOf(types ...string) map[inventory.EventType][]string {
	all := map[inventory.EventType][]string{}
	for _, e := range entries {
		if len(e.Parameters) > 0 && e.Type.IsAmong(types) {
			all[e.Type] = slices.Clone(e.Parameters)
		}
	}
	return all
}
