package webhook

import "github.com/doproxy/doproxy/inventory"

// Types of events and conditions of webhooks.
const (
	// EventFailing is a condition: webhook delivery is failing. Events are queued for a day.
	// Severity: warning. Fix: Check the receiver with doproxy webhook test NAME.
	EventFailing inventory.EventType = "webhook.failing"
	// EventDropped is recorded when delivery resumes after expired or rejected events were dropped.
	EventDropped inventory.EventType = "webhook.dropped"
	// EventIncidentStarted is recorded when a condition has lasted long enough to notify a webhook.
	EventIncidentStarted inventory.EventType = "incident.started"
	// EventIncidentResolved is recorded when an incident's condition has cleared. It has the same key.
	EventIncidentResolved inventory.EventType = "incident.resolved"
	// EventTest is sent by doproxy webhook test, and not recorded.
	EventTest inventory.EventType = "webhook.test"
)

// Names of parameters: the webhook's, and how many events were dropped.
const (
	ParameterWebhook = "webhook"
	ParameterCount   = "count"
)

// Parameters of incidents, in addition to those of their conditions.
const (
	ParameterKey         = "key"       // pairs the start with the resolution
	ParameterCondition   = "condition" // the condition's type
	ParameterSeverity    = "severity"
	ParameterNeedsAction = "needs_action" // present if webhooks with needs_action get it
	ParameterSince       = "since"        // RFC 3339
	ParameterLaunchName  = "launch_name"  // present if the cluster manages its load balancers
	ParameterClusterUID  = "cluster_uid"  // absent if the incident began while a node ran an earlier version
	ParameterBecame      = "became"       // the other condition that an outage has turned into
	ParameterBeganAs     = "began_as"     // present if the event announces that change
	ParameterKeys        = "keys"         // of a group's incidents, separated by spaces
)

// EventParameters has the names of the parameters of each type that has some.
var EventParameters = map[inventory.EventType][]string{
	EventFailing: {ParameterWebhook},
	EventDropped: {ParameterWebhook, ParameterCount},

	EventIncidentStarted: {
		ParameterKey, ParameterCondition, ParameterSeverity, ParameterNeedsAction, ParameterSince, ParameterLaunchName, ParameterClusterUID,
		ParameterBecame, ParameterBeganAs,
	},
	EventIncidentResolved: {
		ParameterKey, ParameterCondition, ParameterSeverity, ParameterSince, ParameterLaunchName, ParameterClusterUID, ParameterBecame,
	},
}
